/** The first state of a merged partition, and what it does with the transactions of its source partitions. */
import { strict as assert } from 'node:assert';
import { afterSwap, UNSWAPPED } from '../../src/partition/records/databases.ts';
import { ALL_DATABASES } from '../../src/partition/records/entry-format.ts';
import { merged } from '../../src/partition/records/merges.ts';
import {
  emptyPartitionState,
  flushedBefore,
  type PartitionState,
} from '../../src/partition/records/partition-state.ts';
import { A, put, World } from './transaction-world.ts';

const MEMBERS = { voters: [1, 2, 3], votersOutgoing: [], learners: [], learnersNext: [] };
const SLOTS = { first: 0, last: 16_383 };
const EMPTY = { ...emptyPartitionState(MEMBERS), frozen: { into: 7, term: 2 } };

function both(left: Partial<PartitionState>, right: Partial<PartitionState>): ReturnType<typeof merged> {
  return merged(
    [
      { ...EMPTY, ...left },
      { ...EMPTY, ...right },
    ],
    { into: 7, slots: SLOTS },
  );
}

describe('the first state of a merged partition', () => {
  it('has the sum of the counts, and the later time, timestamp and term', () => {
    const left = { timeMs: 5, lastTimestamp: 90, rollingHash: 1, keyCounts: EMPTY.keyCounts.with(0, 3) };
    const right = { timeMs: 8, lastTimestamp: 70, frozen: { into: 7, term: 6 }, keyCounts: EMPTY.keyCounts.with(0, 4) };
    assert.deepEqual(both(left, right), {
      term: 6,
      state: {
        ...EMPTY,
        timeMs: 8,
        lastTimestamp: 90,
        keyCounts: EMPTY.keyCounts.with(0, 7),
        slots: SLOTS,
        frozen: null,
      },
    });
  });

  it('keeps flushed records dead', () => {
    const flushedAt = EMPTY.flushedAt.with(3, 50);
    assert.deepEqual(both({ flushedAt }, { flushedAt }).state.flushedAt, flushedAt);
  });

  it('needs two partitions that are frozen for this attempt', () => {
    assert.equal(both({}, { frozen: null }), null);
    assert.equal(both({ frozen: { into: 6, term: 2 } }, {}), null);
  });

  it('needs equal flushes and swaps', () => {
    assert.equal(both({ flushedAt: EMPTY.flushedAt.with(3, 50) }, {}), null);
    assert.equal(both({}, { databases: afterSwap(UNSWAPPED, { first: 0, second: 1, timestamp: 50 }, 0) }), null);
  });

  it('does not show a past that one source partition has forgotten', () => {
    const flushes = [10, 20].map((timestamp) => ({ namespace: ALL_DATABASES, timestamp }));
    const { state } = both(
      { flushes },
      { flushes: flushes.slice(1), earlierFlushes: EMPTY.earlierFlushes.map(() => 10) },
    );
    assert.deepEqual(
      [5, 15, 25].map((at) => flushedBefore(state, 0, at)),
      [null, 10, 20],
    );
  });

  it('holds what both source partitions hold, and accepts the revision that one has missed', () => {
    const holds = (floor: number, revision: number) => ({ lastTimestamp: 99, holds: { floor, passed: 1, revision } });
    assert.deepEqual(both(holds(10, 4), holds(10, 4)).state.holds, { floor: 10, passed: 1, revision: 4 });
    assert.deepEqual(both(holds(10, 4), holds(30, 5)).state.holds, { floor: 30, passed: 30, revision: 4 });
    assert.deepEqual(both(holds(0, 4), holds(30, 5)).state.holds, { floor: 0, passed: 99, revision: 4 });
  });
});

describe('a merged partition', () => {
  it('commits no transaction whose anchor was one of its source partitions, which may have aborted it', async () => {
    const world = await World.create();
    const { leader } = world;
    await leader.applier.suspend();
    leader.applier.resume(leader.applier.index, leader.applier.term, { ...leader.appliedState, slots: SLOTS });
    assert.equal((await world.commit(A, { anchor: leader.group + 1, writes: [put('k', 'v')] })).isDone, false);
    assert.equal(await world.ask('EXISTS', 'k'), '0');
    assert.equal((await world.commit(A, { anchor: leader.group, writes: [put('k', 'v')] })).isDone, true);
  });
});
