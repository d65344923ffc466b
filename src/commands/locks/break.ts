/**
 * BREAK: an administrator takes a lock or permits away from their holders.
 *
 * A fence accepts the highest token even without a grant. So BREAK also uses up one token, which nobody gets.
 */
import { fail } from '../../resp/errors.ts';
import { KEY_HAS_OTHER_OWNERS } from '../../resp/lock-errors.ts';
import type { Reply } from '../../resp/reply.ts';
import { NO_GRANTS } from '../../values/locks/grants.ts';
import { Lock } from '../../values/locks/lock.ts';
import type { KeyRef } from '../collections/elements.ts';
import { defineCommand } from '../framework/define.ts';
import { after, key, optional, text } from '../framework/grammar.ts';
import type { DataCommand } from '../framework/spec.ts';
import type { View } from '../framework/view.ts';
import { EPHEMERAL, hasWord, readOwner, readResource } from './arguments.ts';
import { liveGrants, putGrants } from './grants.ts';
import { findLockKey, ownersOfKey } from './holders.ts';
import { findLock, grantByKey, nextToken } from './lock-tokens.ts';
import { BY_HOLDERS, type Family, headingOf, NEVER_LONG } from './subcommands.ts';

const wordsBeforeClass = (argv: readonly Buffer[]): number => (hasWord(argv, 3, 'OWNER') ? 5 : 3);
const asksEphemeral = (argv: readonly Buffer[]): boolean => hasWord(argv, wordsBeforeClass(argv), 'EPHEMERAL');

export function defineBreak(family: Family, summary: string): DataCommand {
  return defineCommand({
    ...headingOf({ ...family, since: '0.4.0', featureOf: () => 'libraryLocks' }, 'BREAK', summary),
    complexity: BY_HOLDERS,
    ...NEVER_LONG,
    // The audit log does not see the calls of scripts.
    flags: ['write', 'admin', 'noscript'],
    args: [key('resource'), optional(after('OWNER', text('owner'))), EPHEMERAL],
    asksEphemeral,
    hasExtraWords: (argv) => argv.length !== wordsBeforeClass(argv) + (asksEphemeral(argv) ? 1 : 0),
    run: (view, args): Reply => {
      const name = { namespace: args.database, key: readResource(args) };
      const owner = args.maybeToken('OWNER') ? readOwner(args) : null;
      const lock = findLock(view, name.key);
      if (lock === undefined) return 0;
      const live = liveGrants(view, name.key, lock);
      // As in INFO, grants hide a key of the same name.
      if (live.any === undefined) return family.hasKeys ? breakKey(view, name, lock, owner) : 0;
      if (!family.owns(live.any) || (owner !== null && live.of(owner) === undefined)) return 0;
      const left = owner === null ? NO_GRANTS : live.without(owner);
      putGrants(view, name.key, new Lock(nextToken(view, name.key, lock), left, lock.queue), left);
      return live.length - left.length;
    },
  });
}

function breakKey(view: View, name: KeyRef, lock: Lock, owner: string | null): number {
  const found = findLockKey(view, name, lock);
  if (found === undefined) return 0;
  const owners = ownersOfKey(view, name, found);
  if (owner !== null && !owners.includes(owner)) return 0;
  // The owners of a key share one token, so one of them cannot be fenced alone.
  if (owner !== null && owners.length > 1) fail(KEY_HAS_OTHER_OWNERS);
  view.remove(name.namespace, name.key);
  view.notify('del', name.namespace, name.key);
  grantByKey(view, name.key);
  return Math.max(1, owners.length);
}
