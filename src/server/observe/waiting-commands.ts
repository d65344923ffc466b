import { type CommandEntry, ENTRY } from '../command-entry.ts';

/** True if the command may wait because its client asks for that. Its time then says nothing about the node's speed. */
export function mayWait(entry: CommandEntry): boolean {
  const { bits, fullName, spec } = entry;
  if (isBackupWork(entry)) return true;
  return (bits & ENTRY.blocking) !== 0 || spec.flags.includes('blocking') || ['wait', 'waitaof'].includes(fullName);
}

/** It takes long by design. The pages of one backup would push all other commands out of the slow log. */
export function isBackupWork({ fullName }: CommandEntry): boolean {
  return fullName.startsWith('kahuna.backup|');
}
