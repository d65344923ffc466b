/**
 * The value of a key in memory. Values are immutable: a command builds a new one that shares the unchanged parts. So
 * restoring the old reference undoes an evaluation, and comparing references shows what must be written. Large
 * collections alone change in place (collections/large.ts).
 */
import type { LargeCollection } from './collections/large.ts';
import type { PackedCollection } from './collections/packed.ts';
import type { Lock } from './lock.ts';
import type { PagedString } from './string.ts';
import type { Sequence } from './sequence.ts';

/** A string of at most STRING_INLINE_BYTES_MAX bytes is a JavaScript string with one character per byte (latin1). */
export type StringValue = string | PagedString;

export type Collection = PackedCollection | LargeCollection;

export type Value = StringValue | Lock | Sequence | Collection;

/** Type numbers as stored on disk: append-only. */
export const VALUE_TYPES = {
  string: 1,
  list: 2,
  set: 3,
  zset: 4,
  hash: 5,
  stream: 6,
  lock: 16,
  sequence: 17,
} as const;
export type ValueType = keyof typeof VALUE_TYPES;

/**
 * Keys belong to namespaces, so that they never collide: the sixteen databases of SELECT, and one namespace each for
 * names of locks, names of sequences, and records of open transactions. The number is part of each stored key:
 * append-only.
 */
export const DATABASE_COUNT = 16;
export const LOCK_NAMESPACE = 16;
export const SEQUENCE_NAMESPACE = 17;
/**
 * Intents and decisions of cross-partition transactions (partition/records/transaction-codec.ts); no command can access
 * it.
 */
export const TRANSACTION_NAMESPACE = 18;
export const NAMESPACE_COUNT = 19;
export type Namespace = number;
/** The number by which clients select the ephemeral keys. They are in namespace 0 of a group of their own. */
export const EPHEMERAL_DATABASE = 255;
