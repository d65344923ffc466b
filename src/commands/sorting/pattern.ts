/** Patterns of BY and GET: they name a key, or a field of a hash, for each element (sort.c lookupKeyByPattern, Redis 7.2). */
import { typeOf } from '../../values/codec.ts';
import { toReply } from '../../values/string.ts';
import type { Namespace } from '../../values/value.ts';
import { findElements, type KeyPlace } from '../elements.ts';
import { isString } from '../lookup.ts';
import type { View } from '../view.ts';

export class Pattern {
  /** False: it names no key at all, or `#`, the element itself. */
  readonly hasPlace: boolean;
  readonly #isElement: boolean;
  readonly #before: string;
  readonly #behind: string;
  readonly #field: string;

  constructor(text: string) {
    // Redis looks for both marks up to the first zero byte.
    const end = text.indexOf('\0');
    const place = text.indexOf('*');
    this.hasPlace = place !== -1 && (end === -1 || place < end);
    this.#isElement = text === '#';
    const arrow = text.indexOf('->', place + 1);
    const hasField = arrow !== -1 && (end === -1 || arrow < end) && arrow + 2 !== (end === -1 ? text.length : end);
    this.#before = text.slice(0, place);
    this.#behind = text.slice(place + 1, hasField ? arrow : undefined);
    this.#field = hasField ? text.slice(arrow + 2) : '';
  }

  /** The key that it names for an element; null if it names none. */
  keyFor(namespace: Namespace, element: string): KeyPlace | null {
    return this.hasPlace ? { namespace, key: this.#before + element + this.#behind } : null;
  }

  /** The text that belongs to an element; null if there is none. */
  find(view: View, namespace: Namespace, element: string): string | Uint8Array | null {
    if (this.#isElement) return element;
    const place = this.keyFor(namespace, element);
    const object = place === null ? undefined : view.find(place.namespace, place.key);
    if (place === null || object === undefined) return null;
    if (this.#field === '') return isString(object.value) ? toReply(object.value) : null;
    if (typeOf(object.value) !== 'hash') return null;
    return findElements(view, place, 'hash')?.get(this.#field) ?? null;
  }
}
