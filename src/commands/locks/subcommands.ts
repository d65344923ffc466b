/** The subcommands that KAHUNA.LOCK and KAHUNA.SEMAPHORE have in common. */
import { msOfTimestamp } from '../../base/hlc.ts';
import { MapReply, NULL_ARRAY, type Reply } from '../../resp/reply.ts';
import { type Grant, waiterId } from '../../values/locks/lock.ts';
import { LOCK_NAMESPACE } from '../../values/value.ts';
import { defineCommand } from '../framework/define.ts';
import { toWall } from '../framework/expiry-time.ts';
import type { FeatureOf } from '../framework/features.ts';
import { after, integer, key, optional, pattern, text } from '../framework/grammar.ts';
import type { ArgSpec, DataCommand } from '../framework/spec.ts';
import { readScanOptions } from '../keys/scans.ts';
import {
  claimArguments,
  EPHEMERAL,
  hasOption,
  hasWord,
  mayEndInEphemeral,
  readClaim,
  readExpiry,
  readOwner,
  readResource,
  waitMsOf,
} from './arguments.ts';
import { grant, liveGrants, maybeWait, obstacle, putGrants, renewed } from './grants.ts';
import { findLock } from './lock-tokens.ts';

export const WAITERS_SHOWN_MAX = 100;

/** What distinguishes the two commands. */
export interface Family {
  readonly name: string;
  readonly since: string;
  /** Null if every cluster version knows the command. */
  readonly featureOf: FeatureOf | null;
  /** True for the grants that the command extends, releases and lists. */
  readonly owns: (grant: Grant) => boolean;
}

type Heading = Pick<DataCommand, 'name' | 'group' | 'since' | 'summary' | 'complexity' | 'featureOf'>;

export const BY_HOLDERS = 'O(N) where N is the number of holders.';
/** The number of holders is small enough for these commands to count as short. */
export const NEVER_LONG = { mayRunLongFrom: Number.POSITIVE_INFINITY };

export function headingOf({ name, since, featureOf }: Family, subcommand: string, summary: string): Heading {
  return { name: `${name}|${subcommand}`, group: 'kahuna', since, summary, complexity: 'O(1)', featureOf };
}

export function defineAcquire(family: Family, summary: string, terms: readonly ArgSpec[]): DataCommand {
  const heading = headingOf(family, 'ACQUIRE', summary);
  return defineCommand({
    ...heading,
    ...NEVER_LONG,
    flags: ['write', 'denyoom', 'blocking'],
    args: [key('resource'), ...claimArguments(terms)],
    asksEphemeral: (argv) => hasOption(argv, 'EPHEMERAL'),
    waitMsOf: (argv) => waitMsOf(argv, heading.name, readResource),
    run: (view, args): Reply => {
      const resource = readResource(args);
      const claim = readClaim(args, heading.name, view.nowMs);
      const lock = findLock(view, resource);
      const fitsMs = obstacle(view, resource, lock, claim);
      if (fitsMs === null) return grant(view, resource, lock, claim);
      maybeWait(view, resource, claim, fitsMs);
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

type Fields = readonly (readonly [string, Reply])[];

/** The live grants of a resource, oldest first. */
export interface Holders {
  readonly oldest: Grant;
  readonly grants: readonly Grant[];
  /** The fields that describe the lease of a grant. */
  readonly leaseOf: (grant: Grant) => Fields;
  readonly waiterCount: number;
}

/** `describe` returns null if the holders are none of the command's. */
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
    args: [key('resource'), EPHEMERAL],
    ...mayEndInEphemeral(3),
    run: (view, args): Reply => {
      const resource = readResource(args);
      const grants = liveGrants(view, resource, findLock(view, resource)).inOrder();
      const [oldest] = grants;
      if (oldest === undefined) return NULL_ARRAY;
      const leaseOf = ({ expiresAtMs, acquiredAt }: Grant): Fields => [
        ['ttl', expiresAtMs - view.nowOf(LOCK_NAMESPACE, resource)],
        ['acquired-at', toWall(view, msOfTimestamp(acquiredAt), { namespace: LOCK_NAMESPACE, key: resource })],
      ];
      const fields = describe({ oldest, grants, leaseOf, waiterCount: view.waiterCount(LOCK_NAMESPACE, resource) });
      return fields === null ? NULL_ARRAY : new MapReply(fields);
    },
  });
}

export function holdersReply({ grants, leaseOf }: Holders): Reply {
  return grants.map(
    (held) =>
      new MapReply([['owner', held.owner], ['token', held.token], ['permits', held.terms.permits], ...leaseOf(held)]),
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
        const claim = condition?.claim;
        return new MapReply([
          ['owner', condition?.owner ?? null],
          ['waited', Math.max(0, Math.floor(nowMs - sinceMs))],
          ['mode', claim?.terms.mode ?? null],
          ['permits', claim?.terms.permits ?? null],
          ['replicated', claim !== undefined && replicated.has(waiterId(claim.claimant)) ? 1 : 0],
        ]);
      });
    },
  });
}

export function defineList(family: Family, summary: string): DataCommand {
  return defineCommand({
    ...headingOf(family, 'LIST', summary),
    complexity:
      'O(1) for every call. O(N) for a complete iteration, where N is the number of locks and semaphores ever taken.',
    flags: ['readonly'],
    args: [
      integer('cursor'),
      optional(after('MATCH', pattern())),
      optional(after('COUNT', integer('count'))),
      EPHEMERAL,
    ],
    // The other options come in pairs.
    asksEphemeral: (argv) => argv.length % 2 === 0 && hasWord(argv, -1, 'EPHEMERAL'),
    allKeys: { kind: 'paged', cursorAt: 2 },
    run: (view, args): Reply => {
      if (view.ephemeral !== undefined) args.reset(args.argv.slice(0, -1), args.database).skip(1);
      const { cursor, count, matches, filter } = readScanOptions(args, false);
      const page = view.keyspace.scan({ namespace: LOCK_NAMESPACE, cursor, count, matches, filter });
      const held = page.keys.filter((resource) =>
        liveGrants(view, resource, findLock(view, resource)).some(family.owns),
      );
      return [String(page.next), held];
    },
  });
}
