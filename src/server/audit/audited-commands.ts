/** Which commands the audit log records, and how much of their arguments. */
import type { CommandSpec } from '../../commands/framework/spec.ts';
import { findSetting, specOf } from '../../config/live.ts';

/** Without Redis's flag `admin`, but they concern all clients. */
const SWEEPING = /^(FLUSHALL|FLUSHDB|SWAPDB|SCRIPT\|(FLUSH|KILL)|FUNCTION\|(LOAD|DELETE|FLUSH|RESTORE|KILL))$/;
/** Flagged `admin`, but monitoring tools send them every few seconds. */
const POLLED =
  /^(CONFIG\|GET|CLIENT\|LIST|SLOWLOG\|(GET|LEN)|LATENCY\|(LATEST|HISTORY|HISTOGRAM)|KAHUNA\.BACKUP\|STATUS)$/;
/** The rules of ACL SETUSER that are certainly no password, not even one whose `>` was forgotten. */
const PLAIN_RULE =
  /^\(?([-+~%&][^><#!]*|on|off|no(pass|commands)|all(keys|channels|commands)|reset(pass|keys|channels)?|clearselectors)\)?$/i;

const ARGUMENTS_MAX = 128;
const ARGUMENT_BYTES_MAX = 256;
export const REDACTED = '(redacted)';

export function isAudited({ name, flags }: CommandSpec): boolean {
  return SWEEPING.test(name) || (flags.includes('admin') && !POLLED.test(name));
}

/** The arguments after the command's name, shortened and without secrets. */
export function shownArguments(
  fullName: string,
  argv: readonly Buffer[],
  secretsOf?: (argv: readonly Buffer[]) => readonly number[],
): string[] {
  const first = argv.slice(0, ARGUMENTS_MAX);
  const words = first.map(
    (word) => word.toString('utf8', 0, ARGUMENT_BYTES_MAX) + (word.length > ARGUMENT_BYTES_MAX ? '…' : ''),
  );
  const secrets = secretsOf?.(first) ?? [];
  const shown = words.map((word, i) =>
    (isShown(fullName, words, i) ?? !secrets.includes(i)) && !mayHaveLogin(word) ? word : REDACTED,
  );
  if (argv.length > first.length) shown.push(`(${argv.length - first.length} more)`);
  return shown.slice(fullName.includes('|') ? 2 : 1);
}

/** Undefined if the command's own list of secrets decides. */
function isShown(fullName: string, words: readonly string[], i: number): boolean | undefined {
  const word = words[i] ?? '';
  switch (fullName) {
    case 'acl|setuser':
      return i === 2 ? !/^[><#!]/.test(word) : PLAIN_RULE.test(word);
    case 'acl|dryrun':
      return i <= 3;
    case 'function|load':
    case 'function|restore':
      return /^(replace|append|flush)$/i.test(word);
    case 'config|set': {
      // Only what is known to be harmless: after a typing error a secret may stand anywhere.
      const setting = findSetting(words[i - (i % 2)] ?? '');
      return setting !== undefined && (i % 2 === 0 || !specOf(setting).isSecret);
    }
    default:
      return undefined;
  }
}

/** A URL with a user or a query, or one that was cut before either. */
const mayHaveLogin = (word: string): boolean => /:\/\/.*[@?…]/s.test(word);
