/**
 * Whether a replica sleeps, and for how long it has had nothing to do. cluster/members/quiescer.ts puts replicas to sleep, and
 * explains the whole.
 *
 * Hot path: `used` runs for each request, `end` for each message and each Ready.
 */
export class Quiescence {
  /** Monotonic ms of the replica's next due work. The engine passes over a sleeping replica until then. */
  dueMs = 0;
  /** Ticks since the last request or proposal, or since the last sleep. */
  #quietTicks = 0;
  /** Null while the replica is awake. */
  #onEnd: (() => void) | null = null;

  get isQuiesced(): boolean {
    return this.#onEnd !== null;
  }

  get quietTicks(): number {
    return this.#quietTicks;
  }

  dueAt(atMs: number): void {
    if (atMs < this.dueMs) this.dueMs = atMs;
  }

  ticked(): void {
    this.#quietTicks++;
  }

  /** A request or a proposal is about to be handled. */
  used(): void {
    this.#quietTicks = 0;
    this.end();
  }

  begin(onEnd: () => void): void {
    this.#onEnd = onEnd;
  }

  /** Does nothing if the replica is awake. Must not be called from within the core. */
  end(): void {
    const onEnd = this.#onEnd;
    if (onEnd === null) return;
    this.#onEnd = null;
    this.#quietTicks = 0;
    onEnd();
  }
}
