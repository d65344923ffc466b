/** Histories of semaphores and queues: correct ones pass, planted violations are found. */
import { strict as assert } from 'node:assert';
import { checkLimit, checkOrder, type WeightedGrant } from './permits.ts';

function grant(owner: string, token: number, fields: Partial<WeightedGrant> = {}): WeightedGrant {
  const times = { startMs: 0, endMs: 10 * token, leaseEndMs: 1_000, releaseMs: Number.POSITIVE_INFINITY };
  return { owner, token, permits: 1, isQueued: true, waitedUntilMs: 1_000, ...times, ...fields };
}

describe('the checker of permits', () => {
  it('adds the permits of all that certainly hold them at one time', () => {
    const [b, c] = [grant('b', 2, { permits: 2 }), grant('c', 3)];
    assert.match(checkLimit('s', [c, grant('a', 1), b], 3).join(), /exceeded: a .*, b .*, c /);
    assert.deepEqual(checkLimit('s', [grant('a', 1), b, c], 4), []);
    assert.deepEqual(checkLimit('s', [grant('a', 1, { releaseMs: 25 }), b, c], 3), []);
    assert.deepEqual(checkLimit('s', [grant('a', 1, { leaseEndMs: 25 }), b, c], 3), []);
  });

  it('finds a waiter that was overtaken from behind, or by a later request', () => {
    const seen = (...owners: string[]) => [{ endMs: 5, keptUntilMs: 100, owners }];
    const grants = [grant('a', 1), grant('b', 2)];
    assert.deepEqual(checkOrder('s', grants, seen('a', 'b')), []);
    assert.match(checkOrder('s', grants, seen('b', 'a')).join(), /overtaken: a .* before b/);
    assert.deepEqual(checkOrder('s', grants, seen('b')), [], 'a came before the queue was seen');
    assert.equal(checkOrder('s', [grant('a', 1, { startMs: 6 }), grant('b', 2)], seen('b')).length, 1);
  });

  it('accepts that a place is not kept for ever, nor for a request that was sent again or whose wait has ended', () => {
    const queues = [{ endMs: 5, keptUntilMs: 100, owners: ['b', 'a'] }];
    assert.deepEqual(checkOrder('s', [grant('a', 11), grant('b', 12)], queues), []);
    assert.deepEqual(checkOrder('s', [grant('a', 1), grant('b', 2, { isQueued: false })], queues), []);
    assert.deepEqual(checkOrder('s', [grant('a', 1), grant('b', 2, { waitedUntilMs: 8 })], queues), []);
  });
});
