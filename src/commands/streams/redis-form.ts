import { ENTRIES_PER_STEP, type InSteps } from '../../base/in-steps.ts';
import { FORMS } from '../../values/rdb/format.ts';
import { malformed } from '../../values/rdb/malformed.ts';
import { type DumpedGroup, StreamNodes, writeStream } from '../../values/rdb/stream-form.ts';
import { DumpWriter } from '../../values/rdb/writer.ts';
import { packEntry, unpackEntry } from '../../values/streams/entry.ts';
import { ID_MAX, ID_MIN } from '../../values/streams/stream-id.ts';
import type { AnswerSize } from '../framework/answer-size.ts';
import type { Elements, KeyRef } from '../collections/elements.ts';
import { Group, groupsOf, pendingAt } from './group.ts';
import { idOf, openStream, Stream } from './stream.ts';
import type { Dumped, RedisForm } from '../dumps/redis-form.ts';
import type { View } from '../framework/view.ts';

export const streamForm: RedisForm<'stream'> = { encoding: () => 'stream', dump: dumpStream, restore: restoreStream };

function* dumpStream(elements: Elements, size: AnswerSize, aheadMs: number): InSteps<DumpWriter> {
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
  const writer = new DumpWriter(FORMS.stream, 0);
  const groups = groupsOf(stream).map((group) => dumpedGroup(group, aheadMs));
  const { length, lastId, maxDeletedId, entriesAdded, firstId = ID_MIN } = stream;
  writeStream(writer, nodes.nodes, { length, lastId, firstId, maxDeletedId, entriesAdded, groups });
  return writer;
}

function dumpedGroup(group: Group, aheadMs: number): DumpedGroup {
  const { name, lastId, entriesRead } = group;
  const all = group.allPending();
  const pending = Array.from({ length: all.count }, (_, i) => {
    const entry = pendingAt(all, i);
    return { ...entry, deliveredAtMs: entry.deliveredAtMs + aheadMs };
  });
  const consumers = group.consumers().map((consumer) => ({
    name: consumer.name,
    seenAtMs: consumer.seenAtMs + aheadMs,
    activeAtMs: consumer.activeAtMs === -1 ? -1 : consumer.activeAtMs + aheadMs,
  }));
  return { name, lastId, entriesRead, pending, consumers };
}

function* restoreStream(view: View, keyRef: KeyRef, { stream: dumped }: Dumped<'stream'>): InSteps<void> {
  const stream = openStream(view, keyRef);
  let count = 0;
  for (const { id, texts } of dumped.entries) {
    if (id <= stream.lastId) throw malformed('an entry has the id 0-0');
    stream.append(id, packEntry(texts));
    if (++count % ENTRIES_PER_STEP === 0) yield;
  }
  stream.lastId = dumped.lastId;
  stream.maxDeletedId = dumped.maxDeletedId;
  stream.entriesAdded = dumped.entriesAdded;
  stream.save();
  const aheadMs = view.wallAheadOf(keyRef.namespace, keyRef.key);
  for (const { name, lastId, entriesRead, pending, consumers } of dumped.groups) {
    const group = new Group(stream, name, { lastId, entriesRead });
    group.save();
    for (const { name: consumer, seenAtMs, activeAtMs } of consumers) {
      group.setConsumer(consumer, {
        seenAtMs: seenAtMs - aheadMs,
        activeAtMs: activeAtMs === -1 ? -1 : activeAtMs - aheadMs,
      });
    }
    for (const { id, ...entry } of pending) {
      group.setPending(id, { ...entry, deliveredAtMs: entry.deliveredAtMs - aheadMs });
      if (++count % ENTRIES_PER_STEP === 0) yield;
    }
  }
}
