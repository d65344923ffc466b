import { ENTRIES_PER_STEP, type InSteps } from '../../base/in-steps.ts';
import { malformed } from '../../values/rdb/malformed.ts';
import {
  type DumpedConsumerGroup,
  type DumpedIdempotence,
  type DumpedPending,
  type DumpedReleased,
  StreamNodes,
  writerFor,
  writeStream,
} from '../../values/rdb/stream-form.ts';
import type { DumpWriter } from '../../values/rdb/writer.ts';
import { unpackEntry } from '../../values/streams/entry.ts';
import { ID_MAX, ID_MIN } from '../../values/streams/stream-id.ts';
import type { AnswerSize } from '../framework/answer-size.ts';
import type { Elements, KeyRef } from '../collections/elements.ts';
import { skipPlaced } from './delivery-order.ts';
import { ConsumerGroup, loadedGroupsOf, pendingAt } from './consumer-group.ts';
import { DURATION_SECONDS_MAX, Producers, RECORDS_MAX, timeOfId } from './producers.ts';
import { hasDefaultLimits, idOf, openStream, Stream } from './stream.ts';
import type { Dumped, RedisForm } from '../dumps/redis-form.ts';
import type { View } from '../framework/view.ts';

export const streamForm: RedisForm<'stream'> = { encoding: () => 'stream', dump: dumpStream, restore: restoreStream };

function* dumpStream(elements: Elements, size: AnswerSize, aheadMs: number, nowMs: number): InSteps<DumpWriter> {
  const stream = new Stream(elements);
  const all = stream.entries({ from: ID_MIN, to: ID_MAX, count: Number.POSITIVE_INFINITY });
  const nodes = new StreamNodes();
  for (let at = 0; at < all.count; at++) {
    if (at % ENTRIES_PER_STEP === 0) yield;
    const packed = all.payloadAt(at);
    size.add(packed.length);
    nodes.add({ id: idOf(all.nameAt(at)), texts: unpackEntry(packed) });
  }
  nodes.end();
  const groups = loadedGroupsOf(stream).map((group) => dumpedGroup(group, aheadMs));
  const { length, lastId, maxDeletedId, entriesAdded, firstId = ID_MIN } = stream;
  const producers = new Producers(stream, nowMs);
  const idempotence = { ...producers.state, producers: yield* producers.list() };
  const dumped = { length, lastId, firstId, maxDeletedId, entriesAdded, groups, idempotence };
  const { writer, form } = writerFor({ groups, isIdempotent: !isUnused(idempotence) });
  writeStream(writer, nodes.nodes, { ...dumped, form });
  return writer;
}

/** True if the stream loses nothing without it. */
function isUnused(idempotence: DumpedIdempotence): boolean {
  const { producers, addedCount, duplicateCount } = idempotence;
  return hasDefaultLimits(idempotence) && producers.length === 0 && addedCount === 0 && duplicateCount === 0;
}

function dumpedGroup(group: ConsumerGroup, aheadMs: number): DumpedConsumerGroup {
  const { name, lastId, entriesRead } = group;
  const all = group.allPending();
  const pending: DumpedPending[] = [];
  const released: (DumpedReleased & { readonly place: number })[] = [];
  for (let at = 0; at < all.count; at++) {
    const { id, deliveredAtMs, count, consumer, place = 0 } = pendingAt(all, at);
    if (consumer === null) released.push({ id, count, place });
    else pending.push({ id, deliveredAtMs: deliveredAtMs + aheadMs, count, consumer });
  }
  released.sort((a, b) => a.place - b.place);
  const consumers = group.consumers().map((consumer) => ({
    name: consumer.name,
    seenAtMs: consumer.seenAtMs + aheadMs,
    activeAtMs: consumer.activeAtMs === -1 ? -1 : consumer.activeAtMs + aheadMs,
  }));
  return { name, lastId, entriesRead, pending, consumers, released };
}

function* restoreStream(view: View, keyRef: KeyRef, { stream: dumped }: Dumped<'stream'>): InSteps<void> {
  const stream = openStream(view, keyRef);
  let count = 0;
  for (const { id, texts } of dumped.entries) {
    if (id <= stream.lastId) throw malformed('an entry has the id 0-0');
    stream.append(id, texts);
    if (++count % ENTRIES_PER_STEP === 0) yield;
  }
  stream.lastId = dumped.lastId;
  stream.maxDeletedId = dumped.maxDeletedId;
  stream.entriesAdded = dumped.entriesAdded;
  stream.save();
  const aheadMs = view.wallAheadOf(keyRef.namespace, keyRef.key);
  for (const group of dumped.groups) yield* restoreGroup(stream, group, aheadMs);
  if (dumped.idempotence === undefined) return;
  stream.idempotence = null;
  const producers = new Producers(stream, view.nowOf(keyRef.namespace, keyRef.key));
  if (!isUnused(dumped.idempotence)) yield* restoreProducers(producers, dumped.idempotence, aheadMs);
  stream.save();
}

function* restoreGroup(stream: Stream, dumped: DumpedConsumerGroup, aheadMs: number): InSteps<void> {
  const { name, lastId, entriesRead, consumers, released = [] } = dumped;
  const group = new ConsumerGroup(stream, name, { lastId, entriesRead });
  for (const { name: consumer, seenAtMs, activeAtMs } of consumers) {
    group.setConsumer(consumer, {
      seenAtMs: seenAtMs - aheadMs,
      activeAtMs: activeAtMs === -1 ? -1 : activeAtMs - aheadMs,
    });
  }
  let done = 0;
  let latestMs = Number.NEGATIVE_INFINITY;
  for (const { id, deliveredAtMs, count, consumer } of dumped.pending.toSorted((a, b) => (a.id < b.id ? -1 : 1))) {
    const entry = { deliveredAtMs: deliveredAtMs - aheadMs, count, consumer };
    if (deliveredAtMs >= latestMs && id <= lastId) {
      group.deliverInOrder(id, entry);
      latestMs = deliveredAtMs;
    } else group.deliver(id, entry, id);
    if (++done % ENTRIES_PER_STEP === 0) yield;
  }
  for (const { id, count } of released) {
    group.release(id, count);
    if (++done % ENTRIES_PER_STEP === 0) yield;
  }
  skipPlaced(group, group.placeCount);
  group.save();
}

function* restoreProducers(producers: Producers, dumped: DumpedIdempotence, aheadMs: number): InSteps<void> {
  const { durationSeconds, recordsMax, addedCount, duplicateCount } = dumped;
  if (durationSeconds < 1 || durationSeconds > DURATION_SECONDS_MAX || recordsMax < 1 || recordsMax > RECORDS_MAX)
    throw malformed('the limits of idempotent ids are out of range');
  producers.change({ durationSeconds, recordsMax });
  let done = 0;
  for (const { name: producer, records } of dumped.producers) {
    for (const { idempotentId, id } of records) {
      if (++done % ENTRIES_PER_STEP === 0) yield;
      const atMs = timeOfId(id, aheadMs);
      if (producers.hasExpired(atMs)) continue;
      if ((yield* producers.find({ producer, idempotentId })) !== undefined)
        throw malformed('a producer has an idempotent id twice');
      producers.add({ producer, idempotentId }, id, atMs);
    }
  }
  producers.change({ addedCount, duplicateCount });
}
