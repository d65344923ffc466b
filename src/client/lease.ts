/**
 * A lease that renews itself, and notifies its holder before it can have expired.
 *
 * The server counts a lease from the arrival of a command, and never expires it early. So a lease lasts at least
 * `ttlMs` from the time at which the last confirmed command was first *sent*, however late the reply is and however
 * often ioredis has repeated the command. The holder trusts nine tenths of that time; the rest is for late timers and
 * for clocks that run at different rates. A lease that was given up is never trusted again.
 */
import { KahunaError } from './errors.ts';
import { ANSWER_TIMEOUT_MS } from './limits.ts';
import { answerOf } from './waiting.ts';

const TRUSTED_SHARE = 0.9;
/** Four renewals fit into the trusted time, so three may fail. */
export const RENEWAL_SHARE = 0.2;
/** Timers stand still while the machine is suspended, so the clocks are also read at this interval. */
const CHECK_MS = 250;

/** One owner's commands for one lock or permit. Each may reach the server more than once. */
export interface Grant {
  /** For messages. */
  readonly title: string;
  readonly ttlMs: number;
  /** False if the owner does not hold it. Never takes it anew. */
  renew(): Promise<boolean>;
  release(): Promise<unknown>;
}

/** Milliseconds since its start. */
export type Stopwatch = () => number;

/** Takes the faster of both clocks: the monotonic one stands still while the machine is suspended. */
export function startStopwatch(): Stopwatch {
  const monotonicMs = performance.now();
  const wallMs = Date.now();
  return () => Math.max(performance.now() - monotonicMs, Date.now() - wallMs);
}

export class Lease {
  readonly #grant: Grant;
  readonly #controller = new AbortController();
  #renewal: NodeJS.Timeout | undefined;
  #expiry: NodeJS.Timeout | undefined;
  /** Started before the latest confirmed command was sent. */
  #ageMs: Stopwatch;
  /** The error of a renewal since then. */
  #failure: unknown;
  #released: Promise<void> | undefined;

  constructor(grant: Grant, ageMs: Stopwatch) {
    this.#grant = grant;
    this.#ageMs = ageMs;
    this.#renewLater(ageMs());
    this.#watchExpiry();
  }

  /**
   * Fires before the lease can have expired, with a KahunaError LOST or RELEASED. Reading this property checks the
   * clock, so it is right even if a blocked event loop has held back the timers.
   */
  get signal(): AbortSignal {
    if (this.#leftMs() <= 0) this.#expire();
    return this.#controller.signal;
  }

  /** The time until the signal fires, unless a renewal succeeds meanwhile; 0 once it has fired. */
  get remainingMs(): number {
    return this.#isOver() ? 0 : Math.max(0, this.#leftMs());
  }

  /** Fires the signal, then releases the lease. Never rejects: without an answer, the lease expires by itself. */
  release(): Promise<void> {
    this.#end(new KahunaError('RELEASED', `The ${this.#grant.title} was released`));
    this.#released ??= giveBack(this.#grant);
    return this.#released;
  }

  /** A renewal does not wait for the one before it, which may never be answered. */
  #renewLater(passedMs = 0): void {
    const delayMs = Math.max(0, this.#grant.ttlMs * RENEWAL_SHARE - passedMs);
    this.#renewal = setTimeout(() => {
      this.#renewLater();
      void this.#renew();
    }, delayMs);
  }

  async #renew(): Promise<void> {
    if (this.#isOver()) return;
    const ageMs = startStopwatch();
    try {
      if (!(await this.#grant.renew())) {
        this.#end(new KahunaError('LOST', `The ${this.#grant.title} is no longer held`));
      }
    } catch (error) {
      this.#failure = error;
      return;
    }
    // Meanwhile the lease may have been lost or released, or a later renewal confirmed.
    if (this.#isOver() || ageMs() > this.#ageMs()) return;
    this.#ageMs = ageMs;
    this.#failure = undefined;
    this.#watchExpiry();
  }

  #isOver(): boolean {
    return this.signal.aborted;
  }

  #leftMs(): number {
    return this.#grant.ttlMs * TRUSTED_SHARE - this.#ageMs();
  }

  #watchExpiry(): void {
    clearTimeout(this.#expiry);
    if (this.#isOver()) return;
    this.#expiry = setTimeout(() => this.#watchExpiry(), Math.min(CHECK_MS, Math.ceil(this.remainingMs)));
  }

  #expire(): void {
    this.#end(new KahunaError('LOST', `The ${this.#grant.title} was not renewed in time`, this.#failure));
  }

  #end(reason: KahunaError): void {
    clearTimeout(this.#renewal);
    clearTimeout(this.#expiry);
    this.#controller.abort(reason);
  }
}

/**
 * Tries once. A failure only delays the next owner until the lease expires, and must not hide the result of the work.
 */
export async function giveBack(grant: Grant): Promise<void> {
  await Promise.allSettled([answerOf(grant.release(), { timeoutMs: Math.min(grant.ttlMs, ANSWER_TIMEOUT_MS) })]);
}

/** Runs the work, then releases the lease. Rejects with LOST if the lease was lost before the work had returned. */
export async function holding<L extends Lease, T>(lease: L, work: (lease: L) => T | Promise<T>): Promise<T> {
  try {
    const result = await work(lease);
    if (isLost(lease)) throw lease.signal.reason;
    return result;
  } catch (error) {
    throw isLost(lease) && isCausedBy(lease.signal, error) ? lease.signal.reason : error;
  } finally {
    await lease.release();
  }
}

/** Node's functions reject with an AbortError that has the signal's reason as its cause; fetch() with the reason. */
function isCausedBy(signal: AbortSignal, error: unknown): boolean {
  return error === signal.reason || (error instanceof Error && error.cause === signal.reason);
}

function isLost({ signal }: Lease): boolean {
  return signal.reason instanceof KahunaError && signal.reason.code === 'LOST';
}
