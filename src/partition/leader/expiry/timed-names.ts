/** The names of keys by a time: a binary heap in parallel arrays, because it may have millions of nodes. */
import type { Namespace } from '../../../values/value.ts';
import type { KeyName } from '../../records/transaction-parts.ts';

export class TimedNames {
  readonly #namespaces: Namespace[] = [];
  readonly #keys: string[] = [];
  readonly #times: number[] = [];

  get size(): number {
    return this.#times.length;
  }

  /** Position 0 has the earliest time. Beyond the last position, the time is Infinity. */
  timeAt(at: number): number {
    return this.#times[at] ?? Number.POSITIVE_INFINITY;
  }

  nameAt(at: number): KeyName {
    return { namespace: this.#namespaces[at] ?? 0, key: this.#keys[at] ?? '' };
  }

  add({ namespace, key }: KeyName, atMs: number): void {
    this.#namespaces.push(namespace);
    this.#keys.push(key);
    this.#times.push(atMs);
    this.#up(this.size - 1);
  }

  /** The number of nodes whose time has come, up to `countMax`. */
  dueCount(nowMs: number, countMax: number): number {
    let count = 0;
    for (const open = [0]; open.length > 0 && count < countMax;) {
      const at = open.pop() ?? 0;
      if (this.timeAt(at) > nowMs) continue;
      count++;
      open.push(2 * at + 1, 2 * at + 2);
    }
    return count;
  }

  removeFirst(): void {
    this.#swap(0, this.size - 1);
    this.removeLast();
    this.#down(0);
  }

  removeLast(): void {
    this.#namespaces.pop();
    this.#keys.pop();
    this.#times.pop();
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
