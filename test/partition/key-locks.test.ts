/**
 * Locks of transactions, against a simple list of locks and their owners: after any sequence of locking, preparing and
 * releasing, both agree on the participants that may lock, read and change a key.
 */
import { strict as assert } from 'node:assert';
import * as fc from 'fast-check';
import { AssertionFailure } from '../../src/base/assert.ts';
import { type KeyLock, KeyLocks, type Participant, transactionName } from '../../src/partition/records/key-locks.ts';
import type { Intent, LockMode } from '../../src/partition/records/transaction-messages.ts';
import type { TransactionId } from '../../src/partition/records/transaction-parts.ts';

const KEYS = [
  { namespace: 0, key: 'a' },
  { namespace: 0, key: 'b' },
  { namespace: 1, key: 'a' },
] as const;
const PART_COUNT = 3;

function idOf(counter: number): TransactionId {
  return { node: 1, epoch: 2, counter };
}

function intentOf(id: TransactionId): Intent {
  return { id, anchor: 1, term: 0, decideByMs: 0, checks: [], writes: [] };
}

/** The locks as triples with their owners. */
class Twin {
  readonly open = new Set<number>();
  readonly prepared = new Set<number>();
  held: { part: number; key: number; mode: LockMode }[] = [];

  isFree(part: number, key: number, mode: LockMode): boolean {
    const others = this.held.filter((one) => one.key === key && one.part !== part);
    return mode === 'write' ? others.length === 0 : others.every((one) => one.mode === 'read');
  }

  take(part: number, key: number, mode: LockMode): void {
    const own = this.held.find((one) => one.part === part && one.key === key);
    if (own === undefined) this.held.push({ part, key, mode });
    else if (mode === 'write') own.mode = 'write';
  }

  /** `part` undefined: a request that belongs to no transaction. */
  mayRead(part: number | undefined, key: number): boolean {
    return !this.held.some(
      (one) => one.key === key && one.part !== part && one.mode === 'write' && this.prepared.has(one.part),
    );
  }

  mayChange(part: number | undefined, key: number): boolean {
    return !this.held.some((one) => one.key === key && one.part !== part);
  }
}

type Step =
  | { readonly kind: 'take'; readonly part: number; readonly key: number; readonly mode: LockMode }
  | { readonly kind: 'prepare' | 'close'; readonly part: number };

const part = fc.nat(PART_COUNT - 1);
const step: fc.Arbitrary<Step> = fc.oneof(
  { weight: 4, arbitrary: fc.record({ kind: fc.constant('take' as const), part, key: fc.nat(2), mode: modes() }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constantFrom('prepare' as const, 'close' as const), part }) },
);

function modes(): fc.Arbitrary<LockMode> {
  return fc.constantFrom('read' as const, 'write' as const);
}

function partOf(locks: KeyLocks, number: number): Participant {
  return locks.participant(idOf(number)) ?? locks.open(idOf(number), 100);
}

function nameOf({ namespace, key }: KeyLock): string {
  return `${namespace}:${key}`;
}

function agree(locks: KeyLocks, twin: Twin): void {
  assert.equal(locks.isEmpty, twin.held.length === 0);
  assert.equal(locks.participantCount, twin.open.size);
  assert.equal(locks.preparedCount, twin.prepared.size);
  assert.deepEqual(
    [...locks.participants].map(({ name }) => name).sort(),
    [...twin.open].map((n) => transactionName(idOf(n))).sort(),
  );
  KEYS.forEach((name, key) => {
    const lock = locks.find(name.namespace, name.key);
    assert.equal(
      lock !== undefined,
      twin.held.some((one) => one.key === key),
    );
    for (let number = 0; number < PART_COUNT; number++) {
      const one = locks.participant(idOf(number)) ?? null;
      if (one === null && twin.open.has(number)) assert.fail('an open participant is known');
      for (const mode of ['read', 'write'] as const) {
        assert.equal(locks.isFree(one, name, mode), twin.isFree(one === null ? -1 : number, key, mode));
      }
      assert.equal(lock?.admits(one, false) ?? true, twin.mayRead(one === null ? undefined : number, key));
      assert.equal(lock?.admits(one, true) ?? true, twin.mayChange(one === null ? undefined : number, key));
    }
    assert.equal(lock?.admits(null, false) ?? true, twin.mayRead(undefined, key));
    assert.equal(lock?.admits(null, true) ?? true, twin.mayChange(undefined, key));
  });
}

describe('key locks', () => {
  it('agree with a plain list of holders on every key, after any locks and releases', async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 25 }), (steps) => {
        const locks = new KeyLocks();
        const twin = new Twin();
        for (const one of steps) {
          const own = partOf(locks, one.part);
          twin.open.add(one.part);
          if (one.kind === 'take') {
            const name = KEYS[one.key] ?? KEYS[0];
            if (!twin.isFree(one.part, one.key, one.mode)) {
              assert.throws(() => locks.take(own, name, one.mode), AssertionFailure);
              // An attempt that failed leaves no lock behind.
              agree(locks, twin);
              continue;
            }
            twin.take(one.part, one.key, one.mode);
            const lock = locks.take(own, name, one.mode);
            assert.equal(lock, locks.find(name.namespace, name.key));
            assert.ok(own.held.has(lock));
          } else if (one.kind === 'prepare') {
            if (own.isPrepared) continue;
            twin.prepared.add(one.part);
            locks.prepare(own, intentOf(own.id), { nowMs: 5, timestamp: 6 });
          } else {
            const held = twin.held
              .filter(({ part: holder }) => holder === one.part)
              .map(({ key }) => KEYS[key] ?? KEYS[0]);
            const released = locks.close(own).map(nameOf).sort();
            assert.deepEqual(released, held.map(({ namespace, key }) => `${namespace}:${key}`).sort());
            twin.held = twin.held.filter(({ part: holder }) => holder !== one.part);
            twin.open.delete(one.part);
            twin.prepared.delete(one.part);
            assert.equal(locks.close(own).length, 0, 'it is closed once');
          }
          agree(locks, twin);
        }
      }),
      { numRuns: 300 },
    );
  });

  it('a key that was read by its transaction alone may become its own, one that others share may not', () => {
    const locks = new KeyLocks();
    const [first, second] = [partOf(locks, 0), partOf(locks, 1)];
    const [name] = KEYS;
    locks.take(first, name, 'read');
    const lock = locks.take(first, name, 'write');
    assert.deepEqual([lock.writer, lock.readers?.size, [...first.held]], [first, 0, [[lock, 'write']]]);
    locks.take(first, name, 'read');
    assert.equal(lock.writer, first, 'who holds a key for itself keeps it so');
    locks.close(first);
    locks.take(first, name, 'read');
    locks.take(second, name, 'read');
    assert.equal(locks.isFree(first, name, 'write'), false);
  });

  it('a transaction has one participant here, which is prepared once, and its name contains node, boot and count', () => {
    const locks = new KeyLocks();
    const own = locks.open(idOf(7), 55);
    assert.deepEqual([own.name, own.untilMs, own.isPrepared], ['1.2.7', 55, false]);
    assert.throws(() => locks.open(idOf(7), 55), AssertionFailure);
    locks.prepare(own, intentOf(own.id), { nowMs: 66, timestamp: 7 });
    assert.deepEqual([own.isPrepared, own.preparedMs, own.preparedAt], [true, 66, 7]);
    assert.throws(() => locks.prepare(own, intentOf(own.id), { nowMs: 67, timestamp: 8 }), AssertionFailure);
  });

  it('the first unresolved prepare is the lower bound of commit timestamps', () => {
    const locks = new KeyLocks();
    const [first, second] = [locks.open(idOf(1), 0), locks.open(idOf(2), 0)];
    assert.equal(locks.preparedFloor, Infinity);
    locks.prepare(second, intentOf(second.id), { nowMs: 5, timestamp: 8 });
    assert.equal(locks.preparedFloor, 8);
    locks.prepare(first, intentOf(first.id), { nowMs: 5, timestamp: 9 });
    assert.equal(locks.preparedFloor, 8);
    locks.close(second);
    assert.equal(locks.preparedFloor, 9);
    locks.close(first);
    assert.equal(locks.preparedFloor, Infinity);
  });
});
