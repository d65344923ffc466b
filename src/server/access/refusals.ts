/** Redis's error texts for denied requests, and their entries in ACL LOG. */
import { parseInt64 } from '../../values/integer.ts';
import type { ErrorReply } from '../../resp/reply.ts';
import { SORT_BY_DENIED, SORT_GET_DENIED } from '../../resp/errors.ts';
import type { AclLog, Refusal } from '../acl-log.ts';
import { isKeyword } from '../arguments.ts';
import type { CommandEntry } from '../command-entry.ts';
import type { ServerStats } from '../observe/stats.ts';
import type { Denial } from './rights.ts';
import type { User } from './users.ts';

/** The error text for a right that the user lacks. `isVerbose`, for ACL DRYRUN: it also names the key or channel. */
export function missingRight(
  { reason, at }: Denial,
  request: { readonly user: User; readonly entry: CommandEntry; readonly argv: readonly Buffer[] },
  isVerbose = false,
): string {
  const { user, entry, argv } = request;
  if (reason === 'command') return `User ${user.name} has no permissions to run the '${entry.fullName}' command`;
  if (!isVerbose) return `No permissions to access a ${reason}`;
  return `User ${user.name} has no permissions to access the '${argv[at]?.toString('latin1') ?? ''}' ${reason}`;
}

/** For ACL LOG and INFO. */
export function noteDenial(
  { aclLog, stats }: { readonly aclLog: AclLog; readonly stats: ServerStats },
  { reason, at }: Denial,
  request: Pick<Refusal, 'context' | 'user' | 'clientInfo' | 'wallMs'> & {
    readonly entry: CommandEntry;
    readonly argv: readonly Buffer[];
  },
): void {
  const { entry, argv, ...rest } = request;
  stats.accessDenied[reason]++;
  aclLog.record({
    ...rest,
    reason,
    object: reason === 'command' ? entry.fullName : (argv[at]?.toString('latin1') ?? ''),
  });
}

/**
 * SORT reads keys that only the values of another key name, so BY and GET need the right to read all keys. As in Redis,
 * the first such option or syntax error counts (sort.c sortCommandGeneric).
 */
export function patternRefusal(user: User, entry: CommandEntry, argv: readonly Buffer[]): ErrorReply | null {
  if (entry.fullName !== 'sort' && entry.fullName !== 'sort_ro') return null;
  for (let i = 2; i < argv.length; i++) {
    const word = argv[i] as Buffer;
    const next = argv[i + 1];
    if (['ASC', 'DESC', 'ALPHA'].some((one) => isKeyword(word, one))) continue;
    if (next === undefined) return null;
    if (isKeyword(word, 'BY')) {
      if (next.includes('*') && !canReadAll(user, entry, argv)) return SORT_BY_DENIED;
      i++;
    } else if (isKeyword(word, 'GET')) {
      if (!canReadAll(user, entry, argv)) return SORT_GET_DENIED;
      i++;
    } else if (isKeyword(word, 'STORE')) i++;
    else if (isKeyword(word, 'LIMIT') && parseInt64(next) !== undefined && i + 2 < argv.length) i += 2;
    else return null;
  }
  return null;
}

function canReadAll({ rights }: User, entry: CommandEntry, argv: readonly Buffer[]): boolean {
  return rights === null || rights.canReadAllKeys(entry, argv);
}
