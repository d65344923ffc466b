/** Summarizes the names of keys as prefixes by which an operator recognizes an application. */

const PREFIX_BYTES_MAX = 64;
const STEM = new RegExp(`^[^:\\d]{0,${PREFIX_BYTES_MAX}}`);

/** The text before the first colon or digit. Keys with the same stem are summarized by one prefix. */
export function stemOf(key: string): string {
  return STEM.exec(key)?.[0] ?? '';
}

/** The common beginning of two names, up to its last colon if it has one. */
export function commonPrefix(a: string, b: string): string {
  const lengthMax = Math.min(a.length, PREFIX_BYTES_MAX);
  let length = 0;
  while (length < lengthMax && a[length] === b[length]) length++;
  const common = a.slice(0, length);
  // A slice would keep a long key in memory.
  return Buffer.from(common.slice(0, common.lastIndexOf(':') + 1) || common, 'latin1').toString('latin1');
}
