/**
 * Field TTLs: a field of a hash may expire. Its payload then carries the time of expiry before its value. In memory
 * four characters hold it, the first of which is greater than any byte, so the payloads of all other elements are just
 * their values. Such a text takes two bytes per character.
 *
 * In the store, the time is a u64, the high byte first. The bytes before it say whether there is one (packed.ts,
 * partition/evaluate/record-writer.ts).
 */
import { u32At, u32Text } from '../../base/u32-text.ts';

/** The first character is this one or a greater one. */
const MARK = 0x100;
const MARKED = 4;
const TWO_16 = 0x1_0000;
const TWO_32 = 0x1_0000_0000;
const TWO_48 = TWO_16 * TWO_32;
export const FIELD_TTL_BYTES = 8;

/** The length comes first, because V8 no longer inlines `charCodeAt` once it has read beyond the end of a text. */
function isMarked(payload: string): boolean {
  return payload.length >= MARKED && payload.charCodeAt(0) >= MARK;
}

/** Partition time in ms at which the element expires; 0 = never. */
export function fieldExpiryOf(payload: string): number {
  if (!isMarked(payload)) return 0;
  const high = (payload.charCodeAt(0) - MARK) * TWO_16 + payload.charCodeAt(1);
  return high * TWO_32 + payload.charCodeAt(2) * TWO_16 + payload.charCodeAt(3);
}

export function valueOf(payload: string): string {
  return isMarked(payload) ? payload.slice(MARKED) : payload;
}

/** The payload of a value that expires at a time below 2^53; 0 = never. */
export function withFieldExpiry(value: string, fieldExpiresAtMs: number): string {
  if (fieldExpiresAtMs === 0) return value;
  const low = fieldExpiresAtMs % TWO_32;
  const middle = Math.floor(fieldExpiresAtMs / TWO_32) % TWO_16;
  return String.fromCharCode(MARK + Math.floor(fieldExpiresAtMs / TWO_48), middle, low >>> 16, low & 0xffff) + value;
}

/** The earlier of two times, of which 0 means never. */
export function earlierOf(a: number, b: number): number {
  return a === 0 || (b !== 0 && b < a) ? b : a;
}

export function hasFieldExpired(fieldExpiresAtMs: number, nowMs: number): boolean {
  return fieldExpiresAtMs !== 0 && fieldExpiresAtMs <= nowMs;
}

/** Memory of a payload's characters, in bytes. */
export function payloadBytes(payload: string): number {
  return isMarked(payload) ? 2 * payload.length : payload.length;
}

/** The payload of an element that expires, with one character per byte. */
export function storedPayload(payload: string): string {
  const fieldExpiresAtMs = fieldExpiryOf(payload);
  return u32Text(Math.floor(fieldExpiresAtMs / TWO_32)) + u32Text(fieldExpiresAtMs % TWO_32) + valueOf(payload);
}

/** The reverse. */
export function fromStored(stored: string): string {
  return withFieldExpiry(stored.slice(FIELD_TTL_BYTES), storedFieldExpiry(stored));
}

/**
 * The time in a stored payload that begins at an offset. A time outside 1 to 2^53 - 1 means that the payload is
 * malformed.
 */
export function storedFieldExpiry(text: string, at = 0): number {
  return u32At(text, at) * TWO_32 + u32At(text, at + 4);
}
