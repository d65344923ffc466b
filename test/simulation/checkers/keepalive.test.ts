import assert from 'node:assert/strict';
import { checkKeptLock } from './keepalive.ts';

describe('the checker of locks with KEEPALIVE', () => {
  const grant = { owner: 'a', token: 1, startMs: 0, endMs: 10, leaseEndMs: 500, releaseMs: Number.POSITIVE_INFINITY };
  const afterRepeating = (endMs: number, token: number | null): number =>
    checkKeptLock('r', [grant], [{ grant, startMs: 400, endMs, token }]).length;

  it('finds a holder that has lost its token while its lease was proven', () => {
    assert.deepEqual([afterRepeating(450, 1), afterRepeating(450, 2), afterRepeating(450, null)], [0, 1, 1]);
    assert.deepEqual([afterRepeating(550, 2), afterRepeating(550, null)], [0, 0]);
  });

  it('finds a second owner in that time', () => {
    const other = { ...grant, owner: 'b', token: 2, startMs: 400, leaseEndMs: 900 };
    assert.equal(checkKeptLock('r', [grant, { ...other, endMs: 450 }], []).length, 1);
    assert.equal(checkKeptLock('r', [grant, { ...other, endMs: 550 }], []).length, 0);
  });
});
