/**
 * The weight of the requests that a node may have in flight. It follows their latency, as the window of FAST TCP does:
 * it grows while they are answered faster than the target, and shrinks while they are slower. The latency includes every
 * queue on the way, so the pressure of a leader reaches the entry nodes without a message of its own.
 *
 * Hot path (bench: compat/bench/overload.ts): `answered` runs once per request.
 */

/** A node always admits this much, so that requests which are slow by nature can still share a commit. */
export const LIMIT_MIN = 128;
/** Neither partitions nor distance add CPUs, so they raise the minimum only by up to this factor. */
const MINIMUM_FACTOR_MAX = 4;
const LIMIT_MAX = 16_384;
const TARGET_MIN_MS = 20;
/** While clients queue for long, a quiet client's latency matters more than the last tenth of the throughput. */
const OVERLOADED_TARGET_MIN_MS = 10;
/** A write through a follower needs two round trips and a sync, and may wait for the batch before it. */
const BASE_LATENCIES = 4;
/** The share of the distance to the ideal limit that one round trip covers. */
const GAIN = 0.5;
/** Added in each round trip. All nodes shrink by one factor, so this lets their limits converge to equal shares. */
const INCREASE = 16;

export class FlightLimit {
  weight = LIMIT_MIN;
  targetMs = TARGET_MIN_MS;
  /** True while clients wait for admission much longer than the target. */
  isOverloaded = false;
  #overloadedTargetMs = OVERLOADED_TARGET_MIN_MS;
  #weightMin = LIMIT_MIN;

  /** A limit that is hardly used does not grow, because it has proved nothing. */
  answered(weight: number, latencyMs: number, isUsed: boolean): void {
    const targetMs = this.isOverloaded ? this.#overloadedTargetMs : this.targetMs;
    const speed = 2 * latencyMs <= targetMs ? 2 : targetMs / latencyMs;
    const change = weight * (GAIN * (speed - 1) + INCREASE / this.weight);
    if (change > 0 && !isUsed) return;
    this.weight = Math.min(LIMIT_MAX, Math.max(this.#weightMin, this.weight + change));
  }

  /** A limit that was not used for a while may be too high for the next kind of requests. */
  lowerTo(weight: number): void {
    this.weight = Math.max(this.#weightMin, Math.min(this.weight, weight));
  }

  /**
   * Only requests for the same partition share a commit. With one minimum for all partitions, each split would halve
   * the batches of a busy cluster, and lower its throughput (bench: compat/bench/growth). Between distant nodes, the
   * same rate needs more requests in flight, and a burst should not wait for the limit to grow.
   */
  setMinimum(batchCount: number, baseMs: number): void {
    const factor = Math.max(batchCount, baseMs / OVERLOADED_TARGET_MIN_MS);
    this.#weightMin = LIMIT_MIN * Math.min(MINIMUM_FACTOR_MAX, factor);
  }

  /** Distant nodes and slow disks make requests slow without a queue, and fewer requests would not make them faster. */
  setBaseLatency(baseMs: number, targetMaxMs: number): void {
    this.#overloadedTargetMs = Math.max(OVERLOADED_TARGET_MIN_MS, Math.min(targetMaxMs, BASE_LATENCIES * baseMs));
    this.targetMs = Math.max(TARGET_MIN_MS, this.#overloadedTargetMs);
  }
}
