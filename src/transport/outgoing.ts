/**
 * The queue of long messages on one link, and their flow control. On a congested link, a few kilobytes count as long.
 *
 * Messages of one *stream* keep their order, and a short one that must follow a long one waits here; all others may
 * overtake. Streams take turns, each with about the bytes of one piece.
 *
 * The number of bytes that are sent but not confirmed is limited by a window. So a slow receiver costs no memory here,
 * and a heartbeat never waits for more than one window. The window depends on the time that pieces queue up on the way:
 * the time until one is confirmed, minus the shortest such time.
 */
import type { Clock } from '../base/platform.ts';
import {
  OPEN_MESSAGES_MAX,
  PIECE_BYTES,
  PIECE_DELAY_LONG_MS,
  PIECE_DELAY_SHORT_MS,
  WINDOW_BYTES_FIRST,
  WINDOW_BYTES_MAX,
  WINDOW_BYTES_MIN,
} from './limits.ts';
import { malformed } from './frames.ts';
import { OutgoingMessage, type Piece } from './pieces.ts';

interface Waiting {
  readonly kind: number;
  readonly slices: readonly Uint8Array[];
}

interface OrderedStream {
  readonly id: number;
  /** The message that is being sent; null before its first piece. */
  message: OutgoingMessage | null;
  readonly waiting: Waiting[];
}

export class Outgoing {
  readonly #clock: Clock;
  /** Streams with something to send, in round-robin order. */
  readonly #streams: OrderedStream[] = [];
  readonly #byId = new Map<number, OrderedStream>();
  /** Bytes that the first of them has sent in its present turn. */
  #turnBytes = 0;
  #number = 0;
  #openCount = 0;
  #sentBytes = 0;
  #takenBytes = 0;
  #window = WINDOW_BYTES_FIRST;
  /** The unconfirmed pieces: the byte count that confirms each, and the time at which it was sent. */
  readonly #inFlight: { readonly bytes: number; readonly atMs: number }[] = [];
  #roundTripMs = Number.POSITIVE_INFINITY;
  /** The window changes next when this many bytes are confirmed, because only they show the effect of its last change. */
  #reviewAtBytes = WINDOW_BYTES_FIRST;
  /** The window has held pieces back since then. Otherwise nothing shows that the link could carry more. */
  #wasFull = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isEmpty(): boolean {
    return this.#streams.length === 0;
  }

  /** Pieces wait for the window. */
  get isStalled(): boolean {
    return !this.isEmpty && this.#sentBytes - this.#takenBytes >= this.#window;
  }

  /** A message of this stream is not sent completely: later ones of the stream must wait. */
  isBusy(stream: number): boolean {
    return this.#byId.has(stream);
  }

  /** `stream` 0: the message is not ordered relative to any other. */
  add(stream: number, kind: number, slices: readonly Uint8Array[]): void {
    const message = { kind, slices };
    const present = this.#byId.get(stream);
    if (present !== undefined) {
      present.waiting.push(message);
      return;
    }
    const made: OrderedStream = { id: stream, message: null, waiting: [message] };
    this.#streams.push(made);
    if (stream !== 0) this.#byId.set(stream, made);
  }

  /** The next piece, with `before` free bytes in front of it; null if there is none, or if the window is full. */
  next(before: number): Piece | null {
    if (this.isStalled) {
      this.#wasFull = true;
      return null;
    }
    for (let tries = this.#streams.length; tries > 0; tries--) {
      const stream = this.#streams[0] as OrderedStream;
      if (stream.message === null && this.#openCount >= OPEN_MESSAGES_MAX) {
        this.#endTurn(stream);
        continue;
      }
      const message = stream.message ?? this.#open(stream);
      const piece = message.takePiece(before);
      this.#sentBytes += piece.count;
      this.#inFlight.push({ bytes: this.#sentBytes, atMs: this.#clock.monotonicMs() });
      this.#turnBytes += piece.count;
      if (message.isSent) {
        stream.message = null;
        this.#openCount--;
      }
      // A stream must not take the last place for an open message back from those that wait for it.
      const mayGoOn = message.isSent && stream.waiting.length > 0 && this.#openCount < OPEN_MESSAGES_MAX - 1;
      if (!mayGoOn || this.#turnBytes >= PIECE_BYTES) this.#endTurn(stream);
      return piece;
    }
    return null;
  }

  #open(stream: OrderedStream): OutgoingMessage {
    const waiting = stream.waiting.shift() as Waiting;
    this.#number++;
    this.#openCount++;
    stream.message = new OutgoingMessage(this.#number, waiting, PIECE_BYTES);
    return stream.message;
  }

  /** Moves the first stream to the end of the queue, or removes it if it is empty. */
  #endTurn(stream: OrderedStream): void {
    this.#turnBytes = 0;
    this.#streams.shift();
    if (stream.message !== null || stream.waiting.length > 0) this.#streams.push(stream);
    else this.#byId.delete(stream.id);
  }

  /** The other side has confirmed this many bytes since the link began. Throws KahunaError 'FRAME_MALFORMED'. */
  taken(bytes: number): void {
    if (bytes < this.#takenBytes || bytes > this.#sentBytes) {
      throw malformed(
        `${bytes} bytes are said to have arrived, between ${this.#takenBytes} and ${this.#sentBytes} can have`,
      );
    }
    this.#takenBytes = bytes;
    // The last of these pieces has caused the confirmation. The others may have arrived long before.
    const last = this.#inFlight.splice(0, this.#inFlight.findLastIndex((piece) => piece.bytes <= bytes) + 1).at(-1);
    if (last === undefined) return;
    const delayMs = this.#clock.monotonicMs() - last.atMs;
    this.#roundTripMs = Math.min(this.#roundTripMs, delayMs);
    if (bytes >= this.#reviewAtBytes) this.#review(delayMs - this.#roundTripMs);
  }

  #review(queuedMs: number): void {
    if (queuedMs > PIECE_DELAY_LONG_MS) this.#window = Math.max(WINDOW_BYTES_MIN, this.#window / 2);
    else if (queuedMs < PIECE_DELAY_SHORT_MS && this.#wasFull)
      this.#window = Math.min(WINDOW_BYTES_MAX, this.#window * 2);
    this.#wasFull = false;
    this.#reviewAtBytes = Math.max(this.#sentBytes + 1, this.#takenBytes + this.#window);
  }
}
