/** The size of an element in a listpack (listpack.c, Redis 7.2): Redis uses it to choose the encoding of a list. */
import { parseInt64Text } from '../../values/integer.ts';
import { fits } from '../../values/rdb/elements.ts';
import { sizeBehind } from '../../values/rdb/listpack.ts';

/** Of a listpack of a list, with the default of list-max-listpack-size; also if that limits the number of elements. */
export const LISTPACK_BYTES_MAX = 8 * 1024;
/** The sizes that the values -1 to -5 of the setting stand for; lower values count as -5. */
const BYTES_MAX = [4, 8, 16, 32, 64].map((size) => size * 1024);
/** Its length, its count, and the mark of its end. */
export const LISTPACK_HEAD_BYTES = 7;

const INTEGER_TEXT_MAX = 20;

/** Up to this limit, Redis keeps a list in one listpack (quicklistNodeLimit in quicklist.c). */
export interface ListpackLimit {
  readonly bytes: number;
  readonly count: number;
}

/** `size`: list-max-listpack-size. */
export function listpackLimit(size: number): ListpackLimit {
  if (size >= 0) return { bytes: LISTPACK_BYTES_MAX, count: Math.max(1, size) };
  return { bytes: BYTES_MAX[Math.min(-size, BYTES_MAX.length) - 1] ?? 0, count: Number.POSITIVE_INFINITY };
}

export function packedBytesOf(value: string): number {
  const bytes = integerBytes(value) ?? textBytes(value.length);
  return bytes + sizeBehind(bytes);
}

function integerBytes(value: string): number | undefined {
  if (value.length === 0 || value.length > INTEGER_TEXT_MAX) return undefined;
  const first = value.charCodeAt(0);
  if (first > 0x39 || (first < 0x30 && first !== 0x2d)) return undefined;
  const number = parseInt64Text(value);
  if (number === undefined) return undefined;
  if (typeof number === 'bigint') return 9;
  if (number >= 0 && number < 2 ** 7) return 1;
  for (const [bits, bytes] of [
    [13, 2],
    [16, 3],
    [24, 4],
    [32, 5],
  ] as const) {
    if (fits(number, bits)) return bytes;
  }
  return 9;
}

function textBytes(length: number): number {
  if (length < 2 ** 6) return 1 + length;
  return (length < 2 ** 12 ? 2 : 5) + length;
}
