/**
 * Counts the members of a sorted set in each *block* of its stored order (stored-order.ts), so that a rank is found by
 * reading one block.
 *
 * The counts form a B-tree. Each node is a record under the id of the order, and is read when a path first leads
 * through it. A change of a member changes one count on each level. To save writes, the leader usually writes only the
 * root, once per batch, with a *journal* of the changes below it. When the journal is long, it writes the changed nodes
 * instead, and merges small neighbouring blocks. A block that has grown is split in the background, because its members
 * must be read for that (recount.ts). An order without a stored root counts as one block, and is split in the same way.
 *
 *   name:    u32 number of the node, 0 for the root
 *   payload: varint the next unused number, in the root | varint number of entries | each: varint length and bytes of
 *            its last order key, empty for the last entry | varint members | varint number of the child, 0 for a block
 *            then the root's journal, each: varint number of a node | u8 2 × index of the entry, + 1 if it has grown
 *
 * Invariants:
 * - A node that is not in memory has not changed since it was stored, except as the stored journal says.
 * - The last entry of a node reaches as far as the node does, so removing an entry widens a neighbour.
 */
import { assert } from '../../base/assert.ts';
import { KahunaError } from '../../base/errors.ts';
import * as s from '../../base/schema.ts';
import { u32Text } from '../../base/u32-text.ts';
import type { CountRecord, StoredCounts } from './large.ts';
import { NAMES_END, type NameRange } from './name-ranges.ts';
import { varint } from './packed.ts';
import { BLOCK_MEMBERS, Recount } from './recount.ts';

/** Below the order keys of all members. */
export const FIRST_ORDER_KEY = '\0';
/** A larger block is split. */
export const BLOCK_MEMBERS_MAX = 4 * BLOCK_MEMBERS;
/** A node with more entries is split. Nodes are small, because each change of a member rewrites a leaf. */
const ENTRIES_MAX = 16;
/** Blocks that are split at once. */
const RECOUNTS_MAX = 256;
/** The journal ends at this size, or sooner if few nodes have changed and are therefore cheap to write. */
const JOURNAL_BYTES = { max: 4_096, perNode: 64 };
const ROOT = 0;
const NO_CHILD = 0;

const NODE = s.refusing(
  'VALUE_MALFORMED',
  'a node of counts',
  s.struct({
    nextNumber: s.varint,
    entries: s.list(s.struct({ end: s.latin1, count: s.varint, child: s.varint }), s.range(s.varint, 1, ENTRIES_MAX)),
    journal: s.repeated(s.struct({ number: s.varint, change: s.range(s.u8, 0, 2 * ENTRIES_MAX - 1) })),
  }),
);

/** The members between two order keys; both are included. */
export interface Block extends NameRange {
  readonly count: number;
  /** Members before it. */
  readonly before: number;
}

interface Entry {
  /** The last order key, unless this is the last entry of its node. */
  readonly end: string;
  count: number;
  readonly child: number;
}

/** A block that is being split. `recount` must get the order keys that are stored in the range. */
interface Splitting extends NameRange {
  readonly recount: Recount;
}

export class OrderCounts implements StoredCounts {
  read: StoredCounts['read'];
  /** True if a block that should be split may be in memory. */
  hasLargeBlock = false;
  readonly #nodes = new Map<number, Entry[]>();
  /** Numbers of the nodes that were changed or deleted since they were stored. It includes their ancestors. */
  readonly #changed = new Set<number>();
  #journal = '';
  /** The nodes that the journal names, with the changes that one which is not in memory still needs. */
  readonly #journaled = new Map<number, number[]>();
  readonly #splitting = new Map<Entry, Splitting>();
  #nextNumber = 1;

  /** `size`: the number of members in the order. */
  constructor(read: StoredCounts['read'], size: number) {
    this.read = read;
    const stored = read(u32Text(ROOT));
    const root = stored === undefined ? [{ end: '', count: size, child: NO_CHILD }] : this.#decode(stored);
    if (sumOf(root) !== size) throw damaged(`${sumOf(root)} members are counted instead of ${size}`);
    this.#nodes.set(ROOT, root);
  }

  changed(orderKey: string, _payload: string, change: 1 | -1): void {
    for (let number = ROOT; ;) {
      const entries = this.#node(number);
      const at = indexOf(entries, orderKey);
      const entry = entries[at] as Entry;
      entry.count += change;
      if (number === ROOT) this.#changed.add(ROOT);
      else this.#note(number, 2 * at + (change === 1 ? 1 : 0));
      number = entry.child;
      if (number !== NO_CHILD) continue;
      if (entry.count > BLOCK_MEMBERS_MAX) this.hasLargeBlock = true;
      this.#splitting.get(entry)?.recount.changed(orderKey, change === 1);
      return;
    }
  }

  load(orderKey: string): void {
    this.blockAt(orderKey);
  }

  #note(number: number, change: number): void {
    // Without `takeChanges`, as at an earlier version of the cluster, the journal must not grow for ever.
    if (this.#journal.length <= JOURNAL_BYTES.max) this.#journal += varint(number) + String.fromCharCode(change);
    if (!this.#journaled.has(number)) this.#journaled.set(number, []);
  }

  /** The nodes that the journal names will be written instead. */
  #endJournal(): void {
    for (const number of this.#journaled.keys()) {
      this.#node(number);
      this.#changed.add(ROOT).add(number);
    }
    this.#journaled.clear();
    this.#journal = '';
  }

  /** The block in which an order key lies. */
  blockAt(orderKey: string): Block {
    return this.#find((entries) => indexOf(entries, orderKey));
  }

  /** The block that has the member of a rank: 0 up to, not including, the number of members. */
  blockWith(rank: number): Block {
    return this.#find((entries, before) => {
      let at = 0;
      for (let end = before; at < entries.length - 1; at++) if ((end += (entries[at] as Entry).count) > rank) break;
      return at;
    });
  }

  #find(choose: (entries: readonly Entry[], before: number) => number): Block {
    let range: NameRange = { from: FIRST_ORDER_KEY, to: NAMES_END };
    for (let entries = this.#node(ROOT), before = 0; ;) {
      const at = choose(entries, before);
      const { count, child } = entries[at] as Entry;
      before += sumOf(entries.slice(0, at));
      range = rangeOf(entries, at, range);
      if (child === NO_CHILD) return { ...range, count, before };
      entries = this.#node(child);
    }
  }

  // -------------------------------------------------------------------------------------------------------------
  // Splitting blocks

  /** Begins to split the large blocks among the nodes in memory. `endSplits` or `cancelSplits` must follow. */
  beginSplits(): readonly Splitting[] {
    const visit = (number: number, range: NameRange): void => {
      const entries = this.#nodes.get(number) ?? [];
      for (const [at, entry] of entries.entries()) {
        if (entry.count <= BLOCK_MEMBERS_MAX || this.#splitting.size === RECOUNTS_MAX) continue;
        if (entry.child !== NO_CHILD) visit(entry.child, rangeOf(entries, at, range));
        else this.#splitting.set(entry, { ...rangeOf(entries, at, range), recount: new Recount() });
      }
    };
    visit(ROOT, { from: FIRST_ORDER_KEY, to: NAMES_END });
    this.hasLargeBlock = this.#splitting.size === RECOUNTS_MAX;
    return [...this.#splitting.values()];
  }

  /** Throws KahunaError 'DATA_DAMAGED' unless each recount has found as many members as its block has. */
  checkSplits(): void {
    for (const [{ count }, { recount }] of this.#splitting) {
      const found = sumOf(recount.blocks());
      if (found !== count) throw damaged(`${found} members are in a block of ${count}`);
    }
  }

  cancelSplits(): void {
    this.#splitting.clear();
  }

  /** Replaces the blocks. All recounts must be complete. */
  endSplits(): void {
    const splitting = [...this.#splitting];
    this.#splitting.clear();
    this.#endJournal();
    for (const [entry, { from, recount }] of splitting) {
      const blocks = recount.blocks();
      const pieces = blocks.map(({ end, count }, i) => ({
        end: i === blocks.length - 1 ? entry.end : end,
        count,
        child: NO_CHILD,
      }));
      this.#replace(from, entry, pieces);
    }
    this.#balanceRoot();
  }

  /** Does nothing if the block has become empty and was removed. */
  #replace(orderKey: string, block: Entry, pieces: readonly Entry[]): void {
    for (let number = ROOT; ;) {
      const entries = this.#node(number);
      const at = indexOf(entries, orderKey);
      const entry = entries[at] as Entry;
      this.#changed.add(number);
      if (entry === block) this.#nodes.set(number, [...entries.slice(0, at), ...pieces, ...entries.slice(at + 1)]);
      number = entry.child;
      if (number === NO_CHILD) return;
    }
  }

  // -------------------------------------------------------------------------------------------------------------
  // Nodes

  takeChanges(): readonly CountRecord[] {
    const bytesMax = Math.min(JOURNAL_BYTES.max, JOURNAL_BYTES.perNode * this.#journaled.size);
    if (this.#journal.length >= bytesMax || this.#changed.size > 1) {
      this.#endJournal();
      this.#balanceRoot();
    }
    const records = [...this.#changed].map((number): CountRecord => [u32Text(number), this.#encode(number)]);
    this.#changed.clear();
    return records;
  }

  #balanceRoot(): void {
    if (!this.#changed.has(ROOT)) return;
    let entries = this.#balanced(this.#node(ROOT));
    while (entries.length > ENTRIES_MAX) entries = this.#intoNodes(entries, '');
    this.#nodes.set(ROOT, entries);
  }

  /** The entries of a changed node after small blocks are merged, empty children removed and large children split. */
  #balanced(entries: readonly Entry[]): Entry[] {
    const kept: Entry[] = [];
    for (const [at, entry] of entries.entries()) {
      const previous = kept.at(-1);
      if (entry.child === NO_CHILD) {
        if (previous === undefined || !this.#mayMerge(previous, entry)) kept.push(entry);
        else kept[kept.length - 1] = { ...entry, count: previous.count + entry.count };
      } else if (entry.count === 0 && (previous !== undefined || at < entries.length - 1)) this.#delete(entry.child);
      else if (!this.#changed.has(entry.child)) kept.push(entry);
      else {
        const below = this.#balanced(this.#node(entry.child));
        this.#nodes.set(entry.child, below);
        if (below.length <= ENTRIES_MAX) kept.push(entry);
        else {
          this.#nodes.delete(entry.child);
          for (const piece of this.#intoNodes(below, entry.end)) kept.push(piece);
        }
      }
    }
    return kept;
  }

  #mayMerge(one: Entry, other: Entry): boolean {
    if (this.#splitting.has(one) || this.#splitting.has(other)) return false;
    return one.count === 0 || other.count === 0 || one.count + other.count <= BLOCK_MEMBERS;
  }

  /** Puts the entries into new nodes, and returns the entries for those. The last one gets the upper bound `end`. */
  #intoNodes(entries: readonly Entry[], end: string): Entry[] {
    const size = Math.ceil(entries.length / Math.ceil(entries.length / (ENTRIES_MAX * 0.75)));
    const above: Entry[] = [];
    for (let at = 0; at < entries.length; at += size) {
      const some = entries.slice(at, at + size);
      const child = this.#nextNumber++;
      this.#nodes.set(child, some);
      this.#changed.add(child);
      above.push({ end: at + size < entries.length ? (some.at(-1) as Entry).end : end, count: sumOf(some), child });
    }
    return above;
  }

  #delete(number: number): void {
    for (const { child } of this.#node(number)) if (child !== NO_CHILD) this.#delete(child);
    this.#nodes.delete(number);
    this.#changed.add(number);
  }

  #node(number: number): Entry[] {
    const held = this.#nodes.get(number);
    if (held !== undefined) return held;
    assert(!this.#changed.has(number), 'no entry names a deleted node');
    const stored = this.read(u32Text(number));
    if (stored === undefined) throw damaged(`node ${number} is missing`);
    const entries = this.#decode(stored);
    for (const change of this.#journaled.get(number) ?? []) {
      const entry = entries[change >>> 1];
      if (entry === undefined) throw damaged(`node ${number} has no entry ${change >>> 1}`);
      entry.count += change % 2 === 1 ? 1 : -1;
    }
    this.#nodes.set(number, entries);
    return entries;
  }

  #decode(stored: string): Entry[] {
    const { nextNumber, entries, journal } = s.decode(NODE, Buffer.from(stored, 'latin1'));
    this.#nextNumber = Math.max(this.#nextNumber, nextNumber);
    for (const { number, change } of journal) {
      this.#note(number, change);
      this.#journaled.get(number)?.push(change);
    }
    return entries.map((entry) => ({ ...entry }));
  }

  /** Undefined if the node was deleted. Hot path (bench: compat/bench, ZADD): NODE would take several times as long. */
  #encode(number: number): string | undefined {
    const entries = this.#nodes.get(number);
    if (entries === undefined) return undefined;
    let text = varint(number === ROOT ? this.#nextNumber : 0) + varint(entries.length);
    for (let at = 0; at < entries.length; at++) {
      const { end, count, child } = entries[at] as Entry;
      text += (at === entries.length - 1 ? varint(0) : varint(end.length) + end) + varint(count) + varint(child);
    }
    return number === ROOT ? text + this.#journal : text;
  }
}

/** The first entry that reaches up to the order key. */
function indexOf(entries: readonly Entry[], orderKey: string): number {
  let at = 0;
  while (at < entries.length - 1 && (entries[at] as Entry).end < orderKey) at++;
  return at;
}

/** The range of an entry, given that of its node. */
function rangeOf(entries: readonly Entry[], at: number, { from, to }: NameRange): NameRange {
  return {
    from: at === 0 ? from : `${(entries[at - 1] as Entry).end}\0`,
    to: at === entries.length - 1 ? to : (entries[at] as Entry).end,
  };
}

function sumOf(entries: readonly { readonly count: number }[]): number {
  return entries.reduce((sum, { count }) => sum + count, 0);
}

function damaged(what: string): KahunaError<'DATA_DAMAGED'> {
  return new KahunaError('DATA_DAMAGED', `the counts of a sorted set are wrong: ${what}`);
}
