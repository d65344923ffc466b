/**
 * The package entry `kahuna/client` (docs/guides/node-client.md). It loads no part of the server, and loads ioredis
 * only in `Kahuna.connect`.
 */
import type { Redis, RedisOptions } from 'ioredis';
import { nullIfBusy } from './acquire.ts';
import {
  consume,
  type ConsumerOptions,
  type EventHandler,
  feedSource,
  type StreamEntry,
  streamSource,
} from './consumer.ts';
import { Election } from './election.ts';
import { replyCode } from './errors.ts';
import { Failover } from './failover.ts';
import { FairSemaphore, type FairSemaphoreOptions } from './fair-semaphore.ts';
import type { Change } from './feed.ts';
import type { NodeOf, RedisConnection } from './ioredis-types.ts';
import { holding } from './lease.ts';
import { acquireLock, type Lock, type LockOptions } from './lock.ts';
import { mirror, type MirrorOptions, type MirrorState } from './mirror.ts';
import { type Address, listOfAddresses } from './node-lists.ts';
import { type OnceOptions, type OnceWrite, runOnce } from './once.ts';
import { RateLimit, type RateLimitOptions } from './rate-limit.ts';
import { ask, type Route } from './route.ts';
import { routeFor } from './routes.ts';
import { Semaphore, type SemaphoreOptions } from './semaphore.ts';
import { openSequence, type Sequence, type SequenceOptions } from './sequence.ts';
import { Throttle, type ThrottleOptions } from './throttle.ts';
import { runTransaction, type TransactionOptions, type TransactionWork } from './transaction.ts';

export type { AcquireOptions, LeaseOptions } from './acquire.ts';
export type { ConsumerOptions, EventHandler, StreamEntry } from './consumer.ts';
export type { Election, Leader } from './election.ts';
export { KahunaError, type KahunaErrorCode } from './errors.ts';
export type { FairSemaphore, FairSemaphoreOptions, PermitOptions } from './fair-semaphore.ts';
export type { Change } from './feed.ts';
export type { RedisConnection } from './ioredis-types.ts';
export type { Lease } from './lease.ts';
export type { Fence, Lock, LockOptions } from './lock.ts';
export type { MirrorOptions, MirrorState } from './mirror.ts';
export type { Address } from './node-lists.ts';
export type { OnceOptions, OnceWrite } from './once.ts';
export type { RateDecision, RateLimit, RateLimitOptions } from './rate-limit.ts';
export type { Semaphore, SemaphoreOptions } from './semaphore.ts';
export type { DrawOptions, Sequence, SequenceChange, SequenceOptions } from './sequence.ts';
export type { Throttle, ThrottleOptions } from './throttle.ts';
export type { TransactionOptions, TransactionWork } from './transaction.ts';

/**
 * `Connection` is the caller's own ioredis type. It appears only as the default of other type parameters, so that every
 * instance can be assigned to a plain `Kahuna`.
 */
export class Kahuna<Connection extends RedisConnection = Redis> {
  #route: Route;
  /** Set only by `connect`. */
  #ownRoute: Failover | undefined;

  /** The connection still belongs to the caller, who may keep using it and must close it. */
  constructor(redis: Connection) {
    this.#route = routeFor(redis);
  }

  /**
   * Connects to the first node that answers, and moves on to another one whenever that fails. `options` are those of
   * ioredis, such as `password`, `tls` and `keyPrefix`. Call `close` at the end.
   */
  static async connect(
    addresses: readonly Address[],
    options: Omit<RedisOptions, 'replyMapping'> = {},
  ): Promise<Kahuna> {
    const route = new Failover(await listOfAddresses(addresses, options));
    const redis = await ask(route, reach).catch((error: unknown) => {
      route.close();
      throw error;
    });
    const kahuna = new Kahuna(redis);
    kahuna.#route = route;
    kahuna.#ownRoute = route;
    return kahuna;
  }

  /** Closes the connections of an instance from `connect`. A connection of the caller is left open. */
  close(): void {
    this.#ownRoute?.close();
  }

  /** Waits for a lock, which renews itself until it is released. Rejects with BUSY after `waitMs`. */
  lock(name: string, options: LockOptions = {}): Promise<Lock> {
    return acquireLock(this.#route, name, options);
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
  transaction<T, Tx extends RedisConnection = NodeOf<Connection>>(
    work: TransactionWork<T, Tx>,
    options: TransactionOptions = {},
  ): Promise<T> {
    return runTransaction(this.#route, (tx) => work(tx as RedisConnection as Tx), options);
  }

  /** Applies one command, or one `multi()…exec()`, exactly once. Rejects with UNCERTAIN if no node can tell in time. */
  once<T, Node extends RedisConnection = NodeOf<Connection>>(
    write: OnceWrite<T, Node>,
    options: OnceOptions = {},
  ): Promise<T> {
    return runOnce(this.#route, (redis) => write(redis as RedisConnection as Node), options);
  }

  /** Yields the strings under a prefix, at once and whenever they have changed. It needs `version-retention`. */
  mirror(prefix: string, options: MirrorOptions = {}): AsyncGenerator<MirrorState, void, undefined> {
    return mirror(this.#route, prefix, options);
  }

  /** Handles the entries of a stream in order, until the signal aborts. The writes for each entry are applied once. */
  async consumeStream<Tx extends RedisConnection = NodeOf<Connection>>(
    stream: string,
    handle: EventHandler<StreamEntry, Tx>,
    options: ConsumerOptions,
  ): Promise<void> {
    const source = streamSource(stream);
    return consume(this.#route, source, (entry, tx) => handle(entry, tx as RedisConnection as Tx), options);
  }

  /** The same for the changes of the keys under a prefix. Rejects with HISTORYGONE if it has missed any. */
  async consumeChanges<Tx extends RedisConnection = NodeOf<Connection>>(
    prefix: string,
    handle: EventHandler<Change, Tx>,
    options: ConsumerOptions,
  ): Promise<void> {
    const source = feedSource(prefix, options);
    return consume(this.#route, source, (change, tx) => handle(change, tx as RedisConnection as Tx), options);
  }

  /** Creates the sequence if it is new. Rejects with SEQEXISTS if it has other options. */
  sequence(name: string, options: SequenceOptions = {}): Promise<Sequence> {
    return openSequence(this.#route, name, options);
  }

  /** A semaphore of the server, with a queue, weights and tokens. It is distinct from `semaphore` of the same name. */
  fairSemaphore(name: string, options: FairSemaphoreOptions): FairSemaphore {
    return new FairSemaphore(this.#route, name, options);
  }

  /** A rate limit of the server, in the key `name`. It is distinct from `rateLimit` of the same name. */
  throttle(name: string, options: ThrottleOptions): Throttle {
    return new Throttle(this.#route, name, options);
  }

  semaphore(name: string, options: SemaphoreOptions): Semaphore {
    return new Semaphore(this.#route, name, options);
  }

  rateLimit(name: string, options: RateLimitOptions): RateLimit {
    return new RateLimit(this.#route, name, options);
  }

  election(name: string): Election {
    return new Election(this.#route, name);
  }
}

/** A node that runs a slow script is there, and may serve other partitions. */
async function reach(node: Redis): Promise<Redis> {
  try {
    await node.ping();
  } catch (error) {
    if (replyCode(error) !== 'BUSY') throw error;
  }
  return node;
}
