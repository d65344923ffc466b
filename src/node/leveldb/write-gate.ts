/**
 * Keeps writes and the creation of views apart. On the hot path: one call of `write` per batch.
 *
 * A view is created in an instant at which no write is in flight. If some are, it waits for them, and later writes wait
 * for the view. So a view shows all writes that were complete when it was asked for, perhaps those that were in flight,
 * and none that was started later. Up to two writes run in parallel as long as nobody asks for a view.
 */

/**
 * LevelDB makes writes wait while it flushes a memtable, each on one of the pool's four threads. The others must stay
 * free for the syncs of the Raft log.
 */
const RUNNING_MAX = 2;

export class WriteGate {
  /** The writes in flight, including those that wait for a thread. */
  #underWayCount = 0;
  readonly #awaitingThread: (() => void)[] = [];
  /** Steps that run as soon as no write is in flight. */
  #whenIdle: (() => void)[] = [];
  /** Steps that run only if another write follows, before it starts. */
  readonly #beforeNextWrite = new Set<() => void>();
  #waitingWrites: (() => void)[] = [];
  #onDrained: (() => void)[] = [];

  /** Calls `start`, at once or later. `start` must lead to one call of `written`. */
  write(start: () => void): void {
    this.#waitingWrites.push(start);
    if (this.#underWayCount === 0 || (this.#whenIdle.length === 0 && this.#beforeNextWrite.size === 0)) this.#open();
  }

  /** A write has completed or failed. */
  written(): void {
    this.#awaitingThread.shift()?.();
    if (--this.#underWayCount > 0) return;
    if (this.#whenIdle.length > 0) for (const step of this.#whenIdle.splice(0)) step();
    if (this.#waitingWrites.length > 0) this.#open();
    else if (this.#onDrained.length > 0) for (const resolve of this.#onDrained.splice(0)) resolve();
  }

  /** The result of a synchronous step that runs while no write is in flight: within this call, if that is so now. */
  whenIdle<T>(step: () => T): Promise<T> {
    return new Promise((resolve) => {
      // The inner promise turns an exception of the step into a rejection.
      const run = (): void => resolve(new Promise<T>((done) => done(step())));
      if (this.#underWayCount === 0) run();
      else this.#whenIdle.push(run);
    });
  }

  /**
   * Runs a synchronous step before the next write starts, while none is in flight. The result cancels the step. The
   * step must not throw.
   */
  beforeNextWrite(step: () => void): () => void {
    this.#beforeNextWrite.add(step);
    return () => this.#beforeNextWrite.delete(step);
  }

  /** Resolves when no write is in flight or waiting. */
  drained(): Promise<void> {
    if (this.#underWayCount === 0) return Promise.resolve();
    return new Promise((resolve) => this.#onDrained.push(resolve));
  }

  #open(): void {
    if (this.#beforeNextWrite.size > 0) {
      for (const step of this.#beforeNextWrite) step();
      this.#beforeNextWrite.clear();
    }
    const starts = this.#waitingWrites;
    this.#waitingWrites = [];
    for (const start of starts) {
      if (this.#underWayCount++ < RUNNING_MAX) start();
      else this.#awaitingThread.push(start);
    }
  }
}
