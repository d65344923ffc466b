/** The subcommands that KAHUNA.LOCK and KAHUNA.SEMAPHORE have in common. */
import { MapReply, NULL_ARRAY, type Reply } from '../../resp/reply.ts';
import { kindOf, type LockKind } from '../../values/locks/grant.ts';
import { type Grant, type Terms, waiterId } from '../../values/locks/lock.ts';
import { LOCK_NAMESPACE } from '../../values/value.ts';
import type { KeyRef } from '../collections/elements.ts';
import { defineCommand } from '../framework/define.ts';
import { after, integer, key, optional, pattern, text, token } from '../framework/grammar.ts';
import type { ArgSpec, CommandDefinition, DataCommand, LeaseUse } from '../framework/spec.ts';
import type { View } from '../framework/view.ts';
import { readScanCursor, readScanFilters } from '../keys/scans.ts';
import {
  acquireArguments,
  EPHEMERAL,
  hasOption,
  hasWord,
  mayEndInEphemeral,
  mayHaveOption,
  readAcquisition,
  readExpiry,
  readOwner,
  readResource,
  waitMsOf,
} from './arguments.ts';
import { grant, liveGrants, maybeWait, obstacle, putGrants, renewed } from './grants.ts';
import {
  clientFields,
  type Fields,
  findLockKey,
  type Holder,
  holderOfGrant,
  holdersOfKey,
  leaseFields,
} from './holders.ts';
import { anyOfPatterns, isListedKey, type LockKeys } from './lock-keys.ts';
import { findLock } from './lock-tokens.ts';
import { withinReadableKeys, withValuesHidden } from './read-rights.ts';

export const WAITERS_SHOWN_MAX = 100;

/** What distinguishes the two commands. */
export interface Family {
  readonly name: string;
  readonly since: string;
  readonly kind: LeaseUse['kind'];
  /** True for the grants that the command extends, releases and lists. */
  readonly owns: (grant: Grant) => boolean;
  /** True if the command also shows and breaks the locks of libraries, in the selected database. */
  readonly hasKeys: boolean;
}

type Heading = Pick<CommandDefinition, 'name' | 'group' | 'since' | 'summary' | 'complexity' | 'namespace'>;

export const BY_HOLDERS = 'O(N) where N is the number of holders.';
/** The number of holders is small enough for these commands to count as short. */
export const NEVER_LONG = { mayRunLongFrom: Number.POSITIVE_INFINITY };

export function headingOf({ name, since }: Family, subcommand: string, summary: string): Heading {
  return {
    name: `${name}|${subcommand}`,
    group: 'kahuna',
    since,
    summary,
    complexity: 'O(1)',
    namespace: LOCK_NAMESPACE,
  };
}

export function defineAcquire(family: Family, summary: string, terms: readonly ArgSpec[]): DataCommand {
  const heading = headingOf(family, 'ACQUIRE', summary);
  const command = { name: heading.name, lease: { verb: 'ACQUIRE', kind: family.kind } } as const;
  return defineCommand({
    ...heading,
    lease: command.lease,
    ...NEVER_LONG,
    flags: ['write', 'denyoom', 'blocking'],
    args: [key('resource'), ...acquireArguments(terms)],
    asksEphemeral: (argv) => hasOption(argv, 'EPHEMERAL'),
    waitMsOf: (argv) => waitMsOf(argv, command, readResource),
    run: (view, args): Reply => {
      const resource = readResource(args);
      const acquisition = readAcquisition(args, command, view.nowMs);
      const lock = findLock(view, resource);
      const fitsMs = obstacle(view, resource, lock, acquisition);
      if (fitsMs === null) return grant(view, resource, lock, acquisition);
      maybeWait(view, [resource], acquisition, fitsMs);
      return null;
    },
  });
}

export function defineExtend(family: Family, summary: string): DataCommand {
  const heading = headingOf(family, 'EXTEND', summary);
  return defineCommand({
    ...heading,
    ...NEVER_LONG,
    flags: ['write', 'fast'],
    args: [key('resource'), text('owner'), after('PX', integer('ttl')), EPHEMERAL],
    ...mayEndInEphemeral(6),
    lease: { verb: 'EXTEND', kind: family.kind },
    run: (view, args): Reply => {
      const resource = readResource(args);
      const owner = readOwner(args);
      const expiresAtMs = readExpiry(args, heading.name, view.nowMs);
      const lock = findLock(view, resource);
      const live = liveGrants(view, resource, lock);
      const own = live.of(owner);
      if (lock === undefined || own === undefined || !family.owns(own)) return null;
      putGrants(view, resource, lock, live.with(renewed(own, expiresAtMs)));
      return own.token;
    },
  });
}

export function defineRelease(family: Family, summary: string): DataCommand {
  return defineCommand({
    ...headingOf(family, 'RELEASE', summary),
    ...NEVER_LONG,
    flags: ['write', 'fast'],
    args: [key('resource'), text('owner'), EPHEMERAL],
    ...mayEndInEphemeral(4),
    lease: { verb: 'RELEASE', kind: family.kind },
    run: (view, args): Reply => {
      const resource = readResource(args);
      const owner = readOwner(args);
      const lock = findLock(view, resource);
      const live = liveGrants(view, resource, lock);
      const own = live.of(owner);
      if (lock === undefined || own === undefined || !family.owns(own)) return 0;
      putGrants(view, resource, lock, live.without(owner));
      return 1;
    },
  });
}

/** Those who hold a resource. The owners of a key come in its own order, all others oldest first. */
export interface Holders {
  readonly kind: LockKind;
  readonly mode: Terms['mode'];
  /** The lowest limit of a semaphore's holders. */
  readonly limit: number;
  readonly first: Holder;
  readonly all: readonly Holder[];
  readonly waiterCount: number;
}

/** Null if the resource is free. If it has grants, a library's lock of the same name is not shown. */
export function holdersOf(view: View, name: KeyRef, { hasKeys }: Family, showsValues: boolean): Holders | null {
  const lock = findLock(view, name.key);
  const grants = liveGrants(view, name.key, lock);
  const { any, lowestLimit: limit } = grants;
  const all =
    any === undefined && hasKeys
      ? holdersOfKey(view, name, lock, showsValues)
      : grants.inOrder().map((held) => holderOfGrant(view, name.key, held));
  const [first] = all;
  if (first === undefined) return null;
  const mode = any?.terms.mode ?? (all.length === 1 ? 'exclusive' : 'shared');
  const waiterCount = view.waiterCount(LOCK_NAMESPACE, name.key);
  return { kind: any === undefined ? 'key' : kindOf(any), mode, limit, first, all, waiterCount };
}

/** `describe` returns null if the holders are of the other kind, such as those of a semaphore for KAHUNA.LOCK. */
export function defineInfo(
  family: Family,
  summary: string,
  describe: (holders: Holders) => Fields | null,
): DataCommand {
  return defineCommand({
    ...headingOf(family, 'INFO', summary),
    complexity: BY_HOLDERS,
    ...NEVER_LONG,
    flags: ['readonly', 'fast'],
    tellsTimeFrom: 0,
    limitedTo: family.hasKeys ? withValuesHidden(3) : null,
    args: [key('resource'), ...(family.hasKeys ? [optional(token('NOVALUES'))] : []), EPHEMERAL],
    ...(family.hasKeys ? mayHaveOption({ word: 'NOVALUES', at: 3, count: 4 }) : mayEndInEphemeral(3)),
    run: (view, args): Reply => {
      const name = { namespace: args.database, key: readResource(args) };
      const holders = holdersOf(view, name, family, !args.maybeToken('NOVALUES'));
      const fields = holders === null ? null : describe(holders);
      return fields === null ? NULL_ARRAY : new MapReply(fields);
    },
  });
}

export function holdersReply({ all }: Holders): Reply {
  return all.map(
    (held) =>
      new MapReply([
        ['owner', held.owner],
        ['token', held.token],
        ['permits', held.permits],
        ...leaseFields(held),
        ...clientFields(held),
      ]),
  );
}

export function defineWaiters(family: Family, summary: string): DataCommand {
  return defineCommand({
    ...headingOf(family, 'WAITERS', summary),
    complexity: 'O(N) where N is the number of requests returned.',
    flags: ['readonly'],
    args: [key('resource'), EPHEMERAL],
    ...mayEndInEphemeral(3),
    run: (view, args): Reply => {
      const resource = readResource(args);
      const replicated = new Set(findLock(view, resource)?.queue);
      const nowMs = view.nowOf(LOCK_NAMESPACE, resource);
      return view.firstWaiters(LOCK_NAMESPACE, resource, WAITERS_SHOWN_MAX).map(({ condition, sinceMs }) => {
        const acquisition = condition?.acquisition;
        return new MapReply([
          ['owner', condition?.owner ?? null],
          ['waited', Math.max(0, Math.floor(nowMs - sinceMs))],
          ['mode', acquisition?.terms.mode ?? null],
          ['permits', acquisition?.terms.permits ?? null],
          ['replicated', acquisition !== undefined && replicated.has(waiterId(acquisition.requester)) ? 1 : 0],
        ]);
      });
    },
  });
}

export function defineList(family: Family, summary: string): DataCommand {
  return defineCommand({
    ...headingOf(family, 'LIST', summary),
    complexity:
      'O(1) for every call. O(N) for a complete iteration, where N is the number of stored locks and semaphores.',
    flags: ['readonly'],
    args: [
      integer('cursor'),
      optional(after('WITHIN', text('patterns'))),
      optional(after('MATCH', pattern())),
      optional(after('COUNT', integer('count'))),
      EPHEMERAL,
    ],
    // The other options come in pairs.
    asksEphemeral: (argv) => argv.length % 2 === 0 && hasWord(argv, -1, 'EPHEMERAL'),
    featureOf: (argv) => (hasWord(argv, 3, 'WITHIN') ? 'lockScopes' : null),
    limitedTo: withinReadableKeys,
    allKeys: { kind: 'paged', cursorAt: 2 },
    run: (view, args): Reply => {
      if (view.ephemeral !== undefined) args.reset(args.argv.slice(0, -1), args.database).skip(1);
      const cursor = readScanCursor(args);
      const scopes: LockKeys[] = [];
      while (args.remaining > 1 && args.maybeToken('WITHIN')) scopes.push(anyOfPatterns(args.text()));
      const { count, matches, filter } = readScanFilters(args, { takesType: false });
      const page = view.keyspace.scan({ namespace: LOCK_NAMESPACE, cursor, count, matches, filter });
      const held = page.keys.filter((resource) => {
        if (!scopes.every((isWithin) => isWithin(resource))) return false;
        const lock = findLock(view, resource);
        const { any } = liveGrants(view, resource, lock);
        if (any !== undefined) return family.owns(any);
        const name = { namespace: args.database, key: resource };
        return family.hasKeys && lock !== undefined && findLockKey(view, name, isListedKey) !== undefined;
      });
      return [String(page.next), held];
    },
  });
}
