/** The elements of a collection that is sorted by name, by ranges of their names. */
import type { LargeCollection } from '../../values/collections/large.ts';
import type { WantedRange } from '../../values/collections/name-ranges.ts';
import type { ElementList, Elements } from './elements.ts';

/** A range of up to this many elements never makes the whole collection load. */
const RANGE_MAX = 10_000;
/** Nor does one of up to this share of the elements. */
const RANGE_SHARE_MAX = 1 / 8;

/**
 * A large collection with the wanted elements in memory. If they are a large share of it, it is fully loaded if
 * possible: that costs only a few times as much, and lets the command be detached.
 */
export function loadRange(elements: Elements, wanted: WantedRange): LargeCollection {
  const countMax = Math.max(RANGE_MAX, Math.floor(elements.heldCount * RANGE_SHARE_MAX));
  // For a stream, the count is only the client's upper bound.
  const knownCount = elements.type === 'stream' ? 0 : wanted.count;
  if (wanted.count <= countMax || elements.fitsOnlyAsRange(knownCount)) return elements.ranged(wanted);
  const collection = elements.ranged({ ...wanted, count: countMax + 1 });
  const { first, end } = collection.indexRangeOf(wanted);
  return end - first <= countMax ? collection : elements.large();
}

/** The elements of a large collection that are wanted, in order. Valid until the collection changes. */
export function elementsOf(elements: Elements, wanted: WantedRange): ElementList {
  const collection = loadRange(elements, wanted);
  // Others may come into memory before all of these were used.
  return collection.isFullyLoaded ? partOf(collection, wanted) : copied(collection, wanted);
}

function partOf(collection: LargeCollection, wanted: WantedRange): ElementList {
  const { first, end } = collection.indexRangeOf(wanted);
  return new Part(collection, first, end - first);
}

function copied(collection: LargeCollection, wanted: WantedRange): ElementList {
  const { first, end } = collection.indexRangeOf(wanted);
  const names: string[] = [];
  const payloads: string[] = [];
  for (let at = first; at < end; at++) {
    names.push(collection.nameAt(at));
    payloads.push(collection.payloadAt(at));
  }
  return { count: names.length, nameAt: (at) => names[at] ?? '', payloadAt: (at) => payloads[at] ?? '' };
}

/** The same of a small one, from all of its elements in order. */
export function elementsIn(all: ElementList, { from, to, count, isReverse }: WantedRange): ElementList {
  const first = countWhile(all, (name) => name < from);
  const end = Math.max(
    first,
    countWhile(all, (name) => name <= to),
  );
  const length = Math.min(count, end - first);
  return new Part(all, isReverse === true ? end - length : first, length);
}

class Part implements ElementList {
  readonly count: number;
  readonly #list: ElementList;
  readonly #first: number;

  constructor(list: ElementList, first: number, count: number) {
    this.#list = list;
    this.#first = first;
    this.count = count;
  }

  nameAt(at: number): string {
    return this.#list.nameAt(this.#first + at);
  }

  payloadAt(at: number): string {
    return this.#list.payloadAt(this.#first + at);
  }
}

/** `holds`: true up to some name, then false. */
function countWhile(list: ElementList, holds: (name: string) => boolean): number {
  let from = 0;
  let to = list.count;
  while (from < to) {
    const middle = (from + to) >>> 1;
    if (holds(list.nameAt(middle))) from = middle + 1;
    else to = middle;
  }
  return from;
}
