/** Redis's error texts for denied requests, and their entries in ACL LOG. */
import type { ErrorReply } from '../../resp/reply.ts';
import { textAt } from '../arguments.ts';
import type { ServerContext } from '../context.ts';
import type { Request } from '../wrapped-command.ts';
import type { Refusal } from './acl-log.ts';
import type { CommandEntry } from '../command-entry.ts';
import type { Denial } from './rights.ts';
import type { User } from './users.ts';

export interface UserRequest extends Request {
  readonly user: User;
}

/** The error text for a right that the user lacks. `isVerbose`, for ACL DRYRUN: it also names the key or channel. */
export function missingRight({ reason, at }: Denial, { user, entry, argv }: UserRequest, isVerbose = false): string {
  if (reason === 'command') return `User ${user.name} has no permissions to run the '${entry.fullName}' command`;
  if (!isVerbose) return `No permissions to access a ${reason}`;
  return `User ${user.name} has no permissions to access the '${textAt(argv, at)}' ${reason}`;
}

/** For ACL LOG and INFO. */
export function noteDenial(
  { aclLog, stats, platform }: ServerContext,
  { reason, at }: Denial,
  { user, entry, argv }: UserRequest,
  origin: Pick<Refusal, 'context' | 'clientInfo'>,
): void {
  stats.accessDenied[reason]++;
  const object = reason === 'command' ? entry.fullName : textAt(argv, at);
  aclLog.record({ ...origin, reason, object, user: user.name, wallMs: platform.clock.wallMs() });
}

/** The error for a request that reads keys by a pattern, if the user may not read all keys. */
export function patternRefusal({ rights }: User, entry: CommandEntry, argv: readonly Buffer[]): ErrorReply | null {
  const denial = entry.data?.patternDenial?.(argv) ?? null;
  return denial === null || rights === null || rights.canReadAllKeys(entry, argv) ? null : denial;
}
