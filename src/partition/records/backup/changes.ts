/**
 * The changes of which the archive consists; docs/internals/backup-format.md shows their bytes. A change has the form
 * of an entry (entries.ts). Its name is that of the entry that it changes, and its body says when and how. Only the
 * newest change of a name up to a timestamp counts, so changes may come in any order, and more than once.
 *
 * In archives and on the wire: append-only.
 */
import { ByteWriter } from '../../../base/bytes.ts';
import * as s from '../../../base/schema.ts';

const KEY_CHANGE = {
  timestamp: s.timestamp,
  /** For a head: the subrecords from before this timestamp are gone. 0 = they stay. */
  begun: s.timestamp,
  /** Empty: the entry is gone. */
  body: s.rest,
};

/** Concerns the namespace in its name, in the slots from that of its name to `lastSlot`. */
const NAMESPACE_CHANGE = { timestamp: s.timestamp, lastSlot: s.slot };

const CHANGE = s.refusing(
  'VALUE_MALFORMED',
  'a change',
  s.union('kind', {
    entry: [1, KEY_CHANGE],
    /**
     * The body is the key record (values/codec.ts) of a value with pages that is not a string, and the pages are its
     * subrecords. A backup has such a value in one entry, which is too long to repeat with each change.
     */
    paged: [2, KEY_CHANGE],
    flush: [3, NAMESPACE_CHANGE],
    swap: [4, { ...NAMESPACE_CHANGE, database: s.u8 }],
  }),
);
export type Change = s.Infer<typeof CHANGE>;
export type KeyChange = Extract<Change, { readonly kind: 'entry' | 'paged' }>;
export type NamespaceChange = Exclude<Change, KeyChange>;

/** The result is valid until `writer` is used again. */
export function encodeChange(change: Change, writer = new ByteWriter()): Uint8Array {
  writer.reset();
  CHANGE.write(writer, change);
  return writer.finish();
}

/** The body of the result refers to `bytes`. Throws KahunaError. */
export function decodeChange(bytes: Uint8Array): Change {
  return s.decode(CHANGE, bytes);
}
