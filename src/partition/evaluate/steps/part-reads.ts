/** Reads the parts of large collections that a coordinator expects to need (txn/fetch/fetcher.ts). */
import { mustExist } from '../../../base/assert.ts';
import type { InSteps } from '../../../base/in-steps.ts';
import { type Elements, openElements } from '../../../commands/collections/elements.ts';
import { elementsOf } from '../../../commands/collections/name-order.ts';
import { parseRange } from '../../../commands/sorted-sets/ranges.ts';
import { membersIn } from '../../../commands/sorted-sets/sorted-set.ts';
import { LargeCollection } from '../../../values/collections/large.ts';
import { NAMES_END, type NameRange, type WantedRange } from '../../../values/collections/name-ranges.ts';
import { orderKeyOf } from '../../../values/collections/stored-order.ts';
import { isSorted } from '../../../values/collections/types.ts';
import { PART_BYTES_MAX, PART_ELEMENTS_MAX } from '../../limits.ts';
import type { CollectionPart, WantedPart } from '../../records/collection-parts.ts';
import type { KeyCheck } from '../../records/transaction-parts.ts';
import type { EvaluationView } from '../evaluation-view.ts';
import { everyFew, located } from './transaction-steps.ts';

/** An element, and the text by which its collection is ordered. */
interface Placed {
  readonly name: string;
  readonly payload: string;
  readonly place: string;
}

/** Once the parts together have PART_BYTES_MAX, the remaining elements are left out. */
export function* readParts(view: EvaluationView, wanted: readonly WantedPart[]): InSteps<readonly CollectionPart[]> {
  const parts: CollectionPart[] = [];
  const isStepDue = everyFew();
  let bytes = 0;
  for (const { check, names, ranges } of wanted) {
    const part = { elements: [] as CollectionPart['elements'][number][], ranges: [] as NameRange[] };
    parts.push(part);
    const unchanged = unchangedCollection(view, check);
    if (unchanged === null) continue;
    const { elements, countMax } = unchanged;
    const add = (name: string, payload: string | null): boolean => {
      bytes += name.length + (payload?.length ?? 0);
      return bytes <= PART_BYTES_MAX && part.elements.push({ name, payload }) > 0;
    };
    for (const name of names) {
      if (isStepDue()) yield;
      if (bytes > PART_BYTES_MAX || !add(name, elements.get(name) ?? null)) break;
    }
    for (const range of ranges) {
      yield;
      const count = Math.min(range.count, countMax);
      if (count === 0 || bytes > PART_BYTES_MAX) continue;
      const { whole, found } = yield* readRange(elements, { ...range, count });
      const cutAt = found.findIndex(({ name, payload }) => !add(name, payload));
      const last = cutAt === -1 ? found.at(-1) : found[cutAt - 1];
      if (cutAt === -1 && found.length < count) part.ranges.push(whole);
      else if (last !== undefined) part.ranges.push({ ...whole, [range.isReverse ? 'from' : 'to']: last.place });
    }
  }
  return parts;
}

/**
 * `countMax` limits a range, so that no more is loaded than can be sent. Only the leader decides which fields have
 * expired, so a hash with field TTLs has no parts.
 */
function unchangedCollection(
  view: EvaluationView,
  named: KeyCheck,
): { readonly elements: Elements; readonly countMax: number } | null {
  const check = mustExist(located(view, [named])[0], 'a key has one namespace');
  if (!view.isUnchanged(check.namespace, check.key, check.version)) return null;
  const value = view.peek(check.namespace, check.key)?.value;
  if (!(value instanceof LargeCollection) || value.nextFieldExpiryMs !== 0) return null;
  const countMax = Math.min(PART_ELEMENTS_MAX, Math.ceil((PART_BYTES_MAX * value.count) / Math.max(1, value.bytes)));
  return { elements: openElements(view, check, value.type), countMax };
}

/** The wanted elements, beginning at the wanted end of the range `whole`. */
function* readRange(
  elements: Elements,
  wanted: WantedRange,
): InSteps<{ readonly whole: NameRange; readonly found: readonly Placed[] }> {
  const { count, isReverse = false } = wanted;
  const found: Placed[] = [];
  let whole = { from: wanted.from, to: wanted.to };
  if (isSorted(elements.type)) {
    const list = elementsOf(elements, wanted);
    for (let at = 0; at < list.count; at++)
      found.push({ name: list.nameAt(at), payload: list.payloadAt(at), place: list.nameAt(at) });
  } else if (elements.type === 'zset') {
    whole = { from: '', to: NAMES_END };
    const { tree, ranks } = yield* membersIn(elements, parseRange('rank', '0', `${count - 1}`, isReverse));
    for (const name of tree.texts(ranks.from, ranks.to)) {
      const payload = mustExist(elements.get(name), 'a member has a score');
      found.push({ name, payload, place: orderKeyOf(name, payload) });
    }
  }
  return { whole, found: isReverse ? found.reverse() : found };
}
