/** The changes that evaluations have made on an overlay, with an undo log for savepoints. */
import { mustExist } from '../../../base/assert.ts';
import { blobSize, type ValueBlob } from '../../../values/blob.ts';
import type { LargeCollection } from '../../../values/collections/large.ts';
import { valueBytes } from '../../../values/memory.ts';
import { PagedString } from '../../../values/string.ts';
import type { Namespace, Value } from '../../../values/value.ts';
import { KeyMap } from '../../records/key-map.ts';
import type { KeyName } from '../../records/transaction-parts.ts';

/** A change of a key; the same object stands for the same change in later evaluations of a transaction. */
export interface Written {
  /** Null: the key is deleted. */
  readonly object: ValueBlob | null;
  readonly forgetsPast: boolean;
  /**
   * The new payloads of the changed elements, if the key keeps the large collection that its partition stores. Null:
   * the object has all that the key holds. Later changes of the same value alter the map, so a holder must copy it.
   */
  readonly elements: Map<string, string | undefined> | null;
}

export const DELETED: Written = { object: null, forgetsPast: false, elements: null };

export interface WrittenKey extends KeyName {
  readonly written: Written;
}

interface Entry extends KeyName {
  written: Written | null;
}

interface ElementChange {
  readonly kind: 'element';
  readonly collection: LargeCollection;
  readonly name: string;
  /** Undefined: the element is new. */
  readonly before: string | undefined;
  /** The record of changed elements, if there is one. */
  readonly elements: Written['elements'];
  /** True if that record did not have the element yet. */
  readonly isFirst: boolean;
}

type Change =
  | { readonly kind: 'key'; readonly entry: Entry; readonly before: Written | null }
  | ElementChange
  | { readonly kind: 'other'; readonly undo: () => void };

export class WriteSet {
  /** Bytes of all objects written, including those that were replaced or rolled back since. */
  bytes = 0;
  /** The part of `bytes` that shares its memory with the key's previous change. */
  sharedBytes = 0;
  /** Is told of each key that gets a value. */
  onSet: ((name: KeyName) => void) | null = null;
  #entries = new KeyMap<Entry>();
  /** The entries that hold a change, in the order of their first change. */
  readonly #changed: Entry[] = [];
  readonly #log: Change[] = [];
  #hasSavepoint = false;

  /** The change of the key; null if there is none. */
  at(namespace: Namespace, key: string): Written | null {
    return this.#entries.get(namespace, key)?.written ?? null;
  }

  get keyCount(): number {
    return this.#changed.length;
  }

  get logLength(): number {
    return this.#log.length;
  }

  /** The changed keys, in the order of their first change. */
  keys(): readonly WrittenKey[] {
    return this.#changed.map(({ namespace, key, written }) => ({
      namespace,
      key,
      written: mustExist(written, 'what was changed is written'),
    }));
  }

  /** The keys that got a value or were deleted after a savepoint. The same key is always the same object. */
  *keysChangedSince(position: number): Generator<KeyName, void> {
    for (const change of this.#log.slice(position)) if (change.kind === 'key') yield change.entry;
  }

  /** The first change of each changed element of a stored collection. */
  *elementChanges(collection: LargeCollection): Generator<ElementChange, void> {
    for (const change of this.#log) {
      if (change.kind === 'element' && change.isFirst && change.collection === collection) yield change;
    }
  }

  set(namespace: Namespace, key: string, written: Written): void {
    const before = this.#replace(namespace, key, written);
    this.bytes += sizeOf(written);
    this.sharedBytes += bytesInCommon(before?.object?.value, written.object?.value);
  }

  /** As `set`, for a change that includes the earlier changes of the key: only its growth counts. */
  extend({ namespace, key }: KeyName, written: Written): void {
    const before = this.#replace(namespace, key, written);
    // A shared map has not grown, and measuring it takes linear time.
    if (written.elements !== null && written.elements === before?.elements) return;
    this.bytes += Math.max(0, sizeOf(written) - (before === null ? 0 : sizeOf(before)));
  }

  #replace(namespace: Namespace, key: string, written: Written): Written | null {
    let entry = this.#entries.get(namespace, key);
    if (entry === undefined) {
      entry = { namespace, key, written: null };
      this.#entries.set(namespace, key, entry);
    }
    const before = entry.written;
    this.#log.push({ kind: 'key', entry, before });
    if (before === null) this.#changed.push(entry);
    entry.written = written;
    if (written.object !== null) this.onSet?.(entry);
    return before;
  }

  /** Changes a collection in place. It is the value in the key's change. */
  setElement({ namespace, key }: KeyName, collection: LargeCollection, name: string, payload?: string): void {
    const elements = this.at(namespace, key)?.elements ?? null;
    const isFirst = elements !== null && !elements.has(name);
    const before = collection.set(name, payload);
    elements?.set(name, payload);
    // A long command takes no savepoint, and may add millions of elements to a new collection.
    if (isFirst || this.#hasSavepoint) this.#log.push({ kind: 'element', collection, name, before, elements, isFirst });
    this.bytes += name.length + (payload?.length ?? 0);
  }

  /** Registers a change that is kept elsewhere: a rollback to an earlier position calls `undo`. */
  onRollback(undo: () => void): void {
    this.#log.push({ kind: 'other', undo });
  }

  /** The position for `rollback`. */
  savepoint(): number {
    this.#hasSavepoint = true;
    return this.#log.length;
  }

  rollback(position: number): void {
    while (this.#log.length > position) this.#undo(mustExist(this.#log.pop(), 'a change is left'));
  }

  #undo(change: Change): void {
    switch (change.kind) {
      case 'key':
        change.entry.written = change.before;
        if (change.before === null) this.#changed.pop();
        return;
      case 'element':
        change.collection.set(change.name, change.before);
        if (change.isFirst) change.elements?.delete(change.name);
        else change.elements?.set(change.name, change.before);
        return;
      case 'other':
        change.undo();
    }
  }

  /** Drops all changes without undoing them one by one. */
  clear(): void {
    if (this.#log.length === 0) return;
    this.#entries = new KeyMap();
    this.#changed.length = 0;
    this.#log.length = 0;
  }
}

function sizeOf({ object, elements }: Written): number {
  if (elements === null) return object === null ? 0 : blobSize(object);
  return elementsSize(elements);
}

function bytesInCommon(before: Value | undefined, value: Value | undefined): number {
  // Short strings are equal without being shared.
  if (typeof value === 'object' && before === value) return valueBytes(value);
  if (!(before instanceof PagedString && value instanceof PagedString)) return 0;
  const shared = value.heldPages.filter((page, at) => page === before.heldPages[at]);
  return Math.floor((valueBytes(value) * shared.length) / value.heldPages.length);
}

export function elementsSize(elements: Iterable<readonly [string, string | undefined]>): number {
  let bytes = 0;
  for (const [name, payload = ''] of elements) bytes += name.length + payload.length;
  return bytes;
}
