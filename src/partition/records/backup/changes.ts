/**
 * The changes of which the archive consists; docs/operations/backup.md shows their bytes. A change has the form of an
 * entry (entries.ts). Its name is that of the entry that it changes, and its body says when and how. Only the newest
 * change of a name up to a timestamp counts, so changes may come in any order, and more than once.
 *
 * In archives and on the wire: append-only.
 */
import { unreachable } from '../../../base/assert.ts';
import { ByteReader, ByteWriter } from '../../../base/bytes.ts';
import { KahunaError } from '../../../base/errors.ts';
import type { Slot, Timestamp } from '../../../base/ids.ts';

export interface KeyChange {
  /**
   * `paged`: the body is the key record (values/codec.ts) of a value with pages that is not a string, and the pages are
   * its subrecords. A backup has such a value in one entry, which is too long to repeat with each change.
   */
  readonly kind: 'entry' | 'paged';
  readonly timestamp: Timestamp;
  /** For a head: the subrecords from before this timestamp are gone. 0 = they stay. */
  readonly begun: Timestamp;
  /** Empty: the entry is gone. */
  readonly body: Uint8Array;
}

/** Concerns the namespace in its name, in the slots from that of its name to `lastSlot`. */
export type NamespaceChange = { readonly timestamp: Timestamp; readonly lastSlot: Slot } & (
  | { readonly kind: 'flush' }
  | { readonly kind: 'swap'; readonly database: number }
);

export type Change = KeyChange | NamespaceChange;

const KINDS = { entry: 1, paged: 2, flush: 3, swap: 4 } as const;

/** The result is valid until `writer` is used again. */
export function encodeChange(change: Change, writer = new ByteWriter()): Uint8Array {
  writer.reset();
  writer.u8(KINDS[change.kind]);
  writer.u64(change.timestamp);
  switch (change.kind) {
    case 'entry':
    case 'paged':
      writer.u64(change.begun);
      writer.bytes(change.body);
      break;
    case 'flush':
      writer.u16(change.lastSlot);
      break;
    case 'swap':
      writer.u16(change.lastSlot);
      writer.u8(change.database);
      break;
    default:
      unreachable(change);
  }
  return writer.finish();
}

/** The body of the result refers to `bytes`. Throws KahunaError. */
export function decodeChange(bytes: Uint8Array): Change {
  const reader = new ByteReader(bytes);
  const change = readChange(reader);
  reader.expectEnd();
  return change;
}

function readChange(reader: ByteReader): Change {
  const kind = reader.u8();
  const timestamp = reader.u64();
  switch (kind) {
    case KINDS.entry:
      return { kind: 'entry', timestamp, begun: reader.u64(), body: reader.rest() };
    case KINDS.paged:
      return { kind: 'paged', timestamp, begun: reader.u64(), body: reader.rest() };
    case KINDS.flush:
      return { kind: 'flush', timestamp, lastSlot: reader.u16() };
    case KINDS.swap:
      return { kind: 'swap', timestamp, lastSlot: reader.u16(), database: reader.u8() };
    default:
      throw new KahunaError('VALUE_MALFORMED', `a change has the unknown kind ${kind}`);
  }
}
