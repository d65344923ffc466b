/**
 * Fenced locks: KAHUNA.LOCK and KAHUNA.FENCE.
 *
 * A lock is a record under its resource's name. It holds the highest token ever granted and, while held, the owner and
 * the partition time at which the grant lapses; it is never deleted, so tokens never fall (lock-tokens.ts describes
 * names that only SET NX has granted). A grant is live until that time; after it the lock is free, although the record
 * has not changed.
 *
 * Waiting (WAIT ms): the view parks the request on the resource, and runs it again when the lock is free or belongs to
 * its owner, or when its wait ends. Fairness has two halves. The view wakes waiting requests in order of arrival; and a
 * new request does not overtake them: it treats the lock as taken while another one waits for it.
 * MACQUIRE holds nothing while it waits, so it cannot take part in a deadlock.
 */
import { msOfTimestamp } from '../../base/hlc.ts';
import {
  BAD_RESOURCE_COUNT,
  BAD_TOKEN,
  BAD_WAIT,
  EMPTY_OWNER,
  EMPTY_RESOURCE,
  FENCED,
  NOT_AN_INTEGER,
  NOT_HOLDER,
  SYNTAX_ERROR,
  fail,
  invalidExpireTime,
} from '../../resp/errors.ts';
import { MapReply, NULL_ARRAY, OK, type Reply, ReplyError } from '../../resp/reply.ts';
import { clampToSafe, parseInt64 } from '../../values/integer.ts';
import { Lock } from '../../values/locks/lock.ts';
import { LOCK_NAMESPACE } from '../../values/value.ts';
import { Args, isToken } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import { toWall } from '../framework/expiry-time.ts';
import { after, integer, key, many, optional, pattern, text, token as word } from '../framework/grammar.ts';
import { readScanOptions } from '../keys/scans.ts';
import { defineContainerWithHelp } from '../framework/syntax.ts';
import type { View } from '../framework/view.ts';
import { findLock, IS_FREE, isHeld, nextToken, putLock } from './lock-tokens.ts';

const EPHEMERAL = optional(word('EPHEMERAL'));
const WAITERS_SHOWN_MAX = 100;

interface Claim {
  readonly owner: string;
  readonly expiresAtMs: number;
  /** Time that the request may wait, from its first run; 0 = not at all. */
  readonly waitMs: number;
}

const acquire = defineCommand({
  name: 'KAHUNA.LOCK|ACQUIRE',
  group: 'kahuna',
  since: '0.1.0',
  summary: 'Acquires or renews a lock. Returns its fencing token, or nil if another owner holds it.',
  complexity: 'O(1)',
  flags: ['write', 'denyoom', 'blocking'],
  args: [
    key('resource'),
    text('owner'),
    after('PX', integer('ttl')),
    optional(after('WAIT', integer('milliseconds'))),
    EPHEMERAL,
  ],
  asksEphemeral: isEphemeralClaim,
  waitMsOf: (argv) => waitMsOf(argv, readResource),
  run: (view, args): Reply => {
    const resource = readResource(args);
    const claim = readClaim(args, 'KAHUNA.LOCK|ACQUIRE', view.nowMs);
    const obstacleUntilMs = obstacle(view, resource, claim.owner);
    if (obstacleUntilMs === null) return grant(view, resource, claim);
    if (mayStillWait(view, claim)) waitForLock(view, resource, claim, obstacleUntilMs);
    return null;
  },
});

const macquire = defineCommand({
  name: 'KAHUNA.LOCK|MACQUIRE',
  group: 'kahuna',
  since: '0.1.0',
  summary: 'Acquires or renews several locks, either all or none. Returns their fencing tokens.',
  complexity: 'O(N) where N is the number of resources.',
  flags: ['write', 'denyoom', 'blocking'],
  args: [
    integer('numkeys'),
    many(key('resource')),
    text('owner'),
    after('PX', integer('ttl')),
    optional(after('WAIT', integer('milliseconds'))),
    EPHEMERAL,
  ],
  asksEphemeral: isEphemeralClaim,
  waitMsOf: (argv) => waitMsOf(argv, readResources),
  run: (view, args): Reply => {
    const resources = readResources(args);
    const claim = readClaim(args, 'KAHUNA.LOCK|MACQUIRE', view.nowMs);
    for (const resource of resources) {
      const obstacleUntilMs = obstacle(view, resource, claim.owner);
      if (obstacleUntilMs === null) continue;
      if (mayStillWait(view, claim)) waitForLock(view, resource, claim, obstacleUntilMs);
      return NULL_ARRAY;
    }
    return resources.map((resource) => grant(view, resource, claim));
  },
});

const extend = defineCommand({
  name: 'KAHUNA.LOCK|EXTEND',
  group: 'kahuna',
  since: '0.1.0',
  summary: 'Extends the lease of a lock. Returns its fencing token, or nil if the owner does not hold it.',
  complexity: 'O(1)',
  flags: ['write', 'fast'],
  args: [key('resource'), text('owner'), after('PX', integer('ttl')), EPHEMERAL],
  ...mayEndInEphemeral(6),
  run: (view, args): Reply => {
    const resource = readResource(args);
    const owner = readOwner(args);
    const expiresAtMs = readExpiry(args, 'KAHUNA.LOCK|EXTEND', view.nowMs);
    const lock = findLock(view, resource);
    if (lock === undefined || !isHeldBy(view, resource, { lock, owner })) return null;
    return renew(view, resource, { lock, expiresAtMs });
  },
});

const release = defineCommand({
  name: 'KAHUNA.LOCK|RELEASE',
  group: 'kahuna',
  since: '0.1.0',
  summary: 'Releases a lock. Returns 1, or 0 if the owner does not hold it.',
  complexity: 'O(1)',
  flags: ['write', 'fast'],
  args: [key('resource'), text('owner'), EPHEMERAL],
  ...mayEndInEphemeral(4),
  run: (view, args): Reply => {
    const resource = readResource(args);
    const owner = readOwner(args);
    const lock = findLock(view, resource);
    if (lock === undefined || !isHeldBy(view, resource, { lock, owner })) return 0;
    putLock(view, resource, new Lock({ token: lock.highestToken, owner: null, expiresAtMs: 0, acquiredAt: 0 }));
    return 1;
  },
});

const info = defineCommand({
  name: 'KAHUNA.LOCK|INFO',
  group: 'kahuna',
  since: '0.1.0',
  summary: 'Returns the owner, fencing token, expiry and number of waiters of a lock, or nil if it is free.',
  complexity: 'O(1)',
  flags: ['readonly', 'fast'],
  tellsTimeFrom: 0,
  args: [key('resource'), EPHEMERAL],
  ...mayEndInEphemeral(3),
  run: (view, args): Reply => {
    const resource = readResource(args);
    const lock = findLock(view, resource);
    if (lock === undefined || !isHeld(view, resource, lock)) return NULL_ARRAY;
    return new MapReply([
      ['owner', lock.owner],
      ['token', lock.token],
      ['ttl', lock.expiresAtMs - view.nowOf(LOCK_NAMESPACE, resource)],
      ['acquired-at', toWall(view, msOfTimestamp(lock.acquiredAt), { namespace: LOCK_NAMESPACE, key: resource })],
      ['waiters', view.waiterCount(LOCK_NAMESPACE, resource)],
    ]);
  },
});

const waiters = defineCommand({
  name: 'KAHUNA.LOCK|WAITERS',
  group: 'kahuna',
  since: '0.3.0',
  summary:
    `Returns the first ${WAITERS_SHOWN_MAX} requests that wait for a lock, with their ` +
    'owners and the time that they have waited.',
  complexity: 'O(N) where N is the number of requests returned.',
  flags: ['readonly'],
  args: [key('resource'), EPHEMERAL],
  ...mayEndInEphemeral(3),
  run: (view, args): Reply => {
    const resource = readResource(args);
    const nowMs = view.nowOf(LOCK_NAMESPACE, resource);
    return view.firstWaiters(LOCK_NAMESPACE, resource, WAITERS_SHOWN_MAX).map(
      ({ condition, sinceMs }) =>
        new MapReply([
          ['owner', condition?.owner ?? null],
          ['waited', Math.max(0, Math.floor(nowMs - sinceMs))],
        ]),
    );
  },
});

const tokenCommand = defineCommand({
  name: 'KAHUNA.LOCK|TOKEN',
  group: 'kahuna',
  since: '0.1.0',
  summary: 'Returns the highest fencing token granted for a resource, including by SET NX with a TTL, or 0.',
  complexity: 'O(1)',
  flags: ['readonly', 'fast'],
  args: [key('resource'), EPHEMERAL],
  ...mayEndInEphemeral(3),
  run: (view, args): Reply => {
    const resource = readResource(args);
    return findLock(view, resource)?.highestToken ?? 0;
  },
});

const list = defineCommand({
  name: 'KAHUNA.LOCK|LIST',
  group: 'kahuna',
  since: '0.1.0',
  summary: 'Iterates over the resources whose locks are held.',
  complexity: 'O(1) for every call. O(N) for a complete iteration, where N is the number of locks ever taken.',
  flags: ['readonly'],
  args: [integer('cursor'), optional(after('MATCH', pattern())), optional(after('COUNT', integer('count'))), EPHEMERAL],
  // The other options come in pairs.
  asksEphemeral: (argv) => argv.length % 2 === 0 && hasWord(argv, -1, 'EPHEMERAL'),
  allKeys: { kind: 'paged', cursorAt: 2 },
  run: (view, args): Reply => {
    if (view.ephemeral !== undefined) args.reset(args.argv.slice(0, -1), args.database).skip(1);
    const { cursor, count, matches, filter } = readScanOptions(args, false);
    const page = view.keyspace.scan({ namespace: LOCK_NAMESPACE, cursor, count, matches, filter });
    const held = page.keys.filter((resource) => {
      const lock = findLock(view, resource);
      return lock !== undefined && isHeld(view, resource, lock);
    });
    return [String(page.next), held];
  },
});

const fence = defineCommand({
  name: 'KAHUNA.FENCE',
  group: 'kahuna',
  since: '0.1.0',
  summary: 'Aborts the enclosing transaction if a newer fencing token has been granted for the resource.',
  complexity: 'O(1)',
  flags: ['readonly', 'fast'],
  args: [key('resource'), integer('token'), EPHEMERAL],
  ...mayEndInEphemeral(3),
  run: (view, args): Reply => {
    const resource = readResource(args);
    const token = parseInt64(args.bytes()) ?? fail(BAD_TOKEN);
    if (token < 1) fail(BAD_TOKEN);
    const granted = findLock(view, resource)?.highestToken ?? 0;
    // The record of a free ephemeral lock is gone, and with it the knowledge of later tokens.
    if (view.ephemeral !== undefined && granted !== token) return view.abort(NOT_HOLDER);
    return granted > token ? view.abort(FENCED) : OK;
  },
});

// ---------------------------------------------------------------------------------------------------------------
// Arguments

function readResource(args: Args): string {
  const resource = args.key();
  return resource === '' ? fail(EMPTY_RESOURCE) : resource;
}

/** Parses `numkeys resource [resource …]`. */
function readResources(args: Args): readonly string[] {
  const count = parseInt64(args.bytes());
  if (typeof count !== 'number' || count < 1) fail(BAD_RESOURCE_COUNT);
  if (count > args.remaining) fail(SYNTAX_ERROR);
  const resources: string[] = [];
  for (let i = 0; i < count; i++) resources.push(readResource(args));
  return resources;
}

function readOwner(args: Args): string {
  const owner = args.text();
  return owner === '' ? fail(EMPTY_OWNER) : owner;
}

/**
 * For a command of `count` words, after which only EPHEMERAL may follow. A misspelt option must not let a MULTI pass.
 */
function mayEndInEphemeral(
  count: number,
): Record<'asksEphemeral' | 'hasExtraWords', (argv: readonly Buffer[]) => boolean> {
  const asksEphemeral = (argv: readonly Buffer[]): boolean => hasWord(argv, count, 'EPHEMERAL');
  return { asksEphemeral, hasExtraWords: (argv) => argv.length > (asksEphemeral(argv) ? count + 1 : count) };
}

function isEphemeralClaim(argv: readonly Buffer[]): boolean {
  return hasWord(argv, -1, 'EPHEMERAL') || (hasWord(argv, -2, 'WAIT') && hasWord(argv, -3, 'EPHEMERAL'));
}

function hasWord(argv: readonly Buffer[], index: number, word: string): boolean {
  const argument = argv.at(index);
  return argument !== undefined && isToken(argument, word);
}

/** Parses `owner PX ttl [WAIT ms] [EPHEMERAL]` to the end, the options in any order. */
function readClaim(args: Args, command: string, nowMs: number): Claim {
  const owner = readOwner(args);
  const expiresAtMs = readExpiry(args, command, nowMs);
  const isEphemeral = args.maybeToken('EPHEMERAL');
  const waitMs = args.maybeToken('WAIT') ? readWait(args) : 0;
  if (!isEphemeral) args.maybeToken('EPHEMERAL');
  args.end();
  return { owner, expiresAtMs, waitMs };
}

function readExpiry(args: Args, command: string, nowMs: number): number {
  if (!args.maybeToken('PX')) fail(SYNTAX_ERROR);
  const ttlMs = parseInt64(args.bytes()) ?? fail(NOT_AN_INTEGER);
  const expiresAtMs = clampToSafe(ttlMs) + nowMs;
  if (ttlMs < 1 || !Number.isSafeInteger(expiresAtMs)) fail(invalidExpireTime(command));
  return expiresAtMs;
}

function readWait(args: Args): number {
  const waitMs = parseInt64(args.bytes());
  return typeof waitMs !== 'number' || waitMs < 0 ? fail(BAD_WAIT) : waitMs;
}

/** See CommandSpec.waitMsOf. `readNames` reads the arguments before the owner. */
function waitMsOf(argv: readonly Buffer[], readNames: (args: Args) => unknown): number {
  if (!hasWord(argv, -2, 'WAIT') && !hasWord(argv, -3, 'WAIT')) return 0;
  const args = new Args().reset(argv, LOCK_NAMESPACE);
  args.skip(1);
  try {
    readNames(args);
    return readClaim(args, 'KAHUNA.LOCK', 0).waitMs;
  } catch (error) {
    if (error instanceof ReplyError) return 0;
    throw error;
  }
}

// ---------------------------------------------------------------------------------------------------------------
// Rules

function isHeldBy(
  view: View,
  resource: string,
  { lock, owner }: { readonly lock: Lock; readonly owner: string },
): boolean {
  return lock.owner === owner && isHeld(view, resource, lock);
}

/**
 * Null if the owner may have the lock now; else the time at which its grant lapses. Infinity if the lock is free but
 * others wait for it: the view checks the lock again when one of them leaves the queue.
 */
function obstacle(view: View, resource: string, owner: string): number | null {
  const lock = findLock(view, resource);
  if (lock !== undefined && isHeld(view, resource, lock)) {
    return lock.owner === owner ? null : view.nowMs + lock.expiresAtMs - view.nowOf(LOCK_NAMESPACE, resource);
  }
  const wouldOvertake = view.waits === 0 && view.waiterCount(LOCK_NAMESPACE, resource) > 0;
  return wouldOvertake ? Number.POSITIVE_INFINITY : null;
}

function waitForLock(view: View, key: string, { owner, waitMs }: Claim, lapseMs: number): never {
  const awaited = { namespace: LOCK_NAMESPACE, key, condition: { ...IS_FREE, owner } };
  return view.waitFor([awaited], view.firstRunMs + waitMs, lapseMs);
}

function mayStillWait(view: View, claim: Claim): boolean {
  return view.mayWait && view.nowMs < view.firstRunMs + claim.waitMs;
}

/** Grants the lock anew, or renews the owner's present grant. Returns the token. */
function grant(view: View, resource: string, claim: Claim): number {
  const lock = findLock(view, resource);
  if (lock !== undefined && isHeldBy(view, resource, { lock, owner: claim.owner })) {
    return renew(view, resource, { lock, expiresAtMs: claim.expiresAtMs });
  }
  const token = nextToken(view, lock);
  const { owner, expiresAtMs } = claim;
  putLock(view, resource, new Lock({ token, owner, expiresAtMs, acquiredAt: view.timestamp }));
  return token;
}

/** Sets the time at which the grant lapses, which may also shorten it. */
function renew(view: View, resource: string, renewal: { readonly lock: Lock; readonly expiresAtMs: number }): number {
  const { token, highestToken, owner, acquiredAt } = renewal.lock;
  const { expiresAtMs } = renewal;
  putLock(view, resource, new Lock({ token, highestToken, owner, expiresAtMs, acquiredAt }));
  return token;
}

const lockCommand = defineContainerWithHelp(
  {
    name: 'KAHUNA.LOCK',
    group: 'kahuna',
    since: '0.1.0',
    summary: 'A container for commands on locks with fencing tokens.',
    groupCategory: 'kahuna',
  },
  [acquire, macquire, extend, release, info, waiters, tokenCommand, list],
  '1.0.0',
);

export const lockCommands = [lockCommand, fence];
