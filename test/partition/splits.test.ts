/** What a split leaves to a partition, and what the new one gets. */
import { strict as assert } from 'node:assert';
import * as fc from 'fast-check';
import { decode, encode } from '../../src/base/schema.ts';
import { slotOfKey } from '../../src/base/slots.ts';
import { WrongPartition } from '../../src/partition/evaluate/evaluation-interrupts.ts';
import { PREPARED_BYTES_MIN } from '../../src/partition/limits.ts';
import { SPLIT, type Split } from '../../src/partition/records/entry-format.ts';
import { emptyPartitionState } from '../../src/partition/records/partition-state.ts';
import { REVISIONS } from '../../src/partition/records/past/past-changes-codec.ts';
import { scanForSplit } from '../../src/partition/records/split-scan.ts';
import { afterSplit, splitOff } from '../../src/partition/records/splits.ts';
import { INTENT } from '../../src/partition/records/transaction-messages.ts';
import { WRONG_PARTITION } from '../../src/resp/errors.ts';
import { encodeRecordKey, encodeVersionKey } from '../../src/storage/data/keys.ts';
import { sealRecord } from '../../src/storage/data/records.ts';
import { DATABASE_COUNT, NAMESPACE_COUNT, TRANSACTION_NAMESPACE } from '../../src/values/value.ts';
import { TestLeader } from './leader.ts';
import { A, put, World } from './transaction-world.ts';

const MEMBERS = { voters: [1, 2, 3], votersOutgoing: [], learners: [], learnersNext: [] };
const MIDDLE = 8_192;

const numbers = (count: number, ...first: readonly number[]): number[] =>
  Array.from({ length: count }, (_, i) => first[i] ?? 0);

const SAMPLE: Split = {
  first: 0,
  at: MIDDLE,
  last: 16_383,
  group: 7,
  counts: { keys: numbers(NAMESPACE_COUNT, 3, 1), expiring: numbers(DATABASE_COUNT, 2) },
};

describe('a split', () => {
  it('comes out of its bytes, and an impossible one is refused', () => {
    assert.deepEqual(decode(SPLIT, encode(SPLIT, SAMPLE)), SAMPLE);
    for (const at of [0, 16_384]) {
      assert.throws(() => decode(SPLIT, encode(SPLIT, { ...SAMPLE, at })), { code: 'ENTRY_MALFORMED' });
    }
  });

  it('divides slots and counts, and both partitions keep the rest', () => {
    const before = {
      ...emptyPartitionState(MEMBERS),
      timeMs: 99,
      lastTimestamp: 1_000,
      rollingHash: 5,
      keyCounts: numbers(NAMESPACE_COUNT, 10, 1),
      expiringCounts: numbers(DATABASE_COUNT, 2),
    };
    const stays = afterSplit(before, SAMPLE);
    assert.deepEqual(stays, {
      ...before,
      slots: { first: 0, last: MIDDLE - 1 },
      keyCounts: numbers(NAMESPACE_COUNT, 7),
      expiringCounts: numbers(DATABASE_COUNT),
    });
    assert.deepEqual(splitOff(before, SAMPLE), {
      ...before,
      rollingHash: 0,
      slots: { first: MIDDLE, last: 16_383 },
      keyCounts: SAMPLE.counts.keys,
      expiringCounts: SAMPLE.counts.expiring,
    });
    assert.throws(() => afterSplit(emptyPartitionState(MEMBERS), SAMPLE), { code: 'STATE_DIVERGED' });
  });
});

describe('the keys that leave', () => {
  const isLeaving = (key: string): boolean => slotOfKey(key) >= MIDDLE;
  const KEYS = Array.from({ length: 60 }, (_, i) => `k${i}`);

  it('are counted in LevelDB, and as they come and go afterwards', async () => {
    const leader = await TestLeader.create();
    for (const key of KEYS) leader.submit(key, ['SET', key, 'v', ...(key.endsWith('1') ? ['PX', '100000'] : [])]);
    leader.submit('large', ['HSET', 'h', ...Array.from({ length: 400 }, (_, i) => `f${i}`)]);
    leader.submit('gone', ['DEL', 'k3', 'k4']);
    for (const key of KEYS) leader.submit(key, ['COPY', 'k0', key, 'DB', '1']);
    await leader.settle();
    const leaving = leader.leaderState.countLeaving(MIDDLE);
    assert.ok(leaving !== null);
    const snapshot = leader.data.snapshot();
    const { leaving: before } = await scanForSplit(snapshot, leader.appliedState, SAMPLE);
    snapshot.release();
    leader.submit('later', ['DEL', ...KEYS.slice(10, 20)]);
    leader.submit('new', ['MSET', 'n1', 'v', 'n2', 'v', 'n3', 'v', 'n4', 'v']);
    leader.submit('lasting', ['PERSIST', 'k21']);
    leader.submit('refused', ['MSET', 'n5', 'v', 'n6']);
    const kept = [...KEYS.filter((key, i) => ![3, 4].includes(i) && (i < 10 || i >= 20)), 'h', 'n1', 'n2', 'n3', 'n4'];
    const counts = leaving.since(before);
    assert.equal(counts.keys[0], kept.filter(isLeaving).length);
    const expiring = kept.filter((key) => /^k\d*1$/.test(key) && key !== 'k21');
    assert.equal(counts.expiring[0], expiring.filter(isLeaving).length);
    const flushAndUndo = () => leader.leaderState.view.namespaces.flush(0, leader.leaderState.view.timestamp)();
    flushAndUndo();
    assert.deepEqual(leaving.since(before), counts);
    leader.submit('all', ['FLUSHDB']);
    for (const key of KEYS.slice(0, 9)) leader.submit(key, ['SET', key, 'v']);
    flushAndUndo();
    const flushed = leaving.since(before);
    assert.equal(flushed.keys[1], KEYS.filter(isLeaving).length);
    assert.deepEqual([flushed.keys[0], flushed.expiring[0]], [KEYS.slice(0, 9).filter(isLeaving).length, 0]);
  });

  it('are counted once each, whatever versions are kept of them', async () => {
    const names = KEYS.slice(0, 4);
    const name = fc.constantFrom(...names);
    const command = fc.oneof(
      name.map((key) => ['SET', key, 'v']),
      name.map((key) => ['SET', key, 'v', 'PX', '100000']),
      name.map((key) => ['DEL', key]),
      fc.tuple(name, name).map((keys) => ['RENAME', ...keys]),
      fc.constant(['FLUSHDB']),
    );
    const step = fc.oneof(
      { weight: 4, arbitrary: command.map((argv) => ({ argv })) },
      fc.record({ retentionMs: fc.nat(1), heldFloor: fc.constant(0), versionsMax: fc.nat(1) }),
      fc.record({ collected: fc.integer({ min: 1, max: 4 }) }),
    );
    const property = fc.asyncProperty(fc.array(step, { minLength: 20, maxLength: 40 }), async (steps) => {
      const leader = await TestLeader.create();
      for (const step of steps) {
        if ('argv' in step) leader.submit('step', step.argv);
        else if ('collected' in step) await leader.data.collect(leader.appliedState.lastTimestamp, step.collected);
        else leader.data.setHistory(step);
        await leader.settle();
        for (const key of names) leader.submit(key, ['PTTL', key]);
        await leader.settle();
        const ttls = names.filter(isLeaving).map((key) => leader.replies.get(key));
        const snapshot = leader.data.snapshot();
        const { leaving } = await scanForSplit(snapshot, leader.appliedState, SAMPLE).finally(() => snapshot.release());
        assert.equal(leaving.keys[0], ttls.filter((ttl) => ttl !== -2).length);
        assert.equal(leaving.expiring[0], ttls.filter((ttl) => ttl > 0).length);
      }
    });
    assert.ok(names.some(isLeaving) && !names.every(isLeaving));
    await fc.assert(property, { numRuns: 30 });
  });

  it('do not include the versions that an older release has left of a deleted intent', async () => {
    const intent = encodeRecordKey(MIDDLE, TRANSACTION_NAMESPACE, 'intent');
    let leaveVersion;
    const leader = await TestLeader.create(1, (device) => {
      leaveVersion = () => device.add(encodeVersionKey(intent, 1), sealRecord(intent, 1, Buffer.of(0, 0)));
      return device.open();
    });
    leaveVersion();
    const snapshot = leader.data.snapshot();
    const { leaving } = await scanForSplit(snapshot, leader.appliedState, SAMPLE);
    snapshot.release();
    assert.equal(leaving.keys[TRANSACTION_NAMESPACE], 0);
  });
});

describe('a request for a key that has left', () => {
  async function split(): Promise<World> {
    const world = await World.create();
    const slots = { first: 0, last: MIDDLE - 1 };
    const slotOf = (key: string): number => {
      const slot = slotOfKey(key);
      if (slot > slots.last) throw new WrongPartition();
      return slot;
    };
    Object.assign(world.leader, { slots, slotOf });
    return world;
  }
  const GONE = 'k1';
  assert.ok(slotOfKey(GONE) >= MIDDLE);

  it('is refused also if its value would be staged', async () => {
    const { leader } = await split();
    leader.submit('long', ['SET', GONE, 'x'.repeat(PREPARED_BYTES_MIN + 1)]);
    await leader.settle();
    assert.deepEqual(leader.answers, [`long: -${WRONG_PARTITION.text}`]);
  });

  it('is refused also if a transaction prepares to write it without reading it', async () => {
    const world = await split();
    const { leader } = world;
    Object.defineProperty(leader, 'appliedState', { get: () => ({ ...leader.applier.state, slots: leader.slots }) });
    const prepare = (key: string) =>
      world.send('%TXPREPARE', encode(INTENT, world.intent(A, { writes: [put(key, 'v')] })))();
    assert.deepEqual(await prepare(GONE), WRONG_PARTITION);
    assert.equal(leader.leaderState.locks.preparedCount, 0);
    await prepare('k2');
    assert.equal(leader.leaderState.locks.preparedCount, 1);
  });

  it('is refused also if it reads the past', async () => {
    const world = await split();
    world.leader.data.setHistory({ retentionMs: 1, heldFloor: 0 });
    const names = [{ key: GONE, revision: world.leader.applier.state.lastTimestamp }];
    assert.deepEqual(await world.send('%REVISIONS', encode(REVISIONS, { database: 0, names }))(), WRONG_PARTITION);
  });
});
