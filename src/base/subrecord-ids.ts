/**
 * The ids under which the elements of a large collection, or the pages of a long string, are stored. An id is
 * ID_BYTES random characters, and its records are in the slot of the key that owns it. When a value is renamed to
 * another slot, its records stay where they are, and the id gets a suffix: their slot, as two big-endian bytes.
 * Record keys and owner records contain only the *bare* id (storage/data/keys.ts).
 */
import type { Slot } from './ids.ts';

export const ID_BYTES = 10;
export const ID_SLOT_BYTES = 2;

export function namesSlot(id: string): boolean {
  return id.length > ID_BYTES;
}

export function bareId(id: string): string {
  return namesSlot(id) ? id.slice(0, ID_BYTES) : id;
}

/** The slot of the records under an id, whose key has the slot `keySlot`. */
export function slotOfId(id: string, keySlot: Slot): Slot {
  return namesSlot(id) ? (id.charCodeAt(ID_BYTES) << 8) | id.charCodeAt(ID_BYTES + 1) : keySlot;
}

/** An id of the same records that is valid for a key of any slot. */
export function withSlot(id: string, keySlot: Slot): string {
  return namesSlot(id) ? id : id + String.fromCharCode(keySlot >>> 8, keySlot & 0xff);
}

/** A new bare id, changed so that its records are in the slot of those of `other`. */
export function besideId(id: string, other: string): string {
  return id + other.slice(ID_BYTES);
}
