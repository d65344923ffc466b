import { retry, type RetryContext } from '../base/retry.ts';
import type { Connection } from './connection.ts';

export const REAL_TIME: RetryContext = {
  clock: { monotonicMs: () => performance.now() },
  timers: {
    after: (ms, callback) => {
      const timeout = setTimeout(callback, ms);
      return { cancel: () => clearTimeout(timeout) };
    },
  },
};

/**
 * Retries on a new connection, which `prepare` sets up. Only for work that may be applied twice. The time limit suits
 * one step, not a scan.
 */
export function retryOn<T>(
  connection: Connection,
  work: () => Promise<T>,
  signal?: AbortSignal,
  prepare?: () => Promise<void>,
): Promise<T> {
  return retry({ ...REAL_TIME, signal, warn: connection.say }, async (isRepeated) => {
    if (isRepeated) await connection.open().then(prepare);
    return work();
  });
}

/** The same in a database, which a new connection must select again. */
export function retryIn<T>(connection: Connection, database: number, work: () => Promise<T>): Promise<T> {
  return retryOn(connection, async () => {
    await connection.call('SELECT', database);
    return work();
  });
}
