/** Repeats the requests of the backup and migration tools while their failure may be transient. */
import type { Clock, Timers } from './platform.ts';

/** A request is repeated for this long while a leader, a connection or the S3 store is missing. */
export const GRACE_MS = 60_000;
const PAUSE_MS = 250;
const TRANSIENT_REPLY = /^(TRYAGAIN|CLUSTERDOWN|UNCERTAIN|LOADING|BUSY) /;

/** The server or the store cannot answer at present. The request may have been applied. */
export class Unavailable extends Error {}

export interface RetryContext {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly timers: Pick<Timers, 'after'>;
  /** Once it is aborted, pauses reject. */
  readonly signal?: AbortSignal | undefined;
  /** Tells the user why the work is delayed. */
  readonly warn?: ((text: string) => void) | undefined;
}

export function isTransient(error: unknown): error is Error {
  return error instanceof Unavailable || (error instanceof Error && TRANSIENT_REPLY.test(error.message));
}

/** The time counts from the first failure. */
export async function retry<T>(
  context: RetryContext,
  request: (isRepeated: boolean) => Promise<T>,
  graceMs = () => GRACE_MS,
): Promise<T> {
  const { clock, warn } = context;
  for (let failedMs: number | undefined; ;) {
    try {
      return await request(failedMs !== undefined);
    } catch (error) {
      if (!isTransient(error) || clock.monotonicMs() >= (failedMs ?? Infinity) + graceMs()) throw error;
      if (failedMs === undefined) warn?.(`${error.message}; trying again for up to ${graceMs() / 1_000} s`);
      failedMs ??= clock.monotonicMs();
    }
    await pause(context, backoffMs(clock.monotonicMs() - failedMs));
  }
}

/** The pause grows with the time since the first failure, because the other side may be asking for fewer requests. */
export function backoffMs(failingMs: number): number {
  return PAUSE_MS + Math.min(failingMs, GRACE_MS) / 4;
}

export async function pause({ timers, signal }: RetryContext, ms: number): Promise<void> {
  signal?.throwIfAborted();
  await new Promise<void>((resolve) => {
    const end = (): void => {
      timer.cancel();
      signal?.removeEventListener('abort', end);
      resolve();
    };
    const timer = timers.after(ms, end);
    signal?.addEventListener('abort', end);
  });
  signal?.throwIfAborted();
}
