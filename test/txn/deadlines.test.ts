import assert from 'node:assert/strict';
import { TransactionView } from '../../src/txn/evaluation/transaction-view.ts';
import { Partitions } from './partitions.ts';

describe('an attempt that waits long for its locks', () => {
  let world: Partitions;

  beforeEach(async () => {
    world = await Partitions.create(8);
  });

  /** Returns the time that each lock request had left, in command timeouts. */
  async function lockSlowly(slowLines: RegExp): Promise<readonly number[]> {
    const { commandTimeoutMs, twoPhase } = world;
    const timeoutsLeft = [];
    world.interfere = ({ line, deadlineMs, run }) => {
      if (!line.includes('LOCK')) return undefined;
      timeoutsLeft.push((deadlineMs - world.nowMs) / commandTimeoutMs);
      return run().finally(() => world.pass(slowLines.test(line) ? 0.8 * commandTimeoutMs : 0));
    };
    const fields = { sessionMark: world.newMark(), deadlineMs: commandTimeoutMs, isConfirmed: false };
    const keys = world.groups.map((group) => ({ namespace: 0, key: `${group}a` }));
    await world.settled(twoPhase.lockInOrder(twoPhase.begin(new TransactionView(world), fields), keys).then(Number));
    return timeoutsLeft;
  }

  const hasRenewed = (): boolean => world.lines.some((line) => line.includes('RENEW'));

  it('gets time for the next partition up to a limit, and so do the requests behind it', async () => {
    assert.deepEqual([await lockSlowly(/^\d/), hasRenewed()], [[1, 0.25, 1, 1, 1, 1, 1, 0.2], true]);
  });

  it('does not prolong the wait of others if it has waited only for its first partition', async () => {
    assert.deepEqual([(await lockSlowly(/^1/)).at(-1), hasRenewed()], [0.25, false]);
  });
});
