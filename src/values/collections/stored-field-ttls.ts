/**
 * Finds the TTLs of fields in stored bytes, for the expiry index. Nothing is decoded, allocated or checked.
 *
 * Hot path (bench: HSET in compat/bench): every node runs it for each small hash that it writes.
 */
import { VARINT_BYTES_MAX } from '../../base/varint.ts';
import { earlierOf, FIELD_TTL_BYTES } from './field-ttl.ts';

/** The time of expiry at the beginning of a stored payload that has one (field-ttl.ts). */
export function fieldExpiryAt(bytes: Uint8Array, offset: number): number {
  let ms = 0;
  for (let i = 0; i < FIELD_TTL_BYTES; i++) ms = ms * 0x100 + (bytes[offset + i] ?? 0);
  return ms;
}

/** When the first field of a packed hash expires; 0 = never. Its body (descriptor.ts) begins at `offset`. */
export function firstFieldExpiryIn(bytes: Uint8Array, offset: number): number {
  let firstMs = 0;
  const countAt = afterVarint(bytes, offset) + varintAt(bytes, offset);
  for (let at = afterVarint(bytes, countAt); at < bytes.length;) {
    const header = varintAt(bytes, at);
    const lengthAt = afterVarint(bytes, at) + Math.floor(header / 2);
    const payloadAt = afterVarint(bytes, lengthAt);
    if (header % 2 === 1) firstMs = earlierOf(firstMs, fieldExpiryAt(bytes, payloadAt));
    at = payloadAt + varintAt(bytes, lengthAt);
  }
  return firstMs;
}

function varintAt(bytes: Uint8Array, offset: number): number {
  let value = 0;
  for (let i = 0, scale = 1; i < VARINT_BYTES_MAX; i++, scale *= 0x80) {
    const byte = bytes[offset + i] ?? 0;
    value += (byte & 0x7f) * scale;
    if (byte < 0x80) break;
  }
  return value;
}

function afterVarint(bytes: Uint8Array, offset: number): number {
  let at = offset;
  while ((bytes[at] ?? 0) >= 0x80) at++;
  return at + 1;
}
