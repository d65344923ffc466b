/**
 * The queue of a simulation: events that let no time pass end with an error, and do not run for ever.
 */
import { strict as assert } from 'node:assert';
import { SimScheduler } from './sim-scheduler.ts';

describe('the scheduler of simulations', () => {
  it('runs events by their time, and those of one instant in their order', async () => {
    const scheduler = new SimScheduler();
    const seen: string[] = [];
    scheduler.after(700, () => seen.push('last'));
    scheduler.after(2, () => seen.push('third'));
    scheduler.after(1, () => {
      seen.push('first');
      scheduler.after(0, () => seen.push('second'));
    });
    assert.equal(await scheduler.run(1_000), false);
    assert.deepEqual(seen, ['first', 'second', 'third', 'last']);
    assert.equal(scheduler.nowMs, 1_000);
  });

  it('ends a run in which time stands still', async () => {
    const scheduler = new SimScheduler();
    const again = (): void => {
      scheduler.after(0, again);
    };
    scheduler.after(5, again);
    await assert.rejects(scheduler.run(1_000), /time stands still at 5.000 ms/);
  });
});
