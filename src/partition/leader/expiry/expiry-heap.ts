/**
 * Resident keys by the time at which they or one of their elements expire: a binary heap with at most one node per
 * key. Nodes hold names, because a packed key has no object (evaluate/cache/packed-keys.ts).
 *
 * A key whose expiry moves to a later time keeps its node, and is scheduled again when that node comes up. So setting a
 * new expiry again and again costs nothing here.
 */
import { isCollection } from '../../../values/codec.ts';
import type { Namespace } from '../../../values/value.ts';
import type { ResidentKey } from '../../evaluate/cache/resident-key.ts';
import type { ResidentTable } from '../../evaluate/cache/resident.ts';
import { KeyMap } from '../../records/key-map.ts';
import type { KeyName } from '../../records/transaction-parts.ts';

/** Sample size for the figures of INFO; a few more keys may be read. */
const TTL_SAMPLES = 1_000;

export class ExpiryHeap {
  readonly #residents: Pick<ResidentTable, 'get' | 'peek' | 'writeBack'>;
  #namespaces: Namespace[] = [];
  #keys: string[] = [];
  #times: number[] = [];

  constructor(residents: Pick<ResidentTable, 'get' | 'peek' | 'writeBack'>) {
    this.#residents = residents;
  }

  get size(): number {
    return this.#times.length;
  }

  /** Earliest scheduled time, or Infinity. */
  get nextMs(): number {
    return this.#times[0] ?? Number.POSITIVE_INFINITY;
  }

  add(resident: ResidentKey, atMs = resident.dueAtMs): void {
    resident.scheduledAtMs = atMs;
    this.#push(resident, atMs);
  }

  #push({ namespace, key }: KeyName, atMs: number): void {
    this.#namespaces.push(namespace);
    this.#keys.push(key);
    this.#times.push(atMs);
    this.#up(this.size - 1);
  }

  /** Removes and returns one key that has expired or has an expired element; undefined if there is none. */
  takeDue(nowMs: number): ResidentKey | undefined {
    while (this.size > 0 && (this.#times[0] ?? 0) <= nowMs) {
      const resident = this.#keyAt(0);
      this.#pop();
      if (resident === undefined) continue;
      const dueAtMs = resident.value === undefined ? 0 : resident.dueAtMs;
      resident.scheduledAtMs = 0;
      if (dueAtMs > nowMs) this.add(resident);
      this.#residents.writeBack(resident);
      if (dueAtMs !== 0 && dueAtMs <= nowMs) return this.#residents.get(resident.namespace, resident.key);
    }
    return undefined;
  }

  /** The number of nodes whose time has come, up to `countMax`. */
  dueCount(nowMs: number, countMax: number): number {
    let count = 0;
    for (const open = [0]; open.length > 0 && count < countMax;) {
      const at = open.pop() ?? 0;
      if ((this.#times[at] ?? Number.POSITIVE_INFINITY) > nowMs) continue;
      count++;
      open.push(2 * at + 1, 2 * at + 2);
    }
    return count;
  }

  clear(): void {
    this.#namespaces = [];
    this.#keys = [];
    this.#times = [];
  }

  /** Removes the nodes of keys that are gone, once they are the majority. */
  compact(residentCount: number): void {
    if (this.size < 1_024 || this.size < residentCount * 2) return;
    const live: { readonly name: KeyName; readonly atMs: number }[] = [];
    // A key that was unloaded and loaded again has several nodes with the same time.
    const seen = new KeyMap<true>();
    for (let i = 0; i < this.size; i++) {
      const resident = this.#keyAt(i);
      if (resident === undefined || seen.get(resident.namespace, resident.key) === true) continue;
      seen.set(resident.namespace, resident.key, true);
      live.push({ name: this.#nameAt(i), atMs: resident.scheduledAtMs });
    }
    this.clear();
    for (const { name, atMs } of live) this.#push(name, atMs);
  }

  #nameAt(at: number): KeyName {
    return { namespace: this.#namespaces[at] ?? 0, key: this.#keys[at] ?? '' };
  }

  /** Undefined if the key has left memory or was flushed, or if it has got another node with an earlier time. */
  #keyAt(at: number): ResidentKey | undefined {
    const { namespace, key } = this.#nameAt(at);
    const resident = this.#residents.peek(namespace, key);
    return resident?.scheduledAtMs === this.#times[at] ? resident : undefined;
  }

  /** Average time to live of a namespace's keys, in ms, from an even sample; 0 if the namespace has none. */
  averageTtlMs(namespace: Namespace, nowMs: number): number {
    const step = Math.max(1, Math.floor(this.size / TTL_SAMPLES));
    let sum = 0;
    let count = 0;
    for (let i = 0; i < this.size; i += step) {
      const resident = this.#namespaces[i] === namespace ? this.#keyAt(i) : undefined;
      if (resident === undefined || resident.expiresAtMs <= nowMs) continue;
      sum += resident.expiresAtMs - nowMs;
      count++;
    }
    return count === 0 ? 0 : Math.round(sum / count);
  }

  /** The number of a namespace's hashes that have a field with an expiry. It is an estimate if the heap is large. */
  hashCount(namespace: Namespace): number {
    const step = Math.max(1, Math.floor(this.size / TTL_SAMPLES));
    const hashes = new Set<string>();
    for (let i = 0; i < this.size; i += step) {
      const { key = '', value } = (this.#namespaces[i] === namespace ? this.#keyAt(i) : undefined) ?? {};
      if (value !== undefined && isCollection(value) && value.nextFieldExpiryMs !== 0) hashes.add(key);
    }
    return hashes.size * step;
  }

  #pop(): void {
    this.#swap(0, this.size - 1);
    this.#namespaces.pop();
    this.#keys.pop();
    this.#times.pop();
    this.#down(0);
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
      if (left < this.size && (this.#times[left] ?? 0) < (this.#times[least] ?? 0)) least = left;
      if (left + 1 < this.size && (this.#times[left + 1] ?? 0) < (this.#times[least] ?? 0)) least = left + 1;
      if (least === at) return;
      this.#swap(at, least);
      at = least;
    }
  }

  #swap(a: number, b: number): void {
    const namespace = this.#namespaces[a] ?? 0;
    const key = this.#keys[a] ?? '';
    const time = this.#times[a] ?? 0;
    this.#namespaces[a] = this.#namespaces[b] ?? 0;
    this.#keys[a] = this.#keys[b] ?? '';
    this.#times[a] = this.#times[b] ?? 0;
    this.#namespaces[b] = namespace;
    this.#keys[b] = key;
    this.#times[b] = time;
  }
}
