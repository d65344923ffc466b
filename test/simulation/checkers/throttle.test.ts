import assert from 'node:assert/strict';
import { checkThrottle, type RateLimit, type Take } from './throttle.ts';

const LIMIT: RateLimit = { key: 'k', capacity: 2, refillBetween: (startMs, endMs) => (endMs - startMs) / 100 };

const take = (result: Take['result'], startMs: number, endMs = startMs + 1): Take => ({
  quantity: 1,
  result,
  startMs,
  endMs,
});
const broken = (...takes: readonly Take[]): number => checkThrottle(LIMIT, takes).length;

describe('the checker of rate limits', () => {
  it('accepts a burst, and then what has flowed in', () => {
    assert.equal(broken(take('allowed', 0), take('allowed', 0), take('limited', 50), take('allowed', 100)), 0);
  });

  it('finds an excess in a short period of a long run', () => {
    assert.equal(broken(take('allowed', 0), take('allowed', 900), take('allowed', 910), take('allowed', 920)), 1);
  });

  it('lets a slow call take effect at any time before its reply', () => {
    assert.equal(broken(take('allowed', 0, 500), take('allowed', 10), take('allowed', 20)), 0);
  });

  it('finds a refusal that no other calls explain', () => {
    assert.equal(broken(take('allowed', 0), take('limited', 10), take('allowed', 20)), 1);
    assert.equal(broken(take('allowed', 0), take('unknown', 5), take('limited', 10)), 0);
  });
});
