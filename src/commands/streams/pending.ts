/** The pending entries of consumer groups: XPENDING, XCLAIM and XAUTOCLAIM (t_stream.c, Redis 7.2). */
import { ELEMENTS_PER_STEP, type InSteps } from '../../base/in-steps.ts';
import { fail, SYNTAX_ERROR } from '../../resp/errors.ts';
import { NULL_ARRAY, type Reply } from '../../resp/reply.ts';
import { clampToSafe, type Int64, parseInt64 } from '../../values/integer.ts';
import { formatStreamId, ID_MIN, type StreamId } from '../../values/streams/stream-id.ts';
import { AnswerSize } from '../framework/answer-size.ts';
import type { Args } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import { type KeyRef, readKeyRef } from '../collections/elements.ts';
import { fromWall } from '../framework/expiry-time.ts';
import { after, block, integer, key, many, optional, text, token, unixTime } from '../framework/grammar.ts';
import { REMOVES_FROM, UPDATES } from '../framework/key-uses.ts';
import { takeSteps } from '../framework/steps.ts';
import type { View } from '../framework/view.ts';
import { skipPlaced } from './delivery-order.ts';
import { badClaimArgument, CLAIM_COUNT, noGroup, unknownClaimOption, CLAIM_COUNT_TOO_HIGH } from './errors.ts';
import { type ConsumerGroup, findMembership, type Membership, oneMore } from './consumer-group.ts';
import { endId, exactId, type IdRange, maybeId, startId } from './ids.ts';
import { idOf, showEntry } from './stream.ts';

/** XAUTOCLAIM looks at this many entries for each one that it may return. */
const ATTEMPTS_PER_ENTRY = 10;
/** Redis reserves 16 bytes for each entry of COUNT: this many overflow its integers, or exceed its address space. */
const OVERFLOWING_COUNT = 2n ** 59n;
const UNALLOCATABLE_COUNT = 2 ** 43;

function mustFind(view: View, keyRef: KeyRef, name: string): Membership {
  return findMembership(view, keyRef, name) ?? fail(noGroup(keyRef.key, name));
}

const xpending = defineCommand({
  name: 'XPENDING',
  group: 'stream',
  since: '5.0.0',
  summary: 'Returns the pending entries of a consumer group, as a summary or in detail.',
  complexity: 'O(N) for N pending entries that are looked at, or N consumers.',
  flags: ['readonly'],
  args: [
    key(),
    text('group'),
    optional(
      block(
        'filters',
        optional(after('IDLE', integer('min-idle-time'))),
        text('start'),
        text('end'),
        integer('count'),
        optional(text('consumer')),
      ),
    ),
  ],
  run: (view, args): Reply => {
    const keyRef = readKeyRef(args);
    const name = args.text();
    const filter = args.remaining === 0 ? null : readFilter(args);
    const { group } = mustFind(view, keyRef, name);
    if (filter === null) return takeSteps(view, summarySteps(group));
    return takeSteps(view, pendingSteps(group, filter, view.nowOf(keyRef.namespace, keyRef.key)));
  },
});

interface PendingFilter extends IdRange {
  readonly minIdleMs: number;
  readonly count: number;
  readonly consumer: string | null;
}

/** Like Redis, it does not look at what follows. */
function readFilter(args: Args): PendingFilter {
  if (args.remaining < 3 || args.remaining > 6) fail(SYNTAX_ERROR);
  let minIdleMs = 0;
  if (args.maybeToken('IDLE')) {
    minIdleMs = clampToSafe(args.integer());
    if (args.remaining < 3) fail(SYNTAX_ERROR);
  }
  const start = args.text();
  const end = args.text();
  const count = Math.max(0, clampToSafe(args.integer()));
  const from = startId(start);
  return { from, to: endId(end), count, minIdleMs, consumer: args.remaining > 0 ? args.text() : null };
}

function* summarySteps(group: ConsumerGroup): InSteps<Reply> {
  const index = yield* group.byConsumer();
  if (index.count === 0) return [0, null, null, NULL_ARRAY];
  const counts = group.consumers().flatMap(({ name }) => {
    const count = index.countOf(name);
    return count === 0 ? [] : [[name, String(count)]];
  });
  return [index.count, formatStreamId(group.pendingEnd('first')), formatStreamId(group.pendingEnd('last')), counts];
}

function* pendingSteps(
  group: ConsumerGroup,
  { from, to, count, minIdleMs, consumer }: PendingFilter,
  nowMs: number,
): InSteps<Reply> {
  const found: Reply[] = [];
  if (count === 0) return found;
  const entries =
    consumer === null
      ? group.walkPending({ from, to })
      : group.pendingWith((yield* group.byConsumer()).idsOf(consumer, { from, to }));
  let looked = 0;
  for (const entry of entries) {
    const idleMs = entry.consumer === null ? -1 : Math.max(0, nowMs - entry.deliveredAtMs);
    if (idleMs >= minIdleMs || entry.consumer === null)
      found.push([formatStreamId(entry.id), entry.consumer ?? '', idleMs, entry.count]);
    if (found.length === count) break;
    if (++looked % ELEMENTS_PER_STEP === 0) yield;
  }
  return found;
}

// ---------------------------------------------------------------------------------------------------------------
// Claiming

interface Claim {
  readonly consumer: string;
  readonly minIdleMs: number;
  readonly deliveredAtMs: number;
  /** Null: one more than before, unless only ids are wanted. */
  readonly count: Int64 | null;
  /** Entries that are not pending become so. */
  readonly isForced: boolean;
  readonly onlyIds: boolean;
  readonly nowMs: number;
  readonly size: AnswerSize;
}

type Claimed = { readonly reply: Reply } | 'deleted' | 'left';

/** Assigns an entry to the consumer. An entry that has been deleted is no longer pending. */
function claimEntry({ stream, group }: Membership, id: StreamId, claim: Claim): Claimed {
  const packed = stream.entry(id);
  const pending = group.pending(id);
  if (packed === undefined) {
    group.dropPending(id);
    return 'deleted';
  }
  if (pending === undefined && !claim.isForced) return 'left';
  // A released entry need not be idle.
  if (typeof pending?.consumer === 'string' && claim.nowMs - pending.deliveredAtMs < claim.minIdleMs) return 'left';
  const before = pending?.count ?? 1;
  const count = claim.count ?? (claim.onlyIds ? before : oneMore(before));
  group.deliver(id, { deliveredAtMs: claim.deliveredAtMs, count, consumer: claim.consumer });
  return { reply: claim.onlyIds ? formatStreamId(id) : showEntry(claim.size, id, packed) };
}

const xclaim = defineCommand({
  name: 'XCLAIM',
  group: 'stream',
  since: '5.0.0',
  summary: 'Transfers pending entries to another consumer of the group.',
  complexity: 'O(M*log(N)) for M ids, and N pending entries of the group.',
  flags: ['write', 'fast'],
  keyUses: [UPDATES],
  args: [
    key(),
    text('group'),
    text('consumer'),
    text('min-idle-time'),
    many(text('id')),
    optional(after('IDLE', integer('ms'))),
    optional(after('TIME', unixTime('unix-time-milliseconds'))),
    optional(after('RETRYCOUNT', integer('count'))),
    optional(token('FORCE')),
    optional(token('JUSTID')),
    optional(after('LASTID', text('lastid'))),
  ],
  run: (view, args): Reply => {
    const keyRef = readKeyRef(args);
    const membership = mustFind(view, keyRef, args.text());
    const nowMs = view.nowOf(keyRef.namespace, keyRef.key);
    const consumer = args.text();
    const minIdleMs = readIdle(args, 'XCLAIM');
    const ids = readClaimedIds(args);
    const { lastId, ...options } = readClaimOptions(view, args, { ...keyRef, nowMs });
    const { group } = membership;
    if (lastId > group.lastId) {
      group.lastId = lastId;
      group.save();
    }
    const claim = { consumer, minIdleMs, ...options, nowMs, size: new AnswerSize(view) };
    return takeSteps(view, claimSteps(membership, ids, claim));
  },
});

function readIdle(args: Args, command: string): number {
  const minIdleMs = parseInt64(args.bytes()) ?? fail(badClaimArgument('min-idle-time', command));
  return Math.max(0, clampToSafe(minIdleMs));
}

/** The ids end at the first word that is not an id. */
function readClaimedIds(args: Args): readonly StreamId[] {
  const ids: StreamId[] = [];
  for (;;) {
    const word = args.argv[args.argv.length - args.remaining];
    const id = word === undefined ? undefined : maybeId(word.toString('latin1'));
    if (id === undefined) return ids;
    args.skip(1);
    ids.push(id);
  }
}

function readClaimOptions(
  view: View,
  args: Args,
  keyRef: KeyRef & { readonly nowMs: number },
): Pick<Claim, 'deliveredAtMs' | 'count' | 'isForced' | 'onlyIds'> & { readonly lastId: StreamId } {
  const { nowMs } = keyRef;
  let deliveredAtMs = nowMs;
  let count: Int64 | null = null;
  let isForced = false;
  let onlyIds = false;
  let lastId = ID_MIN;
  const readOption = (name: string): Int64 =>
    parseInt64(args.bytes()) ?? fail(badClaimArgument(`${name} option`, 'XCLAIM'));
  while (args.remaining > 0) {
    const hasValue = args.remaining > 1;
    if (args.maybeToken('FORCE')) isForced = true;
    else if (args.maybeToken('JUSTID')) onlyIds = true;
    else if (hasValue && args.maybeToken('IDLE')) deliveredAtMs = nowMs - clampToSafe(readOption('IDLE'));
    else if (hasValue && args.maybeToken('TIME'))
      deliveredAtMs = fromWall(view, clampToSafe(readOption('TIME')), keyRef);
    else if (hasValue && args.maybeToken('RETRYCOUNT')) {
      const given = readOption('RETRYCOUNT');
      count = given < 0 ? null : given;
    } else if (hasValue && args.maybeToken('LASTID')) lastId = exactId(args.text());
    else fail(unknownClaimOption(args.text()));
  }
  // Clients may compute the time from clocks that are wrong.
  if (deliveredAtMs < 0 || deliveredAtMs > nowMs) deliveredAtMs = nowMs;
  return { deliveredAtMs, count, isForced, onlyIds, lastId };
}

function* claimSteps(membership: Membership, ids: readonly StreamId[], claim: Claim): InSteps<Reply> {
  const found: Reply[] = [];
  for (const [i, id] of ids.entries()) {
    const claimed = claimEntry(membership, id, claim);
    if (typeof claimed !== 'string') found.push(claimed.reply);
    if (i % ELEMENTS_PER_STEP === ELEMENTS_PER_STEP - 1) yield;
  }
  skipPlaced(membership.group, found.length);
  membership.group.saw(claim.consumer, claim.nowMs, found.length > 0);
  return found;
}

const xautoclaim = defineCommand({
  name: 'XAUTOCLAIM',
  group: 'stream',
  since: '6.2.0',
  summary: 'Iterates over pending entries and transfers those that have been idle long enough to a consumer.',
  complexity: 'O(N) for COUNT N.',
  flags: ['write', 'fast'],
  keyUses: [REMOVES_FROM],
  args: [
    key(),
    text('group'),
    text('consumer'),
    text('min-idle-time'),
    text('start'),
    optional(after('COUNT', integer('count'))),
    optional(token('JUSTID')),
  ],
  run: (view, args): Reply => {
    const keyRef = readKeyRef(args);
    const name = args.text();
    const consumer = args.text();
    const minIdleMs = readIdle(args, 'XAUTOCLAIM');
    const from = startId(args.text());
    let count = 100;
    let onlyIds = false;
    while (args.remaining > 0) {
      if (args.remaining > 1 && args.maybeToken('COUNT')) {
        const given = parseInt64(args.bytes()) ?? fail(CLAIM_COUNT);
        count = given < 1 || given >= OVERFLOWING_COUNT ? fail(CLAIM_COUNT) : clampToSafe(given);
      } else if (args.maybeToken('JUSTID')) onlyIds = true;
      else fail(SYNTAX_ERROR);
    }
    const membership = mustFind(view, keyRef, name);
    if (count >= UNALLOCATABLE_COUNT) fail(CLAIM_COUNT_TOO_HIGH);
    const nowMs = view.nowOf(keyRef.namespace, keyRef.key);
    const size = new AnswerSize(view);
    const claim = { consumer, minIdleMs, deliveredAtMs: nowMs, count: null, isForced: false, onlyIds, nowMs, size };
    return takeSteps(view, autoclaimSteps(membership, { from, count }, claim));
  },
});

function* autoclaimSteps(
  membership: Membership,
  { from, count }: { readonly from: StreamId; readonly count: number },
  claim: Claim,
): InSteps<Reply> {
  const { group } = membership;
  // Fetches one entry more than the call may examine; the next call begins at that one.
  const all = group.allPending({ from, count: count * ATTEMPTS_PER_ENTRY + 1 });
  const ids = Array.from({ length: all.count }, (_, at) => idOf(all.nameAt(at)));
  const found: Reply[] = [];
  const deleted: Reply[] = [];
  let looked = 0;
  while (looked < Math.min(ids.length, count * ATTEMPTS_PER_ENTRY) && found.length + deleted.length < count) {
    const id = ids[looked++] ?? ID_MIN;
    const claimed = claimEntry(membership, id, claim);
    if (claimed === 'deleted') deleted.push(formatStreamId(id));
    else if (claimed !== 'left') found.push(claimed.reply);
    if (looked % ELEMENTS_PER_STEP === 0) yield;
  }
  skipPlaced(group, found.length);
  group.saw(claim.consumer, claim.nowMs, found.length > 0);
  return [formatStreamId(ids[looked] ?? ID_MIN), found, deleted];
}

export const pendingCommands = [xpending, xclaim, xautoclaim];
