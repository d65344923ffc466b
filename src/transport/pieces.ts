/**
 * Long messages are sent in pieces, with other messages in between, so that small messages do not wait for large ones.
 *
 *   piece: u32 number of its message | u8 flags (1 = the first, 2 = the last) |
 *          with 1: u8 kind, u53 bytes of the whole message | bytes of the message | with 2: u32 crc32 of the whole message
 *   taken: u53 bytes of messages that came in pieces on this link, counted from its start
 *
 * Little-endian. Each piece is in a frame of its own, whose checksum covers it. The last piece has a checksum of the
 * whole message, so that lost, repeated or swapped pieces are noticed too. Messages are numbered from 1, and the pieces
 * of a message arrive in order. An invalid piece ends the link, and incomplete messages are dropped.
 */
import { ByteReader, putU32, putU64 } from '../base/bytes.ts';
import { crc32, joinedCrc32 } from '../base/checksum.ts';
import { KahunaError } from '../base/errors.ts';
import { noteSum, sumOf } from '../base/known-sums.ts';
import { MESSAGE_BYTES_MAX, OPEN_MESSAGES_MAX } from './limits.ts';

const FLAGS = { first: 1, last: 2 } as const;
const HEADER_BYTES = 5;
const FIRST_BYTES = 9;
const LAST_BYTES = 4;

/** A piece of a message in a frame: its header with short bytes of the message, then perhaps a part of a long slice. */
export interface Piece {
  readonly head: Buffer;
  /** A view: long slices are not copied. Null if all bytes are in the head. */
  readonly chunk: Uint8Array | null;
  /** Checksum of the chunk. */
  readonly chunkSum: number;
  /** Follows the chunk, if it ends the message. */
  readonly tail: Buffer | null;
  /** Number of bytes of the message in this piece. */
  readonly count: number;
}

/** A message that is sent in pieces of at most `pieceBytes`. */
export class OutgoingMessage {
  readonly #kind: number;
  readonly #bytes: number;
  readonly #number: number;
  readonly #slices: readonly Uint8Array[];
  readonly #pieceBytes: number;
  /** The slice that contains the next byte, and the offset in it. */
  #slice = 0;
  #offset = 0;
  #sent = 0;
  #sum = 0;

  constructor(
    number: number,
    { kind, slices }: { readonly kind: number; readonly slices: readonly Uint8Array[] },
    pieceBytes: number,
  ) {
    this.#number = number;
    this.#kind = kind;
    this.#slices = slices.filter(({ length }) => length > 0);
    this.#pieceBytes = pieceBytes;
    this.#bytes = slices.reduce((sum, slice) => sum + slice.length, 0);
  }

  get isSent(): boolean {
    return this.#sent === this.#bytes;
  }

  /** The next piece, with `before` free bytes in front of it. */
  takePiece(before: number): Piece {
    const isFirst = this.#sent === 0;
    const start = before + HEADER_BYTES + (isFirst ? FIRST_BYTES : 0);
    const slice = this.#slices[this.#slice] ?? EMPTY;
    const isLong = slice.length >= this.#pieceBytes;
    const count = isLong ? Math.min(this.#pieceBytes, slice.length - this.#offset) : this.#shortBytes();
    const isLast = this.#sent + count === this.#bytes;
    const head = Buffer.allocUnsafe(start + (isLong ? 0 : count + (isLast ? LAST_BYTES : 0)));
    putU32(head, before, this.#number);
    head[before + 4] = (isFirst ? FLAGS.first : 0) | (isLast ? FLAGS.last : 0);
    if (isFirst) {
      head[before + HEADER_BYTES] = this.#kind;
      putU64(head, before + HEADER_BYTES + 1, this.#bytes);
    }
    this.#sent += count;
    if (!isLong) {
      this.#copyShort(head, start, start + count);
      this.#sum = crc32(head.subarray(start, start + count), this.#sum);
      if (isLast) putU32(head, start + count, this.#sum);
      return { head, chunk: null, chunkSum: 0, tail: null, count };
    }
    const chunk = slice.subarray(this.#offset, this.#offset + count);
    const chunkSum = sumOf(chunk);
    this.#sum = joinedCrc32(this.#sum, chunkSum, count);
    this.#advance(slice, count);
    const tail = isLast ? Buffer.allocUnsafe(LAST_BYTES) : null;
    if (tail !== null) putU32(tail, 0, this.#sum);
    return { head, chunk, chunkSum, tail, count };
  }

  /** Bytes up to the next long slice, at most those of a piece. */
  #shortBytes(): number {
    let bytes = -this.#offset;
    for (let i = this.#slice; bytes < this.#pieceBytes; i++) {
      const slice = this.#slices[i];
      if (slice === undefined || slice.length >= this.#pieceBytes) return bytes;
      bytes += slice.length;
    }
    return this.#pieceBytes;
  }

  #copyShort(target: Buffer, start: number, end: number): void {
    let at = start;
    while (at < end) {
      const slice = this.#slices[this.#slice] ?? EMPTY;
      const length = Math.min(end - at, slice.length - this.#offset);
      target.set(slice.subarray(this.#offset, this.#offset + length), at);
      at += length;
      this.#advance(slice, length);
    }
  }

  #advance(slice: Uint8Array, count: number): void {
    this.#offset += count;
    if (this.#offset < slice.length) return;
    this.#slice++;
    this.#offset = 0;
  }
}

const EMPTY = new Uint8Array(0);

interface Incoming {
  readonly kind: number;
  readonly content: Buffer;
  length: number;
  sum: number;
}

/**
 * Reassembles messages. Memory that no piece has filled yet costs nothing, because the system provides it only when it
 * is written.
 */
export class PieceReader {
  /** By number. */
  readonly #open = new Map<number, Incoming>();
  #lastNumber = 0;
  /** Bytes of messages that have arrived in pieces. */
  takenBytes = 0;

  /**
   * Takes a piece; calls back if the message is complete now. The content belongs to the receiver. `payloadSum`: the
   * checksum of the payload, for which its bytes need not be read again. Throws KahunaError 'PIECE_MALFORMED'.
   */
  take(payload: Uint8Array, onMessage: (kind: number, content: Buffer) => void, payloadSum = crc32(payload)): void {
    const reader = new ByteReader(payload);
    const number = reader.u32();
    const flags = reader.u8();
    if (flags > (FLAGS.first | FLAGS.last)) throw malformed(`its flags are ${flags}`);
    const message = (flags & FLAGS.first) === 0 ? this.#open.get(number) : this.#begin(number, reader);
    if (message === undefined) throw malformed(`message ${number} has not begun, or has ended`);
    const isLast = (flags & FLAGS.last) !== 0;
    if (isLast && reader.remaining < LAST_BYTES) throw malformed('the last one is cut');
    const piece = reader.bytes(reader.remaining - (isLast ? LAST_BYTES : 0));
    const { content } = message;
    if ((piece.length === 0 && !isLast) || piece.length > content.length - message.length) {
      throw malformed(`${piece.length} bytes follow ${message.length} of ${content.length}`);
    }
    content.set(piece, message.length);
    const end = message.length + piece.length;
    if (isLast) {
      message.sum = crc32(piece, message.sum);
    } else {
      const sum = sumOfEnd(payload, payloadSum, piece.length);
      message.sum = joinedCrc32(message.sum, sum, piece.length);
      // The receiver may need it for the log entry in the message.
      noteSum(content, message.length, end, sum);
    }
    message.length = end;
    this.takenBytes += piece.length;
    if ((message.length === content.length) !== isLast) throw malformed('the last one is not where the message ends');
    if (!isLast) return;
    if (reader.u32() !== message.sum) throw malformed('the checksum of the message does not fit');
    this.#open.delete(number);
    onMessage(message.kind, content);
  }

  #begin(number: number, reader: ByteReader): Incoming {
    if (number !== this.#lastNumber + 1) throw malformed(`message ${number} follows message ${this.#lastNumber}`);
    if (this.#open.size >= OPEN_MESSAGES_MAX) throw malformed(`${this.#open.size} messages are under way already`);
    const kind = reader.u8();
    const bytes = reader.u64();
    if (bytes > MESSAGE_BYTES_MAX)
      throw malformed(`${bytes} bytes in a message, at most ${MESSAGE_BYTES_MAX} are allowed`);
    this.#lastNumber = number;
    const message = { kind, content: Buffer.allocUnsafeSlow(bytes), length: 0, sum: 0 };
    this.#open.set(number, message);
    return message;
  }
}

/** Checksum of the last `count` bytes, derived from the checksum of all bytes. */
function sumOfEnd(bytes: Uint8Array, sum: number, count: number): number {
  return joinedCrc32(crc32(bytes.subarray(0, bytes.length - count)), sum, count);
}

function malformed(what: string): KahunaError<'PIECE_MALFORMED'> {
  return new KahunaError('PIECE_MALFORMED', `a piece of a message from another node cannot be read: ${what}`);
}
