/**
 * The parts of which the messages and records of distributed transactions consist (transaction-messages.ts). Those
 * that occur once for each key are written by hand, since they are on a hot path (bench: compat/bench, MGET and MULTI
 * over several partitions).
 *
 * On disk and on the wire: append-only.
 */
import type { NodeId, Timestamp } from '../../base/ids.ts';
import { appendLatin1, readLatin1 } from '../../base/latin1.ts';
import * as s from '../../base/schema.ts';
import { BLOB, type ValueBlob } from '../../values/blob.ts';
import { readPayload } from '../../values/codec.ts';
import { fieldExpiryOf, storedPayload } from '../../values/collections/field-ttl.ts';
import { NAMESPACE_COUNT, type Namespace } from '../../values/value.ts';

/** Identifies one attempt of one transaction: the coordinator's node, that node's boot, and a count. */
export interface TransactionId {
  readonly node: NodeId;
  readonly epoch: number;
  readonly counter: number;
}

export const TRANSACTION_ID: s.Schema<TransactionId> = {
  write(writer, { node, epoch, counter }) {
    writer.u32(node);
    writer.u64(epoch);
    writer.u64(counter);
  },
  read: (reader) => ({ node: reader.u32(), epoch: reader.u64(), counter: reader.u64() }),
};

export const NAMESPACE: s.Schema<Namespace> = s.range(s.u8, 0, NAMESPACE_COUNT - 1);

export interface KeyName {
  readonly namespace: Namespace;
  readonly key: string;
}

export const KEY_NAME: s.Schema<KeyName> = {
  write(writer, { namespace, key }) {
    writer.u8(namespace);
    appendLatin1(writer, key);
  },
  read: (reader) => ({ namespace: NAMESPACE.read(reader), key: readLatin1(reader) }),
};

/** A key and the version that the transaction has read; absent keys have a version too. */
export interface KeyCheck extends KeyName {
  readonly version: Timestamp;
}

export const KEY_CHECK: s.Schema<KeyCheck> = {
  write(writer, check) {
    KEY_NAME.write(writer, check);
    writer.u64(check.version);
  },
  read: (reader) => ({ namespace: NAMESPACE.read(reader), key: readLatin1(reader), version: reader.u64() }),
};

// Flags of fetched objects and of writes.
const HAS_OBJECT = 1;
const FORGETS_PAST = 2;
const IS_NAMED = 4;
const HAS_ELEMENTS = 8;
const IS_STAGED = 16;
const IS_EARLIER = 32;

export interface FetchedObject {
  /** For an absent key: the time of its deletion, or a later one. */
  readonly version: Timestamp;
  readonly object: ValueBlob | null;
  /** The swap that gave the database its number, if it came after `version`. */
  readonly namedAt?: Timestamp;
}

export const FETCHED_OBJECT: s.Schema<FetchedObject> = {
  write(writer, { version, object, namedAt = 0 }) {
    const isNamed = namedAt > version;
    writer.u64(version);
    writer.u8((object === null ? 0 : HAS_OBJECT) | (isNamed ? IS_NAMED : 0));
    if (isNamed) writer.u64(namedAt);
    if (object !== null) BLOB.write(writer, object);
  },
  read(reader) {
    const version = reader.u64();
    const flags = reader.u8();
    const isNamed = (flags & IS_NAMED) !== 0;
    const namedAt = isNamed ? reader.u64() : 0;
    if ((flags & ~(HAS_OBJECT | IS_NAMED)) !== 0 || (isNamed && namedAt <= version)) {
      s.refuse('a key contradicts itself');
    }
    const object = (flags & HAS_OBJECT) === 0 ? null : BLOB.read(reader);
    return isNamed ? { version, object, namedAt } : { version, object };
  },
};

/**
 * The later of two timestamps: the last change of the object, and the swap that gave its database the number. Checks
 * compare it.
 */
export function changeOf({ version, namedAt = 0 }: FetchedObject): Timestamp {
  return Math.max(version, namedAt);
}

/** Elements that are set, or removed (undefined). */
export type ElementChanges = ReadonlyMap<string, string | undefined>;

const ELEMENT_KIND = s.enumeration(['removed', 'set', 'setWithTtl']);

const ELEMENT_CHANGES: s.Schema<ElementChanges> = {
  write(writer, elements) {
    writer.varint(elements.size);
    for (const [name, payload] of elements) {
      appendLatin1(writer, name);
      if (payload === undefined) ELEMENT_KIND.write(writer, 'removed');
      else {
        const hasFieldTtl = fieldExpiryOf(payload) !== 0;
        ELEMENT_KIND.write(writer, hasFieldTtl ? 'setWithTtl' : 'set');
        appendLatin1(writer, hasFieldTtl ? storedPayload(payload) : payload);
      }
    }
  },
  read(reader) {
    const elements = new Map<string, string | undefined>();
    for (let left = reader.varint(); left > 0; left--) {
      const name = readLatin1(reader);
      if (elements.has(name)) s.refuse('an element is named twice');
      const kind = ELEMENT_KIND.read(reader);
      elements.set(name, kind === 'removed' ? undefined : readPayload(reader.lengthPrefixed(), kind === 'setWithTtl'));
    }
    return elements;
  },
};

/** The new object of a key; null = the key is deleted. */
export interface KeyWrite extends KeyName {
  readonly object: ValueBlob | null;
  /** Readers of the past find no earlier version. */
  readonly forgetsPast?: true;
  /**
   * The key keeps its large collection, of which only these elements change; `object` has the new head. Without it, the
   * key gets a value of its own.
   */
  readonly elements?: ElementChanges;
  /** The key gets a large collection that was staged, and of which `object` has the head. */
  readonly isStaged?: true;
  /** Its revision is this much below the commit timestamp (txn/batch/member-writes.ts). Needs `revisionOrder`. */
  readonly earlierBy?: number;
}

/** The flags that a write may have besides FORGETS_PAST and IS_EARLIER. */
const WRITE_KINDS = [0, HAS_OBJECT, HAS_OBJECT | HAS_ELEMENTS, HAS_OBJECT | IS_STAGED];

const EARLIER_BY = s.range(s.u32, 1, 0xffff_ffff);

export const KEY_WRITE: s.Schema<KeyWrite> = {
  write(writer, write) {
    const { object, elements, forgetsPast = false, isStaged = false, earlierBy = 0 } = write;
    KEY_NAME.write(writer, write);
    writer.u8(
      (object === null ? 0 : HAS_OBJECT) |
        (forgetsPast ? FORGETS_PAST : 0) |
        (elements === undefined ? 0 : HAS_ELEMENTS) |
        (isStaged ? IS_STAGED : 0) |
        (earlierBy === 0 ? 0 : IS_EARLIER),
    );
    if (object !== null) BLOB.write(writer, object);
    if (elements !== undefined) ELEMENT_CHANGES.write(writer, elements);
    if (earlierBy !== 0) EARLIER_BY.write(writer, earlierBy);
  },
  read(reader) {
    const { namespace, key } = KEY_NAME.read(reader);
    const flags = reader.u8();
    if (!WRITE_KINDS.includes(flags & ~(FORGETS_PAST | IS_EARLIER))) s.refuse('a change contradicts itself');
    const object = (flags & HAS_OBJECT) === 0 ? null : BLOB.read(reader);
    if ((flags & ~HAS_OBJECT) === 0) return { namespace, key, object };
    const elements = (flags & HAS_ELEMENTS) === 0 ? null : { elements: ELEMENT_CHANGES.read(reader) };
    const staged = (flags & IS_STAGED) === 0 ? null : { isStaged: true as const };
    const forgets = (flags & FORGETS_PAST) === 0 ? null : { forgetsPast: true as const };
    const earlier = (flags & IS_EARLIER) === 0 ? null : { earlierBy: EARLIER_BY.read(reader) };
    return { namespace, key, object, ...elements, ...staged, ...forgets, ...earlier };
  },
};

/**
 * The version in the check of a key that the coordinator has not read, but takes for absent. Any absent key passes that
 * check. The coordinator does not know the time of the key's partition either, so its write has a TTL instead of an
 * expiry time.
 */
export const ASSUMED_ABSENT: Timestamp = Number.MAX_SAFE_INTEGER;
