/**
 * The answer of OBJECT ENCODING: the encoding that Redis 7.2 would use.
 */
import { isCollection, typeOf } from '../../values/codec.ts';
import type { CollectionType } from '../../values/collections/types.ts';
import { parseInt64Text } from '../../values/integer.ts';
import type { Collection, StringValue, Value } from '../../values/value.ts';
import { hashEncoding } from '../hashes/hash.ts';
import { listEncoding } from '../lists/list.ts';
import { isString } from '../framework/lookup.ts';
import { setEncoding } from '../sets/set.ts';
import { sortedSetEncoding } from '../sorted-sets/sorted-set.ts';

const EMBEDDED_BYTES_MAX = 44;

const COLLECTIONS: Readonly<Record<CollectionType, (collection: Collection) => string>> = {
  hash: hashEncoding,
  list: listEncoding,
  set: setEncoding,
  zset: sortedSetEncoding,
  stream: () => 'stream',
};

export function encodingOf(value: Value): string {
  if (isString(value)) return stringEncoding(value);
  return isCollection(value) ? COLLECTIONS[value.type](value) : typeOf(value);
}

/** The encoding of a newly set string; one that was changed in place stays "raw" in Redis. */
function stringEncoding(value: StringValue): string {
  if (typeof value !== 'string') return 'raw';
  if (parseInt64Text(value) !== undefined) return 'int';
  return value.length <= EMBEDDED_BYTES_MAX ? 'embstr' : 'raw';
}
