/**
 * BREAK: an administrator takes a lock or permits away from their holders.
 *
 * KAHUNA.FENCE accepts the highest token even after its grant has ended. To fence the holder that it removes, BREAK
 * therefore advances the token by one, unless the highest token belongs to a holder that remains.
 */
import { fail } from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import { NO_GRANTS } from '../../values/locks/grants.ts';
import { Lock } from '../../values/locks/lock.ts';
import type { KeyRef } from '../collections/elements.ts';
import { defineCommand } from '../framework/define.ts';
import { after, key, optional, text } from '../framework/grammar.ts';
import type { DataCommand } from '../framework/spec.ts';
import type { View } from '../framework/view.ts';
import { EPHEMERAL, mayHaveOption, readOwner, readResource } from './arguments.ts';
import { KEY_HAS_OTHER_OWNERS } from './errors.ts';
import { liveGrants } from './grants.ts';
import { findLockKey, ownersOfKey } from './holders.ts';
import { findLock, nextToken, putLock } from './lock-tokens.ts';
import { BY_HOLDERS, type Family, headingOf, NEVER_LONG } from './subcommands.ts';

export function defineBreak(family: Family, summary: string): DataCommand {
  return defineCommand({
    ...headingOf({ ...family, since: '0.4.0' }, 'BREAK', summary),
    complexity: BY_HOLDERS,
    ...NEVER_LONG,
    // Scripts may not call it, because their calls would be missing from the audit log.
    flags: ['write', 'admin', 'noscript'],
    args: [key('resource'), optional(after('OWNER', text('owner'))), EPHEMERAL],
    ...mayHaveOption({ word: 'OWNER', at: 3, count: 5 }),
    run: (view, args): Reply => {
      const name = { namespace: args.database, key: readResource(args) };
      const owner = args.maybeToken('OWNER') ? readOwner(args) : null;
      const lock = findLock(view, name.key);
      const live = liveGrants(view, name.key, lock);
      const isHeld = live.any !== undefined && family.owns(live.any);
      const left = !isHeld ? live : owner === null ? NO_GRANTS : live.without(owner);
      const count = live.length - left.length + (family.hasKeys ? deleteKey(view, name, owner) : 0);
      if (count === 0) return 0;
      // The tokens of a key end with the key. The record also serves the keys of other databases.
      if (left.length === live.length && view.hasFeature('keyTokens')) return count;
      const isHighestHeld = lock !== undefined && left.some(({ token }) => token === lock.highestToken);
      const highest = isHighestHeld ? lock.highestToken : nextToken(view, name.key, lock);
      putLock(view, name.key, new Lock(highest, left, lock?.queue).withTokenSkipped(!isHighestHeld));
      return count;
    },
  });
}

/** Deletes the lock of a library. Returns the number of its holders. */
function deleteKey(view: View, name: KeyRef, owner: string | null): number {
  const found = findLockKey(view, name);
  if (found === undefined) return 0;
  const owners = ownersOfKey(view, name, found);
  if (owner !== null && !owners.includes(owner)) return 0;
  // Only the library knows what else must change when one of its owners leaves.
  if (owner !== null && owners.length > 1) fail(KEY_HAS_OTHER_OWNERS);
  view.remove(name.namespace, name.key);
  view.notify('del', name.namespace, name.key);
  return Math.max(1, owners.length);
}
