/** Records of locks for tests. */
import { Grants } from '../../src/values/locks/grants.ts';
import { EXCLUSIVE, type Grant, Lock } from '../../src/values/locks/lock.ts';

type Fields = Pick<Grant, 'owner' | 'token' | 'expiresAtMs' | 'acquiredAt'>;

export function exclusiveLock({ highestToken, ...fields }: Fields & { readonly highestToken?: number }): Lock {
  const grant = { ...fields, terms: EXCLUSIVE, isOutdated: highestToken !== undefined, client: '' };
  return new Lock(highestToken ?? fields.token, Grants.from([grant]));
}

/** Two holders, of which the first is outdated, and two waiters. */
export function semaphore(expiresAtMs: number): Lock {
  const terms = { mode: 'semaphore', permits: 2, limit: 5 } as const;
  const grants = [
    { owner: 'a', terms, token: 3, expiresAtMs, acquiredAt: 8, isOutdated: true, client: '' },
    {
      owner: 'b\xff',
      terms: { ...terms, permits: 1 },
      token: 6,
      expiresAtMs,
      acquiredAt: 9,
      isOutdated: false,
      client: '',
    },
  ];
  return new Lock(7, Grants.from(grants), [2 ** 51, 4]);
}

/** The grant of one permit to the owner `o<token>`. */
export function permit(token: number, expiresAtMs: number): Grant {
  const terms = { mode: 'semaphore', permits: 1, limit: 2_000 } as const;
  return { owner: `o${token}`, terms, token, expiresAtMs, acquiredAt: 9, isOutdated: false, client: '' };
}

/** A semaphore whose grants are in pages, with one waiter. */
export function pagedSemaphore(count: number, expiresAtMs: number): Lock {
  const grants = Array.from({ length: count }, (_, i) => permit(i + 1, expiresAtMs));
  return new Lock(count, Grants.from(grants).balanced(), [4]);
}
