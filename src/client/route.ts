/** How commands reach Kahuna: over the caller's own connection, or over any of several nodes (failover.ts). */
import type { Redis } from 'ioredis';
import { createConnection, openConnection } from './connection.ts';
import { isOutcomeUnknown, isRefusedForNow, KahunaError } from './errors.ts';
import { ANSWER_TIMEOUT_MS, mustBeText } from './limits.ts';
import { answerOf, backOff, type WaitLimits } from './waiting.ts';

/** Sends commands that are safe to repeat. It may be called several times, each time with another connection. */
export type Request<T> = (redis: Redis) => Promise<T>;

export interface OpenLimits {
  /** For each command on the connection. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
}

export interface SendLimits extends WaitLimits {
  /** If a node has not answered after this time, later requests go to another one. */
  readonly slowMs?: number;
}

export interface Route {
  readonly keyPrefix: string;
  /** No request can succeed any more. */
  readonly isClosed: boolean;
  /** Sends the request to one node. The answer may never come. */
  attempt<T>(request: Request<T>): Promise<T>;
  /** As `attempt`, but continues with other nodes, if there are any, within the limits. */
  send<T>(request: Request<T>, limits?: SendLimits): Promise<T>;
  /** A connection for one wait or transaction, which the caller closes. It ends if its node fails. */
  open(limits: OpenLimits): Promise<Redis>;
  /** Takes an error from such a connection, so that the next one can go to a better node. */
  report(connection: Redis, error: unknown): void;
}

/** For a connection with one address. Whether it reconnects and repeats commands is up to its options. */
export function routeOver(redis: Redis): Route {
  return {
    get keyPrefix() {
      return redis.options.keyPrefix ?? '';
    },
    get isClosed() {
      return redis.status === 'end';
    },
    attempt: (request) => request(redis),
    send: (request) => request(redis),
    open: ({ timeoutMs, signal }) => openConnection(createConnection(redis, { commandTimeout: timeoutMs }), signal),
    report: () => undefined,
  };
}

/** The name of a lock or sequence at the server. ioredis applies `keyPrefix` only to commands that it knows. */
export function prefixed(route: Route, name: string): string {
  return route.keyPrefix + mustBeText('name', name);
}

/** The answer to the request, or TIMEOUT. */
export function ask<T>(route: Route, request: Request<T>): Promise<T> {
  // The route's own error comes first, because it has the cause.
  return answerOf(route.send(request));
}

/** True if another attempt may succeed after this error. */
export function mayPass(route: Route, error: unknown): boolean {
  const isGivenUp = error instanceof KahunaError && error.code === 'UNCERTAIN';
  return !route.isClosed && !isGivenUp && (isRefusedForNow(error) || isOutcomeUnknown(error));
}

/** Repeats the attempt while its error may pass. At the end of the time, it rejects with TIMEOUT and the last error. */
export async function persist<T>(
  route: Route,
  attempt: () => Promise<T>,
  { timeoutMs = ANSWER_TIMEOUT_MS, signal }: WaitLimits = {},
): Promise<T> {
  const end = new AbortController();
  let failure: unknown;
  const repeat = async (): Promise<T> => {
    for (let count = 1; ; count++) {
      try {
        return await attempt();
      } catch (error) {
        if (!mayPass(route, error)) throw error;
        failure = error;
      }
      signal?.throwIfAborted();
      await backOff(count, { signal: end.signal });
    }
  };
  try {
    return await answerOf(repeat(), { timeoutMs });
  } catch (error) {
    if (!(error instanceof KahunaError && error.code === 'TIMEOUT' && failure instanceof Error)) throw error;
    throw new KahunaError('TIMEOUT', `${error.message}. The last error was: ${failure.message}`, failure);
  } finally {
    end.abort();
  }
}
