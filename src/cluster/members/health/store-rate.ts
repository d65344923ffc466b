/**
 * Finds the rate at which a node can apply entries, for flow-control.ts.
 *
 * The rate is unlimited while entries are applied promptly. When they wait, it is half of what the node has lately
 * applied, so that they drain. Afterwards it grows until they wait again, as the window of TCP does.
 */

/** `behind`: the node could not serve at once as a new leader. `stalled`: slower writers would not help it either. */
export const STORE_STATES = ['current', 'behind', 'stalled'] as const;
export type StoreState = (typeof STORE_STATES)[number];

/** In bytes a second. A rate above the maximum counts as unlimited. */
export const RATE_MIN = 256 * 1024;
const RATE_MAX = 1024 * 1024 * 1024;
/** Three times as long as appliers collect entries on purpose (partition/replica/apply-pace.ts). */
const LAG_MS_MAX = 300;
const BEHIND_MS = 1_000;
/** The rate then exceeds what the node can apply about threefold before the lag shows it. */
const GROWTH_PER_SECOND = 10;

export class StoreRate {
  bytesPerSecond = Number.POSITIVE_INFINITY;
  state: StoreState = 'current';
  readonly #tickMs: number;
  /** For each recent tick, what is left of the bytes that were unapplied then. */
  #leftBytes: readonly number[] = [];
  #appliedBytes = 0;
  /** Each byte fades with a time constant of one second, so the sum is a rate. */
  #appliedPerSecond = 0;

  /** Time is counted in Raft ticks, so that a pause of the whole process does not look like a slow store. */
  constructor(tickMs: number) {
    this.#tickMs = tickMs;
  }

  applied(bytes: number): void {
    this.#appliedBytes += bytes;
  }

  /** `senderCount`: the nodes that lead the groups with unapplied entries. Each of them may write at the rate. */
  tick(unappliedBytes: number, senderCount: number): void {
    const seconds = this.#tickMs / 1_000;
    const earlier = this.#leftBytes
      .map((bytes) => Math.min(bytes - this.#appliedBytes, unappliedBytes))
      .filter((bytes) => bytes > 0);
    const lagMs = earlier.length * this.#tickMs;
    this.#leftBytes = [...earlier.slice(lagMs >= BEHIND_MS ? 1 : 0), unappliedBytes];
    this.#appliedPerSecond = this.#appliedPerSecond * Math.exp(-seconds) + this.#appliedBytes;
    this.#appliedBytes = 0;

    const rate =
      lagMs >= LAG_MS_MAX
        ? this.#appliedPerSecond / 2 / senderCount
        : this.bytesPerSecond * GROWTH_PER_SECOND ** seconds;
    this.bytesPerSecond = rate > RATE_MAX ? Number.POSITIVE_INFINITY : Math.max(RATE_MIN, rate);
    if (lagMs < BEHIND_MS) this.state = 'current';
    else this.state = this.#appliedPerSecond < RATE_MIN ? 'stalled' : 'behind';
  }
}
