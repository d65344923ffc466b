/**
 * The value of a key in memory. Values are immutable: a command builds a new one that shares the unchanged parts. So
 * restoring the old reference undoes an evaluation, and comparing references shows what must be written. Large
 * collections alone change in place (collections/large.ts).
 */
import { UNVERSIONED_NAMESPACE } from '../base/ids.ts';
import { collectionDescriptors } from './collections/descriptor.ts';
import type { TypeDescriptor } from './descriptor.ts';
import { lockDescriptor } from './locks/descriptor.ts';
import { sequenceDescriptor } from './sequences/descriptor.ts';
import { stringDescriptor } from './string-descriptor.ts';

export type { Collection } from './collections/descriptor.ts';
export type { StringValue } from './string.ts';

/** All value types. */
const TYPES = [stringDescriptor, ...collectionDescriptors, lockDescriptor, sequenceDescriptor] as const;

export type ValueType = (typeof TYPES)[number]['name'];
type ObjectValue = ReturnType<(typeof TYPES)[number]['read']>;
export type Value = string | ObjectValue;
type Descriptor = TypeDescriptor<ValueType, ObjectValue>;

const BY_NAME = Object.fromEntries(TYPES.map((type) => [type.name, type])) as Readonly<Record<ValueType, Descriptor>>;
const BY_NUMBER = new Map<number, Descriptor>(TYPES.map((type) => [type.number, type]));

/** The stored number of each type. */
export const VALUE_TYPES = Object.fromEntries(TYPES.map(({ name, number }) => [name, number])) as Readonly<
  Record<ValueType, number>
>;

export function descriptorOf(value: ObjectValue): Descriptor {
  return BY_NAME[value.type];
}

export function descriptorByNumber(number: number): Descriptor | undefined {
  return BY_NUMBER.get(number);
}

/**
 * Keys belong to namespaces, so that they never collide: the sixteen databases of SELECT, and one namespace each for
 * names of locks, names of sequences, records of open transactions, and records of KAHUNA.ONCE. The number is part of
 * each stored key: append-only.
 */
export const DATABASE_COUNT = 16;
export const LOCK_NAMESPACE = 16;
export const SEQUENCE_NAMESPACE = 17;
/**
 * Intents and decisions of cross-partition transactions (partition/records/transaction-messages.ts); no command can access
 * it.
 */
export const TRANSACTION_NAMESPACE = UNVERSIONED_NAMESPACE;
/** See commands/once/record.ts. */
export const ONCE_NAMESPACE = 19;
export const NAMESPACE_COUNT = 20;
export type Namespace = number;
/** The number by which clients select the ephemeral keys. They are in namespace 0 of a group of their own. */
export const EPHEMERAL_DATABASE = 255;
