/** Ranges of key names in byte order. Names have one character per byte, so JavaScript compares them in that order. */

export interface KeyRange {
  readonly start: string;
  /** Excluded. Null: the range has no end. */
  readonly end: string | null;
  /** The range is read from its end. */
  readonly isReverse: boolean;
}

export function isInRange({ start, end }: KeyRange, key: string): boolean {
  return key >= start && (end === null || key < end);
}

/** Negative if `a` is read before `b`. */
export function compareIn({ isReverse }: KeyRange, a: string, b: string): number {
  return a === b ? 0 : a < b === isReverse ? 1 : -1;
}

/** The least name that is greater than `key`. */
export function successorOf(key: string): string {
  return `${key}\0`;
}

/** The part of the range that is read after `key`. */
export function rangeAfter(range: KeyRange, key: string): KeyRange {
  if (range.isReverse) return range.end === null || key < range.end ? { ...range, end: key } : range;
  return key >= range.start ? { ...range, start: successorOf(key) } : range;
}

/** The end of the range of all names that begin with `prefix`. */
export function endOfPrefix(prefix: string): string | null {
  let at = prefix.length - 1;
  while (prefix[at] === '\xff') at--;
  return at < 0 ? null : prefix.slice(0, at) + String.fromCharCode(prefix.charCodeAt(at) + 1);
}

/** The longest text with which all names of the range begin. */
export function prefixOfRange({ start, end }: KeyRange): string {
  let length = 0;
  if (end !== null) {
    while (length < start.length && start[length] === end[length]) length++;
    if (length === start.length || endOfPrefix(start.slice(0, length + 1)) !== end) return start.slice(0, length);
    length++;
  }
  while (start[length] === '\xff') length++;
  return start.slice(0, length);
}
