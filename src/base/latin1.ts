/**
 * Texts as bytes, one for each character. A hot path: every name, value and reply passes here (bench: compat/bench).
 */
import type { ByteReader, ByteWriter } from './bytes.ts';

/** Below this length a loop over characters is faster than a call into the engine. */
const SHORT_TEXT = 24;
const TEXT = Symbol('text');

/** `Buffer.write` and `toString` call these, but take twice as long because they process their arguments first. */
interface Latin1Methods {
  latin1Write: (this: Uint8Array, text: string, offset: number, size: number) => number;
  latin1Slice: (this: Uint8Array, start: number, end: number) => string;
}
/** Only a Buffer has them. V8 calls them directly as its methods, but goes through its runtime for `call`. */
type Bytes = Uint8Array & Partial<Latin1Methods>;
const { latin1Write, latin1Slice } = Buffer.prototype as unknown as Latin1Methods;

/** For each short length, a list for the codes of the characters. */
const CODES = Array.from({ length: SHORT_TEXT }, (_, length) => Array.from({ length }, () => 0));

/** The target must be large enough. Returns where the text ends. */
export function writeLatin1(target: Bytes, at: number, text: string): number {
  const { length } = text;
  if (length < SHORT_TEXT) for (let i = 0; i < length; i++) target[at + i] = text.charCodeAt(i);
  else if (target.latin1Write !== undefined) target.latin1Write(text, at, length);
  else latin1Write.call(target, text, at, length);
  return at + length;
}

/** The text of the bytes from `start` to `end`, which must lie within them. */
export function sliceLatin1(bytes: Bytes, start: number, end: number): string {
  const length = end - start;
  if (length >= SHORT_TEXT) return bytes.latin1Slice?.(start, end) ?? latin1Slice.call(bytes, start, end);
  const codes = CODES[length] as number[];
  for (let i = 0; i < length; i++) codes[i] = bytes[start + i] ?? 0;
  return String.fromCharCode(...codes);
}

/** A multiple of four, small enough for the CPU's cache. */
export const PIECE_LENGTH = 64 * 1024;

/** Hashes the text from `start` to `end` in pieces. For long texts, this is faster than a loop over characters. */
export function hashPieces(
  text: string,
  start: number,
  end: number,
  add: (bytes: Uint8Array, hash: number) => number,
): number {
  let hash = 0;
  for (let at = start; at < end; at += PIECE_LENGTH)
    hash = add(Buffer.from(text.slice(at, Math.min(end, at + PIECE_LENGTH)), 'latin1'), hash);
  return hash;
}

/** Bytes that know their text. */
interface BytesWithText extends Uint8Array {
  [TEXT]?: string;
}

/** One character per byte: the form of keys and short strings. */
export function latin1Of(bytes: BytesWithText): string {
  return bytes[TEXT] ?? sliceLatin1(bytes, 0, bytes.length);
}

/** Stores the text in bytes that never change and are read many times, so that `latin1Of` need not create it. */
export function withText(bytes: Buffer & BytesWithText, text = sliceLatin1(bytes, 0, bytes.length)): Buffer {
  bytes[TEXT] = text;
  return bytes;
}

/** Writes a varint length and the characters. `ByteWriter` cannot do that, because it must not use Node's API. */
export function appendLatin1(writer: ByteWriter, text: string): void {
  writer.varint(text.length);
  const at = writer.reserve(text.length);
  writeLatin1(writer.memory, at, text);
}

/** Reads what `appendLatin1` wrote. */
export function readLatin1(reader: ByteReader): string {
  const length = reader.varint();
  reader.skip(length);
  return sliceLatin1(reader.memory, reader.position - length, reader.position);
}
