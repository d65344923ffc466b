/**
 * Publishes `+switch-master`, with a delay if the previous master has died.
 *
 * ioredis ends for good if the event arrives while it looks for the master, as all clients of a dead master do at that
 * moment. Once they have found it, they subscribe anew, and the delayed event does not reach them. A busy client needs
 * seconds for that. But Jedis does not move before it gets the event, so only a client that identifies itself as ioredis
 * waits as long.
 */
import type { TimerHandle, Timers } from '../../base/platform.ts';
import { SENTINEL_IOREDIS_RECONNECT_MS, SENTINEL_RECONNECT_MS } from '../limits.ts';
import type { Session } from '../session/session.ts';

export class SwitchPublisher {
  readonly #timers: Timers;
  #pending: readonly TimerHandle[] = [];
  /** Publishes the delayed event to the clients that read its addresses, and so must get all events in order. */
  #flush: (() => void) | null = null;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  publish(sessions: readonly Session[], send: (session: Session) => void, hasMasterDied: boolean): void {
    this.#flush?.();
    this.cancel();
    if (!hasMasterDied) {
      sessions.forEach(send);
      return;
    }
    this.#flush = () => {
      this.#flush = null;
      sessions.filter((session) => !isIoredis(session)).forEach(send);
    };
    this.#pending = [
      this.#timers.after(SENTINEL_RECONNECT_MS, this.#flush),
      this.#timers.after(SENTINEL_IOREDIS_RECONNECT_MS, () => sessions.filter(isIoredis).forEach(send)),
    ];
  }

  cancel(): void {
    for (const timer of this.#pending) timer.cancel();
    this.#pending = [];
    this.#flush = null;
  }
}

function isIoredis({ libraryName }: Session): boolean {
  return libraryName.startsWith('ioredis');
}
