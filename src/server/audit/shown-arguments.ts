/** Decides how much of a command's arguments the audit log shows. */
import type { CommandEntry } from '../command-entry.ts';

const ARGUMENTS_MAX = 128;
const ARGUMENT_BYTES_MAX = 256;
export const REDACTED = '(redacted)';

/** The arguments after the command's name, shortened and without secrets. */
export function shownArguments({ fullName, session }: CommandEntry, argv: readonly Buffer[]): string[] {
  const first = argv.slice(0, ARGUMENTS_MAX);
  const words = first.map(
    (word) => word.toString('utf8', 0, ARGUMENT_BYTES_MAX) + (word.length > ARGUMENT_BYTES_MAX ? '…' : ''),
  );
  const secrets = session?.secretsOf?.(first) ?? [];
  const shown = words.map((word, i) =>
    (session?.isShownInAudit?.(words, i) ?? !secrets.includes(i)) && !mayHaveLogin(word) ? word : REDACTED,
  );
  if (argv.length > first.length) shown.push(`(${argv.length - first.length} more)`);
  return shown.slice(fullName.includes('|') ? 2 : 1);
}

/** A URL with a user or a query, or one that was cut before either. */
const mayHaveLogin = (word: string): boolean => /:\/\/.*[@?…]/s.test(word);
