/**
 * Whether a replica is quiesced, and for how long it has been idle. cluster/members/quiescer.ts quiesces replicas, and
 * explains the mechanism.
 *
 * Hot path: `used` runs for each request, `end` for each message and each Ready.
 */
export class Quiescence {
  /** Monotonic ms of the replica's next due work. The engine skips a quiesced replica until then. */
  dueMs = 0;
  /** Raft ticks since the last request or proposal, or since the replica was last quiesced. */
  #quietTicks = 0;
  /** Null while the replica is not quiesced. */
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

  /** Does nothing if the replica is not quiesced. Must not be called from within the core. */
  end(): void {
    const onEnd = this.#onEnd;
    if (onEnd === null) return;
    this.#onEnd = null;
    this.#quietTicks = 0;
    onEnd();
  }
}
