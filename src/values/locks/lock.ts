import { hashOfName } from '../../base/maps/name-hash.ts';
import type { Terms } from './grant.ts';
import { type Grants, NO_GRANTS } from './grants.ts';

export type { Grant, Terms } from './grant.ts';

/** Holders of one name. A cross-partition transaction and INFO handle all of them at once. */
export const HOLDERS_MAX = 1_000;
/** Waiters whose order the record keeps. */
export const QUEUE_MAX = 1_000;
export const PERMITS_MAX = 2 ** 31 - 1;

export const EXCLUSIVE: Terms = { mode: 'exclusive', permits: 1, limit: 1 };
export const SHARED: Terms = { mode: 'shared', permits: 1, limit: PERMITS_MAX };

const NO_QUEUE: readonly number[] = [];

/**
 * A fenced lock (KAHUNA.LOCK) or a semaphore. The record also counts the tokens that keys of the same name have got
 * (commands/locks/key-tokens.ts). It outlives release and expiry, because the tokens of a name must never fall.
 */
export class Lock {
  /** Highest fencing token that was granted or skipped; never falls. */
  readonly highestToken: number;
  /** A lapsed grant stays until a holder or the leader's expiry cycle changes the record. */
  readonly grants: Grants;
  /** The first waiters in their order, by `waiterId`: a copy for the next leader (partition/leader/locks/lock-order.ts). */
  readonly queue: readonly number[];
  /** The client whose key got the highest token (client.ts). Empty if there are grants or waiters. */
  readonly keyClient: string;
  /** True if the highest token went to no grant: BREAK or a restore has used it up, or a key stores it. */
  readonly isTokenSkipped: boolean;

  constructor(
    highestToken: number,
    grants: Grants = NO_GRANTS,
    queue: readonly number[] = NO_QUEUE,
    keyClient = '',
    isTokenSkipped = false,
  ) {
    this.highestToken = highestToken;
    this.grants = grants.length === 0 ? NO_GRANTS : grants;
    this.queue = queue.length === 0 ? NO_QUEUE : queue;
    this.keyClient = grants.length === 0 && queue.length === 0 ? keyClient : '';
    this.isTokenSkipped = isTokenSkipped;
  }

  get type(): 'lock' {
    return 'lock';
  }

  /**
   * Who has got the highest token. `sharedByKeys`: all owners of keys of this name, before cluster version 6. `other`:
   * nobody, or a key while the name was also in use for a KAHUNA.LOCK.
   */
  get lastRecipient(): 'grant' | 'key' | 'sharedByKeys' | 'other' {
    if (this.keyClient === '') return this.isTokenSkipped ? 'other' : 'grant';
    return this.isTokenSkipped ? 'key' : 'sharedByKeys';
  }

  /**
   * True if a key of this name proves nothing unless its owner has a token. An application may keep data under the name
   * of a KAHUNA.LOCK, and that data may name a former holder.
   */
  get distrustsKeys(): boolean {
    return this.lastRecipient === 'grant' || this.lastRecipient === 'other';
  }

  /** True if it has neither grants nor waiters, so that it only remembers its last token. */
  get isFree(): boolean {
    return this.grants === NO_GRANTS && this.queue === NO_QUEUE;
  }

  /** Partition time (ms) at which its last grant lapses; 0 if it has none. */
  get endMs(): number {
    return this.grants.lastEndMs;
  }

  /** The grants that have not lapsed at this partition time. */
  grantsAt(nowMs: number): Grants {
    return this.grants.liveAt(nowMs);
  }

  /** The lock with other grants or waiters, none of which has a new token. */
  with(grants: Grants, queue: readonly number[] = this.queue): Lock {
    return new Lock(this.highestToken, grants, queue, this.keyClient, this.isTokenSkipped);
  }

  /** A skipped token has no client. Only a new grant clears the mark, so `false` changes nothing. */
  withTokenSkipped(isSkipped = true): Lock {
    return isSkipped ? new Lock(this.highestToken, this.grants, this.queue, '', true) : this;
  }

  /** The lock after tokens up to this one went to others. Its owners keep their leases, but fences refuse them. */
  passedBy(token: number): Lock {
    if (token <= this.highestToken) return this;
    return new Lock(
      token,
      this.grants.map((grant) => (grant.isOutdated ? grant : { ...grant, isOutdated: true })),
      this.queue,
    );
  }
}

/**
 * 52 bits that stand for an owner in `Lock.queue`, whatever the length of its name. They are stored, so they must never
 * change. Two owners with the same id could only swap their places.
 */
export function waiterId(owner: string): number {
  return (hashOfName(owner, 1) >>> 12) * 2 ** 32 + (hashOfName(owner, 0x5bd1e995) >>> 0);
}
