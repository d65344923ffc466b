/**
 * Pages of the archive and of searches for changes read only the records that have changed, and have the same content
 * as those that read everything.
 */
import assert from 'node:assert/strict';
import { crc32 } from '../../src/base/checksum.ts';
import { decode, encode } from '../../src/base/schema.ts';
import { changesSpec } from '../../src/partition/evaluate/past/as-of-specs.ts';
import { backupChangesSpec } from '../../src/partition/evaluate/past/backup-specs.ts';
import {
  CHANGE_CURSOR,
  CHANGE_REQUEST,
  changeCursorAt,
  type Interval,
} from '../../src/partition/records/backup/change-cursor.ts';
import { readChangePage } from '../../src/partition/records/backup/change-walk.ts';
import { decodeChange } from '../../src/partition/records/backup/changes.ts';
import { BACKUP_PAGE } from '../../src/partition/records/backup/cursor.ts';
import { entriesIn } from '../../src/partition/records/backup/entries.ts';
import { ChangeLists } from '../../src/partition/records/changes/changed-records.ts';
import { CHANGES_PAGE, CHANGES_SINCE } from '../../src/partition/records/past/past-changes-codec.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { withSeeds } from '../storage/data/support.ts';
import { BusyLeader } from './busy-leader.ts';
import { TestLeader } from './leader.ts';

/** With a retention, a rename to another slot would copy the elements. */
const HELD = { retentionMs: 0, heldFloor: 1 };
const range = (count: number): readonly number[] => Array.from({ length: count }, (_, i) => i);
const now = (leader: TestLeader): number => leader.applier.state.lastTimestamp;

/** The number of changes in a round of the archive, and its cost. */
async function archiveRound(busy: BusyLeader, interval: Interval) {
  const total = { changes: 0, entries: 0, ticks: 0 };
  for (let cursor = changeCursorAt(0); cursor.slot <= busy.leader.slots.last;) {
    const { reply, entries, ticks } = await busy.count(
      backupChangesSpec,
      encode(CHANGE_REQUEST, { ...interval, cursor }),
    );
    const page = decode(BACKUP_PAGE, reply as Uint8Array);
    cursor = decode(CHANGE_CURSOR, page.next as Uint8Array);
    total.changes += [...entriesIn(page.entries)].length;
    total.entries += entries;
    total.ticks += ticks;
  }
  return total;
}

/** The same for a search for the prefix `key:`. */
async function search(busy: BusyLeader, interval: Interval) {
  const total = { changes: 0, entries: 0, ticks: 0 };
  let start: Uint8Array = new Uint8Array(0);
  do {
    const request = { ...interval, database: 0, filter: { isPrefix: true, text: 'key:' }, start };
    const { reply, entries, ticks } = await busy.count(changesSpec, encode(CHANGES_SINCE, request));
    const page = decode(CHANGES_PAGE, reply as Uint8Array);
    start = page.next;
    total.changes += page.changes.length;
    total.entries += entries;
    total.ticks += ticks;
  } while (start.length > 0);
  return total;
}

const SCATTERED = range(20).flatMap((i) => [`key:${i}`, 'new']);
const CASES = [
  { name: 'no change', write: ['GET', 'key:0'], read: archiveRound, changes: 0 },
  { name: 'changes in many slots', write: ['MSET', ...SCATTERED], read: archiveRound, changes: 20 },
  { name: 'one field of a large hash', write: ['HSET', 'hash', 'f1', 'new'], read: archiveRound, changes: 2 },
  { name: 'a deletion', write: ['DEL', 'key:1'], read: archiveRound, changes: 1 },
  { name: 'a search for a prefix', write: ['MSET', 'other', 'new', ...SCATTERED], read: search, changes: 20 },
];

describe('changed records', () => {
  it('are all that is read, with n keys as with 100 n, and by a leader that has not written them', async () => {
    const costs: number[][] = [];
    for (const size of [40, 4_000]) {
      await BusyLeader.with(async (busy) => {
        await busy.write('MSET', ...range(size).flatMap((i) => [`key:${i}`, 'old']));
        await busy.write('HSET', 'hash', ...range(size).flatMap((i) => [`f${i}`, 'old'.repeat(20)]));
        const entries: number[] = [];
        for (const { name, write, read, changes } of CASES) {
          const after = now(busy.leader);
          await busy.write(...write);
          busy.leader.begin();
          const total = await read(busy, { after, upTo: now(busy.leader) });
          assert.equal(total.changes, changes, name);
          assert.ok(total.entries <= 2 + 5 * changes, `${name}: ${total.entries} entries with ${size} keys`);
          assert.ok(total.ticks <= 8, `${name}: ${total.ticks} ticks`);
          entries.push(total.entries);
        }
        costs.push(entries);
      });
    }
    assert.deepEqual(costs[1], costs[0]);
  });

  it('are listed once for all pages of a round', () =>
    BusyLeader.with(async (busy) => {
      const { leader } = busy;
      await busy.write('MSET', ...range(1_000).flatMap((i) => [`key:${i}`, 'v']));
      const { changeIndex } = leader.data;
      const read = changeIndex.read.bind(changeIndex);
      let readCount = 0;
      changeIndex.read = (query) => {
        readCount++;
        return read(query);
      };
      const { changes } = await archiveRound(busy, { after: 0, upTo: now(leader) });
      assert.deepEqual({ changes, readCount }, { changes: 1_000, readCount: 1 });
    }));

  it('include the elements of a renamed key, whose slot its list does not cover', async () => {
    const leader = await TestLeader.create();
    leader.data.setHistory(HELD);
    await leader.ask('HSET', 'a', ...range(140).flatMap((i) => [`f${i}`, 'v']));
    await leader.ask('RENAME', 'a', 'b');
    const after = now(leader);
    await leader.ask('HSET', 'b', 'f1', 'new');
    const lists = new ChangeLists(leader, { countMax: 1, bytesMax: 100_000 });
    assert.equal((await archived(leader, { after, upTo: now(leader) }, lists)).length, 2);
  });

  it('give the same archive as a walk over all keys, however small the lists are', async () => {
    await withSeeds(1, 2, async (seed) => {
      const random = new SeededRandom(seed);
      const leader = await TestLeader.create(seed);
      leader.data.setHistory(HELD);
      const timestamps = [0];
      for (let round = 0; round < 40; round++) {
        for (let left = 1 + random.below(4); left > 0; left--) leader.submit('r', randomRequest(random));
        leader.pass(random.below(600));
        await leader.settle();
        timestamps.push(now(leader));
      }
      const noIndex = { clock: leader.clock, commandTimeoutMs: 1, data: { changeIndex: { read: async () => false } } };
      for (let round = 0; round < 5; round++) {
        const [after = 0, upTo = 0] = [random.pick(timestamps), random.pick(timestamps)].sort((a, b) => a - b);
        const expected = await archived(leader, { after, upTo }, new ChangeLists(noIndex as never));
        for (const countMax of [2, 50, 10_000]) {
          const lists = new ChangeLists(leader, { countMax, bytesMax: 100_000 });
          assert.deepEqual(await archived(leader, { after, upTo }, lists), expected, `${after} ${upTo} ${countMax}`);
        }
      }
    });
  });
});

/** The long values make pages end between the versions of a key, and between those of an element. */
function randomRequest(random: SeededRandom): readonly string[] {
  const name = random.pick(['a', 'b', '{a}c', 'd']);
  const long = (length: number): string => String(random.below(1_000)).padEnd(length, 'x');
  return random.pick([
    () => ['SET', `short:${random.below(30)}`, 'v'],
    () => ['SET', `s${name}`, long(random.pick([16_000, 70_000]))],
    () => ['SETRANGE', `s${name}`, String(random.below(90_000)), 'y'],
    () => ['HSET', name, ...range(140).flatMap((i) => [`f${i}`, 'v'])],
    () => ['HSET', name, `f${random.below(2)}`, long(200_000)],
    () => ['HDEL', name, `f${random.below(140)}`],
    () => ['RENAME', name, 'a'],
    () => ['PEXPIRE', name, '300'],
    () => (random.chance(0.2) ? ['FLUSHDB'] : ['DEL', name]),
  ])();
}

/** Pages may repeat a change. */
async function archived(leader: TestLeader, interval: Interval, lists: ChangeLists): Promise<readonly string[]> {
  const snapshot = leader.data.snapshot();
  const { slots, applier } = leader;
  const source = { snapshot, slots, state: applier.state, slotOf: leader.slotOf, wallAheadMs: 0, baseLatencyMs: 0 };
  const lines = new Set<string>();
  for (let cursor = changeCursorAt(0); cursor.slot <= slots.last;) {
    const page = await readChangePage(source, { ...interval, cursor }, lists);
    for (const { key, subkey, body } of entriesIn(page.entries)) {
      const { kind, timestamp } = decodeChange(body);
      lines.add(`${key} ${subkey} ${kind} ${timestamp} ${crc32(body)}`);
    }
    cursor = decode(CHANGE_CURSOR, page.next as Uint8Array);
  }
  snapshot.release();
  return [...lines];
}
