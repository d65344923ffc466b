/** Converts times of expiry between a partition's time and the wall clock, which may differ by hours (wall-time.ts). */
import { descriptorByNumber, descriptorOf, type Value, VALUE_TYPES, type ValueType } from '../../../values/value.ts';

/** 0 means never, and is not shifted. */
export function shiftedTime(ms: number, byMs: number): number {
  return ms === 0 ? 0 : Math.min(Math.max(ms + byMs, 1), Number.MAX_SAFE_INTEGER);
}

/** The value with its lease, or its field TTLs, shifted. */
export function shiftedValue(value: Value, byMs: number): Value {
  if (byMs === 0 || typeof value === 'string') return value;
  return descriptorOf(value).withExpiries?.(value, (ms) => shiftedTime(ms, byMs)) ?? value;
}

/** The same for the record of one page. */
export function shiftedPage(type: ValueType, index: number, payload: Uint8Array, byMs: number): Uint8Array {
  const paging = byMs === 0 ? undefined : descriptorByNumber(VALUE_TYPES[type])?.paging;
  return paging?.pageWithExpiries?.(index, payload, (ms) => shiftedTime(ms, byMs)) ?? payload;
}
