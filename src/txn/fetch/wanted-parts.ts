/**
 * Turns the elements that a run of reconnaissance has missed into requests for parts of large collections.
 *
 * The run cannot tell what follows a missing element of a queue, so lists, streams and sorted sets are read ahead:
 * further for more requests, and twice as far in each later prediction that misses the same collection.
 */
import type { WantedElements } from '../../commands/framework/view.ts';
import { PART_ELEMENTS_MAX } from '../../partition/limits.ts';
import type { WantedPart } from '../../partition/records/collection-parts.ts';
import { KeyMap } from '../../partition/records/key-map.ts';
import type { KeyName } from '../../partition/records/transaction-parts.ts';
import { NAMES_END, type WantedRange } from '../../values/collections/name-ranges.ts';
import { positionName, positionOf, SPACING } from '../../values/collections/positions.ts';

/** Ranges of one collection in one prediction. A leader with a cold cache loads them one after the other. */
const RANGES_PER_PART_MAX = 8;
/** Elements that are read ahead, besides one for each command of the requests. */
const READ_AHEAD_MIN = 4;

export type PredictedPart = KeyName & Omit<WantedPart, 'check'>;

interface Missed {
  /** All that was ever asked for. A leader may leave it out, and asking again would not help. */
  readonly asked: Set<string>;
  /** The number of earlier predictions that had a part of the collection. */
  partCount: number;
  next: (KeyName & { readonly names: string[]; readonly ranges: WantedPart['ranges'][number][] }) | null;
}

export class WantedParts {
  /** The number of commands in the requests of the present run. */
  callCount = 1;
  readonly #byKey = new KeyMap<Missed>();
  #missed: Missed[] = [];

  /** An element of a hash, set, sorted set or stream. */
  addElement(name: KeyName, element: string): void {
    this.#nextFor(name, `element ${element}`)?.names.push(element);
  }

  /** An element of a list, with its neighbours. Those beyond the end of the list cost little. */
  addPosition(name: KeyName, element: string): void {
    if (this.#byKey.get(name.namespace, name.key)?.asked.has(`element ${element}`) === true) return;
    const position = positionOf(element);
    const count = Math.min(this.#readAhead(name), PART_ELEMENTS_MAX / 2);
    for (let i = 0; i < count; i++) {
      this.addElement(name, positionName(position + i * SPACING));
      this.addElement(name, positionName(position - i * SPACING));
    }
  }

  /** Other needs, such as ranks and samples, are left to remote calls. */
  addWanted(name: KeyName, wanted: WantedElements | undefined): void {
    if (typeof wanted !== 'object') return;
    if ('from' in wanted) this.#addRange(name, wanted, wanted.count);
    else if ('members' in wanted) {
      // A range of scores usually ends long before its limit.
      const { from, to, count, isReverse = false } = wanted.members;
      const isByRank = from <= '\0' && to === NAMES_END;
      this.#addRange(name, { from: '', to: NAMES_END, isReverse }, isByRank ? count : 1);
    }
  }

  #addRange(name: KeyName, { from, to, isReverse = false }: Omit<WantedRange, 'count'>, neededCount: number): void {
    const count = Math.min(neededCount + this.#readAhead(name), PART_ELEMENTS_MAX);
    const missed = this.#byKey.get(name.namespace, name.key);
    if (missed?.next?.ranges.length === RANGES_PER_PART_MAX) return;
    // If a second, longer read does not help either, the command needs more than one end.
    const isFirst = (missed?.partCount ?? 0) === 0;
    this.#nextFor(name, JSON.stringify([from, to, isReverse, isFirst]))?.ranges.push({ from, to, count, isReverse });
  }

  #readAhead({ namespace, key }: KeyName): number {
    return (READ_AHEAD_MIN + this.callCount) * 2 ** (this.#byKey.get(namespace, key)?.partCount ?? 0);
  }

  /** The next part of the collection; null if `what` was asked for before. */
  #nextFor(name: KeyName, what: string): Missed['next'] {
    const missed = this.#byKey.get(name.namespace, name.key) ?? { asked: new Set(), partCount: 0, next: null };
    this.#byKey.set(name.namespace, name.key, missed);
    if (missed.asked.has(what)) return null;
    missed.asked.add(what);
    if (missed.next === null) this.#missed.push(missed);
    missed.next ??= { namespace: name.namespace, key: name.key, names: [], ranges: [] };
    return missed.next;
  }

  /** The parts that were missed since the last call. */
  take(): readonly PredictedPart[] {
    const parts = this.#missed.flatMap(({ next }) => next ?? []);
    for (const missed of this.#missed) {
      missed.partCount++;
      missed.next = null;
    }
    this.#missed = [];
    return parts;
  }
}
