/**
 * Scores of sorted sets: doubles, but never NaN. As the payload of an element a score has eight bytes, the number in
 * IEEE 754, the highest byte first.
 */
import { assert } from '../base/assert.ts';
import { u32At } from '../base/u32-text.ts';

const bytes = new DataView(new ArrayBuffer(8));

export function scorePayload(score: number): string {
  bytes.setFloat64(0, score);
  const high = bytes.getUint32(0);
  const low = bytes.getUint32(4);
  return String.fromCharCode(
    high >>> 24,
    (high >>> 16) & 0xff,
    (high >>> 8) & 0xff,
    high & 0xff,
    low >>> 24,
    (low >>> 16) & 0xff,
    (low >>> 8) & 0xff,
    low & 0xff,
  );
}

export function scoreOf(payload: string): number {
  assert(payload.length === 8, 'a score has eight bytes');
  bytes.setUint32(0, u32At(payload, 0));
  bytes.setUint32(4, u32At(payload, 4));
  return bytes.getFloat64(0);
}

const NEGATIVE_ZERO = scorePayload(-0);
const ZERO = scorePayload(0);

/** The payload as a text of eight bytes that sorts as scores do. */
export function sortedScore(payload: string): string {
  const text = payload === NEGATIVE_ZERO ? ZERO : payload;
  const first = text.charCodeAt(0);
  if (first < 0x80) return String.fromCharCode(first + 0x80) + text.slice(1);
  return String.fromCharCode(...Array.from(text, (byte) => 0xff - byte.charCodeAt(0)));
}

// ---------------------------------------------------------------------------------------------------------------
// Numbers from clients, as C's strtod reads them

const SMALL_INTEGER = /^-?\d{1,15}$/;
const DIGITS = /^\d+$/;
const DECIMAL = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i;
const HEXADECIMAL = /^([+-]?)0x(?:([\da-f]+)(?:\.([\da-f]*))?|\.([\da-f]+))(?:p([+-]?\d+))?$/i;
const INFINITE = /^[+-]?inf(?:inity)?$/i;
const NON_ZERO = /^[^e]*[1-9]/i;

/** Undefined if the text is no score, or outside of what a double can hold (util.c string2d, Redis 7.2). */
export function parseScore(text: string): number | undefined {
  if (SMALL_INTEGER.test(text)) return Number(text);
  const value = parseDouble(text);
  if (value === undefined || INFINITE.test(text)) return value;
  const isTooLarge = !Number.isFinite(value);
  const isTooSmall = value === 0 && DECIMAL.test(text) && NON_ZERO.test(text);
  return isTooLarge || isTooSmall ? undefined : value;
}

/**
 * A bound of a range of scores (t_zset.c zslParseRange, Redis 7.2). It may begin with blanks and be too large or too
 * small, ends at a zero byte, and is 0 if it is empty.
 */
export function parseScoreBound(text: string): number | undefined {
  if (DIGITS.test(text)) return Number(text);
  const end = text.indexOf('\0');
  const whole = end === -1 ? text : text.slice(0, end);
  return whole === '' ? 0 : parseDouble(whole.replace(/^[ \t-\r]+/, ''));
}

function parseDouble(text: string): number | undefined {
  if (DECIMAL.test(text)) return Number(text);
  if (INFINITE.test(text)) return text.startsWith('-') ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY;
  const match = HEXADECIMAL.exec(text);
  if (match === null) return undefined;
  const [, sign, whole = '', fraction = match[4] ?? '', , power = '0'] = match;
  const size = Number(BigInt(`0x${whole}${fraction}`)) * 2 ** (Number(power) - 4 * fraction.length);
  return sign === '-' ? -size : size;
}
