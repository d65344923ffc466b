/**
 * The id of a stream's entry: 16 characters, each a byte of the time in ms and the sequence number (64 bits each, the
 * highest byte first). So ids compare as texts do.
 */
import { u32At, u32Text } from '../../base/u32-text.ts';
import type { Int64 } from '../integer.ts';

export type StreamId = string;

const U64_END = 2n ** 64n;
const U32 = 0x1_0000_0000;
const LAST = '\xff'.repeat(8);

export const ID_BYTES = 16;
export const ID_MIN: StreamId = '\0'.repeat(ID_BYTES);
export const ID_MAX: StreamId = LAST + LAST;

export function streamId(ms: Int64, sequence: Int64): StreamId {
  return u64Text(ms) + u64Text(sequence);
}

export function msOf(id: StreamId): Int64 {
  return u64At(id, 0);
}

export function sequenceOf(id: StreamId): Int64 {
  return u64At(id, 8);
}

/** Neighbouring entries often have the same time, and V8 takes long to format a number of more than 32 bits. */
let lastMs: Int64 = 0;
let lastMsText = '0-';

export function formatStreamId(id: StreamId): string {
  const ms = u64At(id, 0);
  if (ms !== lastMs) lastMsText = `${ms}-`;
  lastMs = ms;
  return `${lastMsText}${u64At(id, 8)}`;
}

/** An id as it was written. */
export interface WrittenId {
  readonly id: StreamId;
  /** False for `ms-*`: the stream chooses the sequence number. */
  readonly hasSequence: boolean;
}

/** Parses `ms`, `ms-sequence` and `ms-*`; undefined for anything else. `missing`: the sequence number of `ms` alone. */
export function parseStreamId(text: string, missing: 'first' | 'last'): WrittenId | undefined {
  const dash = text.indexOf('-');
  const ms = parseU64(dash === -1 ? text : text.slice(0, dash));
  if (ms === undefined) return undefined;
  if (dash === -1) return { id: u64Text(ms) + (missing === 'first' ? ID_MIN.slice(8) : LAST), hasSequence: true };
  const rest = text.slice(dash + 1);
  if (rest === '*') return { id: u64Text(ms) + ID_MIN.slice(8), hasSequence: false };
  const sequence = parseU64(rest);
  return sequence === undefined ? undefined : { id: u64Text(ms) + u64Text(sequence), hasSequence: true };
}

/** The id after this one; undefined after the last. */
export function nextStreamId(id: StreamId): StreamId | undefined {
  let at = ID_BYTES - 1;
  while (at >= 0 && id.charCodeAt(at) === 0xff) at--;
  if (at < 0) return undefined;
  return id.slice(0, at) + String.fromCharCode(id.charCodeAt(at) + 1) + ID_MIN.slice(at + 1);
}

/** The id before this one; undefined before the first. */
export function previousStreamId(id: StreamId): StreamId | undefined {
  let at = ID_BYTES - 1;
  while (at >= 0 && id.charCodeAt(at) === 0) at--;
  if (at < 0) return undefined;
  return id.slice(0, at) + String.fromCharCode(id.charCodeAt(at) - 1) + ID_MAX.slice(at + 1);
}

/** The id of a new entry at this time, after `last`; undefined if there is none. */
export function generatedStreamId(last: StreamId, ms: number): StreamId | undefined {
  return Math.floor(ms) > msOf(last) ? streamId(ms, 0) : nextStreamId(last);
}

/** The first 8 characters hold the time of an entry. */
export function isSameMs(a: StreamId, b: StreamId): boolean {
  return a.startsWith(b.slice(0, 8));
}

function parseU64(text: string): Int64 | undefined {
  if (!/^\+?\d+$/.test(text)) return undefined;
  const short = Number(text);
  if (Number.isSafeInteger(short)) return short;
  // BigInt would take long to read very many digits.
  if (short > Number(U64_END)) return undefined;
  const value = BigInt(text.startsWith('+') ? text.slice(1) : text);
  return value < U64_END ? value : undefined;
}

function u64Text(value: Int64): string {
  if (typeof value === 'bigint') return u32Text(Number(value / BigInt(U32))) + u32Text(Number(value % BigInt(U32)));
  return u32Text(Math.floor(value / U32)) + u32Text(value >>> 0);
}

function u64At(text: string, at: number): Int64 {
  const high = u32At(text, at);
  const low = u32At(text, at + 4);
  const value = high * U32 + low;
  return Number.isSafeInteger(value) ? value : BigInt(high) * BigInt(U32) + BigInt(low);
}
