/**
 * Converts between partition time (partition-time.ts) and wall-clock time. Clients name and see wall-clock times
 * (EXPIREAT, SET … PXAT, EXPIRETIME, TIME within scripts); partition time may differ from them by hours.
 *
 * Problem: the leader's wall clock may be the one that is wrong.
 *
 * Idea: voters send their wall clock with their answers. The leader trusts its own clock unless it differs from the
 * median of all by more than CLOCK_ERROR_MS. If the two middle ones contradict each other, the one nearer to the
 * partition's time is right, because earlier leaders agreed with it. When the local clock was set, or the machine was
 * suspended, older messages count only until a voter answers again.
 *
 * The result changes in steps of STEP_MS. While all clocks are right it is 0, and a key expires at exactly the time
 * that EXPIREAT has named, under later leaders as well.
 */
import type { NodeId } from '../base/ids.ts';
import type { Clock } from '../base/platform.ts';
import type { PartitionTime } from './partition-time.ts';

/** Smaller differences are latency, or a clock that is being adjusted. */
export const CLOCK_ERROR_MS = 2_000;
const STEP_MS = 100;

export class WallTime {
  readonly #clock: Clock;
  readonly #time: PartitionTime;
  /** By how much the wall clocks of other voters are ahead of this node's, ms. */
  readonly #others = new Map<NodeId, number>();
  /**
   * By how much the wall clock was ahead of the monotonic clock, ms. It changes when the wall clock is set, and when
   * the machine was suspended.
   */
  #originMs: number;
  /** True if that has happened since the last answer of a voter. */
  #isOutdated = false;
  #aheadMs: number;

  constructor(clock: Clock, time: PartitionTime) {
    this.#clock = clock;
    this.#time = time;
    this.#originMs = clock.wallMs() - clock.monotonicMs();
    // A lag of one step that was stored before a restart would otherwise go unnoticed.
    this.#aheadMs = time.lagMs;
  }

  /** Another voter has sent the present time of its wall clock. */
  heard(node: NodeId, wallMs: number): void {
    if (wallMs === 0) return;
    this.#followSteps();
    if (this.#isOutdated) this.#others.clear();
    this.#isOutdated = false;
    this.#others.set(node, wallMs - this.#clock.wallMs());
  }

  /** By how much wall clocks are ahead of the partition's time at its leader, in whole ms. */
  aheadMs(): number {
    this.#followSteps();
    const aheadMs = this.#clock.wallMs() - this.#time.now();
    const measuredMs = aheadMs + this.#errorMs(aheadMs);
    this.#aheadMs = steady(measuredMs, this.#aheadMs);
    return this.#aheadMs;
  }

  #followSteps(): void {
    const originMs = this.#clock.wallMs() - this.#clock.monotonicMs();
    if (Math.abs(originMs - this.#originMs) > STEP_MS) this.#isOutdated = true;
    this.#originMs = originMs;
  }

  /** By how much this node's wall clock is behind the others; 0 if it may be right. */
  #errorMs(aheadMs: number): number {
    if (this.#others.size === 0) return 0;
    const differences = [0, ...this.#others.values()].sort((a, b) => a - b);
    const high = differences[Math.floor(differences.length / 2)] ?? 0;
    const low = differences[Math.ceil(differences.length / 2) - 1] ?? 0;
    const median = Math.abs(aheadMs + low) < Math.abs(aheadMs + high) ? low : high;
    return Math.abs(median) > CLOCK_ERROR_MS ? median : 0;
  }
}

/** Returns the previous value unless the measured one differs by more than STEP_MS. */
export function steady(measuredMs: number, toldMs: number): number {
  return Math.abs(measuredMs - toldMs) > STEP_MS ? Math.round(measuredMs / STEP_MS) * STEP_MS : toldMs;
}
