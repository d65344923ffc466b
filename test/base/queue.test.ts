import { strict as assert } from 'node:assert';
import * as fc from 'fast-check';
import { Queue } from '../../src/base/queue.ts';

describe('a queue', () => {
  it('behaves like an array that is pushed and shifted', async () => {
    await fc.assert(
      fc.property(fc.array(fc.option(fc.nat(), { freq: 2 }), { maxLength: 200 }), (actions) => {
        const queue = new Queue<number>();
        const twin: number[] = [];
        for (const item of actions) {
          if (item === null) assert.equal(queue.shift(), twin.shift());
          else for (const one of [queue, twin]) one.push(item);
          assert.deepEqual([queue.length, queue.first], [twin.length, twin[0]]);
        }
      }),
    );
  });
});
