/** Messages between a node that reads as of a timestamp, and partitions. On the wire: append-only. */
import type { Timestamp } from '../../../base/ids.ts';
import * as s from '../../../base/schema.ts';
import { BLOB, type ValueBlob } from '../../../values/blob.ts';
import { KEY_NAMES } from '../transaction-messages.ts';
import { NAMESPACE } from '../transaction-parts.ts';

export const KEYS_AT = s.struct({ at: s.timestamp, keys: KEY_NAMES });

/** Null: the key was absent. */
export type ObjectAt = (ValueBlob & { readonly version: Timestamp }) | null;

export const OBJECTS_AT = s.list<ObjectAt>({
  write(writer, object) {
    writer.u64(object?.version ?? 0);
    if (object !== null) BLOB.write(writer, object);
  },
  read(reader) {
    const version = reader.u64();
    return version === 0 ? null : { ...BLOB.read(reader), version };
  },
});

/** A cursor of SCAN has 64 bits, and is sent in decimal digits. */
const CURSOR = s.map(
  s.refine(s.latin1, (text) => /^(0|[1-9]\d{0,19})$/.test(text) && BigInt(text) < 2n ** 64n, 'its cursor is none'),
  BigInt,
  String,
);

export const PAGE_AT = s.struct({
  at: s.timestamp,
  namespace: NAMESPACE,
  /** A stored type; 0 = any. */
  type: s.u8,
  count: s.refine(s.u32, (count) => count > 0, 'it asks for no keys'),
  cursor: CURSOR,
});

export const FOUND_KEYS = s.struct({ next: CURSOR, keys: s.list(s.latin1) });
