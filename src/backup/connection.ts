/** The connection over which a backup is read. */
import { Redis, type RedisOptions } from 'ioredis';
import { type RetryContext, Unavailable } from '../base/retry.ts';
import type { Source } from './source.ts';

const RECONNECT_MS = 500;
/** A machine without power closes no connection, so one that owes a reply and is silent for this long is closed. */
const SILENCE_MS_MAX = 30_000;

/** Rejects at once if the server cannot be reached. A connection that breaks later is reopened. */
export async function withSource<T>(
  server: RedisOptions,
  context: RetryContext,
  use: (source: Source) => Promise<T>,
): Promise<T> {
  const redis = new Redis({
    ...server,
    protocol: 2,
    replyMapping: 'legacy',
    lazyConnect: true,
    // The check needs the right to call INFO.
    enableReadyCheck: false,
    enableOfflineQueue: false,
    maxRetriesPerRequest: 0,
    socketTimeout: SILENCE_MS_MAX,
    retryStrategy: () => RECONNECT_MS,
  });
  const failures: { last?: string } = {};
  redis.on('error', (error: Error) => {
    failures.last = error.message;
  });
  const call = (command: string, ...args: readonly string[]): Promise<unknown> =>
    redis.callBuffer(command, ...args).catch((error: unknown) => {
      if (error instanceof Error && error.name === 'ReplyError') throw error;
      throw new Unavailable(`lost the connection to the server: ${failures.last ?? String(error)}`);
    });
  try {
    await redis.connect().catch((error: unknown) => {
      failures.last ??= String(error);
    });
    if (failures.last !== undefined) throw new Error(`cannot connect to the server: ${failures.last}`);
    return await use({ ...context, call });
  } finally {
    redis.disconnect();
  }
}
