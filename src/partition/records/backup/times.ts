/** Converts times of expiry between a partition's time and the wall clock, which may differ by hours (wall-time.ts). */
import { fieldExpiryOf, valueOf, withFieldExpiry } from '../../../values/collections/field-ttl.ts';
import { PackedCollection } from '../../../values/collections/packed.ts';
import { Lock } from '../../../values/lock.ts';
import type { Value } from '../../../values/value.ts';

/** 0 means never, and is not shifted. */
export function shiftedTime(ms: number, byMs: number): number {
  return ms === 0 ? 0 : Math.min(Math.max(ms + byMs, 1), Number.MAX_SAFE_INTEGER);
}

/** The value with its lease, or its field TTLs, shifted. */
export function shiftedValue(value: Value, byMs: number): Value {
  if (byMs === 0) return value;
  if (value instanceof Lock) {
    const { token, highestToken, owner, acquiredAt } = value;
    return new Lock({ token, highestToken, owner, acquiredAt, expiresAtMs: shiftedTime(value.expiresAtMs, byMs) });
  }
  if (!(value instanceof PackedCollection) || value.nextFieldExpiryMs === 0) return value;
  let shifted = value;
  for (const [name, payload] of value.entries())
    shifted = shifted.with(name, withFieldExpiry(valueOf(payload), shiftedTime(fieldExpiryOf(payload), byMs)));
  return shifted;
}
