/**
 * The commands with which a holder proves that it still has its lock: KAHUNA.FENCE and the subcommand TOKEN. Both fail
 * closed, so a misspelt name or an invented token protects no write.
 *
 * While KAHUNA.LOCK or a semaphore of the name is held, its grants decide. Otherwise the key of that name does, in the
 * selected database. If nobody holds that either, the token of the last grant is still valid.
 */
import { type ErrorReply, OK, type Reply, ReplyError } from '../../resp/reply.ts';
import { parseInt64 } from '../../values/integer.ts';
import { hasMembers } from '../../values/lock-marks.ts';
import type { Lock } from '../../values/locks/lock.ts';
import { type Collection, LOCK_NAMESPACE } from '../../values/value.ts';
import { type KeyRef, openElements } from '../collections/elements.ts';
import type { Args } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import { after, integer, key, oneOf, optional, text } from '../framework/grammar.ts';
import type { DataCommand } from '../framework/spec.ts';
import type { View } from '../framework/view.ts';
import { EPHEMERAL, mayHaveOption, readOwner, readResource } from './arguments.ts';
import { BAD_TOKEN, FENCED, NOT_HELD, NOT_HOLDER, NOT_OWNER, UNKNOWN_TOKEN } from './errors.ts';
import { liveGrants } from './grants.ts';
import { findKey } from './holders.ts';
import { tokenAmong, tokensOfKey } from './key-tokens.ts';
import { findLock, highestToken } from './lock-tokens.ts';
import { BY_HOLDERS, type Family, headingOf, NEVER_LONG } from './subcommands.ts';

const OWNER = after('OWNER', text('owner'));

/** Null if the owner does not hold the lock. One that holds a key may have no token. */
function holderOf(view: View, name: KeyRef, owner: string): { token: number | null; isOutdated: boolean } | null {
  const lock = findLock(view, name.key);
  const grants = liveGrants(view, name.key, lock);
  if (grants.length > 0) return grants.of(owner) ?? null;
  const found = findKey(view, name);
  if (found === undefined) return null;
  const { value } = found;
  const token = tokenAmong(tokensOfKey(view, name.key, found, lock), value, owner);
  if (token === null && lock?.distrustsKeys === true) return null;
  const isInKey = hasMembers(value) ? isMember(view, name, value, { owner, token }) : value === owner;
  return isInKey ? { token, isOutdated: false } : null;
}

/** A token shows that its owner is there, unless fields expire. So a transaction need not fetch a large collection. */
function isMember(view: View, name: KeyRef, value: Collection, held: { owner: string; token: number | null }): boolean {
  if (held.token !== null && value.nextFieldExpiryMs === 0) return true;
  return openElements(view, name, value.type).get(held.owner) !== undefined;
}

function refusalOfToken(view: View, name: KeyRef, token: number | bigint): ErrorReply | null {
  const lock = findLock(view, name.key);
  // A free ephemeral lock has no record, so it is unknown whether a later token was issued.
  if (view.ephemeral !== undefined) return hasGrant(lock, token) ? null : NOT_HOLDER;
  if (lock === undefined || token > lock.highestToken) return UNKNOWN_TOKEN;
  if (isCurrent(view, name, lock, token)) return null;
  return token < lock.highestToken ? FENCED : NOT_HELD;
}

function isCurrent(view: View, name: KeyRef, lock: Lock, token: number | bigint): boolean {
  const found = liveGrants(view, name.key, lock).length === 0 ? findKey(view, name) : undefined;
  const tokens = found === undefined ? [] : tokensOfKey(view, name.key, found, lock);
  if (found === undefined || tokens.length === 0)
    return hasGrant(lock, token) || (token === lock.highestToken && lock.lastRecipient === 'grant');
  const { value } = found;
  return tokens.some((held) => held.token === token && (!hasMembers(value) || isMember(view, name, value, held)));
}

/** Each acquisition removes the lapsed grants from the record. So nobody has taken over from one that is still there. */
function hasGrant(lock: Lock | undefined, token: number | bigint): boolean {
  return lock?.grants.some((held) => held.token === token && !held.isOutdated) === true;
}

/** Null if the fence holds. */
function refusalOf(view: View, args: Args): ErrorReply | null {
  try {
    view.beforeFence?.();
    const name = { namespace: args.database, key: readResource(args) };
    if (args.maybeToken('OWNER')) return holderOf(view, name, readOwner(args))?.isOutdated === false ? null : NOT_OWNER;
    const token = parseInt64(args.bytes()) ?? 0;
    return token < 1 ? BAD_TOKEN : refusalOfToken(view, name, token);
  } catch (thrown) {
    if (thrown instanceof ReplyError) return thrown.reply;
    throw thrown;
  }
}

export function defineToken(family: Family, summary: string): DataCommand {
  return defineCommand({
    ...headingOf(family, 'TOKEN', summary),
    ...NEVER_LONG,
    flags: ['readonly', 'fast'],
    args: [key('resource'), optional(OWNER), EPHEMERAL],
    ...mayHaveOption({ word: 'OWNER', at: 3, count: 5 }),
    run: (view, args): Reply => {
      const name = { namespace: args.database, key: readResource(args) };
      if (args.maybeToken('OWNER')) return holderOf(view, name, readOwner(args))?.token ?? null;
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
  ...mayHaveOption({ word: 'OWNER', at: 2, count: 4 }),
  namespace: LOCK_NAMESPACE,
  isFence: true,
  run: (view, args): Reply => {
    const refusal = refusalOf(view, args);
    return refusal === null ? OK : view.abort(refusal);
  },
});
