/**
 * The changes that the history of a partition tells, against those that its log entries have told: the same ones for
 * any two timestamps, while keys expire, are flushed and swept.
 */
import assert from 'node:assert/strict';
import { timestampFromMs } from '../../src/base/hlc.ts';
import { decode, encode, timestamp } from '../../src/base/schema.ts';
import { slotOfKey } from '../../src/base/slots.ts';
import { ChangeLists } from '../../src/partition/records/changes/changed-records.ts';
import { CommittedChanges, type KeyChange } from '../../src/partition/records/changes/committed-changes.ts';
import { emptyPartitionState } from '../../src/partition/records/partition-state.ts';
import {
  CHANGES_BUDGET,
  type KeyFilter,
  readPastChanges,
  TOO_MANY_VERSIONS,
} from '../../src/partition/records/past/past-changes.ts';
import {
  CHANGES_PAGE,
  CHANGES_SINCE,
  type KeyRevision,
  REVISION_VALUES,
  REVISIONS,
  type RevisionValues,
} from '../../src/partition/records/past/past-changes-codec.ts';
import { INTENT } from '../../src/partition/records/transaction-messages.ts';
import { BLANK_CONF } from '../../src/raft/membership.ts';
import { encodeRecordKey } from '../../src/storage/data/keys.ts';
import { sealRecord } from '../../src/storage/data/records.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { apply, Node, withSeeds } from '../storage/data/support.ts';
import { TestLeader } from './leader.ts';
import { A, B, outcomeOf, put, shown, valuesOf, World } from './transaction-world.ts';

const KEYS = ['a', 'ab', 'b', '{t}a', '{t}b'];
const ALL: KeyFilter = { isPrefix: true, text: '' };

interface Range {
  readonly after: number;
  readonly upTo: number;
}

/** `timestamp key type`, in the order of time. Rejects with HistoryGone. */
async function past(leader: TestLeader, range: Range, filter: KeyFilter, entries = 1_000): Promise<readonly string[]> {
  const told: { readonly timestamp: number; readonly text: string }[] = [];
  const snapshot = leader.data.snapshot();
  const lists = new ChangeLists(leader, { countMax: 3, bytesMax: 1_000 });
  let start: Uint8Array = Buffer.alloc(0);
  do {
    const wanted = { ...range, namespace: 0, filter, start };
    // The first page is late: it must end after one key, and the others must go on from there.
    const isLate = (): boolean => wanted.start.length === 0;
    const source = { snapshot, state: leader.applier.state, slots: leader.slots };
    const page = await readPastChanges(source, wanted, {
      budget: { entries, bytes: Number.POSITIVE_INFINITY, isLate },
      lists,
    });
    if (isLate()) assert.ok(new Set(page.changes.map(({ key }) => key)).size <= 1);
    for (const { key, timestamp, type } of page.changes) told.push({ timestamp, text: `${key} ${type}` });
    for (const timestamp of page.flushes) told.push({ timestamp, text: 'flushed' });
    start = page.next;
  } while (start.length > 0);
  snapshot.release();
  return told.sort((a, b) => a.timestamp - b.timestamp || (a.text < b.text ? -1 : 1)).map(textOf);
}

function textOf({ timestamp, text }: { readonly timestamp: number; readonly text: string }): string {
  return `${timestamp} ${text}`;
}

function logged(leader: TestLeader, { after, upTo }: Range, isWanted: (key: string) => boolean): readonly string[] {
  const changes = new CommittedChanges(emptyPartitionState(BLANK_CONF));
  const told = new Map<string, KeyChange>();
  for (const entry of leader.entries) {
    for (const change of changes.take(entry, 1_000_000) ?? assert.fail()) {
      // Of several changes of a key within a transaction the last one counts.
      if ('key' in change && isWanted(change.key)) told.set(`${change.timestamp} ${change.key}`, change);
      if (change.kind === 'flushed') told.set(`${change.timestamp}`, change);
    }
  }
  const type = (change: KeyChange): string => ('key' in change ? `${change.key} ${change.type ?? 0}` : 'flushed');
  return [...told.values()]
    .filter(({ timestamp }) => timestamp > after && timestamp <= upTo)
    .map((change) => ({ timestamp: change.timestamp, text: type(change) }))
    .sort((a, b) => a.timestamp - b.timestamp || (a.text < b.text ? -1 : 1))
    .map(textOf);
}

describe('past changes', () => {
  it('are refused if one key has more versions than fit into a page, or into its time', async () => {
    const data = await new Node(1).open({ history: { retentionMs: 1, heldFloor: 0 } });
    const slot = slotOfKey('k');
    const key = encodeRecordKey(slot, 0, 'k');
    const changes = Array.from({ length: 101_000 }, (_, i) => {
      return { key, sealed: sealRecord(key, i + 1, Buffer.of(1)), timestamp: i + 1, replaces: i };
    });
    await apply(data, 1, changes, 1);
    const source = {
      snapshot: data.snapshot(),
      state: emptyPartitionState(BLANK_CONF),
      slots: { first: slot, last: slot },
    };
    const read = (upTo, isLate) => {
      const wanted = { after: 0, upTo, namespace: 0, filter: { isPrefix: false, text: 'k' }, start: Buffer.alloc(0) };
      return readPastChanges(source, wanted, { budget: { ...CHANGES_BUDGET, isLate: () => isLate } });
    };
    await assert.rejects(read(101_000, false), { reply: TOO_MANY_VERSIONS });
    await assert.rejects(read(5_000, true), { reply: TOO_MANY_VERSIONS });
    assert.equal((await read(5_000, false)).changes.length, 5_000);
    assert.equal((await read(500, true)).changes.length, 500);
  });

  it('are those that were committed, each once, for any two timestamps and any keys', async () => {
    await withSeeds(1, 2, async (seed) => {
      const random = new SeededRandom(seed);
      const leader = await TestLeader.create();
      leader.data.setHistory({ retentionMs: 1, heldFloor: 0 });
      const requests = [
        (key: string) => ['SET', key, 'v'],
        (key: string) => ['SET', key, 'v', 'PX', '50'],
        (key: string) => ['SET', key, 'x'.repeat(40_000)],
        (key: string) => ['DEL', key],
        (key: string) => ['DEL', key],
        (key: string) => ['SADD', key, 'x', 'y'],
        () => ['FLUSHDB'],
      ];
      for (let i = 0; i < 60; i++) {
        const count = 1 + random.below(3);
        for (let j = 0; j < count; j++) leader.submit('r', random.pick(requests)(random.pick(KEYS)));
        leader.pass(random.below(40));
        await leader.settle();
      }
      const timestamps = [0, ...new Set(leader.entries.map((entry) => Number(Buffer.from(entry).readBigUInt64LE(9))))];
      for (let i = 0; i < 4; i++) {
        const [after = 0, upTo = 0] = [random.pick(timestamps), random.pick(timestamps)].sort((a, b) => a - b);
        for (const text of ['', 'a', 'ab', '{t}', '{t}b', 'c']) {
          for (const isPrefix of [true, false]) {
            const isWanted = (key: string): boolean => (isPrefix ? key.startsWith(text) : key === text);
            const told = await past(leader, { after, upTo }, { isPrefix, text }, 1 + random.below(90));
            assert.deepEqual(told, logged(leader, { after, upTo }, isWanted), `${after} ${upTo} ${text}`);
          }
        }
      }
    });
  });

  it('are gone with the history, and before a swap of the database', async () => {
    const leader = await TestLeader.create();
    await leader.ask('SET', 'a', '1');
    leader.data.setHistory({ retentionMs: 1, heldFloor: 0 });
    const upTo = leader.applier.state.lastTimestamp;
    await assert.rejects(past(leader, { after: 0, upTo }, ALL), { code: 'HISTORY_GONE' });
    await leader.ask('SET', 'a', '2');
    const next = leader.applier.state.lastTimestamp;
    assert.deepEqual(await past(leader, { after: upTo, upTo: next }, ALL), [`${next} a 1`]);
    await leader.ask('SWAPDB', '0', '1');
    const since = { after: next, upTo: next + 1, database: 0, filter: ALL, start: Buffer.alloc(0) };
    const answer = await leader.ask('%CHANGES', encode(CHANGES_SINCE, since).toString('latin1'));
    assert.match(answer, /HISTORYGONE database 0 was swapped/);
  });

  it('are searched for without waiting for transactions, which do not wait for the search either', async () => {
    const world = await World.create();
    const { leader } = world;
    leader.data.setHistory({ retentionMs: 1, heldFloor: 0 });
    await leader.ask('SET', 'a', '1');
    const after = leader.applier.state.lastTimestamp;
    await leader.ask('SET', 'a', '2');
    const upTo = timestampFromMs(world.nowMs + 1);
    // In one tick, so that the data of the partition still lags behind the closed time.
    const closed = world.send('%CLOSE', encode(timestamp, upTo));
    const prepared = world.send('%TXPREPARE', encode(INTENT, world.intent(A, { writes: [put('b', '1')] })));
    const since = { after, upTo, database: 0, filter: ALL, start: Buffer.alloc(0) };
    const search = world.send('%CHANGES', encode(CHANGES_SINCE, since));
    const next = world.lock(B, ['c']);
    assert.equal(Number(await closed()), upTo);
    assert.ok(outcomeOf(await prepared()).timestamp > upTo);
    assert.deepEqual(valuesOf(await next()), [null]);
    const found = await search();
    assert.ok(found instanceof Uint8Array, shown(found));
    assert.deepEqual(
      decode(CHANGES_PAGE, found).changes.map(({ key }) => key),
      ['a'],
    );
  });

  it('have their values from memory while these are the newest, and otherwise from the history', async () => {
    const world = await World.create();
    const { leader } = world;
    leader.data.setHistory({ retentionMs: 1, heldFloor: 0 });
    const names: KeyRevision[] = [];
    for (const [key, value] of [
      ['a', '1'],
      ['b', '2'],
      ['a', '3'],
    ] as const) {
      await leader.ask('SET', key, value);
      names.push({ key, revision: leader.applier.state.lastTimestamp });
    }
    const stringsOf = async (...wanted: readonly (KeyRevision | undefined)[]): Promise<RevisionValues> => {
      const asked = wanted.filter((name) => name !== undefined);
      const reply = await world.send('%REVISIONS', encode(REVISIONS, { database: 0, names: asked }))();
      return reply instanceof Uint8Array ? decode(REVISION_VALUES, reply) : assert.fail(shown(reply));
    };
    let reads = 0;
    const { snapshot } = leader.data;
    leader.data.snapshot = () => {
      reads++;
      return snapshot.call(leader.data);
    };
    // A transaction that will change a key does not matter to its present value.
    await world.prepare(A, { writes: [put('b', '4')] });
    assert.deepEqual([await stringsOf(names[2], names[1]), reads], [['3', '2'], 0]);
    assert.deepEqual([await stringsOf(...names), reads], [['1', '2', '3'], 1]);
  });
});
