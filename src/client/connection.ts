/** Helpers around the user's connection. */
import type { Redis } from 'ioredis';
import { mustBeText } from './limits.ts';
import { answerOf } from './waiting.ts';

/** The name of a lock or sequence at the server. ioredis applies `keyPrefix` only to commands that it knows. */
export function prefixed(redis: Redis, name: string): string {
  return (redis.options.keyPrefix ?? '') + mustBeText('name', name);
}

/**
 * Opens a connection with the same server, user and database. It never reconnects and never repeats a command, because
 * a repeated command would run outside its transaction. The caller disconnects it.
 */
export async function openConnection(
  redis: Redis,
  { timeoutMs, signal }: { readonly timeoutMs: number; readonly signal: AbortSignal | undefined },
): Promise<Redis> {
  const connection = redis.duplicate({
    db: redis.condition?.select ?? redis.options.db ?? 0,
    lazyConnect: true,
    retryStrategy: () => null,
    reconnectOnError: null,
    enableAutoPipelining: false,
    enableReadyCheck: false,
    commandTimeout: timeoutMs,
    socketTimeout: undefined,
  });
  // connect() only says that the connection is closed; the event has the reason.
  let reason: unknown;
  connection.on('error', (error) => (reason ??= error));
  try {
    await answerOf(connection.connect(), { signal });
    // ioredis continues in database 0 if SELECT is refused.
    if (reason !== undefined) throw reason;
    return connection;
  } catch (error) {
    closeConnection(connection);
    throw reason ?? error;
  }
}

export function closeConnection(connection: Redis): void {
  // On a closed connection, disconnect() starts a timer that keeps the process alive.
  if (connection.status !== 'end') connection.disconnect();
}
