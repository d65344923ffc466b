/**
 * The members of a large sorted set by score, then by name. It is built in steps, while the sorted set may change:
 * members are added in the order in which they are scanned, and a change is made here if it lies before the scan's
 * position.
 */
import { mustExist } from '../../base/assert.ts';
import { ELEMENTS_PER_STEP, type InSteps } from '../../base/in-steps.ts';
import { scoreOf } from '../score.ts';
import { CountedTree } from './counted-tree.ts';
import { ORDER_END } from './element-table.ts';
import type { ElementIndex, LargeCollection } from './large.ts';

export class ScoreIndex implements ElementIndex {
  /** Holds all members once `isComplete`. */
  readonly tree: CountedTree;
  readonly #zset: LargeCollection;
  /** All members with lower orders are in the tree. */
  #reached = 0;

  /** `zset` must be fully loaded. `tree`, if it is given, must have all of its members. */
  constructor(zset: LargeCollection, tree?: CountedTree) {
    this.#zset = zset;
    this.tree = tree ?? new CountedTree();
    if (tree !== undefined) this.#reached = ORDER_END;
  }

  get isComplete(): boolean {
    return this.#reached === ORDER_END;
  }

  /** Several callers may drive the build, each taking some of its steps. */
  *build(): InSteps<void> {
    const { tree } = this;
    while (!this.isComplete) {
      const { indexes, next } = mustExist(
        this.#zset.page(this.#reached, ELEMENTS_PER_STEP),
        'all members are in memory',
      );
      const members = indexes.map((at) => ({ name: this.#zset.nameAt(at), score: scoreOf(this.#zset.payloadAt(at)) }));
      // Neighbours are added faster than members in random order.
      members.sort((a, b) => (a.score === b.score ? (a.name < b.name ? -1 : 1) : a.score - b.score));
      for (const { name, score } of members) tree.add(score, name);
      this.#reached = next === 0 ? ORDER_END : next;
      yield;
    }
  }

  copyFor(copy: LargeCollection): ScoreIndex | null {
    return this.isComplete ? new ScoreIndex(copy, this.tree.copy()) : null;
  }

  admitted(name: string, payload: string): void {
    this.changed(name, undefined, payload);
  }

  changed(name: string, before: string | undefined, after: string | undefined): void {
    if (before === after || (!this.isComplete && this.#zset.orderOf(name) >= this.#reached)) return;
    if (before !== undefined) this.tree.remove(scoreOf(before), name);
    if (after !== undefined) this.tree.add(scoreOf(after), name);
  }
}

/** The index, complete or not, of a fully loaded sorted set. */
export function scoreIndexOf(zset: LargeCollection): ScoreIndex {
  if (zset.index instanceof ScoreIndex) return zset.index;
  const index = new ScoreIndex(zset);
  zset.index = index;
  return index;
}
