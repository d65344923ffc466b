/**
 * One client's connection, from its first byte to its end: it passes requests to the dispatcher, and their replies to
 * reply-stream.ts. (Hot path: everything here down to `completed` runs once per command and allocates nothing. Bench:
 * test/server/dispatch-cost.)
 *
 * Waiting. A session stops dispatching for one or more reasons at once (stall.ts), and its input is kept meanwhile
 * (client-input.ts). When the last reason is gone the session resumes at the end of the tick, never from within a
 * completion: the cluster is not re-entered while it completes work.
 *
 * Ending. `isClosed` is the end: nothing is sent or dispatched any more, pending work was cancelled, and completions
 * only free their room in the admission control.
 * `#isEnding` comes before it: no more requests, but the replies owed still leave.
 */
import type { Connection, ConnectionHandler, TimerHandle } from '../../base/platform.ts';
import type { Work } from '../../cluster/work.ts';
import type { Call, TransactionCalls } from '../../commands/framework/call.ts';
import type { Protocol, Reply } from '../../resp/reply.ts';
import { EPHEMERAL_DATABASE } from '../../values/value.ts';
import { ProtocolError, RequestReader } from '../../resp/requests.ts';
import type { Allowance } from '../access/allowance.ts';
import type { Applicant } from '../admission/admission.ts';
import { type CommandEntry, ENTRY } from '../command-entry.ts';
import type { ServerContext } from '../context.ts';
import { CLIENT_BYTES, LINGER_MS } from '../limits.ts';
import { coversKey } from '../own-slots.ts';
import { ClientInput } from './client-input.ts';
import { ClientOutput } from './client-output.ts';
import { reportFailure, reportProtocolError, reportUnreadOutput } from './disconnect-reports.ts';
import { ClusterSlot, SideWork, type ReplySlot } from './pending.ts';
import { PendingCommands } from './pending-commands.ts';
import { ReplyStream } from './reply-stream.ts';
import { GATE, SessionState } from './session-state.ts';
import { STALL, Stalls } from './stall.ts';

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
  isMarked = false;
  /** Null unless it is logged in as a user with limits; `updateAllowance` sets it. */
  allowance: Allowance | null = null;

  readonly #server: SessionServer;
  readonly #input: ClientInput;
  readonly #output: ClientOutput;
  readonly #replies: ReplyStream;
  readonly #pending = new PendingCommands();
  /** The figures last reported to ClientMemory. */
  #toldBytes = 0;
  #toldExpectedBytes = 0;
  readonly #stalls = new Stalls(() => {
    if (!this.#isFeeding && !this.#isClosed) this.context.tickQueue.mark(this);
  });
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
    this.#replies = new ReplyStream(server, {
      output: this.#output,
      window: this.#pending.window,
      stalls: this.#stalls,
      needsTick: () => server.tickQueue.mark(this),
      onBacklog: () => this.checkOutput(server.platform.clock.monotonicMs()),
    });
    const isOpen = server.users.default.isForAll;
    if (!isOpen) this.gate |= GATE.unauthenticated;
    this.#input = new ClientInput(connection, new RequestReader(server.live, isOpen, server.requestNames), (argv) => {
      if (!this.#stalls.has(STALL.thawing)) server.dispatcher.dispatch(this, argv);
      else this.#input.park(argv);
      return this.#stalls.isEmpty && !this.#isEnding;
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

  /** Its socket has ended, or is not read, which would hide its end. */
  get mayHaveLeft(): boolean {
    return this.#input.isReadPaused || this.#isPeerDone;
  }

  /** The time since the client's last bytes if it may have left; otherwise 0. */
  get unheardMs(): number {
    return this.mayHaveLeft ? this.context.platform.clock.monotonicMs() - this.lastActiveMs : 0;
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
    return {
      ...this.#input.sizes,
      'argv-mem': this.#pending.bytes,
      'multi-mem': this.transactionBytes,
      ...this.#replies.sizes,
      'tot-mem': this.heldBytes,
      events: `${this.#input.isReadPaused ? '' : 'r'}${this.connection.bufferedBytes > 0 ? 'w' : ''}`,
    };
  }

  /** Output that the client has not read. */
  get outputBytes(): number {
    return this.#replies.bytes;
  }

  get pendingCount(): number {
    return this.#pending.count;
  }

  get pendingSinceMs(): number {
    return this.#replies.pendingSinceMs;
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

  /** The blocking data command that the session waits for, if any. */
  get blockedWork(): ClusterSlot | null {
    const { blocked } = this.#replies;
    return blocked instanceof ClusterSlot ? blocked : null;
  }

  /** It waits in a blocking command. */
  get isBlocked(): boolean {
    return this.replicaWait !== null || this.blockedWork !== null;
  }

  /** Its next command waits for the end of CLIENT PAUSE or of a switchover. */
  get isHeldByPause(): boolean {
    return this.#stalls.has(STALL.paused);
  }

  /**
   * Cluster clients do not follow Sentinel. No client repeats an open transaction, and the requests that a switchover
   * waits for may need its locks.
   */
  get ignoresSwitchover(): boolean {
    return this.isClusterClient || this.openTransaction !== null;
  }

  /** A request has arrived, and waits for its dispatch for any reason. */
  get hasWaitingRequest(): boolean {
    return this.#input.hasRequests && !this.#input.isEmpty;
  }

  /** True if no command is pending, waiting or blocked: an idle client may be closed. */
  get isQuiet(): boolean {
    return this.#replies.isEmpty && this.#stalls.isEmpty;
  }

  // -------------------------------------------------------------------------------------------------------------
  // From the connection

  onData(chunk: Buffer): void {
    if (this.#isClosed || this.#isEnding) return;
    const { context } = this;
    context.stats.inputBytes += chunk.length;
    this.nowMs = context.platform.clock.monotonicMs();
    this.lastActiveMs = this.nowMs;
    if (context.freezeWatch.isThawing(this.nowMs)) this.holdForThaw();
    // A thaw may close the connection.
    if (!this.isClosed) this.#feed(chunk);
  }

  onDrain(): void {
    this.#output.drained();
    this.unstall(STALL.output);
    this.tellMemory();
  }

  /** `printf 'SET a b' | nc` half-closes: its requests are answered, but a command that would wait ends at once. */
  onEnd(): void {
    this.#isPeerDone = true;
    this.context.freezeWatch.check();
    this.adjustReading();
    this.context.tickQueue.mark(this);
  }

  onClose(error?: Error): void {
    this.#linger?.cancel();
    this.#server.clients.gone(this);
    this.context.freezeWatch.check();
    if (this.#isClosed) return;
    if (error !== undefined)
      this.context.log.debug('a client connection failed', { client: this.id, error: error.message });
    this.#release();
  }

  // -------------------------------------------------------------------------------------------------------------
  // From the dispatcher and from session commands

  /** Answers the command that is being dispatched, now. Returns an upper bound of the reply's size. */
  answer(reply: Reply): number {
    return this.#replies.answer(reply, this.protocol, this.isSilent);
  }

  /** As `answer`, for a data command of a client that has not turned its replies off. */
  answerRead(reply: Reply): number {
    return this.#replies.answerRead(reply, this.protocol);
  }

  /** Reserves the slot of a reply that comes later, by `settleBarrier` or from the cluster. */
  append(slot: ReplySlot): void {
    this.#replies.append(slot);
  }

  /** Reserves the slot of a data command's reply and counts the command against the bounds. */
  appendWork(slot: ClusterSlot): void {
    this.append(slot);
    if (!this.#pending.add(slot, this.context.clientMemory.windowShift)) this.#stalls.add(STALL.pending);
    // The time for which a command blocks says nothing about the load.
    if (slot.isBlocking) this.#stalls.add(STALL.barrier);
    else this.context.admission.started(slot);
  }

  /** Fills the slot of a session command that held back the session's later commands. */
  settleBarrier(slot: ReplySlot, reply: Reply): void {
    this.unstall(STALL.barrier);
    this.#replies.settle(slot, reply);
  }

  /** Called by the cluster through the work, exactly once; never throws. */
  completed(slot: ClusterSlot, reply: Reply): void {
    try {
      const tookMs = this.#server.recorder.record(slot, reply);
      this.#pending.remove(slot, tookMs);
      if (this.#isClosed) this.context.admission.ended(slot);
      else this.context.admission.answered(slot, tookMs, reply);
      if (slot.isBlocking) this.unstall(STALL.barrier);
      this.#server.recorder.recordSizes(slot, reply, this.#replies.settle(slot, reply));
      if (slot.isBlocking) this.context.tracking.unblocked(this);
      if (this.#stalls.has(STALL.pending) && this.#pending.isHalfAnswered(this.context.clientMemory.windowShift))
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
        this.backgroundTrace = work.trace;
        resolve(reply);
      });
      this.#sideWorks.add(work);
      this.context.cluster.submit(work);
    });
  }

  stall(reason: number): void {
    this.#stalls.add(reason);
  }

  unstall(reason: number): void {
    this.#stalls.lift(reason);
  }

  holdForThaw(): void {
    this.#stalls.add(STALL.thawing);
    this.adjustReading();
  }

  /**
   * During a thaw or a switchover, a session that is only slowed down reads ahead too, to see its client leave. A thaw
   * closes it at once if the client may have left, because the router drops unsent writes only during the thaw.
   */
  adjustReading(): void {
    if (this.#isClosed) return;
    const isInSwitchover = this.context.pause.isSwitchingOver && !this.ignoresSwitchover;
    this.#input.adjustReading(this.#stalls.bits, this.keptLeases !== null || isInSwitchover);
    if (this.#stalls.has(STALL.thawing) && this.mayHaveLeft) this.kill();
  }

  /** Keeps the request until the session resumes; then it is dispatched first. */
  park(argv: readonly Buffer[], reason: number): void {
    this.#input.park(argv);
    this.#stalls.add(reason);
  }

  /**
   * Sends a message or a line of MONITOR, after the replies to the client's earlier requests. A blocking command does
   * not delay it.
   */
  push(message: Reply): void {
    if (this.#isClosed || this.#isEnding) return;
    this.#replies.push(message, this.protocol);
  }

  /**
   * Calls `reached` when the replies to the client's earlier requests have been written; never if it leaves before. A
   * blocking command does not delay it.
   */
  afterReplies(reached: () => void): void {
    if (this.#isClosed || this.#isEnding) return;
    this.#replies.afterReplies(reached, this.protocol);
  }

  unansweredReads(): Iterable<ClusterSlot> {
    return this.#replies.unansweredReads();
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
    this.#stalls.remove(STALL.admission);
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

  /**
   * Closes the connection, for example because the client has lost its rights. It gets the replies that are owed, since
   * it may have caused that itself. A blocked client is closed at once, because its wait may never end.
   */
  expel(): void {
    if (this.isBlocked) this.kill();
    else this.endAfterReplies();
  }

  /** Sends the replies that are ready and closes; pending work is cancelled. The server is shutting down. */
  shut(): void {
    if (this.#isClosed) return;
    this.#replies.flush();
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
    reportFailure(this, this.lastEntry?.fullName ?? '', error);
    this.kill();
  }

  /** Called by the housekeeping; closes clients that read their replies too slowly. */
  checkOutput(nowMs: number): void {
    this.#output.forgetPeak(nowMs);
    const bytes = this.outputBytes;
    const limit = this.#output.brokenLimit(bytes, this, nowMs);
    if (limit === null) return;
    reportUnreadOutput(this, bytes, limit);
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
    this.#replies.renewShare();
    if (this.#stalls.isEmpty && !this.#isEnding && this.#input.hasRequests) {
      this.nowMs = this.context.platform.clock.monotonicMs();
      if (!this.context.freezeWatch.isThawing(this.nowMs)) this.#feed(null);
    }
    this.#replies.flush();
    // A client that does not read may still be writing its pipeline.
    if (this.#input.isReadPaused) this.adjustReading();
    // The client may have read the refusal before it sends anything more.
    if ((this.gate & GATE.unbegun) !== 0 && this.#input.isEmpty) {
      this.setUnbegun(null);
    }
    this.tellMemory();
    if (this.#isPeerDone && (!this.#isEnding || this.isBlocked)) this.#endWithPeer();
    if (!this.#isEnding) return this.#stalls.endsWithTick && this.#input.hasRequests;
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
      while (this.#stalls.isEmpty && !this.#isEnding && !this.#isClosed && this.#input.reader.isPaused)
        this.#input.resume();
    } catch (error) {
      this.#refuseInput(error);
    } finally {
      this.#isFeeding = false;
    }
    if (this.#isClosed) return;
    this.adjustReading();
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
    reportProtocolError(this, error);
    if (error.reply === null) {
      this.kill();
      return;
    }
    this.isSilent = false;
    this.answer(error.reply);
    this.endAfterReplies();
  }

  /** After the last request; a command that would block ends now, and one that CLIENT PAUSE holds back does not run. */
  #endWithPeer(): void {
    if (this.isBlocked || this.isMonitor) this.kill();
    else if (this.#stalls.has(STALL.paused)) this.endAfterReplies();
    else if (this.#stalls.isEmpty && !this.#input.hasRequests) this.endAfterReplies();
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
    for (const slot of this.#replies.close()) {
      if (!(slot instanceof ClusterSlot)) continue;
      context.admission.abandoned(slot);
      context.cluster.cancel(slot);
    }
    for (const work of this.#sideWorks) context.cluster.cancel(work);
    this.openTransaction?.rollback();
    this.setOpenTransaction(null);
    void this.keptLeases?.close();
    this.setKeptLeases(null);
    this.#sideWorks.clear();
    this.#input.dropParked();
    this.transaction = null;
    this.watched = [];
    this.tellMemory();
    this.updateAllowance();
    this.#server.clients.remove(this);
  }
}
