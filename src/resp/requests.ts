/**
 * Hot path (bench: compat/bench, pipelined GET and SET): reads every byte that a client sends, and creates one array
 * for each request and one buffer for each argument, but none for the command's name (request-names.ts).
 *
 * Turns bytes into requests. redis-parser trusts its input: it allocates the sizes that a header announces, recurses
 * over nested arrays, waits for ever on an invalid number, and does not know inline requests. So a guard checks the
 * headers of a frame as they arrive, collects its pieces, and passes it on only when it is valid and complete:
 *
 *   bytes -> guard: headers, limits, inline lines -> one complete frame -> redis-parser (frame-parser.ts) -> argv
 *
 * Short frames that arrive in one piece take a shortcut (short-frames.ts).
 *
 * Invariants:
 * - Memory use depends on the received bytes, never on the announced sizes. An incomplete frame is in one buffer that
 *   grows by doubling, whatever the size of its pieces.
 * - The reader remembers its position in an incomplete frame, so a frame in one-byte pieces costs linear time.
 * - The reader never overwrites bytes that it has passed on in a request.
 * - Requests before a protocol error are delivered before the error is thrown, however the bytes were split.
 * - Limits that depend on authentication apply at the time when a frame is read: an AUTH and a long SET in one packet
 *   work.
 *
 * Rules and texts follow Redis 7.2 src/networking.c (processInputBuffer, processInlineBuffer, processMultibulkBuffer).
 * Deliberate differences: at most 1,048,576 arguments (Redis before 7: the same; 7.2: 2^31 - 1, with which a gigabyte
 * of empty arguments could exhaust the JavaScript heap); the inline limit does not depend on how the bytes were split;
 * a NUL in an inline request is an error at once, where Redis waits for more.
 */
import { assert } from '../base/assert.ts';
import { Pieces } from '../base/buffer-piece.ts';
import { KahunaError } from '../base/errors.ts';
import { splitQuotedWords } from '../base/quoted-words.ts';
import { FrameParser } from './frame-parser.ts';
import { ErrorReply } from './reply.ts';
import { RequestNames } from './request-names.ts';
import { cutShortFrame } from './short-frames.ts';

/** Maximum length of an inline request, and of a header line, without its line end. */
export const INLINE_BYTES_MAX = 64 * 1024;
export const ARGUMENT_COUNT_MAX = 1024 * 1024;
/** Limits before authentication, as in Redis since CVE-2021-32675 and CVE-2025-21605. */
const UNAUTHENTICATED_ARGUMENT_COUNT_MAX = 10;
const UNAUTHENTICATED_BULK_BYTES_MAX = 16_384;
export const UNAUTHENTICATED_BUFFER_BYTES_MAX = 1024 * 1024;

/** Read at every use, so that CONFIG SET affects open connections. */
export interface RequestLimits {
  /** `proto-max-bulk-len`: maximum size of one argument in bytes. */
  readonly bulkBytesMax: number;
  /** `client-query-buffer-limit`: maximum size of unhandled input in bytes. */
  readonly bufferBytesMax: number;
  /** The largest request for which the node has memory, in bytes; absent = any. */
  readonly requestBytesMax?: number;
}

export type ProtocolErrorCode = 'malformed' | 'buffer-limit' | 'cross-protocol';

/**
 * The connection cannot continue: send `reply` if there is one, then close. Without a reply, close at once; the server
 * logs the reason: 'buffer-limit' (too much unhandled input), or 'cross-protocol' (an HTTP request, which an attacker
 * may have caused a browser to send).
 */
export class ProtocolError extends KahunaError<ProtocolErrorCode> {
  readonly reply: ErrorReply | null;

  constructor(code: ProtocolErrorCode, message: string) {
    super(code, message);
    this.reply = code === 'malformed' ? new ErrorReply(`ERR Protocol error: ${message}`) : null;
  }
}

/**
 * Receives one request; returning false pauses the reader after it. `argv` is never empty.
 *
 * The buffers are slices of the chunk given to `push`, or of a buffer that the reader will not overwrite. They stay
 * valid as long as the owner of the chunk does not change it, and they keep its memory in use: copy an argument that is
 * needed after the command (a key, a value).
 */
export type OnRequest = (argv: Buffer[]) => boolean | undefined;

const NOT_COMPLETE = -1;
/** A buffer above this size with little unhandled input is replaced by a smaller one. */
const HELD_SLACK_BYTES_MAX = 64 * 1024;
/** Once this much of a frame of known length has arrived, memory for the whole frame is allocated. */
const WHOLE_FRAME_BYTES = 1024 * 1024;
/** The most that one read of a socket returns. */
const CHUNK_BYTES_MAX = 64 * 1024;
/** A value that is followed by at most this many arguments is taken for the last long one of its frame. */
const OPTIONS_MAX = 4;
const EMPTY = Buffer.alloc(0);

const STAR = 0x2a;
const DOLLAR = 0x24;
const NUL = 0;
const CR = 0x0d;
const LF = 0x0a;

/** One per connection. */
export class RequestReader {
  /** Size of a delivered request that its receiver has put aside. The receiver sets it. */
  parkedBytes = 0;
  private readonly limits: RequestLimits;
  private readonly names: RequestNames;
  private readonly parser: FrameParser;
  private isAuthenticated: boolean;

  /** Unhandled input in the reader's own buffer, from heldStart to heldEnd; EMPTY if there is none. */
  private held: Buffer = EMPTY;
  private heldStart = 0;
  private heldEnd = 0;

  // The guard's position in the first unhandled frame; offsets count from the frame's first byte.
  /** Offset of the next header, or of the end of the last argument; 0 = at the beginning. */
  private scanned = 0;
  /** Number of bulk headers still to be read; 0 with scanned > 0 = only bytes of the last argument are missing. */
  private argumentsLeft = 0;
  /** There is no line end before this offset. */
  private searched = 0;

  private onRequest: OnRequest | null = null;
  private paused = false;
  private failed = false;
  private currentBytes = 0;

  /** `names`: shared by the readers of a server. */
  constructor(limits: RequestLimits, isAuthenticated: boolean, names = new RequestNames()) {
    this.limits = limits;
    this.isAuthenticated = isAuthenticated;
    this.names = names;
    this.parser = new FrameParser(names);
  }

  /** Bytes received and not yet handled. */
  get bufferedBytes(): number {
    return this.heldEnd - this.heldStart;
  }

  /** Memory of those bytes and of a parked request. The rest of a long value takes none until it is written. */
  get heldBytes(): number {
    return this.heldEnd + this.parkedBytes;
  }

  get isPaused(): boolean {
    return this.paused;
  }

  /** Size on the wire of the request that is being delivered, or is parked. */
  get requestBytes(): number {
    return this.currentBytes === 0 ? this.parkedBytes : this.currentBytes;
  }

  /** True if the session needs no (further) AUTH; applies to requests after the one being delivered. */
  setAuthenticated(isAuthenticated: boolean): void {
    this.isAuthenticated = isAuthenticated;
  }

  /**
   * Delivers the requests that are complete with this chunk, in order, during the call; while paused, only stores the
   * bytes. Incomplete requests are copied. Throws ProtocolError; after that the reader ignores all input. Must not be
   * called from within `onRequest`.
   */
  push(chunk: Buffer, onRequest: OnRequest): void {
    if (this.failed || chunk.length === 0) return;
    assert(this.onRequest === null, 'RequestReader.push called while it delivers');
    if (this.heldEnd > this.heldStart) {
      this.append(chunk);
      if (this.paused) this.checkBuffered();
      else this.handleHeld(onRequest);
      return;
    }
    const handled = this.paused ? 0 : this.handle(chunk, 0, chunk.length, onRequest);
    if (handled < chunk.length) this.append(handled === 0 ? chunk : chunk.subarray(handled));
    this.checkBuffered();
  }

  /** Continues after a pause: delivers the stored requests until it is paused again. Throws ProtocolError. */
  resume(onRequest: OnRequest): void {
    if (this.failed) return;
    assert(this.onRequest === null, 'RequestReader.resume called while it delivers');
    this.paused = false;
    if (this.heldEnd > this.heldStart) this.handleHeld(onRequest);
  }

  private handleHeld(onRequest: OnRequest): void {
    const handled = this.handle(this.held, this.heldStart, this.heldEnd, onRequest);
    this.heldStart = handled;
    const left = this.heldEnd - handled;
    if (left === 0) this.dropHeld();
    else if (handled > 0 && this.held.length > HELD_SLACK_BYTES_MAX && left * 4 < this.held.length) this.moveHeld(left);
    this.checkBuffered();
  }

  /** Returns the offset of the first unhandled byte. */
  private handle(bytes: Buffer, start: number, end: number, onRequest: OnRequest): number {
    this.onRequest = onRequest;
    try {
      const input = new Pieces(bytes);
      let at = start;
      while (at < end && !this.paused) {
        const next = bytes[at] === STAR ? this.handleFrame(input, at, end) : this.handleInline(bytes, at, end);
        if (next === NOT_COMPLETE) break;
        at = next;
      }
      return at;
    } catch (error) {
      this.failed = true;
      this.dropHeld();
      throw error;
    } finally {
      this.onRequest = null;
      this.currentBytes = 0;
    }
  }

  /** Returns the offset after the frame, or NOT_COMPLETE. */
  private handleFrame(input: Pieces, start: number, end: number): number {
    const { bytes } = input;
    const isInOnePiece = this.scanned === 0;
    const next = this.scanFrame(bytes, start, end);
    if (next === NOT_COMPLETE) return NOT_COMPLETE;
    // `*0` and `*-5` contain no request.
    const isEmpty = this.argumentsLeft < 0;
    this.resetScan();
    if (isEmpty) return next;
    this.currentBytes = next - start;
    const short = isInOnePiece ? cutShortFrame(input, start, next, this.names) : null;
    if (this.onRequest?.(short ?? this.parser.parse(bytes, start, next)) === false) this.paused = true;
    return next;
  }

  private resetScan(): void {
    this.scanned = 0;
    this.argumentsLeft = 0;
    this.searched = 0;
  }

  /**
   * Reads the headers of the frame at `start`. Returns its end, with argumentsLeft < 0 if it contains no request, or
   * NOT_COMPLETE after storing the position. Throws ProtocolError.
   */
  private scanFrame(bytes: Buffer, start: number, end: number): number {
    let at = start + this.scanned;
    let left = this.argumentsLeft;
    if (this.scanned > 0 && left === 0) return at <= end ? at : NOT_COMPLETE;
    let isCount = this.scanned === 0;
    for (;;) {
      if (at >= end) return this.suspend(at - start, left);
      // The usual header: its marker, one to nine digits without a leading zero, CR and any byte.
      let value = 0;
      let i = at + 1;
      let byte = i < end ? (bytes[i] ?? 0) : 0;
      if (bytes[at] === (isCount ? STAR : DOLLAR)) {
        const digitsMax = i + 9 < end ? i + 9 : end;
        while (byte >= 48 && byte <= 57) {
          value = value * 10 + byte - 48;
          if (++i >= digitsMax) break;
          byte = bytes[i] ?? 0;
        }
      }
      if (byte !== CR || i + 1 >= end || i === at + 1 || (bytes[at + 1] === 48 && i !== at + 2)) {
        i = this.findLineEnd(bytes, start, at, end, isCount);
        if (i === NOT_COMPLETE) return this.suspend(at - start, left);
        value = parseHeader(bytes, at, i, isCount);
      }
      this.searched = 0;
      at = i + 2;
      if (isCount) {
        this.checkCount(value);
        if (value <= 0) {
          this.argumentsLeft = -1;
          return at;
        }
        left = value;
        isCount = false;
        continue;
      }
      this.checkBulk(value);
      at += value + 2;
      left--;
      if (left > 0) continue;
      if (at <= end) return at;
      return this.suspend(at - start, 0);
    }
  }

  private suspend(scanned: number, argumentsLeft: number): number {
    const { requestBytesMax = Number.POSITIVE_INFINITY } = this.limits;
    if (scanned > requestBytesMax) {
      throw new ProtocolError(
        'malformed',
        `request exceeds the ${requestBytesMax} bytes that this node has memory for (see 'maxmemory-clients')`,
      );
    }
    this.scanned = scanned;
    this.argumentsLeft = argumentsLeft;
    return NOT_COMPLETE;
  }

  /** Offset of the CR of the header line at `at`, if the byte after it has arrived too. */
  private findLineEnd(bytes: Buffer, start: number, at: number, end: number, isCount: boolean): number {
    const from = Math.max(at, start + this.searched);
    const found = findByte(bytes, CR, from, end);
    if (found === -1) {
      this.searched = end - start;
      if (end - at > INLINE_BYTES_MAX) {
        throw new ProtocolError('malformed', isCount ? 'too big mbulk count string' : 'too big bulk count string');
      }
      return NOT_COMPLETE;
    }
    this.searched = found - start;
    return found + 1 < end ? found : NOT_COMPLETE;
  }

  private checkCount(count: number): void {
    if (!(count <= ARGUMENT_COUNT_MAX)) throw new ProtocolError('malformed', 'invalid multibulk length');
    if (count > UNAUTHENTICATED_ARGUMENT_COUNT_MAX && !this.isAuthenticated) {
      throw new ProtocolError('malformed', 'unauthenticated multibulk length');
    }
  }

  private checkBulk(size: number): void {
    if (!(size >= 0 && size <= this.limits.bulkBytesMax)) throw new ProtocolError('malformed', 'invalid bulk length');
    if (size > UNAUTHENTICATED_BULK_BYTES_MAX && !this.isAuthenticated) {
      throw new ProtocolError('malformed', 'unauthenticated bulk length');
    }
  }

  private handleInline(bytes: Buffer, start: number, end: number): number {
    const from = start + this.searched;
    // In Redis, C's strchr finds no line end after a NUL (networking.c processInlineBuffer): such a line never ends.
    const isStuck = from < end && bytes[from] === NUL;
    const found = isStuck ? -1 : findByte(bytes, LF, from, end);
    const nul = isStuck ? from : findByte(bytes, NUL, from, found === -1 ? end : found);
    const isComplete = found !== -1 && nul === -1;
    let lineEnd = isComplete ? found : end;
    if (isComplete && found > start && bytes[found - 1] === CR) lineEnd--;
    if (lineEnd - start > INLINE_BYTES_MAX) throw new ProtocolError('malformed', 'too big inline request');
    if (!isComplete) {
      this.searched = (nul === -1 ? end : nul) - start;
      return NOT_COMPLETE;
    }
    this.searched = 0;
    const words = splitQuotedWords(bytes.toString('latin1', start, lineEnd));
    if (words === null) throw new ProtocolError('malformed', 'unbalanced quotes in request');
    const [first] = words;
    if (first !== undefined) {
      const name = first.toLowerCase();
      if (name === 'post' || name === 'host:') {
        throw new ProtocolError('cross-protocol', `an HTTP request on the Redis port (${name})`);
      }
      this.currentBytes = found + 1 - start;
      const argv = words.map((word) => Buffer.from(word, 'latin1'));
      if (this.onRequest?.(argv) === false) this.paused = true;
    }
    return found + 1;
  }

  /**
   * Appends a copy of `chunk` to the stored input. Only free space is written, so bytes passed on earlier do not
   * change.
   */
  private append(chunk: Buffer): void {
    if (this.heldEnd + chunk.length > this.held.length) this.moveHeld(this.capacityFor(chunk.length));
    chunk.copy(this.held, this.heldEnd);
    this.heldEnd += chunk.length;
  }

  /**
   * The buffer doubles, but not far beyond the end of a frame, so that a long value can stay in it. Once much of a value
   * has arrived, its whole size is allocated at once: unwritten memory costs nothing, and moving the received bytes
   * again would block the thread.
   */
  private capacityFor(moreBytes: number): number {
    const { bufferedBytes, scanned } = this;
    const needed = bufferedBytes + moreBytes;
    const doubled = Math.max(needed, 2 * bufferedBytes);
    if (scanned <= bufferedBytes || this.argumentsLeft > OPTIONS_MAX) return doubled;
    // A long value's last chunk may also hold options, and the beginning of the next request.
    const whole = Math.max(needed, scanned < WHOLE_FRAME_BYTES ? scanned : scanned + CHUNK_BYTES_MAX);
    return bufferedBytes < WHOLE_FRAME_BYTES ? Math.min(doubled, whole) : whole;
  }

  private moveHeld(capacity: number): void {
    const moved = Buffer.allocUnsafeSlow(capacity);
    const length = this.heldEnd - this.heldStart;
    if (length > 0) this.held.copy(moved, 0, this.heldStart, this.heldEnd);
    this.held = moved;
    this.heldStart = 0;
    this.heldEnd = length;
  }

  private dropHeld(): void {
    this.held = EMPTY;
    this.heldStart = 0;
    this.heldEnd = 0;
  }

  private checkBuffered(): void {
    const bytes = this.heldEnd - this.heldStart;
    const isWithinLimit = bytes <= this.limits.bufferBytesMax;
    if (isWithinLimit && (this.isAuthenticated || bytes <= UNAUTHENTICATED_BUFFER_BYTES_MAX)) return;
    this.failed = true;
    this.dropHeld();
    throw new ProtocolError('buffer-limit', `${bytes} bytes of unhandled input`);
  }
}

/**
 * Parses the number of an unusual header line like Redis's string2ll: no sign but '-', no leading zero, no blank.
 * Returns NaN for invalid numbers. For a count, all negative values are equivalent.
 */
function parseHeader(bytes: Buffer, at: number, lineEnd: number, isCount: boolean): number {
  if (!isCount && bytes[at] !== DOLLAR) {
    throw new ProtocolError('malformed', `expected '$', got '${String.fromCharCode(bytes[at] ?? 0)}'`);
  }
  const text = bytes.toString('latin1', at + 1, Math.min(lineEnd, at + 22));
  if (!/^(0|-?[1-9][0-9]{0,18})$/.test(text)) return Number.NaN;
  const exact = BigInt(text);
  return exact === BigInt.asIntN(64, exact) ? Number(exact) : Number.NaN;
}

/** Does not read bytes from `end` on, which may be outdated or never written. */
function findByte(bytes: Buffer, byte: number, from: number, end: number): number {
  const found = bytes.subarray(from, end).indexOf(byte);
  return found === -1 ? -1 : from + found;
}
