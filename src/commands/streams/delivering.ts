/** What XREADGROUP delivers from one stream. */
import { ENTRIES_PER_STEP, type InSteps } from '../../base/in-steps.ts';
import { NULL_ARRAY, type Reply } from '../../resp/reply.ts';
import { formatStreamId, ID_MAX, nextStreamId, type StreamId } from '../../values/streams/stream-id.ts';
import type { AnswerSize } from '../framework/answer-size.ts';
import { hasFrom } from './conditions.ts';
import { findIdle, forgetDeleted, skipPlaced } from './delivery-order.ts';
import { advance, type Membership, oneMore } from './consumer-group.ts';
import { idOf, showEntry } from './stream.ts';

export interface Reader {
  readonly group: string;
  readonly consumer: string;
  /** NOACK: new entries do not become pending. */
  readonly isTrusted: boolean;
  /** CLAIM: pending entries that have been idle for this long come before new ones. Null without it. */
  readonly minIdleMs: number | null;
}

export interface Delivery extends Membership {
  readonly reader: Reader;
  readonly count: number;
  readonly size: AnswerSize;
  /** The time of the stream's partition, and that of the wall clock. */
  readonly nowMs: number;
  readonly wallMs: number;
}

/** Delivers idle entries, if the reader claims them, and new ones. Null if there are none. */
export function* newSteps(delivery: Delivery): InSteps<Reply | null> {
  const { stream, group, reader, size, nowMs } = delivery;
  const { consumer, isTrusted, minIdleMs } = reader;
  const entries = minIdleMs === null ? [] : yield* claimSteps(delivery, minIdleMs);
  const claimedCount = entries.length;
  for (const id of newIds(delivery, delivery.count - claimedCount)) {
    const shown = showEntry(size, id, stream.entry(id) ?? '');
    entries.push(minIdleMs === null ? shown : [...shown, 0, 0]);
    advance(group, stream, id, entries.length === claimedCount + 1);
    if (!isTrusted) group.deliverInOrder(id, { deliveredAtMs: nowMs, count: 1, consumer });
    if (entries.length % ENTRIES_PER_STEP === 0) yield;
  }
  if (entries.length > 0) group.save();
  group.saw(consumer, nowMs, claimedCount > 0 || (entries.length > 0 && !isTrusted));
  return entries.length === 0 ? null : entries;
}

function newIds({ stream, group }: Membership, count: number): readonly StreamId[] {
  const from = nextStreamId(group.lastId);
  if (count === 0 || from === undefined || !hasFrom(stream, from)) return [];
  const found = stream.entries({ from, to: ID_MAX, count });
  const ids: StreamId[] = [];
  for (let i = 0; i < found.count; i++) ids.push(idOf(found.nameAt(i)));
  return ids;
}

/** Each entry is followed by its idle time and the number of its earlier deliveries. */
function* claimSteps(delivery: Delivery, minIdleMs: number): InSteps<Reply[]> {
  const { stream, group, reader, size, nowMs, wallMs } = delivery;
  const idle = yield* findIdle(delivery, nowMs - minIdleMs, delivery.count);
  yield* forgetDeleted(group, idle);
  const entries: Reply[] = [];
  for (const { id, consumer, deliveredAtMs, count } of idle.entries) {
    // For Redis, a released entry was delivered in 1970.
    const idleMs = consumer === null ? wallMs : nowMs - deliveredAtMs;
    entries.push([...showEntry(size, id, stream.entry(id) ?? ''), idleMs, count]);
    group.deliver(id, { deliveredAtMs: nowMs, count: oneMore(count), consumer: reader.consumer });
    if (entries.length % ENTRIES_PER_STEP === 0) yield;
  }
  return entries;
}

/** Repeats the entries that are pending for the consumer; one that was deleted since has no fields. */
export function* repeatSteps({ stream, group, reader, count, size, nowMs }: Delivery, start: StreamId): InSteps<Reply> {
  const { consumer } = reader;
  const pending = [...(yield* group.byConsumer()).idsOf(consumer, { from: nextStreamId(start) ?? ID_MAX, count })];
  const entries: Reply[] = [];
  let repeatedCount = 0;
  for (const id of pending) {
    const packed = stream.entry(id);
    if (packed === undefined) entries.push([formatStreamId(id), NULL_ARRAY]);
    else {
      entries.push(showEntry(size, id, packed));
      group.deliver(id, { deliveredAtMs: nowMs, count: oneMore(group.pending(id)?.count ?? 0), consumer });
      repeatedCount++;
    }
    if (entries.length % ENTRIES_PER_STEP === 0) yield;
  }
  skipPlaced(group, repeatedCount);
  group.saw(consumer, nowMs, false);
  return entries;
}
