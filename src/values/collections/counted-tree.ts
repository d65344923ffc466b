/**
 * Sorted entries that can be found by rank as fast as by value: a B+ tree, changed in place, whose nodes know how many
 * entries are below each child. An entry is a number and a text, sorted by the number, then by the text: score and
 * member of a sorted set, or the position of an element in a list.
 *
 * A leaf has entries, a branch has children; both keep keys in arrays of their own, so no entry has an object. The key
 * of a child is at most its first entry, and above all entries of the child before it.
 *
 * Entries that are added at either end fill the nodes completely, so a tree is best built from sorted entries.
 * Neighbouring nodes merge when both are sparse, and empty nodes are removed.
 */
import { assert } from '../../base/assert.ts';

const NODE_MAX = 64;
/** A node with fewer entries looks for a neighbour to merge with. */
const SPARSE = NODE_MAX / 4;
/** The most entries in a merged node, so that the next insertion does not split it again. */
const JOINED_MAX = (NODE_MAX * 3) / 4;

interface Node {
  readonly numbers: number[];
  readonly texts: string[];
  /** Of a branch; empty in a leaf. */
  readonly children: Node[];
  /** Entries below each child. */
  readonly counts: number[];
}

export class CountedTree {
  size = 0;
  #root: Node = newLeaf();
  /** The leaf that was read last and the rank of its first entry: neighbours are read one after the other. */
  #read: Node | null = null;
  #readFrom = 0;

  copy(): CountedTree {
    const copy = new CountedTree();
    copy.size = this.size;
    copy.#root = copied(this.#root);
    return copy;
  }

  /** Adds an entry, which must be absent. */
  add(number: number, text: string): void {
    this.#read = null;
    if (this.#append(number, text)) return;
    const added = addBelow(this.#root, { number, text, isFirst: true, isLast: true });
    this.size++;
    if (added === null) return;
    const root = this.#root;
    const addedCount = countOf(added);
    this.#root = {
      numbers: [root.numbers[0] as number, added.numbers[0] as number],
      texts: [root.texts[0] as string, added.texts[0] as string],
      children: [root, added],
      counts: [this.size - addedCount, addedCount],
    };
  }

  /** Adds an entry after all others without a search, if the last leaf has room. */
  #append(number: number, text: string): boolean {
    const root = this.#root;
    let leaf = root;
    while (leaf.children.length > 0) leaf = leaf.children[leaf.children.length - 1] as Node;
    const { numbers, texts } = leaf;
    const { length } = numbers;
    if (length === 0 || length === NODE_MAX) return false;
    const last = numbers[length - 1] as number;
    if (last > number || (last === number && (texts[length - 1] as string) >= text)) return false;
    numbers.push(number);
    texts.push(text);
    this.size++;
    for (let node = root; node !== leaf; node = node.children[node.children.length - 1] as Node) {
      (node.counts[node.counts.length - 1] as number)++;
    }
    return true;
  }

  /** Removes an entry, which must be present. */
  remove(number: number, text: string): void {
    this.#read = null;
    removeBelow(this.#root, number, text);
    this.size--;
    while (this.#root.children.length === 1) this.#root = this.#root.children[0] as Node;
    if (this.size === 0) this.#root = newLeaf();
  }

  /** The number of entries before this one, which must be present. */
  countBefore(number: number, text: string): number {
    let node = this.#root;
    let count = 0;
    while (node.children.length > 0) {
      const at = childFor(node, number, text);
      for (let i = 0; i < at; i++) count += node.counts[i] as number;
      node = node.children[at] as Node;
    }
    return count + rankOfEntry(node, number, text);
  }

  /**
   * The number of leading entries that satisfy a condition. Once it is false for an entry, it must be false for all
   * later ones.
   */
  countWhile(holds: (number: number, text: string) => boolean): number {
    let node = this.#root;
    let count = 0;
    for (;;) {
      let from = 0;
      let to = node.numbers.length;
      while (from < to) {
        const middle = (from + to) >>> 1;
        if (holds(node.numbers[middle] as number, node.texts[middle] as string)) from = middle + 1;
        else to = middle;
      }
      if (node.children.length === 0) return count + from;
      const at = Math.max(0, from - 1);
      for (let i = 0; i < at; i++) count += node.counts[i] as number;
      node = node.children[at] as Node;
    }
  }

  /** `rank`: 0 up to, not including, `size`. */
  numberAt(rank: number): number {
    const leaf = this.#leafOf(rank);
    return leaf.numbers[rank - this.#readFrom] as number;
  }

  textAt(rank: number): string {
    const leaf = this.#leafOf(rank);
    return leaf.texts[rank - this.#readFrom] as string;
  }

  /** The texts from a rank up to, not including, another. */
  texts(from: number, to: number): string[] {
    const found: string[] = [];
    for (let rank = from; rank < to;) {
      const { texts } = this.#leafOf(rank);
      const end = Math.min(texts.length, to - this.#readFrom);
      for (let at = rank - this.#readFrom; at < end; at++) found.push(texts[at] as string);
      rank = this.#readFrom + end;
    }
    return found;
  }

  #leafOf(rank: number): Node {
    const read = this.#read;
    if (read !== null && rank >= this.#readFrom && rank < this.#readFrom + read.numbers.length) return read;
    assert(rank >= 0 && rank < this.size, 'there is no such entry');
    let node = this.#root;
    let from = 0;
    while (node.children.length > 0) {
      let at = 0;
      while (rank >= from + (node.counts[at] as number)) from += node.counts[at++] as number;
      node = node.children[at] as Node;
    }
    this.#read = node;
    this.#readFrom = from;
    return node;
  }
}

function newLeaf(): Node {
  return { numbers: [], texts: [], children: [], counts: [] };
}

function copied({ numbers, texts, children, counts }: Node): Node {
  return { numbers: numbers.slice(), texts: texts.slice(), children: children.map(copied), counts: counts.slice() };
}

function countOf(node: Node): number {
  return node.children.length === 0 ? node.numbers.length : node.counts.reduce((sum, count) => sum + count, 0);
}

// ---------------------------------------------------------------------------------------------------------------
// Places within a node

/** The first key that is not below this one. */
function rankFor({ numbers, texts }: Node, number: number, text: string): number {
  let from = 0;
  let to = numbers.length;
  while (from < to) {
    const middle = (from + to) >>> 1;
    const other = numbers[middle] as number;
    if (other < number || (other === number && (texts[middle] as string) < text)) from = middle + 1;
    else to = middle;
  }
  return from;
}

/**
 * The index of an entry in this leaf. Texts are scattered in memory, so they are read only for entries with equal
 * numbers.
 */
function rankOfEntry(leaf: Node, number: number, text: string): number {
  const { numbers } = leaf;
  let from = 0;
  let to = numbers.length - 1;
  while (from < to) {
    const middle = (from + to) >>> 1;
    if ((numbers[middle] as number) < number) from = middle + 1;
    else to = middle;
  }
  return numbers[from + 1] === number ? rankFor(leaf, number, text) : from;
}

/** The child that holds the entry, or would. */
function childFor(node: Node, number: number, text: string): number {
  const rank = rankFor(node, number, text);
  return isAt(node, rank, number, text) ? rank : Math.max(0, rank - 1);
}

function isAt(node: Node, rank: number, number: number, text: string): boolean {
  return node.numbers[rank] === number && node.texts[rank] === text;
}

function insertAt<T>(values: T[], rank: number, value: T): void {
  values.push(value);
  for (let i = values.length - 1; i > rank; i--) values[i] = values[i - 1] as T;
  values[rank] = value;
}

// ---------------------------------------------------------------------------------------------------------------
// Changes

interface Addition {
  readonly number: number;
  readonly text: string;
  /** The node is at this end of the tree. */
  readonly isFirst: boolean;
  readonly isLast: boolean;
}

/** If the node overflows, its upper entries move to a new node that follows it. */
function addBelow(node: Node, addition: Addition): Node | null {
  const { number, text, isFirst, isLast } = addition;
  if (node.children.length === 0) {
    const rank = rankFor(node, number, text);
    assert(!isAt(node, rank, number, text), 'the entry is there already');
    insertAt(node.numbers, rank, number);
    insertAt(node.texts, rank, text);
    return divided(node, rank, addition);
  }
  const at = childFor(node, number, text);
  if (at === 0 && rankFor(node, number, text) === 0) {
    node.numbers[0] = number;
    node.texts[0] = text;
  }
  const added = addBelow(node.children[at] as Node, {
    number,
    text,
    isFirst: isFirst && at === 0,
    isLast: isLast && at === node.children.length - 1,
  });
  (node.counts[at] as number)++;
  if (added === null) return null;
  const addedCount = countOf(added);
  (node.counts[at] as number) -= addedCount;
  insertAt(node.numbers, at + 1, added.numbers[0] as number);
  insertAt(node.texts, at + 1, added.texts[0] as string);
  insertAt(node.children, at + 1, added);
  insertAt(node.counts, at + 1, addedCount);
  return divided(node, at === 0 ? 0 : at + 1, addition);
}

/**
 * `changed`: where the node grew. At either end of the tree, all other entries stay in one node, since more will be
 * added at that end.
 */
function divided(node: Node, changed: number, { isFirst, isLast }: Addition): Node | null {
  const { length } = node.numbers;
  if (length <= NODE_MAX) return null;
  let from = length >>> 1;
  if (isLast && changed === length - 1) from = length - 1;
  else if (isFirst && changed === 0) from = 1;
  return {
    numbers: node.numbers.splice(from),
    texts: node.texts.splice(from),
    children: node.children.splice(from),
    counts: node.counts.splice(from),
  };
}

function removeBelow(node: Node, number: number, text: string): void {
  if (node.children.length === 0) {
    const rank = rankOfEntry(node, number, text);
    assert(isAt(node, rank, number, text), 'there is no such entry');
    node.numbers.splice(rank, 1);
    node.texts.splice(rank, 1);
    return;
  }
  const at = childFor(node, number, text);
  const child = node.children[at] as Node;
  removeBelow(child, number, text);
  (node.counts[at] as number)--;
  const { length } = child.numbers;
  if (length >= SPARSE) return;
  if (length === 0) takeChild(node, at);
  else if (length + (node.children[at + 1]?.numbers.length ?? NODE_MAX) <= JOINED_MAX) joinNext(node, at);
  else if (length + (node.children[at - 1]?.numbers.length ?? NODE_MAX) <= JOINED_MAX) joinNext(node, at - 1);
}

function takeChild(node: Node, at: number): void {
  node.numbers.splice(at, 1);
  node.texts.splice(at, 1);
  node.children.splice(at, 1);
  node.counts.splice(at, 1);
}

/** Moves all contents of the next child into this one. */
function joinNext(node: Node, at: number): void {
  const child = node.children[at] as Node;
  const next = node.children[at + 1] as Node;
  child.numbers.push(...next.numbers);
  child.texts.push(...next.texts);
  child.children.push(...next.children);
  child.counts.push(...next.counts);
  (node.counts[at] as number) += node.counts[at + 1] as number;
  takeChild(node, at + 1);
}
