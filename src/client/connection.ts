/** Connections that the library opens for itself. They are copies of the caller's, and so of the caller's ioredis. */
import type { Redis, RedisOptions } from 'ioredis';
import { answerOf } from './waiting.ts';

export function databaseOf(redis: Redis): number {
  return redis.condition?.select ?? redis.options.db ?? 0;
}

/**
 * A connection with the same server, user and database, not yet open. It never reconnects and never repeats a command,
 * because a repeated command would run outside its transaction.
 */
export function createConnection(redis: Redis, options: RedisOptions): Redis {
  return redis.duplicate({
    db: databaseOf(redis),
    lazyConnect: true,
    retryStrategy: () => null,
    reconnectOnError: null,
    enableAutoPipelining: false,
    enableReadyCheck: false,
    maintNotifications: 'disabled',
    commandTimeout: undefined,
    socketTimeout: undefined,
    ...options,
  });
}

/** Connects the result of `createConnection`. The caller closes it. */
export async function openConnection(connection: Redis, signal?: AbortSignal): Promise<Redis> {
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
