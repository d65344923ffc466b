/**
 * A semaphore is a hash with a field for each holder. The field's expiry is the lease, so the partition's clock expires
 * it. A repeated command finds its own field, and takes no second permit.
 *
 * Clients of earlier releases count their permits in the same hash, so its name and its content must not change.
 */
import { randomUUID } from 'node:crypto';
import {
  acquire,
  type AcquireOptions,
  type Acquisition,
  type LeaseOptions,
  limitsOf,
  nullIfBusy,
  ttlOf,
} from './acquire.ts';
import { holding, Lease } from './lease.ts';
import { LIMIT_MAX, mustBeInteger, mustBeText } from './limits.ts';
import type { Route } from './route.ts';

const TAKE = `
local holders, owner, ttl, limit = KEYS[1], ARGV[1], ARGV[2], tonumber(ARGV[3])
if redis.call('HEXISTS', holders, owner) == 0 and redis.call('HLEN', holders) >= limit then return 0 end
return redis.call('HSETEX', holders, 'PX', ttl, 'FIELDS', 1, owner, '')`;

/** A script, so that `keyPrefix` is applied whether or not ioredis knows HSETEX. */
const RENEW = `return redis.call('HSETEX', KEYS[1], 'FXX', 'PX', ARGV[2], 'FIELDS', 1, ARGV[1], '')`;

export interface SemaphoreOptions {
  /** A permit is granted while fewer than this many are held. */
  readonly limit: number;
}

export class Semaphore {
  readonly #route: Route;
  readonly #name: string;
  readonly #limit: number;

  constructor(route: Route, name: string, { limit }: SemaphoreOptions) {
    this.#route = route;
    this.#name = mustBeText('name', name);
    this.#limit = mustBeInteger('limit', limit, { min: 1, max: LIMIT_MAX });
  }

  /** Waits for a permit, which renews itself until it is released. Rejects with BUSY after `waitMs`. */
  async acquire(options: AcquireOptions = {}): Promise<Lease> {
    const route = this.#route;
    const key = `kahuna:semaphore:${this.#name}`;
    const owner = randomUUID();
    const ttlMs = ttlOf(options);
    const limits = limitsOf(ttlMs);
    const acquisition: Acquisition = {
      title: `permit of ${JSON.stringify(this.#name)}`,
      ttlMs,
      take: async (_waitMs, signal) =>
        Number(await route.send((redis) => redis.eval(TAKE, 1, key, owner, ttlMs, this.#limit), { signal })) === 1,
      renew: async () => Number(await route.send((redis) => redis.eval(RENEW, 1, key, owner, ttlMs), limits)) === 1,
      release: () => route.send((redis) => redis.hdel(key, owner), limits),
    };
    return new Lease(acquisition, await acquire(route, acquisition, options));
  }

  /** Null if all permits are held. */
  tryAcquire(options: LeaseOptions = {}): Promise<Lease | null> {
    return this.acquire({ ...options, waitMs: 0 }).catch(nullIfBusy);
  }

  /** Holds a permit while the work runs. Rejects with LOST if it was lost meanwhile. */
  async withPermit<T>(work: (permit: Lease) => T | Promise<T>, options: AcquireOptions = {}): Promise<T> {
    return holding(await this.acquire(options), work);
  }
}
