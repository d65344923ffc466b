/** Records of locks for tests. */
import { EXCLUSIVE, type Grant, Lock } from '../../src/values/locks/lock.ts';

type Fields = Pick<Grant, 'owner' | 'token' | 'expiresAtMs' | 'acquiredAt'>;

export function exclusiveLock({ highestToken, ...fields }: Fields & { readonly highestToken?: number }): Lock {
  const grant = { ...fields, terms: EXCLUSIVE, isOutdated: highestToken !== undefined };
  return new Lock(highestToken ?? fields.token, [grant]);
}

/** Two holders, of which the first is outdated, and two waiters. */
export function semaphore(expiresAtMs: number): Lock {
  const terms = { mode: 'semaphore', permits: 2, limit: 5 } as const;
  const grants = [
    { owner: 'a', terms, token: 3, expiresAtMs, acquiredAt: 8, isOutdated: true },
    { owner: 'b\xff', terms: { ...terms, permits: 1 }, token: 6, expiresAtMs, acquiredAt: 9, isOutdated: false },
  ];
  return new Lock(7, grants, [2 ** 51, 4]);
}
