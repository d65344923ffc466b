/**
 * The records of some slots that have changed in an interval, from the change index (storage/data/change-index.ts).
 *
 * Problem. The index is ordered by time, but pages of changes are ordered by key, so that any leader can continue from
 * a cursor, whether or not its index covers the interval.
 *
 * Idea. The first page reads the interval from the index and sorts the keys, and the leader keeps that list for the
 * following pages. If the keys are too many, the list covers fewer slots, and the page after them makes the next list.
 * A reader falls back to reading the whole range if the index cannot answer, or if so much has changed that this is
 * cheaper. Both ways yield the same changes.
 */
import type { Slot, Timestamp } from '../../../base/ids.ts';
import { latin1Of } from '../../../base/latin1.ts';
import { slotOfRecord } from '../../../storage/data/keys.ts';
import {
  ENTRIES_PER_LISTED_RECORD,
  type IntervalQuery,
  ListedIterator,
} from '../../../storage/data/listed-iterator.ts';
import { MvccIterator, type VersionPages } from '../../../storage/data/mvcc-iterator.ts';
import type { Selector } from '../../../storage/data/selectors.ts';
import { startTimer, type TimerHost } from '../../../storage/data/timed-read.ts';
import type { ChangeReader, RecordSource } from '../../../storage/data/types.ts';
import { countBelow } from '../../../values/collections/name-ranges.ts';
import type { PastSource } from '../past/past-source.ts';
import { hasSlot, type SlotSpan } from '../slot-spans.ts';

/** Limits of a list. Sorting it takes some tens of milliseconds. */
const LIST_LIMITS = { countMax: 65_536, bytesMax: 8 * 1024 * 1024 };
/** Lists that a leader keeps: the archive and the searches of different nodes may take turns. */
const KEPT_LISTS_MAX = 4;
/** So few records are always read one by one, because deleted records make a range larger than its count says. */
const FEW_RECORDS = 1_024;

export interface ListWanted {
  /** Lists of one name have the same `select`. */
  readonly name: string;
  readonly select?: Selector;
  readonly after: Timestamp;
  /** Everything up to this timestamp is applied, and nothing else can be committed up to it. */
  readonly upTo: Timestamp;
  /** The slots that are left to read. */
  readonly slots: SlotSpan;
  /** The index is not worth reading beyond this number of changes. Default: no limit. */
  readonly changesMax?: number;
}

interface ListsHost extends TimerHost {
  readonly data: { readonly changeIndex: ChangeReader };
}

export class ChangedRecords {
  readonly slots: SlotSpan;
  /** Sorted, with one character per byte. Null: any record may have changed. */
  readonly #keys: readonly string[] | null;

  constructor(slots: SlotSpan, keys: readonly string[] | null) {
    this.slots = slots;
    this.#keys = keys;
  }

  /** Reads at least the changed keys in a range, which must end within `slots`. */
  iterateKeys({ snapshot, state, slots }: Omit<PastSource, 'slotOf'>, query: IntervalQuery): VersionPages {
    const keyCount = state.keyCounts.reduce((sum, count) => sum + count, 0);
    const share = (this.slots.last - this.slots.first + 1) / (slots.last - slots.first + 1);
    return this.#iterate(snapshot, query, isFew(this.#keys?.length ?? 0, keyCount * share));
  }

  /** The same for a range within a value that has `count` subrecords. After a rename they may lie in any slot. */
  iterateSubrecords(source: RecordSource, query: IntervalQuery, count: number): VersionPages {
    const { start, end } = query.range;
    const isListed = hasSlot(this.slots, slotOfRecord(start));
    return this.#iterate(source, query, isListed && isFew(this.#positionOf(end) - this.#positionOf(start), count));
  }

  #iterate(source: RecordSource, query: IntervalQuery, isSparse: boolean): VersionPages {
    if (this.#keys === null || !isSparse) return new MvccIterator(source, query);
    const { start, end } = query.range;
    return new ListedIterator(source, query, keysBetween(this.#keys, this.#positionOf(start), this.#positionOf(end)));
  }

  /** The number of keys before `bound`. */
  #positionOf(bound: Uint8Array): number {
    return countBelow(this.#keys ?? [], latin1Of(bound));
  }
}

function isFew(changedCount: number, storedCount: number): boolean {
  return changedCount <= Math.max(FEW_RECORDS, storedCount / ENTRIES_PER_LISTED_RECORD);
}

function* keysBetween(keys: readonly string[], start: number, end: number): Generator<Uint8Array, void> {
  for (let i = start; i < end; i++) yield Buffer.from(keys[i] ?? '', 'latin1');
}

/**
 * The lists of one leader, for one term. They must not outlive it: a leader that was replaced without knowing it may
 * list an interval of which it lacks entries.
 */
export class ChangeLists {
  readonly #host: ListsHost;
  readonly #limits: typeof LIST_LIMITS;
  /** The most recently used list comes last. */
  #kept: readonly { readonly wanted: ListWanted; readonly changed: ChangedRecords }[] = [];

  constructor(host: ListsHost, limits = LIST_LIMITS) {
    this.#host = host;
    this.#limits = limits;
  }

  /**
   * Calls `read` with a list that covers at least the first of the slots. `read` returns its page, and the slot in
   * which the next one begins.
   */
  async use<T>(
    wanted: ListWanted,
    read: (changed: ChangedRecords) => Promise<{ readonly page: T; readonly nextSlot: Slot }>,
  ): Promise<T> {
    const { name, after, upTo, slots } = wanted;
    const present = this.#kept.find(
      ({ wanted: other, changed: { slots: covered } }) =>
        other.name === name &&
        other.after === after &&
        other.upTo >= upTo &&
        covered.first <= slots.first &&
        covered.last >= slots.first,
    );
    const list = present ?? { wanted, changed: await this.#list(wanted) };
    const { page, nextSlot } = await read(list.changed);
    const others = this.#kept.filter((other) => other !== list);
    this.#kept = nextSlot > list.changed.slots.last ? others : [...others, list].slice(-KEPT_LISTS_MAX);
    return page;
  }

  async #list(wanted: ListWanted): Promise<ChangedRecords> {
    const { after, upTo, slots, select, changesMax = Number.POSITIVE_INFINITY } = wanted;
    const keys = new BoundedKeys(slots, this.#limits);
    // Otherwise a long interval would miss the deadline of its first page, on every attempt.
    const isLate = startTimer(this.#host);
    let changeCount = 0;
    const isComplete = await this.#host.data.changeIndex.read({
      after,
      upTo,
      slots,
      visit: (key) => {
        changeCount++;
        if (keys.covers(key) && (select?.(key) ?? null) === null) keys.add(key);
      },
      isStopped: () => changeCount > changesMax || isLate(),
    });
    return isComplete ? keys.finish() : new ChangedRecords(slots, null);
  }
}

/** Collects distinct record keys, and gives up the later slots to stay within the limits. */
class BoundedKeys {
  readonly #first: Slot;
  readonly #limits: typeof LIST_LIMITS;
  #last: Slot;
  /** Null if the first slot alone exceeds the limits. */
  #keys: Set<string> | null = new Set();
  #bytes = 0;

  constructor({ first, last }: SlotSpan, limits: typeof LIST_LIMITS) {
    this.#first = first;
    this.#last = last;
    this.#limits = limits;
  }

  covers(key: Uint8Array): boolean {
    return this.#keys !== null && slotOfRecord(key) <= this.#last;
  }

  add(key: Uint8Array): void {
    const text = latin1Of(key);
    if (this.#keys === null || this.#keys.has(text)) return;
    this.#keys.add(text);
    this.#bytes += text.length;
    if (this.#keys.size > this.#limits.countMax || this.#bytes > this.#limits.bytesMax) this.#shrink(this.#keys);
  }

  /** Drops the slot of the median key and all later ones, so that a crowded slot ends up in a list of its own. */
  #shrink(keys: Set<string>): void {
    const median = Uint16Array.from(keys, slotOfText).sort()[keys.size >>> 1] ?? this.#first;
    if (this.#last === this.#first) this.#keys = null;
    this.#last = Math.max(this.#first, median - 1);
    for (const text of keys) {
      if (slotOfText(text) <= this.#last) continue;
      keys.delete(text);
      this.#bytes -= text.length;
    }
  }

  finish(): ChangedRecords {
    const slots = { first: this.#first, last: this.#last };
    return new ChangedRecords(slots, this.#keys === null ? null : [...this.#keys].sort());
  }
}

function slotOfText(recordKey: string): Slot {
  return (recordKey.charCodeAt(0) << 8) | recordKey.charCodeAt(1);
}
