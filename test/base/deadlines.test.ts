/** The heap of deadlines, against a map. */
import { strict as assert } from 'node:assert';
import * as fc from 'fast-check';
import { Deadlines } from '../../src/base/time/deadlines.ts';

describe('deadlines', () => {
  it('return exactly the due items, the earliest first, however they were set and removed', async () => {
    const time = fc.oneof({ weight: 5, arbitrary: fc.nat(99) }, { weight: 1, arbitrary: fc.constant(Infinity) });
    const step = fc.tuple(fc.nat(30), time, fc.nat(9));
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 200, size: 'max' }), (steps) => {
        const deadlines = new Deadlines<number>();
        const model = new Map<number, number>();
        for (const [item, atMs, dice] of steps) {
          deadlines.set(item, atMs);
          model.set(item, atMs);
          assert.equal(deadlines.nextMs, Math.min(...model.values()));
          if (dice !== 0) continue;
          const expected = [...model.values()].filter((ms) => ms <= item).sort((a, b) => a - b);
          const due = deadlines.takeDue(item);
          assert.deepEqual(
            due.map((one) => model.get(one)),
            expected,
          );
          for (const one of due) model.delete(one);
        }
      }),
    );
  });
});
