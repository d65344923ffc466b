/**
 * Texts as bytes, one for each character. A hot path: every name, value and reply passes here (bench: compat/bench).
 */
import type { ByteReader } from './bytes.ts';

/** Below this length a loop over characters is faster than a call into the engine. */
const SHORT_TEXT = 24;
const TEXT = Symbol('text');

/** `Buffer.write` and `toString` call these, but take twice as long because they process their arguments first. */
const { latin1Write, latin1Slice } = Buffer.prototype as unknown as {
  readonly latin1Write: (this: Uint8Array, text: string, offset: number, size: number) => number;
  readonly latin1Slice: (this: Uint8Array, start: number, end: number) => string;
};

/** The target must be large enough. Returns where the text ends. */
export function writeLatin1(target: Uint8Array, at: number, text: string): number {
  const { length } = text;
  if (length < SHORT_TEXT) for (let i = 0; i < length; i++) target[at + i] = text.charCodeAt(i);
  else latin1Write.call(target, text, at, length);
  return at + length;
}

/** The text of the bytes from `start` to `end`. */
export function sliceLatin1(bytes: Uint8Array, start: number, end: number): string {
  return latin1Slice.call(bytes, start, end);
}

/** Bytes that know their text. */
interface BytesWithText extends Uint8Array {
  [TEXT]?: string;
}

export function latin1Of(bytes: BytesWithText): string {
  return bytes[TEXT] ?? latin1Slice.call(bytes, 0, bytes.length);
}

/** Stores the text in bytes that never change and are read many times, so that `latin1Of` need not create it. */
export function withText(bytes: Buffer & BytesWithText, text = sliceLatin1(bytes, 0, bytes.length)): Buffer {
  bytes[TEXT] = text;
  return bytes;
}

/** Reads what `ByteWriter.latin1` wrote. This is no method, because `ByteReader` must work without Node's API. */
export function readLatin1(reader: ByteReader): string {
  const length = reader.varint();
  reader.skip(length);
  return latin1Slice.call(reader.memory, reader.position - length, reader.position);
}
