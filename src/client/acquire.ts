/**
 * Acquires a lock or a permit by retrying until a deadline. All attempts use the same owner, so that none counts twice.
 */
import { KahunaError } from './errors.ts';
import { giveBack, type Grant, RENEWAL_SHARE, startStopwatch, type Stopwatch } from './lease.ts';
import { ANSWER_TIMEOUT_MS, mustBeInteger, TTL_MS_MAX, TTL_MS_MIN, WAIT_ROUND_MS_MAX } from './limits.ts';
import { mayPass, type Route, type SendLimits } from './route.ts';
import { answerOf, backOff } from './waiting.ts';

/** A node that answers within this time is not left, however short the lease is. */
const SLOW_MS_MIN = 250;

export interface LeaseOptions {
  /** How long others must wait if the holder dies. Default 30,000. */
  readonly ttlMs?: number | undefined;
  /** Cancels the wait. It has no effect on a lease that is held. */
  readonly signal?: AbortSignal | undefined;
}

export interface AcquireOptions extends LeaseOptions {
  /** Default 10,000; may be 0 or Infinity. */
  readonly waitMs?: number | undefined;
}

export interface Acquisition extends Grant {
  /** True if the owner holds it now. May wait at the server for up to `waitMs`. */
  take(waitMs: number, signal: AbortSignal | undefined): Promise<boolean>;
}

export function ttlOf({ ttlMs = 30_000 }: LeaseOptions): number {
  return mustBeInteger('ttlMs', ttlMs, { min: TTL_MS_MIN, max: TTL_MS_MAX });
}

/** Returns the age of the new lease. Rejects with BUSY, the signal's reason, or the error of the last attempt. */
export async function acquire(route: Route, acquisition: Acquisition, options: AcquireOptions): Promise<Stopwatch> {
  const { waitMs = 10_000, signal } = options;
  if (waitMs !== Infinity) mustBeInteger('waitMs', waitMs, { min: 0 });
  signal?.throwIfAborted();
  const deadlineMs = performance.now() + waitMs;
  const leftMs = (): number => Math.max(0, Math.ceil(deadlineMs - performance.now()));
  /** An attempt whose failure leaves open whether the server has granted the acquisition. */
  let doubtful: Promise<unknown> | undefined;
  try {
    for (let attempt = 1; ; attempt++) {
      // The first attempt does not wait, so a free lock needs no further connection.
      const roundMs = attempt === 1 ? 0 : Math.min(leftMs(), WAIT_ROUND_MS_MAX);
      const taking = takeFresh(acquisition, roundMs, signal);
      try {
        const ageMs = await answerOf(taking, { timeoutMs: roundMs + ANSWER_TIMEOUT_MS, signal });
        if (ageMs !== null) return ageMs;
        if (leftMs() === 0) break;
      } catch (error) {
        doubtful = taking;
        signal?.throwIfAborted();
        if (!mayPass(route, error) || leftMs() === 0) throw error;
      }
      await backOff(attempt, { timeoutMs: leftMs(), signal });
    }
    throw new KahunaError('BUSY', `The ${acquisition.title} was not free within ${waitMs} ms`);
  } catch (error) {
    // The release follows the attempt, or it could overtake the grant.
    if (doubtful !== undefined) void Promise.allSettled([doubtful]).then(() => giveBack(acquisition));
    throw error;
  }
}

/**
 * A renewal or release is pointless once the lease has ended, so it is not sent to further nodes after that. A node
 * that is cut off from its peers answers PING, but holds a renewal for its command timeout, which may outlast the
 * lease. So it is left before the next renewal is due.
 */
export function limitsOf(ttlMs: number): SendLimits {
  return {
    timeoutMs: Math.min(ttlMs, ANSWER_TIMEOUT_MS),
    slowMs: Math.max(SLOW_MS_MIN, (ttlMs * RENEWAL_SHARE) / 2),
  };
}

export function nullIfBusy(error: unknown): null {
  if (error instanceof KahunaError && error.code === 'BUSY') return null;
  throw error;
}

/** A reply does not say when during a long wait the lease began. A renewal gives it a known start. */
async function takeFresh(
  acquisition: Acquisition,
  waitMs: number,
  signal: AbortSignal | undefined,
): Promise<Stopwatch | null> {
  const sinceTakeMs = startStopwatch();
  if (!(await acquisition.take(waitMs, signal))) return null;
  if (sinceTakeMs() < acquisition.ttlMs * RENEWAL_SHARE) return sinceTakeMs;
  const sinceRenewalMs = startStopwatch();
  if (!(await acquisition.renew())) return null;
  if (sinceRenewalMs() < acquisition.ttlMs / 2) return sinceRenewalMs;
  throw new KahunaError('TIMEOUT', `The server answers too slowly for a lease of ${acquisition.ttlMs} ms`);
}
