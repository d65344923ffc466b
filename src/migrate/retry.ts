import { setTimeout as pause } from 'node:timers/promises';
import { type Connection, RequestFailed } from './connection.ts';
import { InputEnded } from './input.ts';

/** Long enough for an election or a restart. */
const GRACE_MS = 30_000;
const PAUSE_MS = 250;

/** Retries `work` while it fails for a reason that may be transient. The time limit suits one step, not a scan. */
export async function retry<T>(
  work: (isRepeated: boolean) => Promise<T>,
  signal?: AbortSignal,
  say?: (line: string) => void,
): Promise<T> {
  let deadlineMs: number | undefined;
  for (;;) {
    try {
      return await work(deadlineMs !== undefined);
    } catch (error) {
      const isPassing = error instanceof InputEnded || (error instanceof RequestFailed && error.isPassing);
      if (!isPassing || performance.now() > (deadlineMs ?? Infinity)) throw error;
      if (deadlineMs === undefined) say?.(`${error.message}. Trying again for up to ${GRACE_MS / 1000} s.`);
      deadlineMs ??= performance.now() + GRACE_MS;
    }
    await pause(PAUSE_MS, undefined, { signal });
  }
}

/** The same, on a new connection each time. Only for work that may be applied twice. */
export function retryOn<T>(connection: Connection, work: () => Promise<T>, signal?: AbortSignal): Promise<T> {
  return retry(
    async (isRepeated) => {
      if (isRepeated) await connection.open();
      return work();
    },
    signal,
    connection.say,
  );
}

/** The same in a database, which a new connection must select again. */
export function retryIn<T>(connection: Connection, database: number, work: () => Promise<T>): Promise<T> {
  return retryOn(connection, async () => {
    await connection.call('SELECT', database);
    return work();
  });
}
