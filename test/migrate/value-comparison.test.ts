/** The components of the comparison that need no server. */
import assert from 'node:assert/strict';
import { atOnce } from '../../src/base/in-steps.ts';
import { slotOfKey } from '../../src/base/slots.ts';
import { KeyFilter } from '../../src/migrate/key-filter.ts';
import { SlotCoverage } from '../../src/migrate/slot-coverage.ts';
import { differenceOf, type ExpiryRule, hasOnlyExpiredFields } from '../../src/migrate/verify/value-comparison.ts';
import { Sketch } from '../../src/values/hyperloglog/sketch.ts';
import { FORMS } from '../../src/values/rdb/format.ts';
import { ListpackWriter } from '../../src/values/rdb/listpack.ts';
import { type DumpedConsumerGroup, StreamNodes, writeStream } from '../../src/values/rdb/stream-form.ts';
import { DumpWriter } from '../../src/values/rdb/writer.ts';
import { ID_MIN, streamId } from '../../src/values/streams/stream-id.ts';

const NOW_MS = 1000;
const RULE: ExpiryRule = { isOver: (atMs) => atMs <= NOW_MS, matches: (source, target) => source === target };

function dumpOf(form: number, fill: (writer: DumpWriter) => void): Buffer {
  const writer = new DumpWriter(form, 0);
  fill(writer);
  return Buffer.from(atOnce(writer.finish()));
}

function plain(form: number, words: string): Buffer {
  const texts = words.split(' ');
  return dumpOf(form, (writer) => {
    writer.length(form === FORMS.hash ? texts.length / 2 : texts.length);
    for (const text of texts) writer.text(text);
  });
}

function packed(form: number, words: string): Buffer {
  const listpack = new ListpackWriter();
  for (const text of words.split(' ')) listpack.add(text);
  return dumpOf(form, (writer) => {
    if (form === FORMS.hashEndingListpack) writer.time(1);
    writer.blob(listpack.finish());
  });
}

function sketch(words: string, form: 'sparse' | 'dense'): Buffer {
  const counter = Sketch.empty();
  for (const word of words.split(' ')) counter.add(Buffer.from(word));
  if (form === 'dense') counter.makeDense();
  return dumpOf(FORMS.string, (writer) => writer.blob(counter.bytes));
}

function stream({ value = 'v', last = 1, delivered = 1, consumer = 'c', count = 1 }): Buffer {
  const id = streamId(1, 0);
  const nodes = new StreamNodes();
  nodes.add({ id, texts: ['f', value] });
  nodes.end();
  const group: DumpedConsumerGroup = {
    name: 'g',
    lastId: streamId(delivered, 0),
    entriesRead: 1,
    pending: [{ id, consumer, count, deliveredAtMs: count }],
    consumers: [{ name: consumer, seenAtMs: count, activeAtMs: count }],
  };
  const facts = { length: 1, firstId: id, lastId: streamId(last, 0), maxDeletedId: ID_MIN, entriesAdded: 1 };
  return dumpOf(FORMS.stream, (writer) => writeStream(writer, nodes.nodes, { ...facts, groups: [group] }));
}

const expiring = (words: string): Buffer => packed(FORMS.hashEndingListpack, words);

describe('comparing values', () => {
  it('ignores encodings, the order of unordered elements, and what Redis does not replicate', () => {
    for (const [source, target] of [
      [plain(FORMS.set, 'a 1 b'), packed(FORMS.setListpack, 'b a 1')],
      [plain(FORMS.hash, 'a 1 b 2'), packed(FORMS.hashListpack, 'b 2 a 1')],
      [packed(FORMS.zsetListpack, 'a 0.10000000000000001 b inf'), packed(FORMS.zsetListpack, 'a 0.1 b inf')],
      [sketch('a b', 'sparse'), sketch('b a', 'dense')],
      [stream({}), stream({ count: 2 })],
      [expiring('a 1 500 b 2 0'), plain(FORMS.hash, 'b 2')],
    ] as const) {
      assert.equal(differenceOf(source, target, RULE), null);
    }
  });

  it('finds any other difference, in both directions', () => {
    for (const [one, other] of [
      [plain(FORMS.list, 'a b'), plain(FORMS.list, 'b a')],
      [plain(FORMS.list, 'a b'), plain(FORMS.list, 'a b b')],
      [plain(FORMS.list, 'a b'), plain(FORMS.set, 'a b')],
      [plain(FORMS.set, 'a b'), plain(FORMS.set, 'a c')],
      [plain(FORMS.hash, 'a 1 b 2'), plain(FORMS.hash, 'a 2 b 1')],
      [plain(FORMS.hash, 'a 1 b 2'), plain(FORMS.hash, 'a 1')],
      [expiring('a 1 5000'), expiring('a 1 6000')],
      [expiring('a 1 5000'), plain(FORMS.hash, 'a 1')],
      [expiring('a 1 5000 b 2 0'), plain(FORMS.hash, 'b 2')],
      [packed(FORMS.zsetListpack, 'a 1 b 2'), packed(FORMS.zsetListpack, 'a 1 b 2.5')],
      [sketch('a b', 'sparse'), sketch('a c', 'sparse')],
      [stream({}), stream({ value: 'w' })],
      [stream({}), stream({ last: 2 })],
      [stream({}), stream({ delivered: 2 })],
      [stream({}), stream({ consumer: 'd' })],
    ] as const) {
      assert.notEqual(differenceOf(one, other, RULE), null);
      assert.notEqual(differenceOf(other, one, RULE), null);
    }
  });

  it('lets a hash be gone only if all its fields have expired', () => {
    assert.ok(hasOnlyExpiredFields(expiring('a 1 500 b 2 600'), RULE));
    assert.ok(!hasOnlyExpiredFields(expiring('a 1 500 b 2 0'), RULE));
  });
});

describe('sets of keys', () => {
  const keysOf = (count: number, prefix: string): Buffer[] =>
    Array.from({ length: count }, (_, i) => Buffer.from(prefix + i));

  it('the filter never lacks a key that was added, and lacks nearly all others', () => {
    const keys = keysOf(40_000, 'key:');
    const filter = new KeyFilter(keys.length);
    for (const key of keys) filter.add(3, key);
    assert.ok(!keys.some((key) => filter.lacks(3, key)));
    assert.ok(keys.filter((key) => !filter.lacks(4, key)).length < keys.length / 100);
  });

  it('keys look like those of one cluster node only if they are', () => {
    const isPartial = (keys: readonly Buffer[]): boolean => {
      const coverage = new SlotCoverage();
      for (const key of keys) coverage.add(key);
      return coverage.isPartial;
    };
    for (const prefix of ['', 'key', 'user:', '{tag}']) {
      for (const count of [0, 1, 10, 100, 1000, 20_000]) assert.ok(!isPartial(keysOf(count, prefix)), prefix + count);
    }
    assert.ok(isPartial(keysOf(200, 'user:').filter((key) => slotOfKey(String(key)) >= 8192)));
  });
});
