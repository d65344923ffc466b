/** Redis's error texts for denied requests, and their entries in ACL LOG. */
import type { ErrorReply } from '../../resp/reply.ts';
import type { AclLog, Refusal } from './acl-log.ts';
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

/** The error for a request that reads keys by a pattern, if the user may not read all keys. */
export function patternRefusal({ rights }: User, entry: CommandEntry, argv: readonly Buffer[]): ErrorReply | null {
  const denial = entry.data?.patternDenial?.(argv) ?? null;
  return denial === null || rights === null || rights.canReadAllKeys(entry, argv) ? null : denial;
}
