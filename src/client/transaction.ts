/**
 * KAHUNA.TX with retry. An attempt is repeated only if it is known to have applied nothing: the server said so, or
 * COMMIT was never sent. Each attempt has a new connection, so a late command of one cannot become part of the next.
 */
import type { Redis } from 'ioredis';
import { prepareCommit } from './commit.ts';
import { closeConnection } from './connection.ts';
import { isRefusedForNow, KahunaError, replyCode } from './errors.ts';
import { ANSWER_TIMEOUT_MS, mustBeInteger, mustBeText, TRANSACTION_TIMEOUT_MS_MAX } from './limits.ts';
import type { Fence } from './lock.ts';
import type { Route } from './route.ts';
import { backOff, onAbort } from './waiting.ts';

export interface TransactionOptions {
  readonly mode?: 'optimistic' | 'pessimistic' | undefined;
  readonly isolation?: 'serializable' | 'snapshot' | undefined;
  readonly isReadOnly?: boolean | undefined;
  /** Of each attempt. Default 10,000. */
  readonly timeoutMs?: number | undefined;
  /** Default 20. */
  readonly attemptsMax?: number | undefined;
  /** A lock: the transaction fails with FENCED if a newer token was granted. */
  readonly fence?: Fence | undefined;
  /** Rolls back, unless COMMIT was sent. */
  readonly signal?: AbortSignal | undefined;
}

/** Sends its commands through `tx`. It may run several times. */
export type TransactionWork<T, Tx = Redis> = (tx: Tx) => T | Promise<T>;

type Outcome<T> = { readonly result: T } | { readonly error: unknown; readonly mayRepeat: boolean };

export async function runTransaction<T>(
  route: Route,
  work: TransactionWork<T>,
  options: TransactionOptions,
): Promise<T> {
  const { attemptsMax = 20, timeoutMs = 10_000, fence, signal } = options;
  mustBeInteger('attemptsMax', attemptsMax, { min: 1 });
  mustBeInteger('timeoutMs', timeoutMs, { min: 1, max: TRANSACTION_TIMEOUT_MS_MAX });
  if (fence !== undefined) mustBeText('fence.resource', fence.resource);
  if (fence?.isEphemeral === true) throw new TypeError('fence must be a durable lock');
  let isRecorded = true;
  for (let attempt = 1; ; attempt++) {
    signal?.throwIfAborted();
    const outcome = await runAttempt(route, work, { ...options, timeoutMs, isRecorded });
    if ('result' in outcome) return outcome.result;
    if (isRecorded && ['ONCEFULL', 'OOM'].includes(replyCode(outcome.error) ?? '')) {
      // There may be room for the transaction without its record, so this attempt does not count.
      isRecorded = false;
      attempt--;
      continue;
    }
    if (!outcome.mayRepeat || attempt === attemptsMax) throw outcome.error;
    await backOff(attempt, { signal });
  }
}

async function runAttempt<T>(
  route: Route,
  work: TransactionWork<T>,
  options: TransactionOptions & { readonly timeoutMs: number; readonly isRecorded: boolean },
): Promise<Outcome<T>> {
  const { mode = 'optimistic', isolation = 'serializable', isReadOnly = false, timeoutMs, fence, signal } = options;
  let tx: Redis | undefined;
  // The server rolls back when the connection ends.
  const close = (): void => {
    if (tx !== undefined) closeConnection(tx);
  };
  const stopListening = onAbort(signal, close);
  try {
    tx = await route.open({ timeoutMs: timeoutMs + ANSWER_TIMEOUT_MS, signal });
    const commit = prepareCommit(route, tx, { isReadOnly, timeoutMs, isRecorded: options.isRecorded });
    await tx.call('KAHUNA.TX', 'BEGIN', mode, isolation, 'TIMEOUT', timeoutMs, ...(isReadOnly ? ['READONLY'] : []));
    const result = await work(tx);
    // The fence comes last: in a pessimistic transaction it blocks the renewals of its lock.
    if (fence !== undefined) await tx.call('KAHUNA.FENCE', fence.resource, fence.token);
    signal?.throwIfAborted();
    if (tx.status !== 'ready') throw new Error('The connection ended before the commit; nothing was applied');
    stopListening();
    await commit();
    return { result };
  } catch (error) {
    // This may also be the uncertain commit of another transaction that the work has run.
    if (error instanceof KahunaError && error.code === 'UNCERTAIN') return { error, mayRepeat: false };
    signal?.throwIfAborted();
    if (tx !== undefined) route.report(tx, error);
    const isDisconnected = tx?.status !== 'ready' && replyCode(error) === null;
    return { error, mayRepeat: isDisconnected || isRefusedForNow(error) || replyCode(error) === 'CONFLICT' };
  } finally {
    stopListening();
    close();
  }
}
