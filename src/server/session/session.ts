/**
 * One client: bytes in, requests to the dispatcher, replies out in request order. (Hot path: everything here down to
 * `completed` runs once per command and allocates nothing. Bench: test/server/dispatch-cost.)
 *
 * Replies. A reply that is ready while nothing is pending goes straight into the output (client-output.ts). Otherwise
 * it waits in its slot until every earlier one is done (reply-queue.ts). Output leaves once per tick of the event loop
 * (tick-queue.ts).
 *
 * Waiting. A session stops dispatching for one or more reasons at once (stall.ts), and its input is kept meanwhile
 * (client-input.ts). When the last reason is gone the session resumes at the end of the tick, never from within a
 * completion: the cluster is not re-entered while it completes work.
 *
 * Ending. `isClosed` is the end: nothing is sent or dispatched any more, pending work was cancelled, and completions
 * only free their room in the admission control.
 * `#isEnding` comes before it: no more requests, but the replies owed still leave.
 */
import { assert } from '../../base/assert.ts';
import type { Connection, ConnectionHandler, TimerHandle } from '../../base/platform.ts';
import type { Call, Work } from '../../cluster/work.ts';
import { compactReply, encodeReply } from '../../resp/encode.ts';
import { EncodedReply, type Protocol, type Reply, bulkBytes } from '../../resp/reply.ts';
import { EPHEMERAL_DATABASE } from '../../values/value.ts';
import { ProtocolError, RequestReader } from '../../resp/requests.ts';
import type { Allowance } from '../access/allowance.ts';
import type { Applicant } from '../admission/admission.ts';
import { type CommandEntry, ENTRY } from '../command-entry.ts';
import type { ServerContext } from '../context.ts';
import {
  ANSWER_BYTES_MIN,
  CLIENT_BYTES,
  EARLY_FLUSH_BYTES,
  LINGER_MS,
  OUTPUT_UNAUTHENTICATED_BYTES,
} from '../limits.ts';
import { coversKey } from '../own-slots.ts';
import { ClientInput } from './client-input.ts';
import { ClientOutput } from './client-output.ts';
import { ClusterSlot, Mark, SideWork, ReplySlot } from './pending.ts';
import type { TransactionCalls } from './pending.ts';
import { PendingCommands } from './pending-commands.ts';
import { ReplyQueue } from './reply-queue.ts';
import { GATE, SessionState } from './session-state.ts';
import { STALL } from './stall.ts';

/** The size of a reply that has not been encoded. */
const UNKNOWN_BYTES = Number.POSITIVE_INFINITY;

/** The server as a session calls it. */
export interface SessionServer extends ServerContext {
  readonly dispatcher: {
    dispatch(session: Session, argv: readonly Buffer[]): void;
  };
  readonly recorder: {
    /** Counts a command that the cluster has answered. */
    record(slot: ClusterSlot, reply: Reply): number;
    recordSizes(slot: ClusterSlot, reply: Reply, encodedBytes: number): void;
  };
  readonly clients: {
    /** The session handles nothing more. */
    remove(session: Session): void;
    /** Its connection is gone. */
    gone(session: Session): void;
  };
}

export class Session extends SessionState implements ConnectionHandler, Applicant {
  readonly id: number;
  readonly connectedAtMs: number;
  /** Monotonic ms when the bytes being handled arrived, or the session resumed. */
  nowMs: number;
  /** Monotonic ms of the last bytes received. */
  lastActiveMs: number;
  lastEntry: CommandEntry | null = null;
  commandCount = 0;
  isMarked = false;
  /** Null unless it is logged in as a user with limits; `updateAllowance` sets it. */
  allowance: Allowance | null = null;

  readonly #server: SessionServer;
  readonly #input: ClientInput;
  readonly #output: ClientOutput;
  readonly #replies = new ReplyQueue();
  readonly #pending = new PendingCommands();
  /** The figures last reported to ClientMemory. */
  #toldBytes = 0;
  #toldExpectedBytes = 0;
  #stall = 0;
  /** Replies since the end of the last tick; those of this node itself count for more (`#countAnswer`). */
  #tickBytes = 0;
  /** To be called once more after the reply to the blocking read. */
  readonly #behindBlocked: (() => void)[] = [];
  /** The storage class of its last data command. */
  #wasEphemeral = false;
  #isFeeding = false;
  /** The client sends nothing more. */
  #isPeerDone = false;
  #isEnding = false;
  #isClosed = false;
  readonly #sideWorks = new Set<Work>();
  /** Ends a connection whose client does not read the last replies. */
  #linger: TimerHandle | null = null;

  constructor(server: SessionServer, connection: Connection, id: number) {
    super(server, connection);
    this.id = id;
    this.#server = server;
    this.nowMs = server.platform.clock.monotonicMs();
    this.connectedAtMs = this.nowMs;
    this.lastActiveMs = this.nowMs;
    this.#output = new ClientOutput(server, connection);
    const isOpen = server.users.default.isForAll;
    if (!isOpen) this.gate |= GATE.unauthenticated;
    this.#input = new ClientInput(connection, new RequestReader(server.live, isOpen, server.requestNames), (argv) => {
      if ((this.#stall & STALL.thawing) === 0) server.dispatcher.dispatch(this, argv);
      else this.#input.park(argv);
      return this.#stall === 0 && !this.#isEnding;
    });
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  hearsEventsOf(key: string): boolean {
    return coversKey(this, key);
  }

  get commandTimeoutMs(): number {
    return this.context.live.commandTimeoutMs;
  }

  /** Bytes on the wire of the request being dispatched. */
  get requestBytes(): number {
    return this.#input.reader.requestBytes;
  }

  /** Unhandled input. */
  get inputBytes(): number {
    return this.#input.reader.bufferedBytes;
  }

  /** Everything that the node holds for the client. */
  get heldBytes(): number {
    return (
      CLIENT_BYTES +
      this.#input.reader.heldBytes +
      this.#pending.heldBytes +
      this.transactionBytes +
      this.outputBytes +
      (this.subscriptions?.memoryBytes ?? 0) +
      (this.tracking?.memoryBytes ?? 0)
    );
  }

  /** The sizes that CLIENT LIST shows, under its names. */
  get bufferSizes(): Readonly<Record<string, number | string>> {
    const { rbs, rbp, obl, sent } = this.#output.sizes;
    return {
      ...this.#input.sizes,
      'argv-mem': this.#pending.bytes,
      'multi-mem': this.transactionBytes,
      rbs,
      rbp,
      obl,
      // The bytes that were sent and not read count as one piece.
      oll: this.#replies.waitingCount + (sent > 0 ? 1 : 0),
      omem: sent + this.#replies.waitingBytes,
      'tot-mem': this.heldBytes,
      events: `${this.#input.isReadPaused ? '' : 'r'}${sent > 0 ? 'w' : ''}`,
    };
  }

  /** Output that the client has not read. */
  get outputBytes(): number {
    return this.#output.bytes + this.#replies.waitingBytes;
  }

  get pendingCount(): number {
    return this.#pending.count;
  }

  get pendingSinceMs(): number {
    const { first } = this.#replies;
    return first instanceof ClusterSlot ? first.startedMs : Number.POSITIVE_INFINITY;
  }

  get hasOnlyOneRequest(): boolean {
    return this.#replies.isEmpty && !this.#input.isPipeline;
  }

  get hasUnanswered(): boolean {
    return !this.#replies.isEmpty;
  }

  /** A command with these bits of ENTRY must wait until earlier ones are answered. */
  isTooEarly(bits: number): boolean {
    if (this.#replies.isEmpty) return false;
    return (bits & ENTRY.afterEarlier) !== 0 || this.#pending.count > this.publishing;
  }

  /**
   * False if a command for this database must wait: earlier ones are of the other class, and it could overtake them.
   */
  tryEnterClass(database: number): boolean {
    const isEphemeral = database === EPHEMERAL_DATABASE;
    if (isEphemeral !== this.#wasEphemeral && !this.#replies.isEmpty) return false;
    this.#wasEphemeral = isEphemeral;
    return true;
  }

  /** The blocking command that the session waits for, if any. */
  get blockedWork(): ClusterSlot | null {
    const { last } = this.#replies;
    return last instanceof ClusterSlot && last.isBarrier && !last.isDone ? last : null;
  }

  /** It waits in a blocking command. */
  get isBlocked(): boolean {
    return this.replicaWait !== null || this.blockedWork !== null;
  }

  /** Its next command waits for the end of CLIENT PAUSE. */
  get isHeldByPause(): boolean {
    return (this.#stall & STALL.paused) !== 0;
  }

  /** True if no command is pending, waiting or blocked: an idle client may be closed. */
  get isQuiet(): boolean {
    return this.#replies.isEmpty && this.#stall === 0;
  }

  // -------------------------------------------------------------------------------------------------------------
  // From the connection

  onData(chunk: Buffer): void {
    if (this.#isClosed || this.#isEnding) return;
    const { context } = this;
    context.stats.inputBytes += chunk.length;
    this.nowMs = context.platform.clock.monotonicMs();
    this.lastActiveMs = this.nowMs;
    if (context.freezeWatch.isThawing(this.nowMs)) {
      // The end of a long freeze closes connections.
      if (this.isClosed) return;
      this.#stall |= STALL.thawing;
    }
    this.#feed(chunk);
  }

  onDrain(): void {
    this.#output.drained();
    this.unstall(STALL.output);
    this.tellMemory();
  }

  /** `printf 'SET a b' | nc` half-closes: its requests are answered, but a command that would wait ends at once. */
  onEnd(): void {
    const { freezeWatch, platform, tickQueue } = this.context;
    this.#isPeerDone = true;
    if (freezeWatch.isThawing(platform.clock.monotonicMs())) this.kill();
    else tickQueue.mark(this);
  }

  onClose(error?: Error): void {
    this.#linger?.cancel();
    this.#server.clients.gone(this);
    if (this.#isClosed) return;
    if (error !== undefined)
      this.context.log.debug('a client connection failed', { client: this.id, error: error.message });
    this.#release();
  }

  // -------------------------------------------------------------------------------------------------------------
  // From the dispatcher and from session commands

  /** Answers the command that is being dispatched, now. Returns an upper bound of the reply's size. */
  answer(reply: Reply): number {
    if (this.#isClosed) return UNKNOWN_BYTES;
    if (!this.#replies.isEmpty) {
      const slot = new ReplySlot(this);
      this.append(slot);
      const kept = slot.isSilent ? null : compactReply(reply, slot.protocol);
      this.settle(slot, kept);
      const keptBytes = bulkBytes(kept);
      this.#countAnswer(keptBytes);
      return slot.isSilent ? UNKNOWN_BYTES : keptBytes;
    }
    if (this.isSilent) {
      this.#countAnswer(0);
      return UNKNOWN_BYTES;
    }
    const bytes = this.#write(reply);
    this.#countAnswer(bytes);
    this.context.tickQueue.mark(this);
    return bytes;
  }

  /** As `answer`, for a data command: its reply counts like one that comes later. */
  answerRead(reply: Reply): number {
    if (!this.#replies.isEmpty) return this.answer(reply);
    const bytes = this.#write(reply);
    this.#tickBytes += ANSWER_BYTES_MIN;
    this.#answered(1, bytes);
    return bytes;
  }

  /** Returns the size of the encoded reply. */
  #write(reply: Reply): number {
    const { buffer } = this.#output;
    const before = buffer.byteLength;
    buffer.write(reply, this.protocol);
    return buffer.byteLength - before;
  }

  #countAnswer(bytes: number): void {
    this.#tickBytes += bytes + ANSWER_BYTES_MIN;
    if (!this.context.tickQueue.isShareUsed(this.#tickBytes)) return;
    this.#stall |= STALL.tick;
    this.context.tickQueue.mark(this);
  }

  /** Reserves the slot of a reply that comes later, by `settle` or from the cluster. */
  append(slot: ReplySlot): void {
    this.#replies.append(slot);
  }

  /** Reserves the slot of a data command's reply and counts the command against the bounds. */
  appendWork(slot: ClusterSlot): void {
    this.append(slot);
    if (!this.#pending.add(slot, this.context.clientMemory.windowShift)) this.#stall |= STALL.pending;
    // The time for which a command blocks says nothing about the load.
    if (slot.isBarrier) this.#stall |= STALL.barrier;
    else this.context.admission.started(slot);
  }

  /**
   * Fills a slot of this session and sends what is in order. Called exactly once per slot. Returns an upper bound of the
   * reply's size.
   */
  settle(slot: ReplySlot, reply: Reply): number {
    assert(!slot.isDone, 'a reply slot was filled twice');
    slot.isDone = true;
    slot.reply = reply;
    if (this.#isClosed) return UNKNOWN_BYTES;
    if (this.#replies.filled(slot)) {
      const bytes = this.#drain();
      return slot.isSilent ? UNKNOWN_BYTES : bytes;
    }
    if (this.#replies.waitingBytes > EARLY_FLUSH_BYTES) {
      if (this.#replies.waitingBytes > this.context.clientMemory.outputStallBytes) this.#stall |= STALL.output;
      this.context.tickQueue.mark(this);
    }
    return UNKNOWN_BYTES;
  }

  /** As `settle`, for a session command that held back the session's later commands. */
  settleBarrier(slot: ReplySlot, reply: Reply): void {
    this.unstall(STALL.barrier);
    this.settle(slot, reply);
  }

  /** Called by the cluster through the work, exactly once; never throws. */
  completed(slot: ClusterSlot, reply: Reply): void {
    try {
      const tookMs = this.#server.recorder.record(slot, reply);
      this.#pending.remove(slot, tookMs);
      if (this.#isClosed) this.context.admission.ended(slot);
      else this.context.admission.answered(slot, tookMs);
      if (slot.isBarrier) this.unstall(STALL.barrier);
      this.#server.recorder.recordSizes(slot, reply, this.settle(slot, reply));
      if (slot.isBarrier) for (const reached of this.#behindBlocked.splice(0)) this.afterReplies(reached);
      if ((this.#stall & STALL.pending) !== 0 && this.#pending.isHalfAnswered(this.context.clientMemory.windowShift))
        this.unstall(STALL.pending);
    } catch (error) {
      this.fail(error);
    }
  }

  /**
   * Submits work on behalf of a session command; cancelled if the client leaves. The replies are encoded in `protocol`.
   */
  submitInBackground(what: Call | TransactionCalls, protocol: Protocol = this.protocol): Promise<Reply> {
    return new Promise((resolve) => {
      const work = new SideWork(this, { what, protocol }, (reply) => {
        this.#sideWorks.delete(work);
        resolve(reply);
      });
      this.#sideWorks.add(work);
      this.context.cluster.submit(work);
    });
  }

  stall(reason: number): void {
    this.#stall |= reason;
  }

  unstall(reason: number): void {
    if ((this.#stall & reason) === 0) return;
    this.#stall &= ~reason;
    // Other sessions will have been served by the end of this tick, so this session must be called again then.
    if ((this.#stall & ~STALL.tick) === 0 && !this.#isFeeding && !this.#isClosed) this.context.tickQueue.mark(this);
  }

  /** Keeps the request until the session resumes; then it is dispatched first. */
  park(argv: readonly Buffer[], reason: number): void {
    this.#input.park(argv);
    this.#stall |= reason;
  }

  /**
   * Sends a message or a line of MONITOR, after the replies to the client's earlier requests. A blocking command does
   * not delay it.
   */
  push(message: Reply): void {
    if (this.#isClosed || this.#isEnding) return;
    if (!this.#replies.isEmpty) {
      this.#insert(
        new ReplySlot(this, false),
        message instanceof EncodedReply ? message : new EncodedReply(encodeReply(message, this.protocol)),
      );
      return;
    }
    const { buffer } = this.#output;
    buffer.write(message, this.protocol);
    if (buffer.byteLength > EARLY_FLUSH_BYTES) this.#flush();
    this.context.tickQueue.mark(this);
  }

  /**
   * Puts something that is ready behind the replies to earlier requests, but before the reply to a blocking command.
   */
  #insert(slot: ReplySlot, reply: Reply): void {
    if (this.blockedWork === null) this.append(slot);
    else this.#replies.insertBeforeLast(slot);
    this.settle(slot, reply);
  }

  /**
   * Calls `reached` when the replies to the client's earlier requests have been written; never if it leaves before. If
   * a read blocks (XREAD), calls it once before and once after its reply.
   */
  afterReplies(reached: () => void): void {
    if (this.#isClosed || this.#isEnding) return;
    if (this.#replies.isEmpty) {
      reached();
      return;
    }
    const bits = this.blockedWork?.entry.bits ?? 0;
    if ((bits & ENTRY.tracked) !== 0) this.#behindBlocked.push(reached);
    this.#insert(new Mark(this, reached), null);
  }

  *unansweredReads(): Generator<ClusterSlot, void, undefined> {
    for (const slot of this.#replies.slots()) {
      if (slot instanceof ClusterSlot && (slot.entry.bits & ENTRY.tracked) !== 0) yield slot;
    }
  }

  override setAuthenticated(isAuthenticated: boolean): void {
    super.setAuthenticated(isAuthenticated);
    this.#input.reader.setAuthenticated(isAuthenticated);
    this.updateAllowance();
  }

  /** Counts the session against the present limits of its present user. */
  updateAllowance(): void {
    const allowance = this.isAuthenticated && !this.#isClosed ? this.context.allowances.of(this.user) : null;
    if (allowance === this.allowance) return;
    this.allowance?.leave(this);
    this.allowance = allowance;
    allowance?.hold(this, this.#toldBytes);
    this.gate &= ~GATE.rated;
    if (allowance !== null && allowance.limit.commandsPerSecond > 0) this.gate |= GATE.rated;
    this.unstall(STALL.rate);
  }

  takeTurn(): void {
    this.#stall &= ~STALL.admission;
    if (this.endOfTick()) this.context.tickQueue.mark(this);
  }

  tokenArrived(): void {
    this.unstall(STALL.rate);
  }

  override setUnbegun(unbegun: SessionState['unbegun']): void {
    super.setUnbegun(unbegun);
    if (unbegun !== null) this.context.tickQueue.mark(this);
  }

  /** Handles no further request, sends the replies that are owed, then closes. */
  endAfterReplies(): void {
    if (this.#isEnding || this.#isClosed) return;
    this.#isEnding = true;
    this.gate |= GATE.ending;
    this.context.tickQueue.mark(this);
  }

  /** Sends the replies that are ready and closes; pending work is cancelled. The server is shutting down. */
  shut(): void {
    if (this.#isClosed) return;
    this.#flush();
    this.#end();
  }

  /** Closes at once: replies that are owed are not sent. */
  kill(): void {
    if (this.#isClosed) return;
    this.#release();
    this.connection.destroy();
  }

  /** An error that no client can cause ends the connection, and only the connection. */
  fail(error: unknown): void {
    if (this.#isClosed) return;
    this.context.stats.sessionFailures++;
    this.context.log.error('a session failed and was closed', {
      client: this.id,
      command: this.lastEntry?.fullName ?? '',
      error: error instanceof Error ? (error.stack ?? error.message) : String(error),
    });
    this.kill();
  }

  /** Called by the housekeeping; closes clients that read their replies too slowly. */
  checkOutput(nowMs: number): void {
    this.#output.forgetPeak(nowMs);
    const bytes = this.outputBytes;
    const limit = this.#output.brokenLimit(bytes, this, nowMs);
    if (limit === null) return;
    this.context.stats.outputLimitDisconnects++;
    this.context.log.warn('a client was closed: it does not read its replies', {
      client: this.id,
      address: this.connection.remoteAddress,
      outputBytes: bytes,
      limit,
    });
    this.kill();
  }

  // -------------------------------------------------------------------------------------------------------------
  // End of turn

  /**
   * Sends the replies that are owed, and continues after a wait. True if the session may continue again, because
   * sending has ended the wait.
   */
  endOfTick(): boolean {
    try {
      return this.#endOfTick();
    } catch (error) {
      this.fail(error);
      return false;
    }
  }

  #endOfTick(): boolean {
    if (this.#isClosed) return false;
    this.#tickBytes = 0;
    this.#stall &= ~STALL.tick;
    if (this.#stall === 0 && !this.#isEnding && this.#input.hasRequests) {
      this.nowMs = this.context.platform.clock.monotonicMs();
      this.#feed(null);
    }
    this.#flush();
    // A client that does not read may still be writing its pipeline.
    if (this.#input.isReadPaused) this.#input.adjustReading(this.#stall);
    // The client may have read the refusal before it sends anything more.
    if ((this.gate & GATE.unbegun) !== 0 && this.#input.isEmpty) {
      this.setUnbegun(null);
    }
    this.tellMemory();
    if (this.#isPeerDone && !this.#isEnding) this.#endWithPeer();
    if (!this.#isEnding) return (this.#stall & ~STALL.tick) === 0 && this.#input.hasRequests;
    if (this.#replies.isEmpty) this.#end();
    return false;
  }

  // -------------------------------------------------------------------------------------------------------------

  /** Hands bytes to the reader; null = go on with what it has. */
  #feed(chunk: Buffer | null): void {
    this.#isFeeding = true;
    try {
      if (chunk === null) this.#input.resume();
      else this.#input.push(chunk);
      // A stall may have been lifted by a completion within the same call.
      while (this.#stall === 0 && !this.#isEnding && !this.#isClosed && this.#input.reader.isPaused)
        this.#input.resume();
    } catch (error) {
      this.#refuseInput(error);
    } finally {
      this.#isFeeding = false;
    }
    if (this.#isClosed) return;
    this.#input.adjustReading(this.#stall);
    this.tellMemory();
  }

  /** Cheap enough for each chunk of input and each tick, not for each command. */
  tellMemory(): void {
    const held = this.#isClosed ? 0 : this.heldBytes;
    const expected = this.#isClosed ? 0 : this.#pending.expectedBytes;
    const more = held - this.#toldBytes;
    const moreExpected = expected - this.#toldExpectedBytes;
    if (more === 0 && moreExpected === 0) return;
    this.#toldBytes = held;
    this.#toldExpectedBytes = expected;
    this.context.clientMemory.change(more, moreExpected);
    this.allowance?.hold(this, held);
  }

  #refuseInput(error: unknown): void {
    if (!(error instanceof ProtocolError)) {
      this.fail(error);
      return;
    }
    const { context } = this;
    context.stats.protocolErrors++;
    context.log.info('a client was closed: protocol error', {
      client: this.id,
      address: this.connection.remoteAddress,
      code: error.code,
      error: error.message,
    });
    if (error.reply === null) {
      this.kill();
      return;
    }
    context.stats.recordError(error.reply);
    this.isSilent = false;
    this.answer(error.reply);
    this.endAfterReplies();
  }

  /** Moves the replies that are in order into the output, and returns their encoded size. */
  #drain(): number {
    const output = this.#output.buffer;
    const before = output.byteLength;
    const count = this.#replies.drain(output);
    if (this.#replies.isEmpty) this.unstall(STALL.earlier);
    const bytes = output.byteLength - before;
    this.#answered(count, bytes);
    return bytes;
  }

  /** The replies to `count` data commands are in the output, and take `bytes` there. */
  #answered(count: number, bytes: number): void {
    const output = this.#output.buffer;
    this.#pending.window.answered(count, bytes);
    this.#tickBytes += bytes;
    if (this.context.tickQueue.isShareUsed(this.#tickBytes)) this.#stall |= STALL.tick;
    if (output.byteLength > EARLY_FLUSH_BYTES) this.#flush();
    else if (output.byteLength > this.context.clientMemory.outputStallBytes) this.#stall |= STALL.output;
    this.context.tickQueue.mark(this);
  }

  #flush(): void {
    if (this.#output.isEmpty) return;
    const left = this.#output.flush();
    const { outputStallBytes } = this.context.clientMemory;
    if (left > outputStallBytes) this.#stall |= STALL.output;
    else if (this.#replies.waitingBytes <= outputStallBytes) this.unstall(STALL.output);
    if (left > OUTPUT_UNAUTHENTICATED_BYTES) this.checkOutput(this.context.platform.clock.monotonicMs());
  }

  /** After the last request; a command that would block ends now, and one that CLIENT PAUSE holds back does not run. */
  #endWithPeer(): void {
    if (this.isBlocked || this.isMonitor) this.kill();
    else if ((this.#stall & STALL.paused) !== 0) this.endAfterReplies();
    else if (this.#stall === 0 && !this.#input.hasRequests) this.endAfterReplies();
  }

  #end(): void {
    if (this.#isClosed) return;
    this.#release();
    this.connection.end();
    this.#linger = this.context.platform.timers.after(LINGER_MS, () => {
      this.connection.destroy();
    });
  }

  /** Removes the session from all registries and budgets, and cancels pending work. */
  #release(): void {
    this.#isClosed = true;
    this.#isEnding = true;
    const { context } = this;
    context.admission.forget(this);
    for (const slot of this.#replies.clear()) {
      if (!(slot instanceof ClusterSlot)) continue;
      context.admission.abandoned(slot);
      context.cluster.cancel(slot);
    }
    for (const work of this.#sideWorks) context.cluster.cancel(work);
    this.openTransaction?.rollback();
    this.setOpenTransaction(null);
    this.setKeptLeases(null);
    this.#sideWorks.clear();
    this.#input.dropParked();
    this.#output.drop();
    this.transaction = null;
    this.watched = [];
    this.tellMemory();
    this.updateAllowance();
    this.#server.clients.remove(this);
  }
}
