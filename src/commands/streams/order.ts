/** The elements of a collection that is sorted by name, by ranges of their names. */
import type { LargeCollection } from '../../values/collections/large.ts';
import type { WantedRange } from '../../values/collections/name-ranges.ts';
import type { ElementList, Elements } from '../collections/elements.ts';

/** If more elements of a range than this are needed, the collection is fully loaded instead. */
const RANGE_MAX = 10_000;

/** The elements of a large collection that are wanted, in order. Valid until the collection changes. */
export function elementsOf(elements: Elements, wanted: WantedRange): ElementList {
  const first = elements.ranged({ ...wanted, count: Math.min(wanted.count, RANGE_MAX + 1) });
  if (first.isFullyLoaded) return partOf(first, wanted);
  // Others may come into memory before all of these were used.
  const copy = copied(first, wanted);
  return copy.count <= RANGE_MAX ? copy : partOf(elements.large(), wanted);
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
