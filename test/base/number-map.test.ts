import { strict as assert } from 'node:assert';
import * as fc from 'fast-check';
import { NumberMap } from '../../src/base/maps/number-map.ts';

describe('a map of what is under way', () => {
  it('does what a Map does, also where numbers share a bucket', async () => {
    const key = fc.oneof(
      fc.nat(40),
      fc.nat(40).map((n) => n * 16),
      fc.nat(9).map((n) => Number.MAX_SAFE_INTEGER - n * 2 ** 20),
    );
    const steps = fc.array(fc.tuple(fc.constantFrom('set', 'set', 'delete', 'get'), key, fc.nat()), { maxLength: 300 });
    await fc.assert(
      fc.property(steps, (all) => {
        const map = new NumberMap<number>();
        const model = new Map<number, number>();
        for (const [step, number, value] of all) {
          if (step === 'set') {
            map.set(number, value);
            model.set(number, value);
          } else if (step === 'delete') assert.equal(map.delete(number), model.delete(number));
          else assert.equal(map.get(number), model.get(number));
          assert.equal(map.size, model.size);
        }
        const expected = [...model].sort(([a], [b]) => a - b).map(([, value]) => value);
        assert.deepEqual(map.values(), expected);
      }),
      { numRuns: 300 },
    );
  });

  it('deletes the oldest of many consecutive numbers without visiting the others', () => {
    const map = new NumberMap<number>();
    for (let i = 0; i < 10_000; i++) map.set(i, i);
    // Each bucket that is visited has its home computed.
    const { imul } = Math;
    let visits = 0;
    Math.imul = (a, b) => {
      visits++;
      return imul(a, b);
    };
    try {
      for (let i = 0; i < 100; i++) map.delete(i);
    } finally {
      Math.imul = imul;
    }
    assert.ok(visits >= 100 && visits < 500, `${visits} visits`);
  });

  it('shrinks when all entries are deleted, and keeps working', () => {
    const map = new NumberMap<number>();
    for (let i = 0; i < 10_000; i++) map.set(i * 7, i);
    for (let i = 0; i < 10_000; i++) assert.equal(map.get(i * 7), i);
    for (let i = 0; i < 10_000; i++) assert.ok(map.delete(i * 7));
    assert.equal(map.size, 0);
    map.set(3, 4);
    assert.deepEqual(map.values(), [4]);
  });
});
