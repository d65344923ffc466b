/**
 * An authenticated connection to another node. It joins outgoing messages into one frame per flush, and delivers
 * incoming ones.
 *
 * On a link, long messages are sent in pieces, and short ones may overtake them (outgoing.ts). Where order matters,
 * both get the same *stream*. A connection for a snapshot keeps all messages in order.
 *
 * Hot path (bench: compat/bench, SET on three nodes): a message is written once into the channel's buffer; the flush
 * passes the tick's messages to the connection as one chunk.
 */
import { AssertionFailure } from '../base/assert.ts';
import { ByteReader, type ByteWriter, putU32 } from '../base/bytes.ts';
import { crc32, crc32Between, joinedCrc32 } from '../base/checksum.ts';
import { KahunaError } from '../base/errors.ts';
import type { Clock, Connection, Random, TimerHandle, Timers } from '../base/platform.ts';
import { FRAME_HEADER_BYTES, FrameReader, LINK_KINDS, malformed, MESSAGE_HEADER_BYTES } from './frames.ts';
import { type Hello, type Identity, NONCE_BYTES, type Purpose, PURPOSES } from './handshake.ts';
import {
  CLOSE_GRACE_MS,
  CONGESTED_WHOLE_BYTES_MAX,
  FRAME_BYTES_FULL,
  FRAME_BYTES_MAX,
  HANDSHAKE_BYTES_MAX,
  HANDSHAKE_TIMEOUT_MS,
  LINK_FRAME_BYTES_MAX,
  PIECE_BYTES,
  RAFT_WHOLE_BACKLOG_BYTES_MAX,
  SCRATCH_BYTES_KEPT,
  TAKEN_BYTES_STEP,
  WHOLE_BYTES_MAX,
} from './limits.ts';
import { LinkWriter } from './link-writer.ts';
import { Outgoing } from './outgoing.ts';
import { type Piece, PieceReader } from './pieces.ts';
import { HandshakeRefused, type Refusal, REFUSALS, refused, toldRefusal } from './refusals.ts';
import { acceptSteps, dialSteps, type HandshakeSide, type HandshakeSteps } from './handshake-steps.ts';

export interface ChannelEvents {
  /** Bytes have arrived, perhaps of an incomplete message. */
  heard?(): void;
  /** The payload is valid during the call only, unless `isOwned`: then it belongs to the receiver. */
  message(kind: number, payload: Buffer, isOwned: boolean): void;
  /** Pieces of a long message have arrived on either side. */
  progressed?(): void;
  /** Called once; nothing follows. */
  closed(error: Error | undefined): void;
  /** Everything written has been sent. */
  drained?(): void;
}

/**
 * The version of the cluster at this node. A channel sends it (u32) before the first message that is written at it, and
 * the other end delivers nothing further until its node has adopted it.
 */
export interface ChannelVersion {
  readonly current: number;
  /** By kind of message, the version from which it may be sent. */
  readonly byKind: ArrayLike<number>;
  /** Null if this node has the version already. Throws HandshakeRefused if its build does not know it. */
  adopt(version: number): Promise<void> | null;
}

export interface ChannelOptions {
  readonly connection: Connection;
  readonly identity: Identity;
  readonly secret: string;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  /** Absent on connections of a node that is not running yet. */
  readonly version?: ChannelVersion | undefined;
}

/** Space for the headers before a piece. */
const PIECE_HEADROOM_BYTES = FRAME_HEADER_BYTES + MESSAGE_HEADER_BYTES;

export class Channel {
  /** The node at the other end; set once the handshake is complete. */
  peer: Identity | null = null;
  /** The node that the other end says it is, proved or not; 0 before. */
  declaredNode = 0;
  purpose: Purpose | 0 = 0;
  readonly #options: ChannelOptions;
  readonly #reader = new FrameReader(HANDSHAKE_BYTES_MAX);
  readonly #writer = new LinkWriter(16 * 1024);
  #messageStart = 0;
  #stream = 0;
  #mayBeLost = false;
  /** Bytes by which short messages are ahead of the pieces that wait, within one piece in either direction. */
  #leadBytes = 0;
  /** Long messages to be sent; null where all messages keep their order. */
  #outgoing: Outgoing | null = null;
  readonly #pieces = new PieceReader();
  /** Number of received bytes of pieces that this side has confirmed. */
  #toldBytes = 0;
  #events: ChannelEvents | null = null;
  #onHandshake: ((kind: number, payload: Buffer) => void) | null = null;
  #fail: ((error: Error) => void) | null = null;
  #isClosed = false;
  /** Set while the reason of a refusal is being sent. */
  #closeTimer: TimerHandle | null = null;
  /** The reason why the channel was closed, if known. */
  #closedBy: Error | undefined;
  #toldVersion = 0;
  /** The node is adopting a version that the other end has sent. */
  #isHeld = false;
  #isPaused = false;
  /** Messages that arrived after the handshake but before `attach`, or while the channel was held. */
  readonly #early: { readonly kind: number; readonly payload: Buffer }[] = [];

  constructor(options: ChannelOptions) {
    this.#options = options;
    this.#writer.reserve(FRAME_HEADER_BYTES);
    options.connection.attach({
      onData: (chunk) => {
        this.#receive(chunk);
      },
      onDrain: () => {
        this.#sendPieces();
        this.#events?.drained?.();
      },
      onClose: (error) => {
        this.#closeTimer?.cancel();
        this.#closed(error);
      },
    });
  }

  get bufferedBytes(): number {
    return this.#options.connection.bufferedBytes;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** A long message of this stream has not been sent completely. */
  isBusy(stream: number): boolean {
    return this.#outgoing?.isBusy(stream) === true;
  }

  /**
   * Starts a message: write its payload into the returned writer, then call `end`. Messages of one stream arrive in
   * order; a long message with stream 0 may be overtaken by any other. Messages that `mayBeLost`, such as those of
   * Raft, are rare or have a flow control of their own. They are queued only behind far more data.
   */
  begin(kind: number, stream = 0, mayBeLost = false): ByteWriter {
    const { version } = this.#options;
    if (version !== undefined && this.peer !== null) {
      if (version.current > this.#toldVersion) this.#tellVersion(version.current);
      if ((version.byKind[kind] ?? 0) > version.current)
        throw new AssertionFailure(`a message of kind ${kind} is sent at version ${version.current} of the cluster`);
    }
    this.#stream = stream;
    this.#mayBeLost = mayBeLost;
    this.#writer.u8(kind);
    this.#messageStart = this.#writer.length;
    this.#writer.u32(0);
    return this.#writer;
  }

  #tellVersion(version: number): void {
    this.#toldVersion = version;
    this.begin(LINK_KINDS.version).u32(version);
    this.end();
    // At once, because pieces of long messages do not wait for the next flush.
    this.#sendFrame();
  }

  end(): void {
    const writer = this.#writer;
    const bytes = writer.length - this.#messageStart - 4;
    const outgoing = this.#outgoing;
    if (outgoing !== null && (writer.referredBytes > 0 || this.#mustQueue(outgoing, bytes))) {
      const start = this.#messageStart - 1;
      const kind = writer.finish()[start] ?? 0;
      outgoing.add(this.#stream, kind, writer.take(this.#messageStart + 4));
      writer.truncate(start);
      // Pieces may leave before the next flush, and must not overtake an earlier message of their stream.
      if (writer.length > FRAME_HEADER_BYTES) this.#sendFrame();
      return;
    }
    writer.patchU32(this.#messageStart, bytes);
    if (writer.length > FRAME_BYTES_FULL) this.#sendFrame();
  }

  #mustQueue(outgoing: Outgoing, bytes: number): boolean {
    if (bytes > WHOLE_BYTES_MAX || outgoing.isBusy(this.#stream)) return true;
    if (bytes <= CONGESTED_WHOLE_BYTES_MAX || this.#stream === 0) return false;
    if (this.#mayBeLost) return this.bufferedBytes >= RAFT_WHOLE_BACKLOG_BYTES_MAX;
    return outgoing.isStalled || this.bufferedBytes >= PIECE_BYTES;
  }

  get hasMessages(): boolean {
    return this.#writer.length > FRAME_HEADER_BYTES || this.#outgoing?.isEmpty === false;
  }

  /**
   * Sends the messages written since the last flush as one frame, and as many pieces of long messages as may be in
   * flight.
   */
  flush(): void {
    if (this.#isClosed) return;
    if (this.#writer.length > FRAME_HEADER_BYTES) this.#sendFrame();
    this.#sendPieces();
  }

  #sendFrame(): void {
    if (this.#isClosed) return;
    const writer = this.#writer;
    writer.patchU32(0, writer.length - FRAME_HEADER_BYTES);
    writer.patchU32(4, crc32Between(writer.memory, FRAME_HEADER_BYTES, writer.length));
    const { connection } = this.#options;
    if (this.#outgoing?.isEmpty === false) this.#leadBytes = Math.min(PIECE_BYTES, this.#leadBytes + writer.length);
    connection.writeBorrowed(writer.finish());
    writer.reset(SCRATCH_BYTES_KEPT);
    writer.reserve(FRAME_HEADER_BYTES);
  }

  /**
   * Sends pieces while the connection can pass them on at once: a queue of them would delay short messages. If short
   * messages alone fill the link, pieces still get a share of it.
   */
  #sendPieces(): void {
    const outgoing = this.#outgoing;
    if (outgoing === null || outgoing.isEmpty || this.#isClosed) return;
    const { connection } = this.#options;
    while (connection.bufferedBytes < PIECE_BYTES || this.#leadBytes > 0) {
      const piece = outgoing.next(PIECE_HEADROOM_BYTES);
      if (piece === null) return;
      this.#leadBytes = Math.max(-PIECE_BYTES, this.#leadBytes - piece.count);
      this.#sendPiece(piece);
    }
  }

  #sendPiece({ head, chunk, chunkSum, tail }: Piece): void {
    const { connection } = this.#options;
    const bytes = head.length + (chunk?.length ?? 0) + (tail?.length ?? 0);
    putU32(head, 0, bytes - FRAME_HEADER_BYTES);
    head[FRAME_HEADER_BYTES] = LINK_KINDS.piece;
    putU32(head, FRAME_HEADER_BYTES + 1, bytes - PIECE_HEADROOM_BYTES);
    const headSum = crc32(head.subarray(FRAME_HEADER_BYTES));
    if (chunk === null) {
      putU32(head, 4, headSum);
      connection.write(head);
      return;
    }
    const sum = joinedCrc32(headSum, chunkSum, chunk.length);
    putU32(head, 4, tail === null ? sum : crc32(tail, sum));
    connection.cork();
    connection.write(head);
    connection.write(chunk);
    if (tail !== null) connection.write(tail);
    connection.uncork();
  }

  pause(): void {
    this.#isPaused = true;
    this.#options.connection.pause();
  }

  resume(): void {
    this.#isPaused = false;
    if (!this.#isHeld) this.#options.connection.resume();
  }

  close(): void {
    // After a refusal, the connection ends by itself as soon as its reason is sent.
    if (this.#closeTimer === null) this.#options.connection.destroy();
  }

  /** Closes the channel and passes the reason to the attached events. */
  abandon(error: Error): void {
    this.#closed(error);
    this.close();
  }

  /**
   * Sets the receiver of the messages after the handshake. Some may have arrived already: `ready` is called before they
   * are delivered, so that the owner knows the link before anything is answered on it. If the channel is closed by now,
   * only `closed` is called.
   */
  attach(events: ChannelEvents, ready?: () => void): void {
    this.#events = events;
    if (this.#isClosed) {
      events.closed(this.#closedBy);
      return;
    }
    ready?.();
    this.#takeEarly();
  }

  /**
   * Shows the first messages after the handshake to `look`, until it returns a result. They are still delivered after
   * `attach`. Rejects like a handshake.
   */
  async preview<T>(look: (kind: number, payload: Buffer) => T | null): Promise<T> {
    if (this.#isClosed) throw this.#closedBy ?? refused('the other side closed the connection');
    const result = this.#receiveUntil((kind, payload) => {
      if (kind === LINK_KINDS.refusal) throw toldRefusal(payload, true);
      this.#early.push({ kind, payload: Buffer.from(payload) });
      return look(kind, payload);
    });
    this.#takeEarly();
    return result;
  }

  #takeEarly(): void {
    try {
      for (const { kind, payload } of this.#early.splice(0)) this.#take(kind, payload);
    } catch (error) {
      this.refuse(error);
    }
  }

  // -------------------------------------------------------------------------------------------------------------
  // Handshake

  /** Called by the side that connected. Rejects if the other side is not the expected node. */
  dial(purpose: Purpose, expected: { readonly node: number }): Promise<Identity> {
    return this.#handshake((side) => dialSteps(side, purpose, expected.node));
  }

  /**
   * Called by the side that was connected to. `admit` may throw a refusal, even though the other node has proved its
   * identity.
   */
  accept(admit: (hello: Hello) => void = () => undefined): Promise<Hello> {
    return this.#handshake((side) => acceptSteps(side, ({ node }) => (this.declaredNode = node), admit));
  }

  #handshake<T extends Identity & Pick<Hello, 'purpose'>>(
    start: (side: HandshakeSide) => HandshakeSteps<T>,
  ): Promise<T> {
    const { identity, secret, random } = this.#options;
    const steps = start({ identity, secret, nonce: random.bytes(NONCE_BYTES), send: this.#sendNow.bind(this) });
    const peer = this.#receiveUntil((kind, payload) => {
      const step = steps.next({ kind, payload });
      if (step.done !== true) return null;
      this.#established(step.value, step.value.purpose);
      return step.value;
    });
    steps.next();
    return peer;
  }

  /** Passes messages to `take` until it returns a result. */
  #receiveUntil<T>(take: (kind: number, payload: Buffer) => T | null): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      const timer: TimerHandle = this.#options.timers.after(HANDSHAKE_TIMEOUT_MS, () => {
        this.#fail?.(refused(`no answer within ${HANDSHAKE_TIMEOUT_MS} ms`));
      });
      this.#fail = (error) => {
        this.#fail = null;
        timer.cancel();
        this.close();
        reject(error);
      };
      this.#onHandshake = (kind, payload) => {
        const result = take(kind, payload);
        if (result === null) return;
        this.#onHandshake = null;
        this.#fail = null;
        timer.cancel();
        resolve(result);
      };
    });
  }

  #established(peer: Identity, purpose: Purpose): void {
    this.peer = peer;
    this.purpose = purpose;
    if (purpose === PURPOSES.link) {
      this.#reader.bytesMax = LINK_FRAME_BYTES_MAX;
      this.#outgoing = new Outgoing(this.#options.clock);
      this.#writer.mayRefer = true;
    } else {
      this.#reader.bytesMax = purpose === PURPOSES.join ? LINK_FRAME_BYTES_MAX : FRAME_BYTES_MAX;
    }
  }

  #sendNow(kind: number, payload: Uint8Array): void {
    this.begin(kind).bytes(payload);
    this.end();
    this.flush();
  }

  // -------------------------------------------------------------------------------------------------------------

  #receive(chunk: Buffer): void {
    if (this.#isClosed) return;
    this.#events?.heard?.();
    try {
      this.#reader.push(chunk, this.#take);
      if (this.#pieces.takenBytes - this.#toldBytes >= TAKEN_BYTES_STEP) this.#tellTaken();
    } catch (error) {
      this.refuse(error);
    }
  }

  readonly #take = (kind: number, payload: Buffer): void => {
    if (this.#isClosed) return;
    if (this.#onHandshake !== null) this.#onHandshake(kind, payload);
    else if (this.#events === null || this.#isHeld) this.#early.push({ kind, payload: Buffer.from(payload) });
    else if (kind === LINK_KINDS.version) this.#adoptVersion(new ByteReader(payload).u32());
    else if (kind === LINK_KINDS.piece || kind === LINK_KINDS.taken) this.#takeOfPieces(this.#events, kind, payload);
    else this.#events.message(kind, payload, false);
  };

  #adoptVersion(version: number): void {
    const adopting = this.#options.version?.adopt(version) ?? null;
    if (adopting === null) return;
    const { connection } = this.#options;
    this.#isHeld = true;
    connection.pause();
    void adopting.then(() => {
      this.#isHeld = false;
      if (!this.#isPaused) connection.resume();
      this.#takeEarly();
    });
  }

  #takeOfPieces(events: ChannelEvents, kind: number, payload: Buffer): void {
    if (this.#outgoing === null) throw malformed('this connection knows no pieces');
    events.progressed?.();
    if (kind === LINK_KINDS.taken) {
      this.#outgoing.taken(new ByteReader(payload).u64());
      this.#sendPieces();
      return;
    }
    const onMessage = (whole: number, content: Buffer): void => {
      events.message(whole, content, true);
    };
    this.#pieces.take(payload, onMessage, this.#reader.sumOf(payload));
  }

  #tellTaken(): void {
    if (this.#isClosed) return;
    this.#toldBytes = this.#pieces.takenBytes;
    this.begin(LINK_KINDS.taken).u64(this.#toldBytes);
    this.end();
    this.#sendFrame();
  }

  /** Invalid data from a peer only costs its connection. Other errors are bugs of Kahuna and are rethrown. */
  refuse(error: unknown): void {
    if (!(error instanceof KahunaError)) throw error;
    if (error instanceof HandshakeRefused && !error.isTold && error.refusal !== REFUSALS.other) {
      this.#tellRefusal(error.refusal);
    }
    this.abandon(error);
  }

  #tellRefusal(refusal: Refusal): void {
    const { connection, timers } = this.#options;
    this.#sendNow(LINK_KINDS.refusal, Uint8Array.of(refusal));
    connection.end();
    this.#closeTimer = timers.after(CLOSE_GRACE_MS, () => {
      connection.destroy();
    });
  }

  #closed(error: Error | undefined): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#outgoing = null;
    this.#closedBy = error;
    this.#fail?.(error ?? refused('the other side closed the connection'));
    this.#events?.closed(error);
  }
}
