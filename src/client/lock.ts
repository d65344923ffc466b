/**
 * Leases with fencing tokens, by KAHUNA.LOCK and KAHUNA.SEMAPHORE. Each acquisition has an owner of its own, so locks
 * are not reentrant.
 */
import { randomUUID } from 'node:crypto';
import { acquire, type AcquireOptions, type Acquisition, limitsOf, ttlOf } from './acquire.ts';
import { closeConnection } from './connection.ts';
import { Lease, startStopwatch, type Stopwatch } from './lease.ts';
import { ANSWER_TIMEOUT_MS } from './limits.ts';
import { prefixed, type Route } from './route.ts';
import { onAbort } from './waiting.ts';

type Words = readonly [command: string, ...(string | number)[]];

/** The arguments of KAHUNA.FENCE. */
export interface Fence {
  /** The lock's name at the server, with the connection's `keyPrefix`. */
  readonly resource: string;
  /** Greater than the token of every earlier holder. */
  readonly token: number;
  readonly isEphemeral?: boolean | undefined;
}

export interface FencedOptions extends AcquireOptions {
  /** The lock is kept in memory only, and is distinct from the durable lock of the same name. */
  readonly isEphemeral?: boolean | undefined;
}

export interface LockOptions extends FencedOptions {
  /** Others may hold the lock meanwhile, if they also ask for it shared. */
  readonly isShared?: boolean | undefined;
}

/** How a name is to be held. */
interface Mode {
  readonly command: string;
  /** For messages. */
  readonly noun: string;
  /** The options of ACQUIRE. */
  readonly words: readonly (string | number)[];
}

export interface Lock extends Lease, Fence {}

/** Options that the package does not offer to its users. */
export interface InternalOptions {
  /** Becomes part of the owner, where others can read it. */
  readonly label?: string;
  /** The server keeps the lock for this long after it was acquired, even if its holder releases it or dies. */
  readonly holdMsMin?: number | undefined;
}

export async function acquireLock(route: Route, name: string, options: LockOptions & InternalOptions): Promise<Lock> {
  const words = options.isShared === true ? ['SHARED'] : [];
  return acquireFenced(route, name, { command: 'KAHUNA.LOCK', noun: 'lock', words }, options);
}

export async function acquireFenced(
  route: Route,
  name: string,
  { command, noun, words: modeWords }: Mode,
  options: FencedOptions & InternalOptions,
): Promise<Lock> {
  const resource = prefixed(route, name);
  const owner = options.label === undefined ? randomUUID() : `${options.label}/${randomUUID()}`;
  const ttlMs = ttlOf(options);
  const { isEphemeral = false, holdMsMin = 0 } = options;
  const inClass = isEphemeral ? ['EPHEMERAL'] : [];
  const terms = (leaseMs: number): (string | number)[] => [resource, owner, 'PX', leaseMs, ...inClass];
  const request: Words = [command, 'ACQUIRE', ...terms(Math.max(ttlMs, holdMsMin)), ...modeWords];
  const call = (...words: (string | number)[]): Promise<unknown> =>
    route.send((redis) => redis.call(command, ...words), limitsOf(ttlMs));
  let token = 0;
  /** Null until the caller has the lock. */
  let heldMs: Stopwatch | null = null;
  const owedMs = (): number => Math.ceil(holdMsMin - (heldMs?.() ?? 0));
  const acquisition: Acquisition = {
    title: `${noun} ${JSON.stringify(resource)}`,
    ttlMs,
    take: async (waitMs, signal) => {
      const reply = await (waitMs === 0
        ? route.send((redis) => redis.call(...request), { signal })
        : callBlocking(route, [...request, 'WAIT', waitMs], { waitMs, signal }));
      if (reply === null) return false;
      // The reply to an attempt that was given up may come after that of a later one.
      token = Math.max(token, Number(reply));
      return true;
    },
    renew: async () => Number(await call('EXTEND', ...terms(Math.max(ttlMs, owedMs())))) === token,
    release: () => {
      const leftMs = heldMs === null ? 0 : owedMs();
      return leftMs > 0 ? call('EXTEND', ...terms(leftMs)) : call('RELEASE', resource, owner, ...inClass);
    },
  };
  const ageMs = await acquire(route, acquisition, options);
  heldMs = startStopwatch();
  return Object.assign(new Lease(acquisition, ageMs), { resource, token, isEphemeral });
}

export function labelOf(owner: string): string {
  return owner.replace(/\/[0-9a-f-]{36}$/, '');
}

/** Waits on a connection of its own: on the user's, it would hold up all commands, renewals too. */
export async function callBlocking(
  route: Route,
  request: Words,
  { waitMs, signal }: { readonly waitMs: number; readonly signal: AbortSignal | undefined },
): Promise<unknown> {
  const connection = await route.open({ timeoutMs: waitMs + ANSWER_TIMEOUT_MS, signal });
  const stopListening = onAbort(signal, () => closeConnection(connection));
  try {
    return await connection.call(...request);
  } catch (error) {
    if (signal?.aborted !== true) route.report(connection, error);
    throw error;
  } finally {
    stopListening();
    closeConnection(connection);
  }
}
