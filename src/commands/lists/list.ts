/**
 * A list: its elements are named by their positions (values/collections/positions.ts), with the values as payloads.
 *
 * A large list that is in memory knows its elements in their order. Its state holds both ends: as long as no position
 * between them is free or off the grid, the element at an index is found by arithmetic, and a push or pop touches one
 * element, however little of the list is in memory. Otherwise the list is loaded from the nearer end up to that index.
 */
import { ELEMENTS_PER_STEP, type InSteps } from '../../base/in-steps.ts';
import { LargeCollection } from '../../values/collections/large.ts';
import { NAMES_END } from '../../values/collections/name-ranges.ts';
import { ORIGIN, positionName, positionOf, SPACING } from '../../values/collections/positions.ts';
import type { Collection } from '../../values/value.ts';
import { packedBytesOf } from '../../values/rdb/listpack.ts';
import { type ElementList, type Elements, findElements, type KeyRef, openElements } from '../collections/elements.ts';
import { elementsOf, loadRange } from '../collections/name-order.ts';
import type { KeyEventName } from '../framework/key-events.ts';
import { eachInSteps } from '../framework/steps.ts';
import type { View } from '../framework/view.ts';
import { LISTPACK_HEAD_BYTES, type ListpackLimit, listpackLimit } from './packed-size.ts';

export type Side = 'LEFT' | 'RIGHT';

/** Names of the keyspace events of pushes and pops. */
export const PUSHES = { LEFT: 'lpush', RIGHT: 'rpush' } as const;
export const POPS = { LEFT: 'lpop', RIGHT: 'rpop' } as const;

/** Elements in the first step of a search. Each further step has twice as many, up to ELEMENTS_PER_STEP. */
const FIRST_STEP = 8;
/** From this many elements on, loading their range is faster than reading them one by one. */
const POINTS_MAX = 1000;
/** Elements that are moved to make a gap for an insertion: this many, or twice as many, and so on. */
const MOVED_MIN = 8;
const HEADROOM_MIN = 8;

/** The state of a small list that Redis would not keep in one listpack. */
const QUICKLIST = '\u0001';

interface Ends {
  readonly first: number;
  readonly last: number;
  /** The number of elements that are off the grid on which pushes place them. */
  readonly strayCount: number;
}

/** The state of a large list. */
interface Shape extends Ends {
  /** Size of the elements in one listpack of Redis, without its head. */
  readonly packedBytes: number;
  readonly isQuicklist: boolean;
}

/** Where a search begins, and the limits at which it ends. */
interface Search {
  readonly side: Side;
  readonly matchesMax: number;
  readonly comparedMax?: number;
}

/** Elements that were found, in the order of the search. */
interface Matches {
  readonly indexes: readonly number[];
  readonly positions: readonly number[];
}

/** The state that was read or written last, and its `Shape`. The next command often uses the same list. */
let known: { readonly state: string; readonly shape: Shape } | null = null;

export class List {
  readonly #elements: Elements;
  readonly #limit: ListpackLimit;
  /** More is being pushed than Redis keeps in one listpack. */
  #isLong = false;

  constructor(elements: Elements) {
    this.#elements = elements;
    this.#limit = listpackLimit(elements.limits['list-max-listpack-size']);
  }

  get count(): number {
    return this.#elements.count;
  }

  /** See Elements. */
  notify(event: KeyEventName): void {
    this.#elements.notify(event);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Reading

  /** `index`: 0 up to, not including, `count`. */
  at(index: number): string {
    const { packed, fullyLoaded } = this.#elements;
    return (packed ?? fullyLoaded)?.payloadAt(index) ?? this.#valueAt(this.#positionAt(index));
  }

  /**
   * The elements from one index up to, not including, another; null if they are not in memory, or the list is small.
   */
  slice(start: number, end: number): string[] | null {
    return this.#elements.fullyLoaded?.payloads(start, end) ?? null;
  }

  /** Reads the elements from one index up to, not including, another. The list must not change meanwhile. */
  reader(start: number, end: number): (index: number) => string {
    const { isSmall, fullyLoaded } = this.#elements;
    if (isSmall || fullyLoaded !== null) {
      const all = fullyLoaded ?? this.#elements.all();
      return (index) => all.payloadAt(index);
    }
    const count = end - start;
    if (count === 0 || (count <= POINTS_MAX && this.#isEven(this.#shape()))) return (index) => this.at(index);
    const to = positionName(this.#positionAt(end - 1));
    const part = elementsOf(this.#elements, { from: positionName(this.#positionAt(start)), to, count });
    return (index) => part.payloadAt(index - start);
  }

  /** Loads many elements at one end before they are popped, which would read them one by one and without a bound. */
  load(side: Side, count: number): void {
    if (count > POINTS_MAX) this.#fromEnd(side, count, (elements, wanted) => elements.ranged(wanted));
  }

  /** All elements. The list must not change meanwhile. */
  *values(): Generator<string, void> {
    const read = this.reader(0, this.count);
    for (let index = 0; index < this.count; index++) yield read(index);
  }

  /** Searches for a value, in steps. */
  *find(value: string, { side, matchesMax, comparedMax = this.count }: Search): InSteps<Matches> {
    const { count } = this;
    const found = { indexes: [] as number[], positions: [] as number[] };
    const last = Math.min(count, comparedMax);
    let step = this.#elements.isSmall ? last : FIRST_STEP;
    for (let compared = 0; compared < last; step = Math.min(2 * step, ELEMENTS_PER_STEP)) {
      if (step === ELEMENTS_PER_STEP) yield;
      const end = Math.min(last, compared + step);
      const list = this.#fromEnd(side, end);
      for (; compared < end; compared++) {
        const index = side === 'LEFT' ? compared : count - 1 - compared;
        if (list.payloadAt(index) !== value) continue;
        found.indexes.push(index);
        if (found.positions.push(positionOf(list.nameAt(index))) === matchesMax) return found;
      }
    }
    return found;
  }

  /**
   * The list with at least this many elements at one end in memory. Only those may be read, and only until the list
   * changes or the evaluation pauses.
   */
  #fromEnd(side: Side, count: number, load = loadRange): ElementList {
    const elements = this.#elements;
    if (elements.isSmall) return elements.all();
    if (elements.fullyLoaded !== null) return elements.fullyLoaded;
    const { first, last } = this.#shape();
    const [from, to] = [positionName(first), positionName(last)];
    // Beyond the end, the store has only the deleted records of earlier pops, and later pushes are in memory.
    if (side === 'LEFT') elements.noteOnly(from, { from: '', to: from });
    else elements.noteOnly(to, { from: to, to: NAMES_END });
    const held = load(elements, { from, to, count, isReverse: side === 'RIGHT' });
    const skipped = side === 'LEFT' ? 0 : held.count - held.heldCount;
    return {
      count: held.count,
      nameAt: (index) => held.nameAt(index - skipped),
      payloadAt: (index) => held.payloadAt(index - skipped),
    };
  }

  #valueAt(position: number): string {
    return this.#elements.get(positionName(position)) ?? '';
  }

  #positionAt(index: number): number {
    const { packed } = this.#elements;
    if (packed !== null) return positionOf(packed.nameAt(index));
    const shape = this.#shape();
    if (index === 0) return shape.first;
    if (index === this.count - 1) return shape.last;
    if (this.#isEven(shape)) return shape.first + index * SPACING;
    const list = index < this.count / 2 ? this.#fromEnd('LEFT', index + 1) : this.#fromEnd('RIGHT', this.count - index);
    return positionOf(list.nameAt(index));
  }

  // -------------------------------------------------------------------------------------------------------------
  // Changing

  /** Announces how many elements one command will push. */
  expect(count: number, bytes: number): void {
    this.#isLong = this.count + count > this.#limit.count;
    // A small list has much less than any limit of bytes.
    if (this.#isLong || (bytes <= this.#limit.bytes / 2 && this.#elements.isSmall)) return;
    const present = this.#elements.isSmall ? this.#measured().packedBytes : this.#shape().packedBytes;
    this.#isLong = LISTPACK_HEAD_BYTES + present + bytes > this.#limit.bytes;
  }

  push(side: Side, value: string): void {
    if (this.count === 0) this.#add(ORIGIN, value);
    else if (side === 'LEFT') this.#add((Math.ceil(this.#positionAt(0) / SPACING) - 1) * SPACING, value);
    else this.#add((Math.floor(this.#positionAt(this.count - 1) / SPACING) + 1) * SPACING, value);
  }

  /** The list must not be empty. Popping the last element deletes the key. */
  pop(side: Side): string {
    return this.#drop(this.#positionAt(side === 'LEFT' ? 0 : this.count - 1));
  }

  set(index: number, value: string): void {
    this.expect(1, value.length);
    const position = this.#positionAt(index);
    const shape = this.#elements.isSmall ? null : this.#shape();
    const before = shape === null ? '' : this.#valueAt(position);
    this.#elements.put(positionName(position), value);
    if (shape === null) this.#keepMeasures();
    else this.#keep(shape, packedBytesOf(value) - packedBytesOf(before), shape);
  }

  /** `index`: 0 up to and including `count`, of a list that is not empty. */
  insert(index: number, value: string): void {
    if (index === 0) this.push('LEFT', value);
    else if (index === this.count) this.push('RIGHT', value);
    else {
      if (this.#positionAt(index) - this.#positionAt(index - 1) < 2) this.#makeRoom(index);
      const before = this.#positionAt(index - 1);
      this.#add(before + Math.floor((this.#positionAt(index) - before) / 2), value);
    }
  }

  /** Removes elements by their positions, in steps. */
  remove(positions: readonly number[]): InSteps<void> {
    return eachInSteps(positions.length, (i) => this.#drop(positions[i] as number));
  }

  /** Moves the elements from an index on to the right, leaving gaps between them. */
  #makeRoom(index: number): void {
    const before = this.#positionAt(index - 1);
    let count = MOVED_MIN;
    while (index + count < this.count && this.#positionAt(index + count) - before < HEADROOM_MIN * (count + 2))
      count *= 2;
    const isTail = index + count >= this.count;
    if (isTail) count = this.count - index;
    const start = isTail ? Math.floor(before / SPACING) * SPACING : before;
    const headroom = isTail ? SPACING : Math.floor((this.#positionAt(index + count) - before) / (count + 2));
    const moved: string[] = [];
    for (let i = 0; i < count; i++) moved.push(this.#drop(this.#positionAt(index)));
    for (const [i, value] of moved.entries()) this.#add(start + (i + 2) * headroom, value);
  }

  #add(position: number, value: string): void {
    const shape = this.#elements.isSmall ? null : this.#shape();
    this.#elements.add(positionName(position), value);
    if (shape === null) {
      this.#keepMeasures();
      return;
    }
    this.#keep(shape, packedBytesOf(value), {
      first: Math.min(shape.first, position),
      last: Math.max(shape.last, position),
      strayCount: shape.strayCount + (isStray(position) ? 1 : 0),
    });
  }

  #drop(position: number): string {
    const name = positionName(position);
    const value = this.#elements.get(name) ?? '';
    if (this.#elements.isSmall || this.count === 1) {
      this.#elements.drop(name);
      if (this.#elements.state === QUICKLIST && this.count <= this.#limit.count / 2) this.#elements.setState('');
      return value;
    }
    const shape = this.#shape();
    const first = position === shape.first ? this.#positionAt(1) : shape.first;
    const last = position === shape.last ? this.#positionAt(this.count - 2) : shape.last;
    this.#elements.drop(name);
    const strayCount = shape.strayCount - (isStray(position) ? 1 : 0);
    this.#keep(shape, -packedBytesOf(value), { first, last, strayCount });
    return value;
  }

  // -------------------------------------------------------------------------------------------------------------
  // The shape of a large list

  #shape(): Shape {
    const { state } = this.#elements;
    if (known?.state !== state) known = { state, shape: decodeShape(state) };
    return known.shape;
  }

  /** True if the elements stand on the grid, without a gap. */
  #isEven({ first, last, strayCount }: Shape): boolean {
    return strayCount === 0 && last - first === (this.count - 1) * SPACING;
  }

  #keep(before: Shape, addedBytes: number, { first, last, strayCount }: Ends): void {
    const packedBytes = before.packedBytes + addedBytes;
    const wasQuicklist = before.isQuicklist || this.#isLong;
    // Redis converts back to a listpack at half of the limit.
    const isQuicklist =
      addedBytes > 0
        ? wasQuicklist || this.#exceeds(packedBytes, 1)
        : wasQuicklist && this.#exceeds(packedBytes, 1 / 2);
    const shape = { first, last, strayCount, packedBytes, isQuicklist };
    known = { state: encodeShape(shape), shape };
    this.#elements.setState(known.state);
  }

  #exceeds(packedBytes: number, share: number): boolean {
    const { bytes, count } = this.#limit;
    return LISTPACK_HEAD_BYTES + packedBytes > bytes * share || this.count > count * share;
  }

  /** A list that has just become large has no `Shape` yet. */
  #keepMeasures(): void {
    if (!this.#elements.isSmall) this.#elements.setState(encodeShape(this.#measured()));
    else if (this.#isLong && this.#elements.state !== QUICKLIST) this.#elements.setState(QUICKLIST);
  }

  /** Measures a list that is small, or has only just become large. */
  #measured(): Shape {
    const all = this.#elements.all();
    let first = Number.POSITIVE_INFINITY;
    let last = 0;
    let strayCount = 0;
    let packedBytes = 0;
    for (let at = 0; at < all.count; at++) {
      const position = positionOf(all.nameAt(at));
      first = Math.min(first, position);
      last = Math.max(last, position);
      if (isStray(position)) strayCount++;
      packedBytes += packedBytesOf(all.payloadAt(at));
    }
    const isQuicklist = this.#isLong || this.#elements.state === QUICKLIST || this.#exceeds(packedBytes, 1);
    return { first, last, strayCount, packedBytes, isQuicklist };
  }
}

function isStray(position: number): boolean {
  return !Number.isInteger(position / SPACING);
}

function decodeShape(state: string): Shape {
  const packed = positionOf(state, 21);
  return {
    first: positionOf(state, 0),
    last: positionOf(state, 7),
    strayCount: positionOf(state, 14),
    packedBytes: Math.floor(packed / 2),
    isQuicklist: packed % 2 === 1,
  };
}

function encodeShape({ first, last, strayCount, packedBytes, isQuicklist }: Shape): string {
  const packed = packedBytes * 2 + (isQuicklist ? 1 : 0);
  return positionName(first) + positionName(last) + positionName(strayCount) + positionName(packed);
}

/** The list at the key; undefined if it is absent. */
export function findList(view: View, keyRef: KeyRef): List | undefined {
  const elements = findElements(view, keyRef, 'list');
  return elements === undefined ? undefined : new List(elements);
}

/** The same, for writing; empty if it is absent. */
export function openList(view: View, keyRef: KeyRef): List {
  return new List(openElements(view, keyRef, 'list'));
}

export function listEncoding(list: Collection): string {
  const isQuicklist = list instanceof LargeCollection ? list.state.charCodeAt(27) % 2 === 1 : list.state === QUICKLIST;
  return isQuicklist ? 'quicklist' : 'listpack';
}
