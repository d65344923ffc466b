/** Fenced locks, by KAHUNA.LOCK. Each acquisition has an owner of its own, so locks are not reentrant. */
import { randomUUID } from 'node:crypto';
import { acquire, type AcquireOptions, type Claim, limitsOf, ttlOf } from './acquire.ts';
import { closeConnection } from './connection.ts';
import { Lease } from './lease.ts';
import { ANSWER_TIMEOUT_MS } from './limits.ts';
import { prefixed, type Route } from './route.ts';
import { onAbort } from './waiting.ts';

/** The arguments of KAHUNA.FENCE. */
export interface Fence {
  /** The lock's name at the server, with the connection's `keyPrefix`. */
  readonly resource: string;
  /** Greater than the token of every earlier holder. */
  readonly token: number;
  readonly isEphemeral?: boolean | undefined;
}

export interface LockOptions extends AcquireOptions {
  /** The lock is kept in memory only, and is distinct from the durable lock of the same name. */
  readonly isEphemeral?: boolean | undefined;
}

export interface Lock extends Lease, Fence {}

/** `label` becomes part of the owner, where others can read it. */
export async function acquireLock(
  route: Route,
  name: string,
  options: LockOptions & { readonly label?: string },
): Promise<Lock> {
  const resource = prefixed(route, name);
  const owner = options.label === undefined ? randomUUID() : `${options.label}/${randomUUID()}`;
  const ttlMs = ttlOf(options);
  const { isEphemeral = false } = options;
  const inClass = isEphemeral ? ['EPHEMERAL'] : [];
  const terms = [resource, owner, 'PX', ttlMs, ...inClass];
  const call = (...words: (string | number)[]): Promise<unknown> =>
    route.send((redis) => redis.call('KAHUNA.LOCK', ...words), limitsOf(ttlMs));
  let token = 0;
  const claim: Claim = {
    title: `lock ${JSON.stringify(resource)}`,
    ttlMs,
    take: async (waitMs, signal) => {
      const reply = await (waitMs === 0
        ? route.send((redis) => redis.call('KAHUNA.LOCK', 'ACQUIRE', ...terms), { signal })
        : queueUp(route, terms, { waitMs, signal }));
      if (reply === null) return false;
      // The reply to an attempt that was given up may come after that of a later one.
      token = Math.max(token, Number(reply));
      return true;
    },
    renew: async () => Number(await call('EXTEND', ...terms)) === token,
    release: () => call('RELEASE', resource, owner, ...inClass),
  };
  const ageMs = await acquire(route, claim, options);
  return Object.assign(new Lease(claim, ageMs), { resource, token, isEphemeral });
}

export function labelOf(owner: string): string {
  return owner.replace(/\/[0-9a-f-]{36}$/, '');
}

/** Waits on a connection of its own: on the user's, it would hold up all commands, renewals too. */
async function queueUp(
  route: Route,
  terms: readonly (string | number)[],
  { waitMs, signal }: { readonly waitMs: number; readonly signal: AbortSignal | undefined },
): Promise<unknown> {
  const connection = await route.open({ timeoutMs: waitMs + ANSWER_TIMEOUT_MS, signal });
  const stopListening = onAbort(signal, () => closeConnection(connection));
  try {
    return await connection.call('KAHUNA.LOCK', 'ACQUIRE', ...terms, 'WAIT', waitMs);
  } catch (error) {
    if (signal?.aborted !== true) route.report(connection, error);
    throw error;
  } finally {
    stopListening();
    closeConnection(connection);
  }
}
