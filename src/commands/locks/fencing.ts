/**
 * The commands with which a holder proves that it still has its lock: KAHUNA.FENCE and the subcommand TOKEN. Both fail
 * closed, so a misspelt name or an invented token protects no write.
 */
import { fail } from '../../resp/errors.ts';
import { OK, type Reply } from '../../resp/reply.ts';
import { isCollection } from '../../values/codec.ts';
import { parseInt64 } from '../../values/integer.ts';
import { LOCK_NAMESPACE } from '../../values/value.ts';
import { type KeyRef, openElements } from '../collections/elements.ts';
import { defineCommand } from '../framework/define.ts';
import { after, integer, key, oneOf, optional, text } from '../framework/grammar.ts';
import type { DataCommand } from '../framework/spec.ts';
import type { View } from '../framework/view.ts';
import { EPHEMERAL, hasWord, mayHaveOption, readOwner, readResource } from './arguments.ts';
import { BAD_TOKEN, FENCED, NOT_HOLDER, NOT_OWNER, UNKNOWN_TOKEN } from './errors.ts';
import { liveGrants } from './grants.ts';
import { findLockKey } from './holders.ts';
import { findLock, highestToken } from './lock-tokens.ts';
import { BY_HOLDERS, type Family, headingOf, NEVER_LONG } from './subcommands.ts';

const OWNER = after('OWNER', text('owner'));

/** True if a call of KAHUNA.FENCE also reads the key that has the name of its resource. */
export function fencesByOwner(argv: readonly Buffer[]): boolean {
  return hasWord(argv, 2, 'OWNER');
}

/** True if the owner is the key's string, a field of its hash or a member of its sorted set. */
function isInKey(view: View, name: KeyRef, owner: string): boolean {
  const value = view.peek(name.namespace, name.key)?.value;
  if (value === undefined || typeof value === 'string') return value === owner;
  if (!isCollection(value) || (value.type !== 'hash' && value.type !== 'zset')) return false;
  return openElements(view, name, value.type).get(owner) !== undefined;
}

function tokenOfOwner(view: View, name: KeyRef, owner: string): number | null {
  const lock = findLock(view, name.key);
  const own = liveGrants(view, name.key, lock).of(owner);
  if (own !== undefined) return own.token;
  // If the key does not count as a lock, its owner got no token, and the token in the record is an earlier owner's.
  if (lock === undefined || lock.isTokenSkipped || findLockKey(view, name) === undefined) return null;
  return isInKey(view, name, owner) ? lock.highestToken : null;
}

function isOwner(view: View, name: KeyRef, owner: string): boolean {
  const lock = findLock(view, name.key);
  const own = liveGrants(view, name.key, lock).of(owner);
  if (own !== undefined) return !own.isOutdated;
  if (lock?.isTokenSkipped === true) return false;
  // An application may keep data under the name of a KAHUNA.LOCK, and that data may name a former holder. So the key
  // proves ownership only if it counts as a lock, or if the last token was issued for a key.
  const isData = lock?.keyClient === '' && findLockKey(view, name) === undefined;
  return !isData && isInKey(view, name, owner);
}

function fenceByToken(view: View, resource: string, token: number | bigint): Reply {
  const lock = findLock(view, resource);
  // Each acquisition removes the lapsed grants from the record. So if a grant is still there, nobody has taken over
  // from it, and its token is valid even after its lease has ended.
  if (lock?.grants.some((held) => held.token === token && !held.isOutdated) === true) return OK;
  // A free ephemeral lock has no record, so it is unknown whether a later token was issued.
  if (view.ephemeral !== undefined) return view.abort(NOT_HOLDER);
  const highest = lock?.highestToken ?? 0;
  return token === highest && lock?.isTokenSkipped !== true ? OK : view.abort(token < highest ? FENCED : UNKNOWN_TOKEN);
}

export function defineToken(family: Family, summary: string): DataCommand {
  return defineCommand({
    ...headingOf(family, 'TOKEN', summary),
    ...NEVER_LONG,
    flags: ['readonly', 'fast'],
    args: [key('resource'), optional(OWNER), EPHEMERAL],
    ...mayHaveOption({ word: 'OWNER', at: 3, count: 5 }, 3, family),
    run: (view, args): Reply => {
      const name = { namespace: args.database, key: readResource(args) };
      if (args.maybeToken('OWNER')) return tokenOfOwner(view, name, readOwner(args));
      return highestToken(view, name.key, findLock(view, name.key));
    },
  });
}

export const fence = defineCommand({
  name: 'KAHUNA.FENCE',
  group: 'kahuna',
  since: '0.1.0',
  summary: 'Aborts the enclosing transaction unless the fencing token is current, or the owner holds the lock.',
  complexity: BY_HOLDERS,
  ...NEVER_LONG,
  flags: ['readonly', 'fast'],
  args: [key('resource'), oneOf('holder', integer('token'), OWNER), EPHEMERAL],
  ...mayHaveOption({ word: 'OWNER', at: 2, count: 4 }, 3, { featureOf: null }),
  namespace: LOCK_NAMESPACE,
  run: (view, args): Reply => {
    const name = { namespace: args.database, key: readResource(args) };
    if (args.maybeToken('OWNER')) return isOwner(view, name, readOwner(args)) ? OK : view.abort(NOT_OWNER);
    const token = parseInt64(args.bytes()) ?? fail(BAD_TOKEN);
    return token < 1 ? fail(BAD_TOKEN) : fenceByToken(view, name.key, token);
  },
});
