/**
 * Limits the memory of the large requests that a node has in flight. Further ones wait, and their sockets are not read.
 * Users and connections get equal shares of the bytes.
 *
 * A leader holds the large writes of all nodes, and refuses those that it has no memory for
 * (partition/leader/flow/write-queue.ts). Their clients would then send more at the speed of the network, and the
 * buffers of refused requests can fill a small machine.
 */
import { Alarm } from '../../base/alarm.ts';
import type { Clock, Timers } from '../../base/platform.ts';
import { WaitingClients } from './waiting-clients.ts';
import type { Cluster } from '../../cluster/api.ts';

export const LARGE_BYTES = 1024 * 1024;
/** Of the memory for clients. A leader then has room for the requests of several nodes. */
const FLIGHT_SHARE = 1 / 8;
/** A request that was refused or abandoned keeps its room for this time, because the next one would be refused too. */
const BACKOFF_MS = 1_000;

interface Client {
  readonly user: object;
  takeTurn(): void;
}

interface Host {
  readonly platform: { readonly clock: Clock; readonly timers: Timers };
  readonly cluster: Pick<Cluster, 'load'>;
  readonly live: { readonly commandTimeoutMs: number; readonly clientBytesMax: number };
}

export class LargeRequests {
  readonly #host: Host;
  readonly #alarm: Alarm;
  readonly #waiting = new WaitingClients<Client>(LARGE_BYTES);
  /** Refused and abandoned requests that are still part of `#flightBytes`, oldest first. */
  readonly #backingOff: { readonly bytes: number; readonly untilMs: number }[] = [];
  #flightBytes = 0;
  #turn: Client | null = null;

  constructor(host: Host) {
    this.#host = host;
    this.#alarm = new Alarm(host.platform, { gapMs: 0, ring: () => this.#giveTurns() });
  }

  get waitingCount(): number {
    return this.#waiting.count;
  }

  /** True if a large request must `ask`. */
  get isContended(): boolean {
    return this.#turn !== null || this.#waiting.count > 0 || !this.#hasRoom();
  }

  /** `later`: the client gets a call of `takeTurn`, and asks again in it. */
  ask(client: Client): 'now' | 'later' | 'refused' {
    if (client === this.#turn) {
      this.#turn = null;
      return this.#hasRoom() ? 'now' : 'refused';
    }
    this.#waiting.add(client, this.#host.platform.clock.monotonicMs());
    this.#wakeLater();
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
    if (this.#waiting.count > 0) this.#alarm.at(nowMs);
  }

  noteProgress(nowMs: number): void {
    this.#waiting.noteProgress(nowMs);
  }

  forget(client: Client): void {
    this.#waiting.delete(client);
    if (this.#waiting.count === 0) this.#alarm.cancel();
  }

  #giveTurns(): void {
    const timeoutMs = this.#host.live.commandTimeoutMs;
    const nowMs = this.#host.platform.clock.monotonicMs();
    while (this.#hasRoom()) {
      const client = this.#waiting.next(nowMs - timeoutMs / 2);
      if (client === undefined) return;
      this.#giveTurn(client);
    }
    this.#waiting.noteProgress(this.#host.cluster.load.progressMs);
    for (const client of this.#waiting.stalledBefore(nowMs - timeoutMs)) this.#giveTurn(client);
    this.#wakeLater();
  }

  #giveTurn(client: Client): void {
    const bytesBefore = this.#flightBytes;
    this.#turn = client;
    this.#waiting.serve(client, () => {
      client.takeTurn();
      return Math.max(0, this.#flightBytes - bytesBefore);
    });
    this.#turn = null;
  }

  /** Sets the alarm for the next refusal, or for the end of a back-off if that comes first. */
  #wakeLater(): void {
    if (this.#waiting.count === 0) return;
    const refusalMs = this.#waiting.stalledSinceMs + this.#host.live.commandTimeoutMs + 1;
    this.#alarm.at(Math.min(refusalMs, this.#backingOff[0]?.untilMs ?? refusalMs));
  }

  /** The size of the next request does not matter, so that it always fits at some time. */
  #hasRoom(): boolean {
    const nowMs = this.#host.platform.clock.monotonicMs();
    while ((this.#backingOff[0]?.untilMs ?? Number.POSITIVE_INFINITY) <= nowMs)
      this.#flightBytes -= this.#backingOff.shift()?.bytes ?? 0;
    return this.#flightBytes <= FLIGHT_SHARE * this.#host.live.clientBytesMax;
  }
}
