/** The times at which the elements of a large collection expire (field-ttl.ts), also while some are not in memory. */
import { CountedTree } from './counted-tree.ts';

/** What the record of the key says about the elements that have a TTL. */
export interface EndingElements {
  readonly count: number;
  /** No element expires before this time, and none after the other one. */
  readonly nextMs: number;
  readonly lastMs: number;
}

export class FieldExpiries {
  /** Describes all elements; null if none expires. The times only widen, because the store may hold other ones. */
  bounds: EndingElements | null;
  /** The elements in memory that have a TTL, by time and name. */
  readonly held: CountedTree;

  constructor(bounds: EndingElements | null, held = new CountedTree()) {
    this.bounds = bounds;
    this.held = held;
  }

  /** The exact times, if all elements are in memory. */
  get exact(): EndingElements | null {
    const { held } = this;
    if (held.size === 0) return this.bounds;
    return { count: held.size, nextMs: held.numberAt(0), lastMs: held.numberAt(held.size - 1) };
  }

  /** Records that an element's expiry has changed; 0 = never, or there is no element. */
  change(name: string, before: number, after: number): void {
    const count = (this.bounds?.count ?? 0) - (before === 0 ? 0 : 1) + (after === 0 ? 0 : 1);
    if (before !== 0) this.held.remove(before, name);
    if (after !== 0) this.held.add(after, name);
    const { nextMs, lastMs } = this.bounds ?? { nextMs: after, lastMs: after };
    const [next, last] = after === 0 ? [nextMs, lastMs] : [Math.min(nextMs, after), Math.max(lastMs, after)];
    this.bounds = count === 0 ? null : { count, nextMs: next, lastMs: last };
  }
}
