/**
 * Limits the memory of the large requests that a node has in flight. Further ones wait in order of arrival, and their
 * sockets are not read.
 *
 * A leader holds the large writes of all nodes, and refuses those that it has no memory for
 * (partition/leader/long-writes.ts). Their clients would then send more at the speed of the network, and the buffers of
 * refused requests can fill a small machine.
 */
import { Alarm } from '../../base/alarm.ts';
import type { Clock, Timers } from '../../base/platform.ts';

export const LARGE_BYTES = 1024 * 1024;
/** Of the memory for clients. A leader then has room for the requests of several nodes. */
const FLIGHT_SHARE = 1 / 8;
/** A request that was refused or abandoned keeps its room for this time, because the next one would be refused too. */
const BACKOFF_MS = 1_000;

interface Client {
  takeTurn(): void;
}

interface Host {
  readonly platform: { readonly clock: Clock; readonly timers: Timers };
  readonly live: { readonly commandTimeoutMs: number; readonly clientBytesMax: number };
}

export class LargeRequests {
  readonly #host: Host;
  readonly #alarm: Alarm;
  /** With the monotonic ms at which each one is refused. */
  readonly #waiting = new Map<Client, number>();
  /** Refused and abandoned requests that are still part of `#flightBytes`, oldest first. */
  readonly #backingOff: { readonly bytes: number; readonly untilMs: number }[] = [];
  #flightBytes = 0;
  #turn: Client | null = null;

  constructor(host: Host) {
    this.#host = host;
    this.#alarm = new Alarm(host.platform, { gapMs: 0, ring: () => this.#giveTurns() });
  }

  get waitingCount(): number {
    return this.#waiting.size;
  }

  /** True if a large request must `ask`. */
  get isContended(): boolean {
    return this.#turn !== null || this.#waiting.size > 0 || !this.#hasRoom();
  }

  /** `later`: the client gets a call of `takeTurn`, and asks again in it. */
  ask(client: Client): 'now' | 'later' | 'refused' {
    if (client === this.#turn) {
      this.#turn = null;
      return this.#hasRoom() ? 'now' : 'refused';
    }
    const untilMs = this.#host.platform.clock.monotonicMs() + this.#host.live.commandTimeoutMs;
    this.#waiting.set(client, untilMs);
    this.#wakeBy(untilMs);
    return 'later';
  }

  started(bytes: number): void {
    if (bytes >= LARGE_BYTES) this.#flightBytes += bytes;
  }

  ended(bytes: number, mustBackOff: boolean): void {
    if (bytes < LARGE_BYTES) return;
    const nowMs = this.#host.platform.clock.monotonicMs();
    if (mustBackOff) this.#backingOff.push({ bytes, untilMs: nowMs + BACKOFF_MS });
    else this.#flightBytes -= bytes;
    if (this.#waiting.size > 0) this.#wakeBy(nowMs);
  }

  forget(client: Client): void {
    if (this.#waiting.delete(client) && this.#waiting.size === 0) this.#alarm.cancel();
  }

  #giveTurns(): void {
    const nowMs = this.#host.platform.clock.monotonicMs();
    for (const [client, untilMs] of this.#waiting) {
      if (!this.#hasRoom() && nowMs < untilMs) {
        this.#wakeBy(untilMs);
        return;
      }
      this.forget(client);
      this.#turn = client;
      client.takeTurn();
      this.#turn = null;
    }
  }

  #wakeBy(timeMs: number): void {
    this.#alarm.at(Math.min(timeMs, this.#backingOff[0]?.untilMs ?? timeMs));
  }

  /** The size of the next request does not matter, so that it always fits at some time. */
  #hasRoom(): boolean {
    const nowMs = this.#host.platform.clock.monotonicMs();
    while ((this.#backingOff[0]?.untilMs ?? Number.POSITIVE_INFINITY) <= nowMs)
      this.#flightBytes -= this.#backingOff.shift()?.bytes ?? 0;
    return this.#flightBytes <= FLIGHT_SHARE * this.#host.live.clientBytesMax;
  }
}
