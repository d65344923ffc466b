/**
 * Reads text files in common formats: UTF-8, with or without a byte-order mark, with line ends of Unix, Windows or old
 * Macs. Other encodings are reported by name, because a wrongly decoded file would look like a list of unknown
 * settings.
 *
 * Lines have one character per byte, because Redis's quoting rules are about bytes (\xHH), and comments may be in any
 * encoding.
 */
import { isUtf8 } from 'node:buffer';
import { SettingError } from './live.ts';

/** Reads a whole file; throws an Error with the reason if it cannot. */
export type ReadFile = (path: string) => Uint8Array;

/** Throws SettingError ('unreadable') for a file in UTF-16 or UTF-32. */
export function readLines(content: Uint8Array, path: string): string[] {
  const bytes = Buffer.from(content.buffer, content.byteOffset, content.byteLength);
  const reason = maybeWide(bytes);
  if (reason !== null) throw new SettingError('unreadable', null, `${path} ${reason}: save it as UTF-8`);
  const text = bytes.toString('latin1', bytes.subarray(0, 3).equals(UTF8_MARK) ? UTF8_MARK.length : 0);
  return text.split(/\r\n?|\n/);
}

const UTF8_MARK = Buffer.from([0xef, 0xbb, 0xbf]);

/** Why the file is not in an encoding of single bytes; null if it may be. */
function maybeWide(bytes: Buffer): string | null {
  const [first, second, third, fourth] = bytes;
  if (first === 0xff && second === 0xfe) return third === 0 && fourth === 0 ? 'is in UTF-32' : 'is in UTF-16';
  if (first === 0xfe && second === 0xff) return 'is in UTF-16';
  return bytes.includes(0) ? 'contains zero bytes, as UTF-16 does' : null;
}

/** Removes blanks at both ends, byte by byte: `trim` would also remove the last byte of some UTF-8 characters. */
export const trimBytes = (line: string): string => line.replace(/^[ \t\r\v\f]+|[ \t\r\v\f]+$/g, '');

/** Decodes UTF-8 from a string with one character per byte; null if it is invalid. */
export function decodeUtf8(bytes: string): string | null {
  const buffer = Buffer.from(bytes, 'latin1');
  return isUtf8(buffer) ? buffer.toString('utf8') : null;
}
