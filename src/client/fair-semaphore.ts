/**
 * Semaphores of the server, by KAHUNA.SEMAPHORE. They have their own class because semaphore.ts must keep its state
 * where the clients of earlier releases have it: two kinds of state under one name would each grant the whole limit.
 */
import { nullIfBusy } from './acquire.ts';
import { holding } from './lease.ts';
import { mustBeInteger, mustBeText, PERMITS_MAX } from './limits.ts';
import { acquireFenced, type FencedOptions, type InternalOptions, type Lock } from './lock.ts';
import type { Route } from './route.ts';

export interface FairSemaphoreOptions {
  /** The number of permits. If callers disagree, the lowest limit among the holders and the caller applies. */
  readonly limit: number;
  /** The semaphore is kept in memory only, and is distinct from the durable one of the same name. */
  readonly isEphemeral?: boolean | undefined;
}

export interface PermitOptions extends Omit<FencedOptions, 'isEphemeral'> {
  /** How many permits to take, all or none. Default 1. */
  readonly permits?: number | undefined;
}

export async function acquirePermits(
  route: Route,
  name: string,
  { limit, permits = 1, ...options }: FairSemaphoreOptions & PermitOptions & InternalOptions,
): Promise<Lock> {
  mustBeInteger('permits', permits, { min: 1, max: limit });
  const mode = { command: 'KAHUNA.SEMAPHORE', noun: 'permit of', words: ['LIMIT', limit, 'PERMITS', permits] };
  return acquireFenced(route, name, mode, options);
}

export class FairSemaphore {
  readonly #route: Route;
  readonly #name: string;
  readonly #limit: number;
  readonly #isEphemeral: boolean | undefined;

  constructor(route: Route, name: string, { limit, isEphemeral }: FairSemaphoreOptions) {
    this.#route = route;
    this.#name = mustBeText('name', name);
    this.#limit = mustBeInteger('limit', limit, { min: 1, max: PERMITS_MAX });
    this.#isEphemeral = isEphemeral;
  }

  /** Queues for permits, which renew themselves until they are released. Rejects with BUSY after `waitMs`. */
  acquire(options: PermitOptions = {}): Promise<Lock> {
    return acquirePermits(this.#route, this.#name, { ...options, limit: this.#limit, isEphemeral: this.#isEphemeral });
  }

  /** Null if too few permits are free, or if others wait. */
  tryAcquire(options: Omit<PermitOptions, 'waitMs'> = {}): Promise<Lock | null> {
    return this.acquire({ ...options, waitMs: 0 }).catch(nullIfBusy);
  }

  /** Holds the permits while the work runs. Rejects with LOST if they were lost meanwhile. */
  async withPermit<T>(work: (permit: Lock) => T | Promise<T>, options: PermitOptions = {}): Promise<T> {
    return holding(await this.acquire(options), work);
  }
}
