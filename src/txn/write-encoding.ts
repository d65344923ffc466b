/** Converts a transaction's change of a key to its form in messages, and computes its size. */
import type { KeyName } from '../partition/records/key-locks.ts';
import type { KeyWrite } from '../partition/records/transaction-messages.ts';
import { COLLECTION_ID_BYTES, LargeCollection } from '../values/collections/large.ts';
import type { Value } from '../values/value.ts';
import { type ValueBlob, blobSize } from '../values/blob.ts';
import type { Written } from './remote-evaluator.ts';

const NO_ID = '\x80'.repeat(COLLECTION_ID_BYTES);

export function writeOf({ namespace, key }: KeyName, { object, forgetsPast, elements }: Written): KeyWrite {
  const past = forgetsPast ? { forgetsPast } : {};
  if (elements === null || object === null) return { namespace, key, object, ...past };
  return { namespace, key, object: { ...object, value: headOf(object.value) }, elements, ...past };
}

export function isHead(object: ValueBlob | null): boolean {
  return object !== null && object.value instanceof LargeCollection && !object.value.isFullyLoaded;
}

/** The collection without its elements. One that was stored as a blob gets an id that no partition has given. */
export function headOf(value: Value): Value {
  if (!(value instanceof LargeCollection)) return value;
  const { type, id, seed, count, bytes, state, ending } = value;
  return new LargeCollection(type, { id: id === '' ? NO_ID : id, seed, count, bytes, state, ending });
}

export function writtenSize({ object, elements }: Pick<Written, 'object' | 'elements'>): number {
  if (elements === null) return object === null ? 0 : blobSize(object);
  return elementsSize(elements);
}

export function elementsSize(elements: Iterable<readonly [string, string | undefined]>): number {
  let bytes = 0;
  for (const [name, payload = ''] of elements) bytes += name.length + payload.length;
  return bytes;
}
