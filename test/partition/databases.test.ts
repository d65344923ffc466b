/**
 * The meaning of database numbers after swaps, now and at earlier timestamps: compared with a list of all states.
 */
import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import {
  afterSwap,
  type Databases,
  earlierNamespaces,
  namespaceAt,
  UNSWAPPED,
} from '../../src/partition/records/databases.ts';
import { DATABASE_COUNT, LOCK_NAMESPACE } from '../../src/values/value.ts';

const numbers = Array.from({ length: DATABASE_COUNT }, (_, number) => number);

/** Swaps at 10, 20, 30 …, with the state that each left, the oldest first. */
function history(pairs: readonly (readonly [number, number])[], heldFloor = 0): readonly Databases[] {
  const states = [UNSWAPPED];
  pairs.forEach(([first, second], i) => {
    states.push(afterSwap(states.at(-1) ?? UNSWAPPED, { first, second, timestamp: 10 * (i + 1) }, heldFloor));
  });
  return states;
}

describe('database numbers', () => {
  it('exchange their namespaces, and get them back', () => {
    const [, once, twice] = history([
      [0, 3],
      [3, 0],
    ]);
    assert.deepEqual([once?.namespaces[0], once?.namespaces[3], once?.namespaces[1]], [3, 0, 1]);
    assert.deepEqual(twice?.namespaces, numbers);
    assert.deepEqual([twice?.namedAt[0], twice?.namedAt[3], twice?.namedAt[1]], [20, 20, 0]);
  });

  it('mean at each timestamp what they meant then', async () => {
    const pairs = fc.array(fc.tuple(fc.nat(15), fc.nat(15)), { maxLength: 32 });
    await fc.assert(
      fc.property(pairs, fc.nat(330), (swaps, at) => {
        const states = history(swaps);
        const now = states.at(-1) ?? UNSWAPPED;
        const then = states[Math.min(swaps.length, Math.floor(at / 10))];
        for (const number of numbers) {
          assert.equal(namespaceAt(now, now.namespaces[number] ?? -1, at), then?.namespaces[number]);
        }
        assert.equal(namespaceAt(now, LOCK_NAMESPACE, at), LOCK_NAMESPACE);
      }),
    );
  });

  it('are not known before the last swap that was forgotten, unless an earlier timestamp was held', () => {
    const swaps = Array.from({ length: 40 }, () => [1, 2] as const);
    const now = history(swaps).at(-1) ?? UNSWAPPED;
    assert.equal(now.earlierSwap, 80);
    assert.equal(namespaceAt(now, 1, 79), null);
    assert.equal(namespaceAt(now, 1, 80), 1);
    const held = history(swaps, 15).at(-1) ?? UNSWAPPED;
    assert.equal(held.earlierSwap, 10);
    assert.equal(namespaceAt(held, 1, 15), 2);
  });

  it('tell what they meant before, the latest first', () => {
    const now = history([
      [0, 1],
      [4, 5],
      [1, 2],
    ]).at(-1);
    assert.deepEqual(earlierNamespaces(now ?? UNSWAPPED, 2), [
      { namespace: 0, until: 30 },
      { namespace: 1, until: 10 },
    ]);
  });
});
