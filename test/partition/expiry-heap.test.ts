/**
 * The expiry heap against a list that is searched.
 */
import { strict as assert } from 'node:assert';
import * as fc from 'fast-check';
import { ResidentKey } from '../../src/partition/evaluate/cache/resident-key.ts';
import { ExpiryHeap, VISITS_PER_STEP } from '../../src/partition/leader/expiry/expiry-heap.ts';

const KEYS = 6;

/** `keys` are those in memory. */
function heapOver(keys: readonly ResidentKey[]): ExpiryHeap {
  const get = (_: number, name: string) => keys.find(({ key }) => key === name);
  return new ExpiryHeap({ get, peek: get, writeBack: () => undefined });
}

/** Sets an expiry like the view: scheduled only if the heap holds no earlier node of the key. */
function expireAt(heap: ExpiryHeap, key: ResidentKey, atMs: number): void {
  key.value = 'x';
  key.expiresAtMs = atMs;
  if (atMs !== 0 && (key.scheduledAtMs === 0 || atMs < key.scheduledAtMs)) heap.add(key);
}

function drain(heap: ExpiryHeap, nowMs: number): string[] {
  const due: string[] = [];
  while (heap.nextMs <= nowMs) {
    for (const key of heap.takeDue(nowMs)) {
      due.push(key.key);
      key.value = undefined;
      key.expiresAtMs = 0;
    }
  }
  return due;
}

describe('expiry heap', () => {
  it('returns every expired key once, and no other', async () => {
    const step = fc.oneof(
      fc.record({ kind: fc.constant('set' as const), key: fc.nat(KEYS - 1), inMs: fc.nat(50) }),
      fc.record({ kind: fc.constant('remove' as const), key: fc.nat(KEYS - 1) }),
      fc.record({ kind: fc.constant('drop' as const), key: fc.nat(KEYS - 1) }),
      fc.record({ kind: fc.constant('pass' as const), ms: fc.nat(30) }),
      fc.record({ kind: fc.constant('compact' as const), isLong: fc.boolean() }),
    );
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 80 }), (steps) => {
        const keys = Array.from({ length: KEYS }, (_, i) => new ResidentKey(0, `k${i}`));
        const heap = heapOver(keys);
        let nowMs = 1;
        for (const one of steps) {
          if (one.kind === 'set') {
            expireAt(heap, keys[one.key] as ResidentKey, one.inMs === 0 ? 0 : nowMs + one.inMs);
          } else if (one.kind === 'remove') {
            Object.assign(keys[one.key] as ResidentKey, { value: undefined, expiresAtMs: 0 });
          } else if (one.kind === 'drop') {
            keys[one.key] = new ResidentKey(0, `k${one.key}`);
          } else if (one.kind === 'compact') {
            // The compaction stays unfinished in half of the cases.
            fillUp(heap, one.isLong ? VISITS_PER_STEP : 1_100);
            heap.compact(0);
          } else {
            nowMs += one.ms;
            const expected = keys
              .filter((key) => key.expiresAtMs !== 0 && key.expiresAtMs <= nowMs)
              .map(({ key }) => key);
            assert.deepEqual(drain(heap, nowMs).sort(), expected.sort());
          }
        }
      }),
    );
  });

  it('gives out keys in the order of their times', async () => {
    await fc.assert(
      fc.property(fc.array(fc.integer({ min: 1, max: 1_000 }), { maxLength: 60 }), (times) => {
        const keys = times.map((_, i) => new ResidentKey(0, `${i}`));
        const heap = heapOver(keys);
        for (const [i, atMs] of times.entries()) expireAt(heap, keys[i], atMs);
        assert.equal(heap.nextMs, times.length === 0 ? Number.POSITIVE_INFINITY : Math.min(...times));
        const due = drain(heap, 1_000).map((key) => times[Number(key)]);
        assert.deepEqual(
          due,
          [...times].sort((a, b) => a - b),
        );
      }),
    );
  });

  it('drops the nodes of deleted keys once they are the majority', () => {
    const heap = heapOver([]);
    fillUp(heap);
    assert.ok(heap.size > 1_000);
    heap.compact(10);
    assert.equal(heap.size, 0);
  });

  it('visits a bounded number of keys at a time, when it compacts and when many expiries were moved', () => {
    const keys = Array.from({ length: 3 * VISITS_PER_STEP }, (_, i) => new ResidentKey(0, `${i}`));
    let visits = 0;
    const get = (_: number, name: string) => (visits++, keys[Number(name)]);
    const heap = new ExpiryHeap({ get, peek: get, writeBack: () => undefined });
    for (const atMs of [10, 20]) for (const key of keys) expireAt(heap, key, atMs);
    assert.deepEqual([heap.compact(0), visits], [false, VISITS_PER_STEP]);
    assert.deepEqual([[...heap.takeDue(10)], visits], [[], 2 * VISITS_PER_STEP]);
    assert.equal(drain(heap, 20).length, keys.length);
  });

  it('keeps one node of a key that was loaded many times', () => {
    const keys: ResidentKey[] = [];
    const heap = heapOver(keys);
    for (let i = 0; i < 1_100; i++) expireAt(heap, (keys[0] = new ResidentKey(0, 'k')), 50);
    heap.compact(1);
    assert.deepEqual([heap.size, drain(heap, 50)], [1, ['k']]);
  });
});

/** Adds nodes of deleted keys. */
function fillUp(heap: ExpiryHeap, count = 1_100): void {
  for (let i = 0; i < count; i++) {
    expireAt(heap, new ResidentKey(0, `gone${i}`), 1_000_000);
  }
}
