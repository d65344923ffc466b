import { strict as assert } from 'node:assert';
import { checkOnce } from './once.ts';

const increments = (...answers: readonly (readonly number[])[]) =>
  answers.map((values, i) => ({ id: `id${i}`, startMs: i * 10, endMs: i * 10 + 5, values }));

describe('the checker of KAHUNA.ONCE', () => {
  it('accepts repetitions with the first reply, and an exact counter', () => {
    assert.deepEqual(checkOnce('k', increments([1, 1], [2]), 2), []);
  });

  it('finds a repetition with another reply', () => {
    assert.match(checkOnce('k', increments([1, 2], [2]), 2).join(), /id0 was answered with 1 and 2/);
  });

  it('finds an increment that was applied twice, or not at all', () => {
    assert.match(checkOnce('k', increments([2], [3]), 3).join(), /3 increments applied, 2 acknowledged/);
    assert.match(checkOnce('k', increments([1], [2]), 1).join(), /2 increments were acknowledged, 1 applied/);
  });
});
