/**
 * Resident keys by the time at which they or one of their elements expire: a binary heap with at most one node per
 * key.
 *
 * A key whose expiry moves to a later time keeps its node, and is scheduled again when that node comes up. So setting a
 * new expiry again and again costs nothing here.
 */
import type { Namespace } from '../../values/value.ts';
import type { ResidentKey } from '../evaluate/resident-key.ts';

/** Sample size for the average time to live; a few more keys may be read. */
const TTL_SAMPLES = 1_000;

export class ExpiryHeap {
  /** False if the key has left memory or was flushed; another object may be in memory under its name. */
  readonly #isResident: (resident: ResidentKey) => boolean;
  #heap: ResidentKey[] = [];
  #times: number[] = [];
  /** Expired keys that a transaction holds. */
  #held: ResidentKey[] = [];

  constructor(isResident: (resident: ResidentKey) => boolean) {
    this.#isResident = isResident;
  }

  get size(): number {
    return this.#heap.length;
  }

  /** Earliest scheduled time, or Infinity. */
  get nextMs(): number {
    return this.#times[0] ?? Number.POSITIVE_INFINITY;
  }

  add(resident: ResidentKey, atMs = resident.dueAtMs): void {
    resident.scheduledAtMs = atMs;
    this.#heap.push(resident);
    this.#times.push(atMs);
    this.#up(this.#heap.length - 1);
  }

  /** Removes and returns one key that has expired or has an expired element; undefined if there is none. */
  takeDue(nowMs: number): ResidentKey | undefined {
    while (this.#heap.length > 0 && (this.#times[0] ?? 0) <= nowMs) {
      const scheduledMs = this.#times[0] ?? 0;
      const resident = this.#pop();
      // The key has a second node, because it was first scheduled for a later time.
      if (resident.scheduledAtMs !== scheduledMs) continue;
      resident.scheduledAtMs = 0;
      const { dueAtMs } = resident;
      if (resident.value === undefined || dueAtMs === 0 || !this.#isResident(resident)) continue;
      if (dueAtMs <= nowMs) return resident;
      this.add(resident);
    }
    return undefined;
  }

  /** The number of nodes whose time has come, up to `countMax`. */
  dueCount(nowMs: number, countMax: number): number {
    let count = 0;
    for (const open = [0]; open.length > 0 && count < countMax; ) {
      const at = open.pop() ?? 0;
      if ((this.#times[at] ?? Number.POSITIVE_INFINITY) > nowMs) continue;
      count++;
      open.push(2 * at + 1, 2 * at + 2);
    }
    return count;
  }

  /** The key has expired, but a transaction holds it: it comes up again after `takeUpHeld`. */
  hold(resident: ResidentKey): void {
    this.#held.push(resident);
  }

  /** Schedules the held keys again. False if there are none. */
  takeUpHeld(): boolean {
    if (this.#held.length === 0) return false;
    const held = this.#held;
    this.#held = [];
    for (const resident of held) if (resident.dueAtMs !== 0 && this.#isResident(resident)) this.add(resident);
    return true;
  }

  clear(): void {
    this.#heap = [];
    this.#times = [];
    this.#held = [];
  }

  /** Removes the nodes of keys that are gone, once they are the majority. */
  compact(residentCount: number): void {
    if (this.#heap.length < 1_024 || this.#heap.length < residentCount * 2) return;
    const live = this.#heap.filter(
      (resident, i) => resident.scheduledAtMs === this.#times[i] && this.#isResident(resident),
    );
    this.#heap = [];
    this.#times = [];
    for (const resident of live) {
      if (resident.dueAtMs === 0) resident.scheduledAtMs = 0;
      else this.add(resident);
    }
  }

  /** Average time to live of a namespace's keys, in ms, from an even sample; 0 if the namespace has none. */
  averageTtlMs(namespace: Namespace, nowMs: number): number {
    const step = Math.max(1, Math.floor(this.#heap.length / TTL_SAMPLES));
    let sum = 0;
    let count = 0;
    for (let i = 0; i < this.#heap.length; i += step) {
      const resident = this.#heap[i] as ResidentKey;
      if (resident.namespace !== namespace || resident.expiresAtMs <= nowMs || !this.#isResident(resident)) continue;
      sum += resident.expiresAtMs - nowMs;
      count++;
    }
    return count === 0 ? 0 : Math.round(sum / count);
  }

  #pop(): ResidentKey {
    const top = this.#heap[0] as ResidentKey;
    const last = this.#heap.pop() as ResidentKey;
    const lastTime = this.#times.pop() ?? 0;
    if (this.#heap.length > 0) {
      this.#heap[0] = last;
      this.#times[0] = lastTime;
      this.#down(0);
    }
    return top;
  }

  #up(start: number): void {
    let at = start;
    while (at > 0) {
      const parent = (at - 1) >> 1;
      if ((this.#times[parent] ?? 0) <= (this.#times[at] ?? 0)) return;
      this.#swap(at, parent);
      at = parent;
    }
  }

  #down(start: number): void {
    let at = start;
    for (;;) {
      const left = at * 2 + 1;
      let least = at;
      if (left < this.#heap.length && (this.#times[left] ?? 0) < (this.#times[least] ?? 0)) least = left;
      if (left + 1 < this.#heap.length && (this.#times[left + 1] ?? 0) < (this.#times[least] ?? 0)) least = left + 1;
      if (least === at) return;
      this.#swap(at, least);
      at = least;
    }
  }

  #swap(a: number, b: number): void {
    const resident = this.#heap[a] as ResidentKey;
    const time = this.#times[a] ?? 0;
    this.#heap[a] = this.#heap[b] as ResidentKey;
    this.#times[a] = this.#times[b] ?? 0;
    this.#heap[b] = resident;
    this.#times[b] = time;
  }
}
