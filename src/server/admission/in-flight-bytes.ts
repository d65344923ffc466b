/**
 * The memory of the large requests that a node has in flight.
 *
 * A leader holds the large writes of all nodes, and refuses those that it has no memory for
 * (partition/leader/flow/write-queue.ts). Without this limit, their clients would then send more at the speed of the
 * network, and the buffers of refused requests can fill a small machine.
 */
export const LARGE_BYTES = 1024 * 1024;
/** Of the memory for clients. A leader then has room for the requests of several nodes. */
const IN_FLIGHT_SHARE = 1 / 8;
/** A request that was refused or abandoned keeps its room for this time, because the next one would be refused too. */
const BACKOFF_MS = 1_000;

export function isLarge(bytes: number): boolean {
  return bytes >= LARGE_BYTES;
}

export class InFlightBytes {
  #bytes = 0;
  readonly #live: { readonly clientBytesMax: number };
  /** Refused and abandoned requests that are still part of `bytes`, oldest first. */
  readonly #backingOff: { readonly bytes: number; readonly untilMs: number }[] = [];

  constructor(live: { readonly clientBytesMax: number }) {
    this.#live = live;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** The monotonic time at which the next back-off ends; Infinity if there is none. */
  get backoffEndMs(): number {
    return this.#backingOff[0]?.untilMs ?? Number.POSITIVE_INFINITY;
  }

  started(bytes: number): void {
    this.#bytes += bytes;
  }

  ended(bytes: number, nowMs: number, mustBackOff: boolean): void {
    if (mustBackOff) this.#backingOff.push({ bytes, untilMs: nowMs + BACKOFF_MS });
    else this.#bytes -= bytes;
  }

  /** The size of the next request does not matter, so that it always fits at some time. */
  hasRoom(nowMs: number): boolean {
    while (this.backoffEndMs <= nowMs) this.#bytes -= this.#backingOff.shift()?.bytes ?? 0;
    return this.#bytes <= IN_FLIGHT_SHARE * this.#live.clientBytesMax;
  }
}
