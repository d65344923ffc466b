/** Leader election: the leader is the holder of a lock, and the other candidates wait in the lock's queue. */
import type { LeaseOptions } from './acquire.ts';
import { mustBeText } from './limits.ts';
import { acquireLock, callBlocking, labelOf, type Lock } from './lock.ts';
import { ask, mayPass, prefixed, type Route } from './route.ts';
import { backOff } from './waiting.ts';

/** An observer has no place to lose, so its waits are short. After each, it notices a silent node or a close. */
const OBSERVE_ROUND_MS = 10_000;

export interface Leader {
  readonly candidate: string;
  /** Greater than that of every earlier leader. */
  readonly token: number;
}

export class Election {
  readonly #route: Route;
  readonly #name: string;

  constructor(route: Route, name: string) {
    this.#route = route;
    this.#name = `kahuna:election:${mustBeText('name', name)}`;
  }

  /**
   * Waits until the caller leads, also through outages. It leads until the lock's signal fires; release() resigns.
   * `candidate` is any text for others to read, such as an address. Two callers with the same text are still rivals.
   */
  async campaign(candidate: string, options: LeaseOptions = {}): Promise<Lock> {
    const label = mustBeText('candidate', candidate);
    return acquireLock(this.#route, this.#name, {
      ...options,
      waitMs: Infinity,
      label,
      isEphemeral: false,
      isShared: false,
    });
  }

  /** Null while nobody leads. */
  async leader(): Promise<Leader | null> {
    const reply = await ask(this.#route, (redis) =>
      redis.call('KAHUNA.LOCK', 'INFO', prefixed(this.#route, this.#name)),
    );
    return holderIn(reply).leader;
  }

  /**
   * Yields the present leader and then each change, also through outages; null while nobody leads. It skips a leader
   * that has already been replaced. It ends when the caller leaves the loop, or throws the reason of the signal.
   */
  async *observe({ signal }: Pick<LeaseOptions, 'signal'> = {}): AsyncGenerator<Leader | null, never, undefined> {
    let known: Holder | undefined;
    for (;;) {
      const holder = await this.#holderAfter(known, signal);
      if (known === undefined || holder.leader?.token !== known.leader?.token) yield holder.leader;
      known = holder;
    }
  }

  async #holderAfter(known: Holder | undefined, signal: AbortSignal | undefined): Promise<Holder> {
    const words = known === undefined ? [0] : [known.token, 'BLOCK', OBSERVE_ROUND_MS];
    const request = ['KAHUNA.LOCK', 'OBSERVE', prefixed(this.#route, this.#name), ...words] as const;
    for (let attempt = 1; ; attempt++) {
      signal?.throwIfAborted();
      if (this.#route.isClosed) throw new Error('Connection is closed.');
      try {
        return holderIn(await callBlocking(this.#route, request, { waitMs: OBSERVE_ROUND_MS, signal }));
      } catch (error) {
        signal?.throwIfAborted();
        if (!mayPass(this.#route, error)) throw error;
      }
      await backOff(attempt, { signal });
    }
  }
}

interface Holder {
  /** 0 if the lock is free. */
  readonly token: number;
  readonly leader: Leader | null;
}

function holderIn(reply: unknown): Holder {
  if (reply === null) return { token: 0, leader: null };
  // A map arrives as a flat array or as an object, depending on the connection's `replyMapping`.
  const words: readonly unknown[] = Array.isArray(reply) ? reply : Object.entries(reply as object).flat();
  const token = Number(words[3]);
  // The lock of a library may have the same name, and is no leader.
  const isLeader = words[words.indexOf('kind', 2) + 1] !== 'key';
  return { token, leader: isLeader ? { candidate: labelOf(String(words[1])), token } : null };
}
