import { type CommandEntry, ENTRY } from '../command-entry.ts';

const WAITING = /^(wait|waitaof|kahuna\.backup\|(create|verify|delete|list|cancel))$/;

/** True if the command may wait because its client asks for that. Its time then says nothing about the node's speed. */
export function mayWait({ bits, fullName, spec }: CommandEntry): boolean {
  return (bits & ENTRY.blocking) !== 0 || spec.flags.includes('blocking') || WAITING.test(fullName);
}
