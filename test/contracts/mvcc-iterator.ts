/** The MVCC iterator against a naive twin, which filters the list of all changes. */
import { strict as assert } from 'node:assert';
import * as fc from 'fast-check';
import {
  allRecords,
  decodeRecordKey,
  encodeElementKey,
  encodePageKey,
  encodeRecordKey,
  slotRange,
} from '../../src/storage/data/keys.ts';
import { type Query, readPage, type Version } from '../../src/storage/data/mvcc-iterator.ts';
import { sealRecord } from '../../src/storage/data/records.ts';
import { selectKeys } from '../../src/storage/data/selectors.ts';
import type { DataStore, RecordChange, RecordSource } from '../../src/storage/data/types.ts';
import { apply, del, key, put, SLOT, sealHistoryStart } from '../storage/data/support.ts';
import type { DataStoreHarness } from './data-store.ts';

const history = { retentionMs: 1, heldFloor: 0 };
const RECORDS = [1, 2]
  .flatMap((slot) => [
    ...[0, 1, 2].flatMap((namespace) => ['a', 'a\0', 'ab', 'b'].map((name) => encodeRecordKey(slot, namespace, name))),
    encodePageKey(encodeRecordKey(slot, 1, 'a'), 255),
    encodeElementKey(slot, 'id', 'x'),
  ])
  .sort((a, b) => Buffer.compare(a, b));

/** Runs of changes of one record; the long ones span several chunks of the iterator. */
const runs = fc.array(
  fc.record({
    record: fc.constantFrom(...RECORDS),
    length: fc.constantFrom(1, 1, 1, 2, 3, 70),
    endsDeleted: fc.boolean(),
  }),
  { maxLength: 40, size: 'max' },
);

const questions = fc.record({
  mode: fc.constantFrom('newest', 'at', 'interval'),
  /** As shares of the last timestamp. */
  times: fc.tuple(fc.nat(100), fc.nat(100)),
  keys: fc.option(fc.record({ first: fc.nat(2), more: fc.nat(1), prefix: fc.constantFrom('', 'a', 'a\0', 'b', 'c') })),
  countMax: fc.constantFrom(1, 3, Number.POSITIVE_INFINITY),
  entries: fc.constantFrom(0, 40, 100, Number.POSITIVE_INFINITY),
});

function changesOf(all: readonly { record: Uint8Array; length: number; endsDeleted: boolean }[]): RecordChange[] {
  const changes: RecordChange[] = [];
  for (const { record, length, endsDeleted } of all) {
    for (let i = 0; i < length + Number(endsDeleted); i++) {
      const timestamp = changes.length + 1;
      const last = changes.findLast((change) => change.key === record);
      const sealed = i === length ? null : sealRecord(record, timestamp, Buffer.from(`v${timestamp}`));
      changes.push({ key: record, sealed, timestamp, replaces: last?.sealed ? last.timestamp : 0 });
    }
  }
  return changes;
}

function shown({ key: record, timestamp, isDeletion, payload, replaced }: Version): string {
  const value = isDeletion ? 'deleted' : Buffer.from(payload).toString();
  return `${Buffer.from(record).toString('hex')} ${timestamp} ${value} after ${replaced?.timestamp ?? 0}`;
}

function naively(
  changes: readonly RecordChange[],
  records: readonly Uint8Array[],
  after: number,
  at: number,
): string[] {
  return records.flatMap((record) => {
    const own = changes.filter((change) => change.key === record && change.timestamp <= at).reverse();
    const base = own.find(({ timestamp }) => timestamp <= after);
    return own.flatMap((change, i) => {
      const { timestamp, sealed } = change;
      if (timestamp <= after && (change !== base || sealed === null)) return [];
      const replaced = change === base ? 0 : (own[i + 1]?.timestamp ?? 0);
      const value = sealed === null ? 'deleted' : `v${timestamp}`;
      return [`${Buffer.from(record).toString('hex')} ${timestamp} ${value} after ${replaced}`];
    });
  });
}

/** Reads page after page, each with a new iterator and a new budget. */
async function inPages(source: RecordSource, query: Query, entries: number): Promise<string[]> {
  const found: string[] = [];
  let { range } = query;
  for (let pages = 0; pages <= RECORDS.length; pages++) {
    const budget = { entries, bytes: Number.POSITIVE_INFINITY };
    const { versions, cursor } = await readPage(source, { ...query, range, budget });
    if (query.after === undefined) assert.ok(versions.length <= (query.countMax ?? versions.length));
    if (entries === 0) assert.ok(new Set(versions.map((version) => version.key.join())).size <= 1);
    found.push(...versions.map(shown));
    if (cursor === null) return found;
    range = { start: cursor.next, end: range.end };
  }
  return assert.fail('a page has made no progress');
}

export function describeMvccIterator(name: string, createHarness: () => DataStoreHarness, numRuns: number): void {
  async function withStore(changes: readonly RecordChange[], use: (data: DataStore) => Promise<void>): Promise<void> {
    const harness = createHarness();
    try {
      const data = await harness.open({ history });
      await apply(data, 1, changes, 1);
      await use(data);
    } finally {
      await harness.dispose();
    }
  }

  const rewrites = (count: number): RecordChange[] => Array.from({ length: count }, (_, i) => put('a', 'v', i + 1, i));

  describe(`the MVCC iterator on ${name}`, () => {
    it('returns what the changes say, for any time and selection, wherever its pages end', async () => {
      const property = fc.property(runs, fc.array(questions, { minLength: 8 }), (all, asked) => {
        const changes = changesOf(all);
        return withStore(changes, async (data) => {
          const snapshot = data.snapshot();
          // A write after the snapshot must not show, and makes LevelDB's adapter read through its pinned iterator.
          const record = RECORDS[0];
          await apply(data, 1, [{ key: record, sealed: null, timestamp: changes.length + 1, replaces: 0 }], 2);
          for (const { mode, times, keys, countMax, entries } of asked) {
            const [low, high] = times.map((share) => Math.round((share * changes.length) / 100)).sort((a, b) => a - b);
            const at = mode === 'newest' ? changes.length : high;
            const after = mode === 'interval' ? low : at;
            const query = {
              range: slotRange(1, 2),
              countMax,
              ...(mode === 'newest' ? {} : { at }),
              ...(mode === 'interval' ? { after } : {}),
              ...(keys === null ? {} : { select: selectKeys(keys.first, keys.first + keys.more, keys.prefix) }),
            };
            const selected = RECORDS.filter((one) => {
              const { kind, namespace, key: text } = decodeRecordKey(one);
              if (keys === null) return true;
              const isInNamespaces = namespace >= keys.first && namespace <= keys.first + keys.more;
              return kind === 'key' && isInNamespaces && text.startsWith(keys.prefix);
            });
            assert.deepEqual(await inPages(snapshot, query, entries), naively(changes, selected, after, at));
          }
          snapshot.release();
          const forwards = await readPage(data, { range: allRecords() });
          const backwards = await readPage(data, { range: allRecords(), isReverse: true, isOneView: true });
          assert.deepEqual(backwards.versions.map(shown).reverse(), forwards.versions.map(shown));
        });
      });
      await fc.assert(property, { numRuns });
    });

    it('seeks past long runs of versions that are too new or too old', () =>
      withStore([...rewrites(3_000), put('b', 'v', 5)], async (data) => {
        const budget = { entries: 400, bytes: Number.POSITIVE_INFINITY };
        const { versions } = await readPage(data, { range: allRecords(), at: 1_500, budget });
        assert.deepEqual(
          versions.map(({ timestamp }) => timestamp),
          [1_500, 5],
        );
      }));

    it('sees no later write with one view, however much it has to skip', () =>
      withStore([...rewrites(300), put('b', 'old', 5)], async (data) => {
        let iteratorCount = 0;
        const source: RecordSource = {
          historyFloor: 0,
          iterate: (range, options) => {
            iteratorCount++;
            return data.iterate(range, options);
          },
        };
        const reading = readPage(source, { range: allRecords(), isOneView: true });
        await apply(data, 1, [del('b', 400, 5)], 2);
        assert.deepEqual([(await reading).versions.length, iteratorCount], [2, 1]);
      }));

    it('resumes among the versions of the first record, and of no other', () =>
      withStore([...rewrites(5), put('b', 'v', 4)], async (data) => {
        const timestampsFrom = async (start: Uint8Array): Promise<number[]> => {
          const range = { start, end: slotRange(SLOT, SLOT).end };
          const { versions } = await readPage(data, { range, after: 1, at: 5, resumeAt: 3 });
          return versions.map(({ timestamp }) => timestamp);
        };
        assert.deepEqual(await timestampsFrom(key('a')), [3, 2, 1, 4]);
        assert.deepEqual(await timestampsFrom(key('absent')), [4]);
      }));

    it('refuses a time before the history of a record that it reads, or before that of the store', () => {
      const forgetting = { ...put('a', 'v', 50, 40), sealed: sealHistoryStart(key('a'), 50, Buffer.from('v')) };
      return withStore([...rewrites(40), forgetting, put('a', 'w', 60, 50)], async (data) => {
        const range = allRecords();
        await assert.rejects(readPage(data, { range, at: 49 }), { code: 'HISTORY_GONE', oldest: 50 });
        await assert.rejects(readPage(data, { range, after: 49, at: 60 }), { code: 'HISTORY_GONE' });
        assert.equal((await readPage(data, { range, after: 50, at: 60 })).versions.length, 2);
        assert.equal((await readPage(data, { range, at: 49, select: selectKeys(1) })).versions.length, 0);
        await data.collect(55, 1_000);
        await assert.rejects(readPage(data, { range, at: 54 }), { code: 'HISTORY_GONE', oldest: 55 });
      });
    });
  });
}
