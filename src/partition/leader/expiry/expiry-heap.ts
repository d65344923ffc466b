/**
 * Resident keys by the time at which they or one of their elements expire. Nodes hold names, because a packed key has
 * no object (evaluate/cache/packed-keys.ts).
 *
 * A key whose expiry moves to a later time keeps its node, and is scheduled again when that node comes up. So setting a
 * new expiry again and again costs nothing here. A key that leaves memory also leaves its node behind. Once such nodes
 * are the majority, the others move to a new heap. There may be millions, so all of this happens in bounded steps.
 */
import { isCollection } from '../../../values/codec.ts';
import type { Namespace } from '../../../values/value.ts';
import type { ResidentKey } from '../../evaluate/cache/resident-key.ts';
import type { ResidentTable } from '../../evaluate/cache/resident.ts';
import { TimedNames } from './timed-names.ts';

/** Sample size for the figures of INFO; a few more keys may be read. */
const TTL_SAMPLES = 1_000;
/** Nodes that one step visits, which takes a few ms. */
export const VISITS_PER_STEP = 4_096;

export class ExpiryHeap {
  readonly #residents: Pick<ResidentTable, 'get' | 'peek' | 'writeBack'>;
  #nodes = new TimedNames();
  /** The nodes that the present compaction has not reached. */
  #old = new TimedNames();

  constructor(residents: Pick<ResidentTable, 'get' | 'peek' | 'writeBack'>) {
    this.#residents = residents;
  }

  get size(): number {
    return this.#nodes.size + this.#old.size;
  }

  /** Earliest scheduled time, or Infinity. */
  get nextMs(): number {
    return Math.min(this.#nodes.timeAt(0), this.#old.timeAt(0));
  }

  add(resident: ResidentKey, atMs = resident.dueAtMs): void {
    resident.scheduledAtMs = atMs;
    this.#nodes.add(resident, atMs);
  }

  /** Removes and yields the keys that have expired or have an expired element. After one step, some may be left. */
  *takeDue(nowMs: number): Generator<ResidentKey, void, undefined> {
    for (let visits = 0; visits < VISITS_PER_STEP && this.nextMs <= nowMs; visits++) {
      const nodes = this.#old.timeAt(0) < this.#nodes.timeAt(0) ? this.#old : this.#nodes;
      const resident = this.#keyAt(nodes, 0);
      nodes.removeFirst();
      if (resident === undefined) continue;
      const dueAtMs = resident.value === undefined ? 0 : resident.dueAtMs;
      resident.scheduledAtMs = 0;
      if (dueAtMs > nowMs) this.add(resident);
      this.#residents.writeBack(resident);
      const due = dueAtMs !== 0 && dueAtMs <= nowMs ? this.#residents.get(resident.namespace, resident.key) : undefined;
      if (due !== undefined) yield due;
    }
  }

  /** The number of nodes whose time has come, up to `countMax`. */
  dueCount(nowMs: number, countMax: number): number {
    return Math.min(countMax, this.#nodes.dueCount(nowMs, countMax) + this.#old.dueCount(nowMs, countMax));
  }

  clear(): void {
    this.#nodes = new TimedNames();
    this.#old = new TimedNames();
  }

  /** Takes a step of the compaction, if one is due. False if more steps must follow. */
  compact(residentCount: number): boolean {
    if (this.#old.size === 0) {
      if (this.size < 1_024 || this.size < residentCount * 2) return true;
      [this.#old, this.#nodes] = [this.#nodes, new TimedNames()];
    }
    const old = this.#old;
    for (let visits = 0; visits < VISITS_PER_STEP && old.size > 0; visits++) {
      const resident = this.#keyAt(old, old.size - 1);
      old.removeLast();
      if (resident === undefined) continue;
      // A key that was unloaded and loaded again has several nodes with the same time. The others lose their validity
      // if this one moves to a time that is earlier by a tiny fraction of a ms.
      this.add(resident, resident.scheduledAtMs * (1 - Number.EPSILON));
      this.#residents.writeBack(resident);
    }
    return old.size === 0;
  }

  /** Undefined if the key has left memory or was flushed, or if it has got another node with an earlier time. */
  #keyAt(nodes: TimedNames, at: number): ResidentKey | undefined {
    const { namespace, key } = nodes.nameAt(at);
    const resident = this.#residents.peek(namespace, key);
    return resident?.scheduledAtMs === nodes.timeAt(at) ? resident : undefined;
  }

  #sampleStep(): number {
    return Math.max(1, Math.floor(this.size / TTL_SAMPLES));
  }

  *#sampleOf(namespace: Namespace): Generator<ResidentKey, void, undefined> {
    for (const nodes of [this.#nodes, this.#old]) {
      for (let at = 0; at < nodes.size; at += this.#sampleStep()) {
        const resident = nodes.nameAt(at).namespace === namespace ? this.#keyAt(nodes, at) : undefined;
        if (resident !== undefined) yield resident;
      }
    }
  }

  /** Average time to live of a namespace's keys, in ms, from an even sample; 0 if the namespace has none. */
  averageTtlMs(namespace: Namespace, nowMs: number): number {
    let sum = 0;
    let count = 0;
    for (const { expiresAtMs } of this.#sampleOf(namespace)) {
      if (expiresAtMs <= nowMs) continue;
      sum += expiresAtMs - nowMs;
      count++;
    }
    return count === 0 ? 0 : Math.round(sum / count);
  }

  /** The number of a namespace's hashes that have a field with an expiry. It is an estimate if the heap is large. */
  hashCount(namespace: Namespace): number {
    const hashes = new Set<string>();
    for (const { key, value } of this.#sampleOf(namespace))
      if (value !== undefined && isCollection(value) && value.nextFieldExpiryMs !== 0) hashes.add(key);
    return hashes.size * this.#sampleStep();
  }
}
