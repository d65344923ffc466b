/**
 * The pages of one SCAN iteration within a transaction.
 *
 * The partitions send the keys in *stretches*, each four times as long as the one before, because the evaluation starts
 * again after each. A walk cuts them into pages of the size that was asked for: scripts pass pages to `unpack`, which
 * takes only a few thousand values. Keys that the transaction has set are merged in, and those that it has deleted are
 * left out.
 *
 * A *position* is a string that sorts like key records: by slot, then by name. Cursors are those of scanner.ts, so a
 * client can continue with them outside of the transaction.
 *
 * Invariant: no page reaches past the end of its stretch. So an evaluation that is repeated gets the same pages,
 * however many stretches have come since.
 */
import { mustExist } from '../../base/assert.ts';
import { SLOT_COUNT, type Slot } from '../../base/ids.ts';
import { successorOf } from '../../base/key-range.ts';
import { slotOfKey } from '../../base/slots.ts';
import type { ScanPage } from '../../commands/framework/view.ts';
import { cursorAfterKey, FROM_SLOT_START, positionOfCursor, slotOfCursor } from '../../partition/records/scanner.ts';
import { countBelow } from '../../values/collections/name-ranges.ts';
import type { Namespace } from '../../values/value.ts';

const STRETCH_GROWTH = 4;
/** Stretches grow to this number of keys. */
const STRETCH_KEYS_MAX = 100_000;
/** Characters of a position before the name. */
const SLOT_LENGTH = 2;

/** The beginning of a page: after a position, in a stretch. */
export interface Position {
  readonly walk: Walk;
  readonly after: string;
  readonly stretch: number;
}

/** The transaction's changes to the keys of the walk. */
export interface OwnChanges {
  /** The keys that this evaluation has set, in order; another array means another evaluation. */
  readonly setKeys: readonly string[];
  matches(key: string): boolean;
  /** True if the key belongs in a page; undefined if the transaction has not changed it. */
  isShown(key: string): boolean | undefined;
}

export class Walk {
  readonly start: Position;
  readonly #storedAs: Namespace;
  readonly #firstCursor: bigint;
  /** Positions of the keys that the partitions have listed, in order. */
  readonly #stored: string[] = [];
  /** The ends of the stretches. */
  readonly #ends: { readonly position: string; readonly cursor: bigint }[] = [];
  /** Positions of the matching keys among the first `#takenCount` of `#setKeys`, in order. */
  #own: string[] = [];
  #setKeys: readonly string[] = [];
  #takenCount = 0;

  /** `storedAs`: the namespace in the records of the keys. */
  constructor(cursor: bigint, storedAs: Namespace) {
    this.#storedAs = storedAs;
    this.#firstCursor = cursor;
    this.start = { walk: this, after: startOf(Math.min(SLOT_COUNT, slotOfCursor(cursor))), stretch: 0 };
  }

  has({ stretch }: Position): boolean {
    return stretch < this.#ends.length;
  }

  /** The stretch that follows, for pages of `count` keys. */
  nextStretch(count: number): { readonly cursor: bigint; readonly count: number } {
    const grown = Math.min(STRETCH_KEYS_MAX, count * STRETCH_GROWTH ** this.#ends.length);
    return { cursor: this.#ends.at(-1)?.cursor ?? this.#firstCursor, count: Math.max(count, grown) };
  }

  add({ keys, next }: ScanPage): void {
    for (const position of keys.map(positionOf).sort()) this.#stored.push(position);
    // If the stretch ends within a slot, only the partition knows where.
    const slotStart = startOf(next === 0n ? SLOT_COUNT : slotOfCursor(next));
    const last = this.#stored.at(-1) ?? slotStart;
    this.#ends.push({ position: last > slotStart ? last : slotStart, cursor: next });
  }

  /** Up to `count` keys, and the position that the cursor of the page stands for. */
  page({ after, stretch }: Position, count: number, own: OwnChanges): ScanPage & { readonly position: Position } {
    const end = mustExist(this.#ends[stretch], 'the stretch was fetched');
    this.#take(own);
    const keys: string[] = [];
    let last = after;
    for (const position of merged(this.#stored, this.#own, after)) {
      if (position > end.position) break;
      const key = position.slice(SLOT_LENGTH);
      if (!(own.isShown(key) ?? this.#isStored(position))) continue;
      if (keys.length >= count && this.#mayEndAt(last, stretch)) {
        return { keys, next: this.#cursorAfter(last), position: { walk: this, after: last, stretch } };
      }
      keys.push(key);
      last = position;
    }
    return { keys, next: end.cursor, position: { walk: this, after: end.position, stretch: stretch + 1 } };
  }

  #take(own: OwnChanges): void {
    if (own.setKeys !== this.#setKeys) {
      this.#setKeys = own.setKeys;
      this.#own = [];
      this.#takenCount = 0;
    }
    const keys = own.setKeys.slice(this.#takenCount).filter((key) => own.matches(key));
    this.#takenCount = own.setKeys.length;
    for (const position of keys.map(positionOf).sort()) {
      const at = firstAfter(this.#own, position);
      if (this.#own[at - 1] !== position) this.#own.splice(at, 0, position);
    }
  }

  #isStored(position: string): boolean {
    return this.#stored[firstAfter(this.#stored, position) - 1] === position;
  }

  /**
   * No page may lead back before the first cursor. If that cursor is within a slot, keys that the transaction has set
   * may sort before it. So may keys of the first stretch, if the partition has not found the cursor's key.
   */
  #mayEndAt(position: string, stretch: number): boolean {
    const { slot, hash } = positionOfCursor(this.#firstCursor);
    if (hash <= FROM_SLOT_START || position > startOf(slot + 1)) return true;
    const [firstStored] = this.#stored;
    return stretch > 0 && firstStored !== undefined && position >= firstStored;
  }

  #cursorAfter(position: string): bigint {
    const key = position.slice(SLOT_LENGTH);
    return cursorAfterKey(slotOfKey(key), this.#storedAs, key);
  }
}

/** The position before all keys of a slot. */
function startOf(slot: Slot): string {
  return twoBytes(2 * slot);
}

function positionOf(key: string): string {
  return twoBytes(2 * slotOfKey(key) + 1) + key;
}

function twoBytes(number: number): string {
  return String.fromCharCode(number >> 8, number & 0xff);
}

/** The positions in both lists that come after `after`, in order and without duplicates. */
function* merged(some: readonly string[], others: readonly string[], after: string): Generator<string, void> {
  let i = firstAfter(some, after);
  let j = firstAfter(others, after);
  for (;;) {
    const [one, other] = [some[i], others[j]];
    const position = one === undefined || (other !== undefined && other < one) ? other : one;
    if (position === undefined) return;
    if (position === one) i++;
    if (position === other) j++;
    yield position;
  }
}

/** Index of the first of the sorted positions that is greater. */
function firstAfter(positions: readonly string[], position: string): number {
  return countBelow(positions, successorOf(position));
}
