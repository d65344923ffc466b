/**
 * Sends the replies of one client in request order, and stalls its requests while it has too much output. (Hot path:
 * `answer`, or `append` and `settle`, run once per command. Bench: test/server/dispatch-cost.)
 *
 * A reply that is ready while nothing is pending goes straight into the output (client-output.ts). Otherwise
 * it waits in its slot until every earlier one is done (reply-queue.ts). Output leaves once per tick of the event loop
 * (tick-queue.ts).
 */
import { assert } from '../../base/assert.ts';
import { compactReply, encodeReply } from '../../resp/encode.ts';
import { EncodedReply, type Protocol, type Reply, bulkBytes } from '../../resp/reply.ts';
import { ENTRY } from '../command-entry.ts';
import type { ServerContext } from '../context.ts';
import { ANSWER_BYTES_MIN, EARLY_FLUSH_BYTES, OUTPUT_UNAUTHENTICATED_BYTES } from '../limits.ts';
import type { ClientOutput } from './client-output.ts';
import { ClusterSlot, Mark, ReplySlot } from './pending.ts';
import { ReplyQueue } from './reply-queue.ts';
import type { ReplyWindow } from './reply-window.ts';
import { STALL, type Stalls } from './stall.ts';

/** The size of a reply that has not been encoded. */
const UNKNOWN_BYTES = Number.POSITIVE_INFINITY;

type StreamContext = Pick<ServerContext, 'clientMemory' | 'tickQueue'>;

interface StreamParts {
  readonly output: ClientOutput;
  readonly window: ReplyWindow;
  readonly stalls: Stalls;
  /** Asks for `renewShare` and `flush` at the end of this tick. */
  readonly needsTick: () => void;
  /** The client has left enough output unread that a limit may apply. */
  readonly onBacklog: () => void;
}

export class ReplyStream {
  readonly #context: StreamContext;
  readonly #output: ClientOutput;
  readonly #window: ReplyWindow;
  readonly #stalls: Stalls;
  readonly #needsTick: () => void;
  readonly #onBacklog: () => void;
  readonly #queue = new ReplyQueue();
  /** Replies since the end of the last tick; those of this node itself count for more (`#countAnswer`). */
  #tickBytes = 0;
  #isClosed = false;

  constructor(context: StreamContext, parts: StreamParts) {
    this.#context = context;
    this.#output = parts.output;
    this.#window = parts.window;
    this.#stalls = parts.stalls;
    this.#needsTick = parts.needsTick;
    this.#onBacklog = parts.onBacklog;
  }

  /** True if no reply is owed. */
  get isEmpty(): boolean {
    return this.#queue.isEmpty;
  }

  /** Output that the client has not read. */
  get bytes(): number {
    return this.#output.bytes + this.#queue.waitingBytes;
  }

  /** The fields of CLIENT LIST. */
  get sizes(): Readonly<Record<string, number>> {
    const { rbs, rbp, obl, sent } = this.#output.sizes;
    return {
      rbs,
      rbp,
      obl,
      // The bytes that were sent and not read count as one piece.
      oll: this.#queue.waitingCount + (sent > 0 ? 1 : 0),
      omem: sent + this.#queue.waitingBytes,
    };
  }

  /** When the oldest unanswered request was dispatched, if the cluster has it; otherwise Infinity. */
  get pendingSinceMs(): number {
    const { first } = this.#queue;
    return first instanceof ClusterSlot ? first.startedMs : Number.POSITIVE_INFINITY;
  }

  /** The slot of the blocking command whose reply is owed, if any. */
  get blocked(): ReplySlot | null {
    const { last } = this.#queue;
    return last?.isBlocking === true && !last.isDone ? last : null;
  }

  *unansweredReads(): Generator<ClusterSlot, void, undefined> {
    for (const slot of this.#queue.slots()) {
      if (slot instanceof ClusterSlot && (slot.entry.bits & ENTRY.tracked) !== 0) yield slot;
    }
  }

  /** Answers the latest request. Returns an upper bound of the reply's size. */
  answer(reply: Reply, protocol: Protocol, isSilent: boolean): number {
    if (this.#isClosed) return UNKNOWN_BYTES;
    if (!this.#queue.isEmpty) {
      const slot = new ReplySlot(protocol, isSilent);
      this.append(slot);
      const kept = slot.isSilent ? null : compactReply(reply, slot.protocol);
      this.settle(slot, kept);
      const keptBytes = bulkBytes(kept);
      this.#countAnswer(keptBytes);
      return slot.isSilent ? UNKNOWN_BYTES : keptBytes;
    }
    if (isSilent) {
      this.#countAnswer(0);
      return UNKNOWN_BYTES;
    }
    const bytes = this.#write(reply, protocol);
    this.#countAnswer(bytes);
    this.#needsTick();
    return bytes;
  }

  /** As `answer`, for a data command: its reply counts like one that comes later. */
  answerRead(reply: Reply, protocol: Protocol): number {
    if (!this.#queue.isEmpty) return this.answer(reply, protocol, false);
    const bytes = this.#write(reply, protocol);
    this.#tickBytes += ANSWER_BYTES_MIN;
    this.#answered(1, bytes);
    return bytes;
  }

  /** Returns the size of the encoded reply. */
  #write(reply: Reply, protocol: Protocol): number {
    const { buffer } = this.#output;
    const before = buffer.byteLength;
    buffer.write(reply, protocol);
    return buffer.byteLength - before;
  }

  #countAnswer(bytes: number): void {
    this.#tickBytes += bytes + ANSWER_BYTES_MIN;
    if (!this.#context.tickQueue.isShareUsed(this.#tickBytes)) return;
    this.#stalls.add(STALL.tick);
    this.#needsTick();
  }

  append(slot: ReplySlot): void {
    this.#queue.append(slot);
  }

  /**
   * Fills a slot and sends what is in order. Called exactly once per slot. Returns an upper bound of the
   * reply's size.
   */
  settle(slot: ReplySlot, reply: Reply): number {
    assert(!slot.isDone, 'a reply slot was filled twice');
    slot.isDone = true;
    slot.reply = reply;
    if (this.#isClosed) return UNKNOWN_BYTES;
    if (this.#queue.filled(slot)) {
      const bytes = this.#drain();
      return slot.isSilent ? UNKNOWN_BYTES : bytes;
    }
    if (this.#queue.waitingBytes > EARLY_FLUSH_BYTES) {
      if (this.#queue.waitingBytes > this.#context.clientMemory.outputStallBytes) this.#stalls.add(STALL.output);
      this.#needsTick();
    }
    return UNKNOWN_BYTES;
  }

  /** Sends a message that answers no request. */
  push(message: Reply, protocol: Protocol): void {
    if (!this.#queue.isEmpty) {
      this.#insert(
        new ReplySlot(protocol, false),
        message instanceof EncodedReply ? message : new EncodedReply(encodeReply(message, protocol)),
      );
      return;
    }
    const { buffer } = this.#output;
    buffer.write(message, protocol);
    if (buffer.byteLength > EARLY_FLUSH_BYTES) this.flush();
    this.#needsTick();
  }

  /**
   * Puts something that is ready behind the replies to earlier requests, but before the reply to a blocking command.
   */
  #insert(slot: ReplySlot, reply: Reply): void {
    if (this.blocked === null) this.append(slot);
    else this.#queue.insertBeforeLast(slot);
    this.settle(slot, reply);
  }

  /** Calls `reached` at the position that a message would get now. */
  afterReplies(reached: () => void, protocol: Protocol): void {
    if (this.#queue.isEmpty) reached();
    else this.#insert(new Mark(protocol, reached), null);
  }

  /** Gives the client a new share of output for the next tick. */
  renewShare(): void {
    this.#tickBytes = 0;
    this.#stalls.remove(STALL.tick);
  }

  /** Moves the replies that are in order into the output, and returns their encoded size. */
  #drain(): number {
    const output = this.#output.buffer;
    const before = output.byteLength;
    const count = this.#queue.drain(output);
    if (this.#queue.isEmpty) this.#stalls.lift(STALL.earlier);
    const bytes = output.byteLength - before;
    this.#answered(count, bytes);
    return bytes;
  }

  /** The replies to `count` data commands are in the output, and take `bytes` there. */
  #answered(count: number, bytes: number): void {
    const output = this.#output.buffer;
    this.#window.answered(count, bytes);
    this.#tickBytes += bytes;
    if (this.#context.tickQueue.isShareUsed(this.#tickBytes)) this.#stalls.add(STALL.tick);
    if (output.byteLength > EARLY_FLUSH_BYTES) this.flush();
    else if (output.byteLength > this.#context.clientMemory.outputStallBytes) this.#stalls.add(STALL.output);
    this.#needsTick();
  }

  flush(): void {
    if (this.#output.isEmpty) return;
    const left = this.#output.flush();
    const { outputStallBytes } = this.#context.clientMemory;
    if (left > outputStallBytes) this.#stalls.add(STALL.output);
    else if (this.#queue.waitingBytes <= outputStallBytes) this.#stalls.lift(STALL.output);
    if (left > OUTPUT_UNAUTHENTICATED_BYTES) this.#onBacklog();
  }

  /** Drops all replies, also later ones. Returns the slots whose replies were not ready. */
  close(): readonly ReplySlot[] {
    this.#isClosed = true;
    this.#output.drop();
    return this.#queue.clear();
  }
}
