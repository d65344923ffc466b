/**
 * The size of the cluster's data as this node knows it, and the bound that is in force.
 *
 * The data may be far above the bound if that was lowered, or if a partition has just been counted. Until the data
 * fits, writes draw on a *credit*, which grows by half of what eviction removes. So the excess shrinks while clients go
 * on writing.
 */

/** Keys are evicted above this share of the bound. */
const GOAL_SHARE = 0.98;
/** A node evicts at most this share of the bound in one tick. */
const STEP_SHARE = 1 / 100;
/** While an excess is evicted, the writes of all nodes may add this share of the bytes that have gone. */
const REFILLED_SHARE = 1 / 2;

export class DataUsage {
  /** 0 = there is no bound. */
  limitBytes = 0;
  totalBytes = 0;
  /** The bytes that writes may still add above the bound; null unless such an excess is being evicted. */
  #creditBytes: number | null = null;
  readonly #nodeCount: () => number;

  /** `nodeCount` returns the number of nodes that share the credit. */
  constructor(nodeCount: () => number) {
    this.#nodeCount = nodeCount;
  }

  get goalBytes(): number {
    return this.limitBytes * GOAL_SHARE;
  }

  get stepBytes(): number {
    return this.limitBytes * STEP_SHARE;
  }

  get hasCredit(): boolean {
    return (this.#creditBytes ?? 0) > 0;
  }

  /** The data of a leader on this node has grown, or shrunk, by this many bytes. */
  add(bytes: number): void {
    this.totalBytes += bytes;
    this.#adjustCredit(bytes);
  }

  /** Sets the bound, which is not 0, and the total. */
  update(limitBytes: number, bytes: number): void {
    const isLowered = this.limitBytes === 0 || limitBytes < this.limitBytes;
    this.limitBytes = limitBytes;
    if (bytes <= limitBytes) this.#creditBytes = null;
    else if (isLowered || bytes > limitBytes + this.stepBytes) this.#creditBytes ??= 0;
    // The other nodes may be the ones that evict.
    if (bytes < this.totalBytes) this.#adjustCredit(bytes - this.totalBytes);
    this.totalBytes = bytes;
  }

  removeBound(): void {
    this.limitBytes = 0;
    this.totalBytes = 0;
    this.#creditBytes = null;
  }

  /** Writes use the credit up, and a decline of the total adds to it. It is capped, in case eviction stops. */
  #adjustCredit(bytes: number): void {
    if (this.#creditBytes === null) return;
    const share = bytes > 0 ? 1 : REFILLED_SHARE / this.#nodeCount();
    this.#creditBytes = Math.min(this.#creditBytes - bytes * share, this.stepBytes);
  }
}
