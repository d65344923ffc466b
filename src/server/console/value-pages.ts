/** Shows a value of any length in pages: as text if the page is text, and otherwise as a hex dump. */
import { isUtf8 } from 'node:buffer';
import type { Link, Table } from './view.ts';

const PAGE_BYTES = 4096;
/** A character of UTF-8 that begins in a page is shown there completely. */
const OVERHANG_BYTES = 3;
const LINE_BYTES = 16;
const CONTROL = /[^\P{Cc}\t\n\r]/u;
/** Characters that are invisible or reorder their neighbours. */
const INVISIBLE = /[\p{Cf}\p{Zl}\p{Zp}]/gu;

export interface ValuePage {
  readonly title: string;
  /** Of the whole value. */
  readonly length: number;
  readonly offset: number;
  /** Those of `pageRange`. */
  readonly bytes: Buffer;
  readonly asksHex: boolean;
  readonly linkWith: (parameters: Readonly<Record<string, string>>) => Link;
}

/** The bytes that the page with this offset needs. The end is exclusive. */
export function pageRange(offset: number): readonly [start: number, end: number] {
  return [offset, offset + PAGE_BYTES + OVERHANG_BYTES];
}

export function valueTable({ title, length, offset, bytes, asksHex, linkWith }: ValuePage): Table {
  const text = textIn(bytes, offset);
  const end = Math.min(length, offset + PAGE_BYTES);
  const lastOffset = Math.max(0, Math.ceil(length / PAGE_BYTES) - 1) * PAGE_BYTES;
  const page = (label: string, at: number, isHex = asksHex) => ({
    label,
    link: linkWith({ offset: String(at), ...(isHex ? { format: 'hex' } : {}) }),
  });
  const before = offset > 0 ? [page('First', 0), page('Previous', Math.max(0, offset - PAGE_BYTES))] : [];
  const after = end < length ? [page('Next', end), page('Last', lastOffset)] : [];
  const format =
    text === null || length === 0 ? [] : [page(asksHex ? 'Show as text' : 'Show as hex', offset, !asksHex)];
  return {
    title,
    columns: [],
    rows: [],
    note: noteOf({ length, offset, end }) + (text === null ? ' This page is not text.' : ''),
    text: text === null || asksHex ? hexDump(bytes.subarray(0, PAGE_BYTES), offset) : text,
    pages: [...before, ...after, ...format],
  };
}

function noteOf({ length, offset, end }: Readonly<Record<'length' | 'offset' | 'end', number>>): string {
  if (length === 0) return 'The value is empty.';
  if (offset >= length) return `The value has only ${length} bytes now.`;
  if (offset === 0 && end === length) return length === 1 ? '1 byte.' : `${length} bytes.`;
  return `Bytes ${offset} to ${end - 1} of ${length}.`;
}

/** Null if the page is not text. */
function textIn(bytes: Buffer, offset: number): string | null {
  const afterCharacter = (from: number): number => {
    let at = from;
    while (at < from + OVERHANG_BYTES && ((bytes[at] ?? 0) & 0xc0) === 0x80) at++;
    return at;
  };
  const whole = bytes.subarray(offset === 0 ? 0 : afterCharacter(0), afterCharacter(PAGE_BYTES));
  const text = whole.toString();
  if (!isUtf8(whole) || CONTROL.test(text)) return null;
  return text.replace(INVISIBLE, (character) => `\\u{${(character.codePointAt(0) ?? 0).toString(16)}}`);
}

function hexDump(bytes: Buffer, offset: number): string {
  const lines: string[] = [];
  for (let at = 0; at < bytes.length; at += LINE_BYTES) {
    const line = bytes.subarray(at, at + LINE_BYTES);
    const hex = line
      .toString('hex')
      .replace(/../g, '$& ')
      .padEnd(3 * LINE_BYTES);
    const printable = line.toString('latin1').replace(/[^ -~]/g, '.');
    lines.push(`${(offset + at).toString(16).padStart(8, '0')}  ${hex} ${printable}`);
  }
  return lines.join('\n');
}
