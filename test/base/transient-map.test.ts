import assert from 'node:assert/strict';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import * as fc from 'fast-check';
import { TransientMap } from '../../src/base/maps/transient-map.ts';

describe('a map of short-lived entries', () => {
  it('has the entries of a Map, in the same order', async () => {
    const steps = fc.array(fc.tuple(fc.boolean(), fc.nat(20), fc.nat()), { minLength: 300, maxLength: 300 });
    await fc.assert(
      fc.property(steps, (all) => {
        const [map, model] = [new TransientMap<number, number>(), new Map<number, number>()];
        for (const [isSet, key, value] of all) {
          if (isSet) for (const one of [map, model]) one.set(key, value);
          else assert.equal(map.delete(key), model.delete(key));
        }
        assert.deepEqual([map.size, ...map.keys(), ...map.values()], [model.size, ...model.keys(), ...model.values()]);
      }),
      { numRuns: 30 },
    );
  });

  it('skips the entries that are deleted during an iteration, even after it was copied', () => {
    const map = new TransientMap<number, true>();
    for (let key = 0; key < 100; key++) map.set(key, true);
    const seen = [];
    for (const key of map.keys()) {
      seen.push(key);
      for (let other = 1; other < 99; other++) map.delete(other);
    }
    assert.deepEqual(seen, [0, 99]);
  });

  it('lets a minor garbage collection free its deleted entries @slow', () => {
    setFlagsFromString('--expose-gc');
    const collect = runInNewContext('gc') as (options?: object) => void;
    const map = new TransientMap<number, number[]>();
    for (let i = 0; i < 3; i++) collect();
    const before = process.memoryUsage().heapUsed;
    // The values take 8 MB.
    for (let key = 0; key < 2_000; key++) {
      map.set(key, new Array<number>(500).fill(0));
      map.delete(key - 20);
    }
    collect({ type: 'minor' });
    const keptBytes = process.memoryUsage().heapUsed - before;
    assert.ok(keptBytes < 2_000_000, `${keptBytes} bytes are kept for ${map.size} entries`);
  });
});
