/**
 * The connections of one limited user on this node share memory, and a token bucket for commands.
 *
 * A command without a token waits instead of failing: clients need no new error, and no pipeline gets a hole. Waiting
 * connections get their tokens in turn, so that a long pipeline cannot starve the others.
 */
import type { Logger } from '../../base/log.ts';
import type { Platform, TimerHandle } from '../../base/platform.ts';
import type { UserLimit } from '../../config/user-limits.ts';
import type { ServerStats } from '../observe/stats.ts';

export interface LimitedClient {
  readonly id: number;
  kill(): void;
  /** The command that `takeToken` has held back may try again. */
  tokenArrived(): void;
}

export interface AllowanceHost {
  readonly platform: Pick<Platform, 'clock' | 'timers'>;
  readonly log: Logger;
  readonly stats: ServerStats;
}

export class Allowance {
  readonly limit: UserLimit;
  readonly #user: string;
  readonly #host: AllowanceHost;
  /** All connections, with the bytes that each has reported last. */
  readonly #clients = new Map<LimitedClient, number>();
  #heldBytes = 0;
  #isCloseDue = false;
  /** At most one second's worth. */
  #tokens: number;
  #refilledMs: number;
  /** In the order of their arrival. */
  readonly #waiting = new Set<LimitedClient>();
  /** Connections that have waited; a token is reserved for each. */
  readonly #served = new Set<LimitedClient>();
  /** Runs while a connection waits. */
  #timer: TimerHandle | null = null;

  constructor(user: string, limit: UserLimit, host: AllowanceHost) {
    this.#user = user;
    this.limit = limit;
    this.#host = host;
    this.#tokens = limit.commandsPerSecond;
    this.#refilledMs = host.platform.clock.monotonicMs();
  }

  hasHeadroomFor(client: LimitedClient): boolean {
    const { connections } = this.limit;
    return connections === 0 || this.#clients.size < connections || this.#clients.has(client);
  }

  /** Counts the connection, with this much memory, until it leaves. */
  hold(client: LimitedClient, bytes: number): void {
    this.#heldBytes += bytes - (this.#clients.get(client) ?? 0);
    this.#clients.set(client, bytes);
    if (this.limit.bytes === 0 || this.#heldBytes <= this.limit.bytes || this.#isCloseDue) return;
    this.#isCloseDue = true;
    this.#host.platform.timers.endOfTick(() => {
      this.#isCloseDue = false;
      this.#closeLargest();
    });
  }

  leave(client: LimitedClient): void {
    this.#heldBytes -= this.#clients.get(client) ?? 0;
    this.#clients.delete(client);
    this.#served.delete(client);
    this.#waiting.delete(client);
    if (this.#waiting.size > 0) return;
    this.#timer?.cancel();
    this.#timer = null;
  }

  /** For a user with a rate. False if the command must wait for `tokenArrived`. */
  takeToken(client: LimitedClient): boolean {
    if (this.#served.delete(client)) return true;
    this.#serve();
    if (this.#tokens >= 1) {
      this.#tokens--;
      return true;
    }
    this.#waiting.add(client);
    this.#serveLater();
    return false;
  }

  /** Refills the bucket. Afterwards it has a token only if nobody waits. */
  #serve(): void {
    const rate = this.limit.commandsPerSecond;
    const nowMs = this.#host.platform.clock.monotonicMs();
    this.#tokens = Math.min(rate, this.#tokens + ((nowMs - this.#refilledMs) * rate) / 1000);
    this.#refilledMs = nowMs;
    for (const client of this.#waiting) {
      if (this.#tokens < 1) return;
      this.#tokens--;
      this.#waiting.delete(client);
      this.#served.add(client);
      client.tokenArrived();
    }
  }

  #serveLater(): void {
    const delayMs = Math.ceil(((1 - this.#tokens) * 1000) / this.limit.commandsPerSecond);
    this.#timer ??= this.#host.platform.timers.after(delayMs, () => {
      this.#timer = null;
      this.#serve();
      if (this.#waiting.size > 0) this.#serveLater();
    });
  }

  /** CLIENT NO-EVICT does not count here: users must not exempt themselves. */
  #closeLargest(): void {
    const { log, stats } = this.#host;
    const limit = this.limit.bytes;
    for (const [client, clientBytes] of [...this.#clients].sort(([, a], [, b]) => b - a)) {
      if (this.#heldBytes <= limit) return;
      stats.clientsClosedForMemory++;
      log.warn('a client was closed: its user takes too much memory', {
        client: client.id,
        user: this.#user,
        clientBytes,
        limit,
      });
      client.kill();
    }
  }
}
