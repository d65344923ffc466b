/**
 * The package entry `kahuna/client` (docs/guides/node-client.md). It loads neither ioredis nor any part of the server.
 */
import type { Redis } from 'ioredis';
import { nullIfBusy } from './acquire.ts';
import { Election } from './election.ts';
import type { RedisConnection } from './ioredis-types.ts';
import { holding } from './lease.ts';
import { acquireLock, type Lock, type LockOptions } from './lock.ts';
import { RateLimit, type RateLimitOptions } from './rate-limit.ts';
import { Semaphore, type SemaphoreOptions } from './semaphore.ts';
import { openSequence, type Sequence, type SequenceOptions } from './sequence.ts';
import { runTransaction, type TransactionOptions, type TransactionWork } from './transaction.ts';

export type { AcquireOptions, LeaseOptions } from './acquire.ts';
export type { Election, Leader } from './election.ts';
export { KahunaError, type KahunaErrorCode } from './errors.ts';
export type { RedisConnection } from './ioredis-types.ts';
export type { Lease } from './lease.ts';
export type { Fence, Lock, LockOptions } from './lock.ts';
export type { RateDecision, RateLimit, RateLimitOptions } from './rate-limit.ts';
export type { Semaphore, SemaphoreOptions } from './semaphore.ts';
export type { DrawOptions, Sequence, SequenceOptions } from './sequence.ts';
export type { TransactionOptions, TransactionWork } from './transaction.ts';

/**
 * `Connection` is the caller's own ioredis type. It appears only as the default of other type parameters, so that every
 * instance can be assigned to a plain `Kahuna`.
 */
export class Kahuna<Connection extends RedisConnection = Redis> {
  readonly #redis: Redis;

  /** The connection still belongs to the caller, who may keep using it and must close it. */
  constructor(redis: Connection) {
    if ((redis as Connection | undefined)?.isCluster !== false) {
      throw new TypeError('Kahuna needs a `new Redis()` of ioredis, not a Cluster: any node serves any key');
    }
    this.#redis = redis as RedisConnection as Redis;
  }

  /** Waits for a lock, which renews itself until it is released. Rejects with BUSY after `waitMs`. */
  lock(name: string, options: LockOptions = {}): Promise<Lock> {
    return acquireLock(this.#redis, name, options);
  }

  /** Null if the lock is held. */
  tryLock(name: string, options: Omit<LockOptions, 'waitMs'> = {}): Promise<Lock | null> {
    return this.lock(name, { ...options, waitMs: 0 }).catch(nullIfBusy);
  }

  /** Holds the lock while the work runs. Rejects with LOST if it was lost meanwhile. */
  async withLock<T>(name: string, work: (lock: Lock) => T | Promise<T>, options: LockOptions = {}): Promise<T> {
    return holding(await this.lock(name, options), work);
  }

  /** Commits the work at most once, and retries after a conflict. Rejects with UNCERTAIN if it cannot tell. */
  transaction<T, Tx extends RedisConnection = Connection>(
    work: TransactionWork<T, Tx>,
    options: TransactionOptions = {},
  ): Promise<T> {
    return runTransaction(this.#redis, (tx) => work(tx as RedisConnection as Tx), options);
  }

  /** Creates the sequence if it is new. Rejects with SEQEXISTS if it has other options. */
  sequence(name: string, options: SequenceOptions = {}): Promise<Sequence> {
    return openSequence(this.#redis, name, options);
  }

  semaphore(name: string, options: SemaphoreOptions): Semaphore {
    return new Semaphore(this.#redis, name, options);
  }

  rateLimit(name: string, options: RateLimitOptions): RateLimit {
    return new RateLimit(this.#redis, name, options);
  }

  election(name: string): Election {
    return new Election(this.#redis, name);
  }
}
