import { strict as assert } from 'node:assert';
import { setImmediate } from 'node:timers/promises';
import { ENTRIES_MAX, ReadQueue } from '../../src/node/leveldb/read-queue.ts';

describe('the queue of range reads', () => {
  it('runs only a few long reads at once, in order, also after failures', async () => {
    const queue = new ReadQueue();
    const started: number[] = [];
    let [runningCount, peak] = [0, 0];
    const read = async (i: number): Promise<void> => {
      started.push(i);
      peak = Math.max(peak, ++runningCount);
      await setImmediate();
      runningCount--;
      if (i % 2 === 0) throw new Error('unreadable');
    };
    const numbers = [...Array(20).keys()];
    await Promise.allSettled(numbers.map((i) => queue.run(ENTRIES_MAX / 4, () => read(i))));
    assert.deepEqual([started, peak], [numbers, 4]);
  });
});
