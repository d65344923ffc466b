/** Scenarios, and the rate limit against a token bucket that is refilled in each millisecond. */
import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { Client } from './client.ts';
import { goldenSuite } from './golden-suite.ts';

function take(client: Client, ...numbers: readonly number[]): readonly number[] {
  return client.call('KAHUNA.THROTTLE', 'k', ...numbers.map(String), 'MILLISECONDS') as number[];
}

describe('rate limits', () => {
  goldenSuite('throttle');

  it('answer as a token bucket does', async () => {
    const small = fc.integer({ min: 1, max: 12 });
    const calls = fc.array(fc.tuple(fc.nat(7), fc.nat(4)), { maxLength: 40, size: 'max' });
    await fc.assert(
      fc.property(small, small, small, calls, (capacity, count, periodMs, steps) => {
        const client = new Client();
        // A unit consists of `periodMs` parts, of which `count` flow in per millisecond.
        const full = capacity * periodMs;
        let level = full;
        const msUntil = (wanted: number): number => (level >= wanted ? 0 : Math.ceil((wanted - level) / count));
        for (const [waitMs, quantity] of steps) {
          client.view.advance(waitMs);
          level = Math.min(full, level + waitMs * count);
          const isLimited = level < quantity * periodMs;
          const retryAfterMs = isLimited && quantity <= capacity ? msUntil(quantity * periodMs) : -1;
          if (!isLimited) level -= quantity * periodMs;
          const expected = [Number(isLimited), capacity, Math.floor(level / periodMs), retryAfterMs, msUntil(full)];
          assert.deepEqual(take(client, capacity - 1, count, periodMs, quantity), expected);
        }
      }),
    );
  });

  it('do not drift if the interval is no whole number of any unit of time', () => {
    const client = new Client();
    const [capacity, count, periodMs] = [1e9, 1_000_000_007, 3000];
    take(client, capacity - 1, count, periodMs, capacity);
    let taken = 0;
    for (let ms = 0; ms < periodMs; ms++) {
      client.view.advance(1);
      const [, , remaining = 0] = take(client, capacity - 1, count, periodMs, 0);
      assert.equal(take(client, capacity - 1, count, periodMs, remaining)[0], 0);
      taken += remaining;
    }
    assert.equal(taken, count);
  });
});
