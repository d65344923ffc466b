/** Patterns of BY and GET: they name a key, or a field of a hash, for each element (sort.c lookupKeyByPattern, Redis 7.2). */
import { typeOf } from '../../values/codec.ts';
import { toReply } from '../../values/string.ts';
import type { Namespace } from '../../values/value.ts';
import { findElements, type KeyRef } from '../collections/elements.ts';
import { isString } from '../framework/lookup.ts';
import type { View } from '../framework/view.ts';

export class Pattern {
  /** False: it names no key at all, or `#`, the element itself. */
  readonly hasWildcard: boolean;
  readonly #isElement: boolean;
  readonly #before: string;
  readonly #behind: string;
  readonly #field: string;

  constructor(text: string) {
    // Redis looks for both marks up to the first zero byte.
    const end = text.indexOf('\0');
    const index = text.indexOf('*');
    this.hasWildcard = index !== -1 && (end === -1 || index < end);
    this.#isElement = text === '#';
    const arrow = text.indexOf('->', index + 1);
    const hasField = arrow !== -1 && (end === -1 || arrow < end) && arrow + 2 !== (end === -1 ? text.length : end);
    this.#before = text.slice(0, index);
    this.#behind = text.slice(index + 1, hasField ? arrow : undefined);
    this.#field = hasField ? text.slice(arrow + 2) : '';
  }

  /** The key that it names for an element; null if it names none. */
  keyFor(namespace: Namespace, element: string): KeyRef | null {
    return this.hasWildcard ? { namespace, key: this.#before + element + this.#behind } : null;
  }

  /** The text that belongs to an element; null if there is none. */
  find(view: View, namespace: Namespace, element: string): string | Uint8Array | null {
    if (this.#isElement) return element;
    const keyRef = this.keyFor(namespace, element);
    const object = keyRef === null ? undefined : view.find(keyRef.namespace, keyRef.key);
    if (keyRef === null || object === undefined) return null;
    if (this.#field === '') return isString(object.value) ? toReply(object.value) : null;
    if (typeOf(object.value) !== 'hash') return null;
    return findElements(view, keyRef, 'hash')?.get(this.#field) ?? null;
  }
}
