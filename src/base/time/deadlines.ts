/**
 * Items by the time at which they are due: a binary heap with one node per item. Finding the due items costs nothing
 * for those that are not due.
 */
import { mustExist } from '../assert.ts';
import { TransientMap } from '../maps/transient-map.ts';

interface Node<T> {
  readonly item: T;
  atMs: number;
  index: number;
}

export class Deadlines<T> {
  readonly #heap: Node<T>[] = [];
  readonly #nodes = new TransientMap<T, Node<T>>();

  /** The earliest time; Infinity if there is no item. */
  get nextMs(): number {
    return this.#heap[0]?.atMs ?? Number.POSITIVE_INFINITY;
  }

  /** The item with the earliest time. */
  get first(): T | undefined {
    return this.#heap[0]?.item;
  }

  has(item: T): boolean {
    return this.#nodes.has(item);
  }

  /** Infinity if the item has no deadline. */
  get(item: T): number {
    return this.#nodes.get(item)?.atMs ?? Number.POSITIVE_INFINITY;
  }

  /** Replaces the item's deadline. Infinity removes it. */
  set(item: T, atMs: number): void {
    this.delete(item);
    if (atMs === Number.POSITIVE_INFINITY) return;
    const node = { item, atMs, index: this.#heap.length };
    this.#nodes.set(item, node);
    this.#heap.push(node);
    this.#settle(node);
  }

  delete(item: T): void {
    const node = this.#nodes.get(item);
    if (node === undefined) return;
    this.#nodes.delete(item);
    const last = mustExist(this.#heap.at(-1), 'an item has a node in the heap');
    this.#swap(node, last);
    this.#heap.pop();
    if (last !== node) this.#settle(last);
  }

  /** Removes and returns the items that are due at this time, the earliest first. */
  takeDue(nowMs: number): T[] {
    const due: T[] = [];
    for (let node = this.#heap[0]; node !== undefined && node.atMs <= nowMs; node = this.#heap[0]) {
      due.push(node.item);
      this.delete(node.item);
    }
    return due;
  }

  clear(): void {
    this.#heap.length = 0;
    this.#nodes.clear();
  }

  /** Moves the node up or down until the heap is in order. */
  #settle(node: Node<T>): void {
    for (;;) {
      const parent = node.index === 0 ? undefined : this.#heap[(node.index - 1) >> 1];
      const left = this.#heap[2 * node.index + 1];
      const right = this.#heap[2 * node.index + 2];
      const child = left !== undefined && right !== undefined && right.atMs < left.atMs ? right : left;
      if (parent !== undefined && node.atMs < parent.atMs) this.#swap(node, parent);
      else if (child !== undefined && child.atMs < node.atMs) this.#swap(node, child);
      else return;
    }
  }

  #swap(a: Node<T>, b: Node<T>): void {
    [a.index, b.index] = [b.index, a.index];
    this.#heap[a.index] = a;
    this.#heap[b.index] = b;
  }
}
