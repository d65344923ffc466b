/** The net changes of a batch of entries, compared with applying every change in the order of the log. */
import { strict as assert } from 'node:assert';
import * as fc from 'fast-check';
import { Batch } from '../../src/partition/evaluate/batch.ts';
import { CHANGE_OPS } from '../../src/partition/records/changes/entry-changes.ts';
import { decodeEntry } from '../../src/partition/records/entry-format.ts';
import { NetChanges } from '../../src/partition/records/changes/net-changes.ts';
import { encodeRecordKey, slotOfRecord } from '../../src/storage/data/keys.ts';
import type { RecordChange } from '../../src/storage/data/types.ts';

interface Drawn {
  readonly slot: number;
  readonly name: string;
  readonly kind: 'create' | 'overwrite' | 'afterFlush' | 'delete';
}

const drawnChange = fc.record({
  slot: fc.constantFrom(0, 1, 255, 256, 16_383),
  name: fc.constantFrom('a', 'b', 'ab', '\0', 'c'.repeat(70)),
  kind: fc.constantFrom('create', 'overwrite', 'overwrite', 'afterFlush', 'delete'),
});
const drawnEntries = fc.array(fc.array(drawnChange, { maxLength: 90, size: 'max' }), { maxLength: 6 });

function encode(entries: readonly (readonly Drawn[])[]): readonly Uint8Array[] {
  const batch = new Batch();
  let timestamp = 2 ** 40;
  return entries.map((changes) => {
    for (const { slot, name, kind } of changes) {
      const key = encodeRecordKey(slot, 0, name);
      const replaces = kind === 'create' ? 0 : timestamp;
      timestamp++;
      const op = kind === 'afterFlush' ? CHANGE_OPS.putUnknown : CHANGE_OPS.put;
      const { buffer, offset } =
        kind === 'delete'
          ? batch.delete(key.length, timestamp, replaces)
          : batch.put(key.length, 1, timestamp, replaces, op);
      buffer.set(kind === 'delete' ? key : [...key, timestamp % 256], offset);
    }
    const data = batch.encode();
    batch.reset();
    return data;
  });
}

function changesOf(entries: readonly Uint8Array[]): NetChanges {
  const changes = new NetChanges();
  for (const data of entries) changes.add(data);
  return changes;
}

/** By record: its last change, and whether the index of names gets an entry for it. */
function resultOf(changes: readonly RecordChange[]) {
  const records = new Map<string, { content: number | null; timestamp: number; isIndexed: boolean }>();
  for (const { key, sealed, timestamp, replaces, isReplacedUnknown } of changes) {
    const name = Buffer.from(key).toString('hex');
    const isIndexed = sealed !== null && (replaces === 0 || isReplacedUnknown || records.get(name)?.isIndexed === true);
    records.set(name, { content: sealed?.[0] ?? null, timestamp, isIndexed });
  }
  return records;
}

describe('the net changes of entries', () => {
  it('have the same result as all changes, and index each record that one of those creates', async () => {
    await fc.assert(
      fc.property(drawnEntries, (drawn) => {
        const entries = encode(drawn);
        const all = entries.flatMap((data) => decodeEntry(data).records);
        assert.deepEqual(changesOf(entries).all(), all);
        const [expected, found] = [resultOf(all), resultOf([...changesOf(entries).net()].flat())];
        assert.equal(found.size, expected.size);
        for (const [name, record] of expected) {
          // An obsolete entry in the index is harmless.
          assert.deepEqual(found.get(name), { ...record, isIndexed: record.isIndexed || found.get(name).isIndexed });
        }
      }),
    );
  });

  it('say that a record was absent only if its first change creates it', () => {
    const wasAbsent = (first: Drawn['kind']) => {
      const kinds = [first, ...Array.from({ length: 20 }, () => ['create', 'delete']).flat()];
      const [[last]] = changesOf(encode([kinds.map((kind) => ({ slot: 1, name: 'k', kind }))])).net();
      return last.wasAbsent;
    };
    assert.deepEqual(['create', 'overwrite', 'afterFlush', 'delete'].map(wasAbsent), [true, false, false, false]);
  });

  it('rise by slot, and have one change of a record that is overwritten again and again', () => {
    const drawn = Array.from({ length: 600 }, (_, i) => ({
      slot: ((i % 200) * 4_099) % 16_384,
      name: 'k',
      kind: 'overwrite',
    }));
    const slots = [...changesOf(encode([drawn, drawn])).net()].flat().map(({ key }) => slotOfRecord(key));
    assert.deepEqual(
      slots,
      [...new Set(drawn.map(({ slot }) => slot))].sort((a, b) => a - b),
    );
  });
});
