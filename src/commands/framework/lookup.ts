/** Finding keys with the checks that most commands share. A hot path (benchmark: SET/GET in compat/bench). */
import { WRONG_TYPE, fail } from '../../resp/errors.ts';
import { isPartialString, PagedString } from '../../values/string.ts';
import type { Namespace, StringValue, Value } from '../../values/value.ts';
import { mustFitAnswer } from './answer-size.ts';
import type { KeyObject, Time, View } from './view.ts';

/** Redis's `proto-max-bulk-len` default: no string grows beyond it. */
export const STRING_BYTES_MAX = 512 * 1024 * 1024;

/** The string at the key, undefined if absent; WRONGTYPE if it holds something else. Counts as an access. */
export function findString(view: View, namespace: Namespace, key: string): StringValue | undefined {
  const object = view.find(namespace, key);
  return object === undefined ? undefined : asString(object.value);
}

/** A string for a command that uses only some of its bytes. An absent key counts as an empty string. */
export class PartialString {
  /** Only the bytes that were passed to `load` may be used. */
  readonly value: StringValue;
  readonly exists: boolean;
  readonly #view: View;
  readonly #namespace: Namespace;
  readonly #key: string;
  readonly #expiresAtMs: number;

  /** Fails with WRONGTYPE if the key holds something else. Counts as an access. */
  constructor(view: View, namespace: Namespace, key: string) {
    const object = view.find(namespace, key, 'partial');
    this.value = object === undefined ? '' : asString(object.value);
    this.exists = object !== undefined;
    this.#view = view;
    this.#namespace = namespace;
    this.#key = key;
    this.#expiresAtMs = object?.expiresAtMs ?? 0;
  }

  /** Loads the bytes from `start` up to, not including, `end`. A string that is to grow also needs its last byte. */
  load(start: number, end: number): StringValue {
    const { value } = this;
    mustFitAnswer(this.#view, end - start);
    if (isPartialString(value))
      this.#view.loadBytes?.(this.#namespace, this.#key, { start: Math.min(start, value.byteLength - 1), end });
    return value;
  }

  /** The same for a number of bits from an offset on. */
  loadBits(offset: number, width: number): StringValue {
    return this.load(Math.floor(offset / 8), Math.ceil((offset + width) / 8));
  }

  /** Stores the changed string. The key keeps its expiry. */
  replace(value: StringValue): void {
    this.#view.put(this.#namespace, this.#key, value, this.#expiresAtMs);
  }
}

/** Deletes the key and emits `del`; false if it was absent. */
export function deleteKey(view: View, namespace: Namespace, key: string): boolean {
  if (!view.remove(namespace, key)) return false;
  view.notify('del', namespace, key);
  return true;
}

/** The value if it is a string, else WRONGTYPE. */
export function asString(value: Value): StringValue {
  return isString(value) ? value : fail(WRONG_TYPE);
}

export function isString(value: Value): value is StringValue {
  return typeof value === 'string' || value instanceof PagedString;
}

/** Finds a key without counting an access, a hit or a miss. */
export function look(view: View, name: { readonly namespace: Namespace; readonly key: string }): KeyObject | undefined {
  const { countsLookups } = view;
  view.countsLookups = false;
  const found = view.peek(name.namespace, name.key);
  view.countsLookups = countsLookups;
  return found;
}

/** The time by which the key, or the grants of a lock, have expired. The key was looked up before. */
export function leaseTimeOf(time: Time, namespace: Namespace, key: string): number {
  return time.stoppedClockOf?.(namespace, key) ?? time.nowOf(namespace, key);
}
