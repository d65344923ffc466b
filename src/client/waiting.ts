/** Bounded waits. Depending on its options, ioredis keeps a command for ever, or drops it and never says so. */
import { setTimeout as sleep } from 'node:timers/promises';
import { KahunaError } from './errors.ts';
import { ANSWER_TIMEOUT_MS } from './limits.ts';

const PAUSE_MS_FIRST = 10;
const PAUSE_MS_MAX = 250;

export interface WaitLimits {
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal | undefined;
}

/** Rejects with TIMEOUT or the signal's reason if the call takes longer. The call itself is not cancelled. */
export async function answerOf<T>(
  call: Promise<T>,
  { timeoutMs = ANSWER_TIMEOUT_MS, signal }: WaitLimits = {},
): Promise<T> {
  const { promise: givenUp, reject: giveUp } = Promise.withResolvers<never>();
  const timer = setTimeout(
    () => giveUp(new KahunaError('TIMEOUT', `The server did not answer within ${timeoutMs} ms`)),
    timeoutMs,
  );
  const stopListening = onAbort(signal, giveUp);
  try {
    return await Promise.race([call, givenUp]);
  } finally {
    clearTimeout(timer);
    stopListening();
  }
}

/** Calls the listener at once if the signal has fired. Returns a function that removes the listener. */
export function onAbort(signal: AbortSignal | undefined, listener: (reason: unknown) => void): () => void {
  const tell = (): void => listener(signal?.reason);
  if (signal?.aborted === true) tell();
  else signal?.addEventListener('abort', tell, { once: true });
  return () => signal?.removeEventListener('abort', tell);
}

/**
 * Pauses after an attempt (counted from 1): longer each time, and at random, so that competing clients do not collide
 * again.
 */
export function backOff(attempt: number, { timeoutMs = Infinity, signal }: WaitLimits): Promise<void> {
  const pauseMs = Math.min(PAUSE_MS_MAX, PAUSE_MS_FIRST * 2 ** (attempt - 1)) * (0.5 + Math.random() / 2);
  return answerOf(sleep(Math.min(pauseMs, timeoutMs)), { signal });
}
