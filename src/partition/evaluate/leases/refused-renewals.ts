/** Renewals that the leader had to refuse. Each holds the clock of its lock until its client can have sent it again. */

/** A client or a coordinator has this long to repeat its request, in ms. */
export const REPEAT_WITHIN_MS = 2_000;

export class RefusedRenewals {
  /** By name, in the order of the last refusal. Both times rise within a list. */
  readonly #byName = new Map<string, readonly { readonly heldMs: number; readonly untilMs: number }[]>();

  get isEmpty(): boolean {
    return this.#byName.size === 0;
  }

  /** A write for this lock counts as having arrived with the earliest refused one that it may repeat. */
  backdate(name: string, arrivedMs: number): number {
    return Math.min(arrivedMs, this.#byName.get(name)?.find(({ untilMs }) => arrivedMs < untilMs)?.heldMs ?? arrivedMs);
  }

  /** The leader has read all requests that arrived before `readUpToMs`. */
  add(name: string, heldMs: number, nowMs: number, readUpToMs: number): void {
    const untilMs = nowMs + REPEAT_WITHIN_MS;
    const earlier = this.#byName.get(name) ?? [];
    const last = earlier.at(-1);
    if (last?.untilMs === untilMs && last.heldMs <= heldMs) return;
    const kept = earlier.filter((one) => one.untilMs > readUpToMs && one.heldMs < heldMs);
    this.#byName.delete(name);
    this.#byName.set(name, [...kept, { heldMs, untilMs }]);
  }

  /** The leader has read all requests that arrived before `readUpToMs`. */
  expire(readUpToMs: number): void {
    for (const [name, refusals] of this.#byName) {
      if (refusals.some(({ untilMs }) => untilMs > readUpToMs)) return;
      this.#byName.delete(name);
    }
  }
}
