/**
 * Session order: later requests wait behind a request that waits.
 */
import { strict as assert } from 'node:assert';
import type { Job } from '../../src/partition/evaluate/job.ts';
import { SessionOrders } from '../../src/partition/leader/session-orders.ts';

const job = (name: string, sessionOrder: number): Job => ({ name, sessionOrder }) as unknown as Job;

describe('held session orders', () => {
  it('hold back later requests, in order, until they are released', () => {
    const sessionOrders = new SessionOrders();
    const [x, y] = [job('x', 5), job('y', 5)];
    sessionOrders.hold(5);
    sessionOrders.enqueue(x);
    sessionOrders.hold(5);
    sessionOrders.enqueue(y);
    assert.deepEqual([sessionOrders.isHeld(5), sessionOrders.isHeld(6), sessionOrders.jobCount], [true, false, 2]);
    assert.deepEqual(sessionOrders.release(5), [x, y]);
    assert.deepEqual([sessionOrders.isHeld(5), sessionOrders.jobCount, sessionOrders.release(5)], [false, 0, []]);
  });

  it('return all that they hold at the end', () => {
    const sessionOrders = new SessionOrders();
    const [x, y] = [job('x', 5), job('y', 6)];
    for (const one of [x, y]) {
      sessionOrders.hold(one.sessionOrder);
      sessionOrders.enqueue(one);
    }
    assert.deepEqual(sessionOrders.clear(), [x, y]);
    assert.deepEqual([sessionOrders.jobCount, sessionOrders.isHeld(5), sessionOrders.isHeld(6)], [0, false, false]);
  });
});
