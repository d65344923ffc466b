/**
 * The large collections of which an overlay's source has only the head (heads.ts).
 *
 * Many commands need few elements or none: a push or an XADD needs only the head, and a pop one element. So the overlay
 * treats such a collection as a leader with a cold cache does. Commands get a *partial collection*, which begins as a
 * copy of the head, admits the parts that the source has fetched, and is changed in place.
 *
 * Invariant: a part shows elements as they are stored. What a partial collection knows already is newer, and stays.
 */
import type { WantedElements } from '../../../commands/framework/view.ts';
import type { LargeCollection } from '../../../values/collections/large.ts';
import { ORDER_END } from '../../../values/collections/element-table.ts';
import { mayOrderPart, partialOrderOf } from '../../../values/collections/stored-order.ts';
import { isSorted } from '../../../values/collections/types.ts';
import type { CollectionPart } from '../../records/collection-parts.ts';
import type { ElementChanges, KeyName } from '../../records/transaction-parts.ts';
import { headOf } from './heads.ts';

/** Commands ask for a range of members only if the order is stored. A leader can send the ends of any sorted set. */
const ANY_ORDER = { id: '', reached: ORDER_END, isComplete: true };

interface Entry {
  readonly name: KeyName;
  readonly collection: LargeCollection;
  /** The number of parts that it has admitted. */
  partCount: number;
}

export class PartialCollections {
  /** By the head, and by the partial collection itself. */
  readonly #partials = new WeakMap<LargeCollection, Entry>();

  /**
   * The partial collection for a head. `changes` lead from the stored collection to that head. `parts` may only grow
   * from one call to the next.
   */
  of(
    name: KeyName,
    head: LargeCollection,
    { changes, parts }: { readonly changes: ElementChanges | null; readonly parts: readonly CollectionPart[] },
  ): LargeCollection {
    let partial = this.#partials.get(head);
    if (partial === undefined) {
      const collection = headOf(head);
      partial = { name, collection, partCount: 0 };
      this.#partials.set(head, partial).set(collection, partial);
      if (collection.type === 'zset') {
        collection.storedOrder = ANY_ORDER;
        partialOrderOf(collection);
      }
      if (changes !== null) admit(collection, partOf(changes));
    }
    for (const part of parts.slice(partial.partCount)) admit(partial.collection, part);
    partial.partCount = parts.length;
    return partial.collection;
  }

  /** True if the collection is a partial one of this key. */
  isAt({ namespace, key }: KeyName, collection: LargeCollection): boolean {
    const partial = this.#partials.get(collection);
    return partial?.collection === collection && partial.name.namespace === namespace && partial.name.key === key;
  }
}

/** The changed elements, as a part of the collection after the changes. */
export function partOf(changes: ElementChanges): CollectionPart {
  return { elements: Array.from(changes, ([name, payload = null]) => ({ name, payload })), ranges: [] };
}

function admit(collection: LargeCollection, { elements, ranges }: CollectionPart): void {
  for (const { name, payload } of elements) {
    if (payload !== null) collection.admit(name, payload);
    else if (collection.find(name) === null) collection.admitAbsence(name);
  }
  for (const range of ranges) {
    if (isSorted(collection.type)) collection.completeNames(range);
    else if (mayOrderPart(collection)) partialOrderOf(collection).complete(range);
  }
}

/** True if the partial collection has all that is wanted of it. */
export function hasWanted(collection: LargeCollection, wanted: WantedElements | undefined): boolean {
  if (collection.isFullyLoaded) return true;
  if (typeof wanted !== 'object') return false;
  if ('members' in wanted) return mayOrderPart(collection) && partialOrderOf(collection).holds(wanted.members);
  return 'from' in wanted && collection.holds(wanted);
}
