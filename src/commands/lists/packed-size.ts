/** The limits of a listpack (listpack.c, Redis 7.2), by which Redis chooses the encoding of a list. */

/** Of a listpack of a list, with the default of list-max-listpack-size; also if that limits the number of elements. */
export const LISTPACK_BYTES_MAX = 8 * 1024;
/** The sizes that the values -1 to -5 of the setting stand for; lower values count as -5. */
const BYTES_MAX = [4, 8, 16, 32, 64].map((size) => size * 1024);
/** Its length, its count, and the mark of its end. */
export const LISTPACK_HEAD_BYTES = 7;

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
