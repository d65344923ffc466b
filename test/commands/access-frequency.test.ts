import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import {
  type Accesses,
  countAfterAccess,
  countOfFrequency,
  DEFAULT_FREQUENCY_SETTINGS as DEFAULTS,
  frequencyOf,
} from '../../src/commands/framework/access-frequency.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';

const UNUSED: Accesses = { accessedAtSeconds: 0, accessCount: 0 };

function accessed(before: Accesses, times: number, nowSeconds = 0, settings = DEFAULTS): Accesses {
  let accesses = before;
  for (let i = 0; i < times; i++)
    accesses = { accessedAtSeconds: nowSeconds, accessCount: countAfterAccess(accesses, nowSeconds, () => settings) };
  return accesses;
}

/** The counter as Redis raises it. */
function drawnFrequency(times: number, factor: number, random: SeededRandom): number {
  let counter = 5;
  for (let i = 0; i < times && counter < 255; i++) if (random.below((counter - 5) * factor + 1) === 0) counter++;
  return counter;
}

describe('the frequency of accesses', () => {
  it('has the values that the manual lists', () => {
    assert.deepEqual(
      [0, 1, 2, 100, 1_000, 10_000, 100_000, 312_000].map((times) => frequencyOf(accessed(UNUSED, times), 0, DEFAULTS)),
      [0, 5, 6, 9, 19, 50, 146, 255],
    );
  });

  it('is what the random counter of Redis reaches on average', () => {
    const random = new SeededRandom(1);
    for (const factor of [0, 1, 10, 100]) {
      const settings = { ...DEFAULTS, 'lfu-log-factor': factor };
      for (const times of [10, 100, 3_000]) {
        const drawn = Array.from({ length: 100 }, () => drawnFrequency(times, factor, random));
        const mean = drawn.reduce((sum, one) => sum + one) / drawn.length;
        const frequency = frequencyOf(accessed(UNUSED, 1 + times, 0, settings), 0, settings);
        assert.ok(Math.abs(frequency - mean) < 1.5, `${frequency} against ${mean}, factor ${factor}, ${times} times`);
      }
    }
  });

  it('falls by one in each period, whatever the count', async () => {
    const counts = fc.oneof(fc.nat(500), fc.nat(2 ** 30 - 1));
    await fc.assert(
      fc.property(counts, fc.nat(100), fc.nat(5), fc.nat(300), (accessCount, factor, periodMinutes, minutes) => {
        const settings = { 'lfu-log-factor': factor, 'lfu-decay-time': periodMinutes };
        const key = { accessedAtSeconds: 0, accessCount };
        const periods = periodMinutes === 0 ? 0 : Math.floor(minutes / periodMinutes);
        assert.equal(frequencyOf(key, minutes * 60, settings), Math.max(0, frequencyOf(key, 0, settings) - periods));
      }),
    );
  });

  it('of a steadily used key settles where a minute of accesses makes up for one step', () => {
    let key = UNUSED;
    for (let minute = 0; minute < 300; minute++) key = accessed(key, 200, minute * 60);
    assert.ok([25, 26].includes(frequencyOf(key, 299 * 60, DEFAULTS)));
  });

  it('can be set to any value', () => {
    for (let frequency = 0; frequency <= 255; frequency++) {
      const key = { accessedAtSeconds: 0, accessCount: countOfFrequency(frequency, DEFAULTS) };
      assert.equal(frequencyOf(key, 0, DEFAULTS), frequency);
    }
  });
});
