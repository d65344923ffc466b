/**
 * Frames between two nodes, each with the messages of one tick.
 *
 *   u32 bytes after this field and the next | u32 crc32 of them | messages
 *   message: u8 kind | u32 bytes | payload
 *
 * Little-endian. The receiver registered for a kind interprets the payload; kinds below 16 belong to the link itself. A
 * frame with a wrong checksum ends the connection.
 */
import { pieceOf } from '../base/buffer-piece.ts';
import { getU32 } from '../base/bytes.ts';
import { crc32, crc32Between, joinedCrc32 } from '../base/checksum.ts';
import { KahunaError } from '../base/errors.ts';
import { SCRATCH_BYTES_KEPT } from './limits.ts';

export const FRAME_HEADER_BYTES = 8;
export const MESSAGE_HEADER_BYTES = 5;

/** Kinds of messages that the link itself handles: append-only. */
export const LINK_KINDS = {
  hello: 1,
  challenge: 2,
  proof: 3,
  welcome: 4,
  piece: 5,
  taken: 6,
  refusal: 7,
  version: 8,
} as const;
/** A message without content: its receiver ignores the kind. */
export const KEEP_ALIVE_KIND = 15;

/**
 * Splits a byte stream into frames. The views that it passes on are valid during the call only.
 *
 * Frames that are complete in a chunk are read there. Others are collected in memory that is used again, because the
 * first write to new memory takes longer than the copy itself.
 */
export class FrameReader {
  /** The beginning of an incomplete frame. */
  #held: Buffer = EMPTY;
  #heldBytes = 0;
  #bytesMax: number;
  /** The body of the frame whose messages are being delivered: the bytes that contain it, its range and checksum. */
  #frame: Buffer = EMPTY;
  #bodyStart = 0;
  #bodyEnd = 0;
  #bodySum = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  set bytesMax(value: number) {
    this.#bytesMax = value;
  }

  /** Calls back for each message, in order. Throws KahunaError 'FRAME_MALFORMED'. */
  push(chunk: Buffer, onMessage: (kind: number, payload: Buffer) => void): void {
    let at = this.#heldBytes === 0 ? 0 : this.#complete(chunk, onMessage);
    while (chunk.length - at >= FRAME_HEADER_BYTES) {
      const end = at + this.#frameBytes(chunk, at);
      if (end > chunk.length) break;
      this.#deliver(chunk, at, end, onMessage);
      at = end;
    }
    if (at < chunk.length) this.#hold(chunk, at, chunk.length - at);
  }

  /** Adds to the frame that is held, and delivers it once it is complete. Returns the number of bytes taken. */
  #complete(chunk: Buffer, onMessage: (kind: number, payload: Buffer) => void): number {
    const taken = this.#hold(chunk, 0, FRAME_HEADER_BYTES - this.#heldBytes);
    if (this.#heldBytes < FRAME_HEADER_BYTES) return taken;
    const frameBytes = this.#frameBytes(this.#held, 0);
    const end = taken + this.#hold(chunk, taken, frameBytes - this.#heldBytes);
    if (this.#heldBytes < frameBytes) return end;
    const frame = this.#held;
    this.#heldBytes = 0;
    if (frameBytes > SCRATCH_BYTES_KEPT) this.#held = EMPTY;
    this.#deliver(frame, 0, frameBytes, onMessage);
    return end;
  }

  /** Keeps at most `count` bytes of the chunk, and returns their number. */
  #hold(chunk: Buffer, from: number, count: number): number {
    const end = Math.min(chunk.length, from + Math.max(0, count));
    const start = this.#heldBytes;
    const needed = start + end - from;
    if (needed > this.#held.length) {
      const isKnown = start >= FRAME_HEADER_BYTES;
      const bytes = isKnown ? this.#frameBytes(this.#held, 0) : needed;
      const grown = Buffer.allocUnsafeSlow(Math.max(bytes, Math.min(2 * this.#held.length, SCRATCH_BYTES_KEPT)));
      this.#held.copy(grown, 0, 0, start);
      this.#held = grown;
    }
    chunk.copy(this.#held, start, from, end);
    this.#heldBytes = needed;
    return end - from;
  }

  /** Size of the frame whose header is at `at`, with the header. */
  #frameBytes(bytes: Buffer, at: number): number {
    const length = getU32(bytes, at);
    if (length > this.#bytesMax) throw malformed(`${length} bytes in a frame, at most ${this.#bytesMax} are allowed`);
    return FRAME_HEADER_BYTES + length;
  }

  #deliver(bytes: Buffer, start: number, end: number, onMessage: (kind: number, payload: Buffer) => void): void {
    this.#frame = bytes;
    this.#bodyStart = start + FRAME_HEADER_BYTES;
    this.#bodyEnd = end;
    this.#bodySum = crc32Between(bytes, this.#bodyStart, end);
    if (this.#bodySum !== getU32(bytes, start + 4)) throw malformed('its checksum does not fit');
    readMessages(bytes, this.#bodyStart, end, onMessage);
    this.#frame = EMPTY;
  }

  /** The checksum of a message that is being delivered. If it is alone in its frame, it is not read again. */
  sumOf(payload: Buffer): number {
    const headerEnd = this.#bodyStart + MESSAGE_HEADER_BYTES;
    if (headerEnd + payload.length !== this.#bodyEnd) return crc32(payload);
    return joinedCrc32(crc32Between(this.#frame, this.#bodyStart, headerEnd), this.#bodySum, payload.length);
  }
}

const EMPTY = Buffer.alloc(0);

function readMessages(
  bytes: Buffer,
  from: number,
  to: number,
  onMessage: (kind: number, payload: Buffer) => void,
): void {
  const { buffer, byteOffset } = bytes;
  let at = from;
  while (at < to) {
    if (at + MESSAGE_HEADER_BYTES > to) throw malformed('a message header is cut');
    const kind = bytes[at] ?? 0;
    const start = at + MESSAGE_HEADER_BYTES;
    const end = start + getU32(bytes, at + 1);
    if (end > to) throw malformed('a message passes the end of its frame');
    onMessage(kind, pieceOf(buffer, byteOffset + start, end - start));
    at = end;
  }
}

export function malformed(what: string): KahunaError<'FRAME_MALFORMED'> {
  return new KahunaError('FRAME_MALFORMED', `a frame from another node cannot be read: ${what}`);
}
