/** Cuts a large collection into the pages in which it is sent between the nodes of a transaction. */
import type { LargeCollection } from '../../values/collections/large.ts';
import { PAGE_ELEMENT_BYTES_MAX } from '../limits.ts';

/** The elements of the page that begins at index `start`. The collection must be fully loaded. */
export function pageAt(collection: LargeCollection, start: number, countMax: number): (readonly [string, string])[] {
  const elements: (readonly [name: string, payload: string])[] = [];
  const end = Math.min(collection.count, start + countMax);
  for (let at = start, bytes = 0; at < end && bytes < PAGE_ELEMENT_BYTES_MAX; at++) {
    const element = [collection.nameAt(at), collection.payloadAt(at)] as const;
    bytes += element[0].length + element[1].length;
    elements.push(element);
  }
  return elements;
}
