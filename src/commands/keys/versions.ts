/**
 * Versions of keys, for WATCH and for reads of the past (docs/guides/historical-reads.md).
 *
 * A *revision* is the commit timestamp of a change. It rises with each change of a key, also over deletion and
 * re-creation, and needs no counter; changes of one key within one transaction share it. So REVISION and ASOF take the
 * same kind of number: `ASOF t` reads the key as it was at t, `REVISION r` the version that was committed exactly at r.
 *
 * Sessions ask for versions through a spec of their own, which no client can call (specs whose names start with '%' are
 * hidden).
 */
import { msOfTimestamp } from '../../base/hlc.ts';
import type { Timestamp } from '../../base/ids.ts';
import { badHistoryCount, fail, resultOrError, SYNTAX_ERROR } from '../../resp/errors.ts';
import { ErrorReply, MapReply, NULL_ARRAY, type Reply } from '../../resp/reply.ts';
import { typeOf } from '../../values/codec.ts';
import { equalsBytes, toReply } from '../../values/string.ts';
import { Args, mustIntegerIn, mustTimestamp } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import { expiryOf, notifyExpiry, toWall } from '../framework/expiry-time.ts';
import { after, block, integer, key, many, oneOf, optional, text, token } from '../framework/grammar.ts';
import { asString } from '../framework/lookup.ts';
import { hasWordFrom } from '../locks/arguments.ts';
import { KEEPALIVE_NOT_ALONE } from '../locks/errors.ts';
import { BAD_REVISION } from './errors.ts';
import { readScanCount, readScanCursor, SCAN_COUNT_DEFAULT } from './scans.ts';
import type { KeyObject, PastKey, View } from '../framework/view.ts';

/** Versions that HISTORY replies with by default, and at most. */
const HISTORY_COUNT_DEFAULT = 10;
const HISTORY_COUNT_MAX = 1_000;

/** Replies with the version of each key, absent ones too. */
export const watchVersions = defineCommand({
  name: '%WATCH',
  group: 'transactions',
  since: '0.1.0',
  summary: 'Returns the versions of keys.',
  complexity: 'O(N) where N is the number of keys.',
  flags: ['readonly', 'fast'],
  args: [many(key())],
  run: (view, args): Reply => {
    const versions: number[] = [];
    while (args.remaining > 0) versions.push(view.version(args.database, args.key()));
    return versions;
  },
});

const get = defineCommand({
  name: 'KAHUNA.GET',
  group: 'kahuna',
  since: '0.1.0',
  summary: 'Returns a string with its revision: the current one, that at a timestamp, or a given revision.',
  complexity: 'O(1)',
  flags: ['readonly'],
  tellsTimeFrom: 0,
  args: [
    key(),
    optional(oneOf('version', after('REVISION', integer('revision')), after('ASOF', integer('timestamp')))),
  ],
  run: (view, args): Reply => {
    const name = args.key();
    if (args.remaining === 0) {
      const found = view.find(args.database, name);
      if (found === undefined) return NULL_ARRAY;
      const { value, expiresAtMs } = found;
      return shown({ value, expiresAtMs, version: revisionOf(view, found) }, view.nowOf(args.database, name));
    }
    const isRevision = args.maybeToken('REVISION');
    if (!isRevision && !args.maybeToken('ASOF')) fail(SYNTAX_ERROR);
    const timestamp = mustTimestamp(args.bytes());
    args.end();
    const found = isRevision
      ? view.past.revision(args.database, name, timestamp)
      : view.past.keyAt(args.database, name, timestamp);
    return found === undefined ? NULL_ARRAY : shown(found, msOfTimestamp(timestamp));
  },
});

interface SetOptions {
  presence: 'NX' | 'XX' | null;
  equals: Buffer | null;
  revision: number | null;
  ttl: Buffer | null;
  forgetsPast: boolean;
  /** The indices in argv of the value of PX, and of KEEPALIVE; 0 if absent. */
  ttlAt: number;
  keepAliveAt: number;
}

const set = defineCommand({
  name: 'KAHUNA.SET',
  group: 'kahuna',
  since: '0.1.0',
  summary: 'Sets a string if the given condition holds. Returns the new revision, or nil if it does not.',
  complexity: 'O(1)',
  flags: ['write', 'denyoom'],
  args: [
    key(),
    text('value'),
    optional(
      oneOf(
        'condition',
        token('NX'),
        token('XX'),
        after('IFEQ', text('ifeq-value')),
        after('IFREV', integer('ifrev-revision')),
      ),
    ),
    optional(block('expiration', after('PX', integer('milliseconds')), optional(token('KEEPALIVE')))),
    optional(token('NOHISTORY')),
  ],
  valueArguments: 'all',
  lease: { verb: 'SET', kind: 'key' },
  featureOf: (argv) => (keptSetOptions(argv) === null ? null : 'registration'),
  run: (view, args): Reply => {
    const name = args.key();
    const value = args.value();
    const options = readSetOptions(args);
    if (options.keepAliveAt !== 0) fail(KEEPALIVE_NOT_ALONE);
    const expiring = { namespace: args.database, key: name, command: 'KAHUNA.SET' };
    const expiresAtMs = options.ttl === null ? 0 : expiryOf(view, { unit: 'PX', argument: options.ttl }, expiring);
    const isConditional = hasCondition(options);
    const present = isConditional ? view.find(args.database, name) : undefined;
    if (isConditional && !isAsExpected(view, present, options)) return null;
    const { revision } = view;
    // As with SET, a conditional write of a key with the lock hint renews a lock.
    const hasLockHint = options.presence === 'NX' || present?.lockMark?.hasHint === true;
    view.put(args.database, name, value, expiresAtMs, { forgetsPast: options.forgetsPast, hasLockHint });
    view.notify('set', args.database, name);
    if (options.ttl !== null) notifyExpiry(view, { namespace: args.database, key: name }, expiresAtMs);
    return revision;
  },
});

function readSetOptions(args: Args): SetOptions {
  const options: SetOptions = {
    presence: null,
    equals: null,
    revision: null,
    ttl: null,
    forgetsPast: false,
    ttlAt: 0,
    keepAliveAt: 0,
  };
  while (args.remaining > 0) {
    const at = args.argv.length - args.remaining;
    const isFree = !hasCondition(options);
    if (isFree && args.maybeToken('NX')) options.presence = 'NX';
    else if (isFree && args.maybeToken('XX')) options.presence = 'XX';
    else if (isFree && args.maybeToken('IFEQ')) options.equals = args.bytes();
    else if (isFree && args.maybeToken('IFREV'))
      options.revision = mustIntegerIn(args.bytes(), 0, Infinity, BAD_REVISION);
    else if (options.ttl === null && args.maybeToken('PX')) {
      options.ttl = args.bytes();
      options.ttlAt = at + 1;
    } else if (options.keepAliveAt === 0 && args.maybeToken('KEEPALIVE')) options.keepAliveAt = at;
    else if (!options.forgetsPast && args.maybeToken('NOHISTORY')) options.forgetsPast = true;
    else fail(SYNTAX_ERROR);
  }
  return options.keepAliveAt !== 0 && options.ttl === null ? fail(SYNTAX_ERROR) : options;
}

/** For the client's node (locks/keepalive.ts). Null unless the request is a well-formed KAHUNA.SET with KEEPALIVE. */
export function keptSetOptions(argv: readonly Buffer[]): Pick<SetOptions, 'ttlAt' | 'keepAliveAt'> | null {
  if (!hasWordFrom(argv, 3, 'KEEPALIVE')) return null;
  const args = new Args().reset(argv, 0);
  args.skip(2);
  const options = resultOrError(() => readSetOptions(args));
  return options instanceof ErrorReply || options.keepAliveAt === 0 ? null : options;
}

function hasCondition({ presence, equals, revision }: SetOptions): boolean {
  return presence !== null || equals !== null || revision !== null;
}

/** A change that a transaction has not committed yet may have no version. */
function revisionOf(view: View, { version }: KeyObject): Timestamp {
  return version === 0 ? view.revision : version;
}

function isAsExpected(view: View, present: KeyObject | undefined, { presence, equals, revision }: SetOptions): boolean {
  if (presence !== null) return (present === undefined) === (presence === 'NX');
  if (equals !== null) return present !== undefined && equalsBytes(asString(present.value), equals);
  if (revision === 0 || revision === null) return present === undefined;
  return present !== undefined && revisionOf(view, present) === revision;
}

const history = defineCommand({
  name: 'KAHUNA.HISTORY',
  group: 'kahuna',
  since: '0.1.0',
  summary: 'Returns the retained revisions of a key, newest first.',
  complexity: 'O(N) where N is the number of revisions returned.',
  flags: ['readonly'],
  args: [key(), optional(after('COUNT', integer('count')))],
  run: (view, args): Reply =>
    listRevisions(view, args, ({ value, version }) => [
      ['timestamp', version],
      ['kind', value === undefined ? 'deleted' : 'value'],
      ['value', value === undefined ? null : toReply(asString(value))],
    ]),
});

const revisions = defineCommand({
  name: 'KAHUNA.REVISIONS',
  group: 'kahuna',
  since: '0.3.0',
  summary: 'Lists the retained revisions of a key of any type, newest first, without their values.',
  complexity: 'O(N) where N is the number of revisions returned.',
  flags: ['readonly'],
  args: [key(), optional(after('COUNT', integer('count')))],
  run: (view, args): Reply =>
    listRevisions(view, args, ({ value }) => [['type', value === undefined ? 'none' : typeOf(value)]]),
});

/** Parses `key [COUNT count]`. `describe` gives the fields between the number of a revision and its expiry. */
function listRevisions(view: View, args: Args, describe: (past: PastKey) => (readonly [string, Reply])[]): Reply {
  const name = { namespace: args.database, key: args.key() };
  return view.past.history(name.namespace, name.key, readHistoryCount(args)).map((past) => {
    const expiresAt = past.expiresAtMs === 0 ? -1 : toWall(view, past.expiresAtMs, name);
    return new MapReply([['revision', past.version], ...describe(past), ['expires-at', expiresAt]]);
  });
}

const scan = defineCommand({
  name: 'KAHUNA.SCAN',
  group: 'kahuna',
  since: '0.1.0',
  summary: 'Iterates over the keys that begin with a prefix, in the current data or at a timestamp.',
  complexity: 'O(1) for every call. O(N) for a complete iteration, where N is the number of keys in the database.',
  flags: ['readonly'],
  args: [
    integer('cursor'),
    after('PREFIX', text('prefix')),
    optional(after('COUNT', integer('count'))),
    optional(after('ASOF', integer('timestamp'))),
  ],
  allKeys: { kind: 'paged', cursorAt: 1 },
  readsPrefix: true,
  run: (view, args): Reply => {
    const cursor = readScanCursor(args);
    let prefix: string | null = null;
    let count: number | null = null;
    let at: Timestamp | null = null;
    while (args.remaining > 0) {
      if (prefix === null && args.maybeToken('PREFIX')) prefix = args.text();
      else if (count === null && args.maybeToken('COUNT')) count = readScanCount(args);
      else if (at === null && args.maybeToken('ASOF')) at = mustTimestamp(args.bytes());
      else fail(SYNTAX_ERROR);
    }
    const start = prefix ?? fail(SYNTAX_ERROR);
    const matches = (name: string): boolean => name.startsWith(start);
    const filter = `${start.replace(/[*?[\\]/g, '\\$&')}*`;
    const request = { namespace: args.database, cursor, count: count ?? SCAN_COUNT_DEFAULT, matches, filter };
    const page = at === null ? view.keyspace.scan(request) : view.past.scanAt(request, at);
    return [String(page.next), page.keys];
  },
});

// ---------------------------------------------------------------------------------------------------------------

function shown({ value, version, expiresAtMs }: PastKey, nowMs: number): Reply {
  if (value === undefined) return NULL_ARRAY;
  return new MapReply([
    ['value', toReply(asString(value))],
    ['revision', version],
    ['timestamp', version],
    ['ttl', expiresAtMs === 0 ? -1 : Math.max(0, expiresAtMs - nowMs)],
  ]);
}

/** Parses `[COUNT count]` to the end. */
function readHistoryCount(args: Args): number {
  if (args.remaining === 0) return HISTORY_COUNT_DEFAULT;
  if (!args.maybeToken('COUNT')) fail(SYNTAX_ERROR);
  const count = mustIntegerIn(args.bytes(), 1, HISTORY_COUNT_MAX, badHistoryCount(HISTORY_COUNT_MAX));
  args.end();
  return count;
}

export const versionCommands = [watchVersions, get, set, history, revisions, scan];
