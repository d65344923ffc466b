/** Leader election: the leader is the holder of a lock, and the other candidates wait in the lock's queue. */
import type { LeaseOptions } from './acquire.ts';
import { mustBeText } from './limits.ts';
import { acquireLock, labelOf, type Lock } from './lock.ts';
import { ask, prefixed, type Route } from './route.ts';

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
    if (reply === null) return null;
    // A map arrives as a flat array or as an object, depending on the connection's `replyMapping`.
    const words: readonly unknown[] = Array.isArray(reply) ? reply : Object.entries(reply as object).flat();
    const [, owner, , token] = words;
    // The lock of a library may have the same name, and is no leader.
    if (words[words.indexOf('kind', 2) + 1] === 'key') return null;
    return { candidate: labelOf(String(owner)), token: Number(token) };
  }
}
