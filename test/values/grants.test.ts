/** The grants of a lock, compared with a plain list, and their stored pages. */
import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { assembleValue, changedPages, decodeKeyRecord } from '../../src/values/codec.ts';
import { Grants, NO_GRANTS, pageNumberOf } from '../../src/values/locks/grants.ts';
import { type Grant, Lock } from '../../src/values/locks/lock.ts';
import type { Value } from '../../src/values/value.ts';
import { pagedSemaphore, permit } from './locks.ts';
import { encodeKeyRecord } from '../support/key-records.ts';

const MALFORMED = { code: 'VALUE_MALFORMED' };
const hex = (bytes: Uint8Array | null): string => Buffer.from(bytes ?? []).toString('hex');

/** The records of one key, to which only changed pages are written. */
class Stored {
  readonly #pages: Uint8Array[] = [];
  #lock: Lock | undefined;

  put(lock: Lock): void {
    for (const { index, payload } of changedPages(this.#lock, lock)) {
      if (payload === null) this.#pages.length = Math.min(this.#pages.length, index);
      else this.#pages[index] = payload;
    }
    this.#lock = lock;
  }

  load(): Value {
    const decoded = decodeKeyRecord(encodeKeyRecord(this.#lock, 0));
    assert.equal(this.#pages.length, decoded.pageCount);
    return decoded.value ?? assembleValue(decoded, this.#pages);
  }
}

function mustEqual(grants: Grants, list: readonly Grant[]): void {
  const ends = list.map(({ expiresAtMs }) => expiresAtMs);
  assert.deepEqual(grants.inOrder(), list);
  assert.deepEqual(
    [grants.length, grants.permits, grants.lowestLimit, grants.firstEndMs, grants.lastEndMs, grants.any !== undefined],
    [
      list.length,
      list.reduce((sum, { terms }) => sum + terms.permits, 0),
      Math.min(...list.map(({ terms }) => terms.limit)),
      Math.min(...ends),
      Math.max(0, ...ends),
      list.length > 0,
    ],
  );
  for (const grant of list) assert.equal(grants.of(grant.owner), grant);
  assert.equal(grants.of('nobody'), undefined);
}

describe('the grants of a lock', () => {
  it('behave as a list, and are read as they were written', async () => {
    const step = fc.tuple(fc.constantFrom('add', 'add', 'renew', 'remove', 'lapse'), fc.integer({ min: 1, max: 60 }));
    const property = fc.property(fc.array(step, { maxLength: 12, size: 'max' }), (steps) => {
      const stored = new Stored();
      let [grants, list, token]: [Grants, readonly Grant[], number] = [NO_GRANTS, [], 1];
      for (const [kind, n] of steps) {
        const [before, beforeList] = [grants, list];
        const picked = list.filter((grant) => grant.token % 60 < n);
        if (kind === 'add') {
          for (let i = 0; i < n; i++, token++) {
            const terms = { mode: 'semaphore', permits: 1 + (token % 3), limit: 5_000 + ((token * 7) % 50) } as const;
            const grant = { ...permit(token, 1 + ((token * 13) % 60)), terms };
            [grants, list] = [grants.with(grant).balanced(), [...list, grant]];
          }
        } else if (kind === 'renew') {
          list = list.map((grant) => (picked.includes(grant) ? { ...grant, expiresAtMs: n } : grant));
          for (const grant of list) if (!beforeList.includes(grant)) grants = grants.with(grant);
        } else if (kind === 'remove') {
          for (const { owner } of picked) grants = grants.without(owner).balanced();
          list = list.filter((grant) => !picked.includes(grant));
        } else {
          [grants, list] = [grants.liveAt(n).balanced(), list.filter(({ expiresAtMs }) => expiresAtMs > n)];
        }
        mustEqual(grants, list);
        assert.ok(grants.isBalanced);
        const changed = grants.changedSince(before);
        assert.ok(list.every((grant) => beforeList.includes(grant) || changed.includes(grant)));
        const lock = new Lock(token, grants, [n]);
        stored.put(lock);
        assert.deepEqual(stored.load(), lock);
      }
    });
    await fc.assert(property, { numRuns: 40 });
  });

  it('keep the bytes of their pages, and the page of each owner', () => {
    const lock = new Lock(7, Grants.fromPages([NO_GRANTS, NO_GRANTS]).with(permit(3, 258)), [4]);
    assert.equal(hex(encodeKeyRecord(lock, 0)), '1002070000000000000003000000');
    assert.deepEqual(
      changedPages(undefined, lock).map(({ payload }) => hex(payload)),
      [
        '010000000400000000000000',
        '0100000003000000000000000201000000000000090000000000000001000000d00700000200020000006f33',
        '00000000',
      ],
    );
    assert.deepEqual(
      [2, 3, 100, 124].map((pageCount) => pageNumberOf('worker-1', pageCount)),
      [1, 1, 27, 27],
    );
  });

  it('are refused if their pages are exchanged, or contradict the key record', () => {
    const lock = pagedSemaphore(20, 258);
    const [queue, first, second] = changedPages(undefined, lock).map(({ payload }) => payload);
    const headOf = (highestToken: number) => decodeKeyRecord(encodeKeyRecord(new Lock(highestToken, lock.grants), 0));
    assert.deepEqual(assembleValue(headOf(20), [queue, first, second]), lock);
    assert.throws(() => assembleValue(headOf(20), [queue, second, first]), MALFORMED);
    assert.throws(() => assembleValue(headOf(20), [first, queue, second]), MALFORMED);
    assert.throws(() => assembleValue(headOf(19), [queue, first, second]), MALFORMED);
  });
});
