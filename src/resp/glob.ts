/**
 * Redis's glob patterns (src/util.c stringmatchlen, 7.2) over latin1 text:
 *
 *   *        any number of characters [abc] one of them [^abc] none of them
 *   ?        one character                     [a-z]  a range           \x      x itself
 *
 * Special cases that clients may rely on are kept: a class without a closing bracket ends with the pattern; a range
 * with swapped ends is reordered; ranges compare signed bytes; a single `*` does not match the empty string, because
 * matching stops at the end of either side (KEYS and SCAN handle the pattern `*` separately).
 *
 * Redis calls itself recursively at each star. Here, if the rest after a star does not match, the star takes one more
 * character and the rest is tried again. Only the last star needs this, because it can also take the characters that an
 * earlier one would (Redis 7.2 prunes the same way). Patterns like `*aaaa…b` still take pattern × text steps, so there
 * is a limit: a match that needs more than STEPS_BASE + STEPS_PER_CHARACTER × (pattern + text) steps counts as "no
 * match". As in Redis, so does a pattern with more than 1,000 stars.
 */

const STEPS_BASE = 100_000;
const STEPS_PER_CHARACTER = 32;
const STARS_MAX = 1000;
/** Every class can be written with this many characters. */
const CLASS_LENGTH_MAX = 3 + 2 * 256;
/** Number of characters of a pattern in which `prefixOfGlob` looks for its prefix. */
const PREFIX_LENGTH_MAX = 256;

const STAR = 0x2a;
const QUESTION = 0x3f;
const OPEN = 0x5b;
const CLOSE = 0x5d;
const BACKSLASH = 0x5c;
const CARET = 0x5e;
const DASH = 0x2d;

export interface GlobOptions {
  /** ASCII letters match in either case. */
  readonly ignoreCase?: boolean;
}

/** Compiles a pattern for many texts. */
export function compileGlob(pattern: string, options: GlobOptions = {}): (text: string) => boolean {
  const ignoreCase = options.ignoreCase ?? false;
  if (!ignoreCase && pattern !== '' && !/[*?[\\]/.test(pattern)) return (text) => text === pattern;
  const prefix = /^([^*?[\\]+)\*$/.exec(pattern)?.[1];
  if (!ignoreCase && prefix !== undefined) return (text) => text.startsWith(prefix);
  const short = ignoreCase || pattern.length <= CLASS_LENGTH_MAX ? pattern : shortened(pattern);
  return (text) => matchesGlob(short, text, options);
}

/** An equivalent pattern without long classes and runs of stars, each of which would count as a single step. */
function shortened(pattern: string): string {
  const parts: string[] = [];
  let copied = 0;
  for (let p = 0, end = 1; p < pattern.length; p = end++) {
    const code = pattern.charCodeAt(p);
    if (code === BACKSLASH) end++;
    else if (code === STAR) while (pattern.charCodeAt(end) === STAR) end++;
    else if (code === OPEN) end = walkClass(pattern, end);
    if (end - p <= CLASS_LENGTH_MAX) continue;
    parts.push(pattern.slice(copied, p), code === STAR ? '*' : shortClass(pattern, p + 1));
    copied = end;
  }
  return parts.join('') + pattern.slice(copied);
}

/** The class that begins at `start`, with each of its members once. */
function shortClass(pattern: string, start: number): string {
  // By signed byte, plus 128: the end of the longest range that begins there.
  const ends = new Uint16Array(256);
  walkClass(pattern, start, (from, to) => {
    const low = Math.min(signed(from), signed(to)) + 128;
    ends[low] = Math.max(ends[low] ?? 0, signed(from) + 129, signed(to) + 129);
  });
  let members = '';
  for (let at = 0, end = 0; at < 256; at++) {
    end = Math.max(end, ends[at] ?? 0);
    if (at < end) members += `\\${String.fromCharCode((at + 128) % 256)}`;
  }
  return `[${pattern.charCodeAt(start) === CARET ? '^' : ''}${members}]`;
}

/** Reads a class as `matchClass` does, and returns the offset after it. A single member is a range to itself. */
function walkClass(pattern: string, start: number, onRange?: (from: number, to: number) => void): number {
  for (let p = pattern.charCodeAt(start) === CARET ? start + 1 : start; p < pattern.length; p++) {
    let from = pattern.charCodeAt(p);
    if (from === BACKSLASH && p + 1 < pattern.length) from = pattern.charCodeAt(++p);
    else if (from === CLOSE) return p + 1;
    else if (p + 2 < pattern.length && pattern.charCodeAt(p + 1) === DASH) p += 2;
    onRange?.(from, pattern.charCodeAt(p));
  }
  return pattern.length;
}

/** A text with which every match of the pattern begins, if case matters. */
export function prefixOfGlob(pattern: string): string {
  let prefix = '';
  for (let p = 0; p < Math.min(pattern.length, PREFIX_LENGTH_MAX); p++) {
    const code = pattern.charCodeAt(p);
    if (code === STAR || code === QUESTION || code === OPEN) break;
    if (code === BACKSLASH) p++;
    prefix += pattern.charAt(p);
  }
  return prefix;
}

export function matchesGlob(pattern: string, text: string, options: GlobOptions = {}): boolean {
  const fold = options.ignoreCase === true;
  let p = 0;
  let t = 0;
  // Positions at which to continue if the characters after the last star do not match.
  let starP = -1;
  let starT = 0;
  let stars = 0;
  let steps = STEPS_BASE + STEPS_PER_CHARACTER * (pattern.length + text.length);

  while (p < pattern.length && t < text.length) {
    if (--steps < 0) return false;
    const code = pattern.charCodeAt(p);
    if (code === STAR) {
      while (pattern.charCodeAt(p + 1) === STAR) p++;
      if (p + 1 === pattern.length) return true;
      if (++stars > STARS_MAX) return false;
      p++;
      starP = p;
      starT = t;
      continue;
    }
    const next = matchOne(pattern, p, text.charCodeAt(t), fold);
    if (next !== NO_MATCH) {
      p = next;
      t++;
      if (t < text.length) {
        if (p < pattern.length) continue;
      } else {
        while (pattern.charCodeAt(p) === STAR) p++;
        if (p >= pattern.length) return true;
      }
    }
    // Mismatch, or the end of one side: the last star takes one more character.
    if (starP === -1) return false;
    p = starP;
    t = ++starT;
  }
  return p >= pattern.length && t >= text.length;
}

const NO_MATCH = -1;

/** Matches one character against the pattern element at `p`; returns the offset of the next element, or NO_MATCH. */
function matchOne(pattern: string, p: number, code: number, fold: boolean): number {
  const element = pattern.charCodeAt(p);
  if (element === QUESTION) return p + 1;
  if (element === OPEN) return matchClass(pattern, p + 1, code, fold);
  const isEscape = element === BACKSLASH && p + 1 < pattern.length;
  const literal = isEscape ? pattern.charCodeAt(p + 1) : element;
  const isMatch = fold ? lower(literal) === lower(code) : literal === code;
  if (!isMatch) return NO_MATCH;
  return isEscape ? p + 2 : p + 1;
}

/** `start` is the offset after the bracket. Returns the offset after the class, or NO_MATCH. */
function matchClass(pattern: string, start: number, code: number, fold: boolean): number {
  let p = start;
  const isNegated = pattern.charCodeAt(p) === CARET;
  if (isNegated) p++;
  let isMatch = false;
  for (; p < pattern.length; p++) {
    const element = pattern.charCodeAt(p);
    if (element === BACKSLASH && p + 1 < pattern.length) {
      p++;
      if (pattern.charCodeAt(p) === code) isMatch = true;
    } else if (element === CLOSE) {
      p++;
      break;
    } else if (p + 2 < pattern.length && pattern.charCodeAt(p + 1) === DASH) {
      if (isInRange(element, pattern.charCodeAt(p + 2), code, fold)) isMatch = true;
      p += 2;
    } else if (fold ? lower(element) === lower(code) : element === code) {
      isMatch = true;
    }
  }
  return isMatch === isNegated ? NO_MATCH : p;
}

function isInRange(from: number, to: number, code: number, fold: boolean): boolean {
  let low = signed(from);
  let high = signed(to);
  if (low > high) [low, high] = [high, low];
  const at = signed(code);
  if (!fold) return at >= low && at <= high;
  return lower(at) >= lower(low) && lower(at) <= lower(high);
}

/** A byte as C's `char`. */
function signed(code: number): number {
  return code > 127 ? code - 256 : code;
}

function lower(code: number): number {
  return code >= 65 && code <= 90 ? code + 32 : code;
}
