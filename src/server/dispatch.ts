/**
 * Routes each request to the cluster or to the session command that answers it. (Hot path: `dispatch`, `record`. A data
 * command of a plain client costs one table lookup, the arity check, one comparison of gates and one Work object.
 * Bench: test/server/dispatch-cost.)
 *
 * The order of the checks is that of Redis (server.c processCommand), because clients see which error comes first:
 * unknown, arity, authentication, no_multi, rights, loading, then queueing inside MULTI, then CLIENT PAUSE. Each reason
 * to leave the fast path is a bit, of the session or of the server, so that the fast path tests one number.
 */
import { assert, mustExist } from '../base/assert.ts';
import { databaseOfCall } from '../commands/framework/ephemeral.ts';
import { lacksFeature, tooEarly } from '../commands/framework/features.ts';
import { CHECKED_FROM_BYTES } from '../commands/framework/request-size.ts';
import { acceptsArguments } from '../commands/framework/spec.ts';
import { asksKeepAlive } from '../commands/locks/keepalive.ts';
import {
  execAbortBecause,
  fail,
  genericError,
  LOADING,
  NOT_ALLOWED_IN_MULTI,
  NO_AUTH,
  NO_SCRIPT,
  onlySubscribeAllowed,
  unknownCommand,
  unknownSubcommand,
  wrongArity,
} from '../resp/errors.ts';
import { errorOf, ErrorReply, QUEUED, ReplyError } from '../resp/reply.ts';
import type { Reply } from '../resp/reply.ts';
import { callOf, hasSender, limitedToRights, refusalOf as accessRefusal } from './access/session-access.ts';
import { isUrgent, needsAdmission, OVERLOADED } from './admission/requests.ts';
import { ANY_SCRIPT, type CommandEntry, ENTRY, type OwnCommand } from './command-entry.ts';
import { type CommandTable, spellingOf } from './command-table.ts';
import type { ServerContext } from './context.ts';
import { ephemeralRefusal, MODE_GATES, modeRefusal } from './mode-refusals.ts';
import { admitOnce } from './once.ts';
import { redirection } from './redirect.ts';
import { SESSION_ARGUMENTS_MAX } from './limits.ts';
import { replyBytes } from './observe/command-log.ts';
import { countLockRequest } from './observe/lock-requests.ts';
import type { Monitors } from './observe/monitor.ts';
import { ensureScript, isScriptKnown, mayWrite, scriptRefusal } from './script-bodies.ts';
import { admitLeaseRequest } from './session/keepalive-admission.ts';
import { KeepAliveWork } from './session/keepalive-work.ts';
import { CallWork, type ClusterSlot, CommandWork, ReplySlot } from './session/pending.ts';
import { ANSWERED_LATER, NO_REPLY } from './session/session-reply.ts';
import type { SessionReply } from './session/session-reply.ts';
import { GATE, type SessionState } from './session/session-state.ts';
import { STALL } from './session/stall.ts';
import type { Session } from './session/session.ts';
import { holdsForVersion } from './version-wait.ts';
import { type Request, unwrapped } from './wrapped-command.ts';

/** Server-wide reasons to leave the fast path; disjoint from GATE. */
const SERVER_GATE = { loading: 256, paused: 512, monitored: 1024 } as const;

/** Runs a command of this node, as session-command.ts describes. */
export type RunOwn = (command: OwnCommand, session: Session, argv: readonly Buffer[]) => SessionReply | Promise<Reply>;

interface DispatcherContext extends ServerContext {
  readonly table: CommandTable;
  readonly monitors: Monitors;
}

export class Dispatcher {
  readonly #run: RunOwn;
  #attached: DispatcherContext | null = null;
  /** Bits of SERVER_GATE. */
  #gate: number = SERVER_GATE.loading;

  constructor(run: RunOwn) {
    this.#run = run;
  }

  /** Called once, when the server that holds this object is complete. */
  attach(context: DispatcherContext): void {
    this.#attached = context;
  }

  #context(): DispatcherContext {
    return mustExist(this.#attached, 'a command is dispatched before the server is built');
  }

  /** Call it when the first client starts MONITOR or the last one stops, and when a pause begins or ends. */
  updateGate(): void {
    const { monitors, pause } = this.#context();
    this.#gate &= SERVER_GATE.loading;
    if (monitors.count > 0) this.#gate |= SERVER_GATE.monitored;
    if (pause.mode !== 'none') this.#gate |= SERVER_GATE.paused;
  }

  /**
   * True until the cluster has been ready once. After that, the cluster answers requests for a partition without a
   * leader.
   */
  get isLoading(): boolean {
    this.maybeEndLoading();
    return (this.#gate & SERVER_GATE.loading) !== 0;
  }

  /** The housekeeping calls this too: a node's first request may come long after its start, during an election. */
  maybeEndLoading(): void {
    if ((this.#gate & SERVER_GATE.loading) !== 0 && this.#context().cluster.isReady) this.#gate &= ~SERVER_GATE.loading;
  }

  dispatch(session: Session, argv: readonly Buffer[]): void {
    const entry = this.#find(session, argv);
    if (entry === null) return;
    if (!acceptsArguments(entry, argv)) {
      this.#reject(session, entry, wrongArity(entry.fullName));
      return;
    }
    if (session.requestBytes >= CHECKED_FROM_BYTES && !this.#acceptsSize(session, entry, argv)) return;
    session.lastEntry = entry;
    let gate = session.gate | this.#gate | (entry.bits & ENTRY.wraps);
    const limited =
      (gate & GATE.restricted) === 0 ? null : limitedToRights(session, { user: session.user, entry, argv });
    if (limited !== null) {
      this.dispatch(session, limited);
      return;
    }
    if (
      (entry.bits & ENTRY.versioned) !== 0 &&
      lacksFeature(this.#context().cluster, (entry.data ?? entry.session)?.featureOf ?? null, argv)
    )
      gate |= ENTRY.versioned;
    if ((entry.bits & ENTRY.lease) !== 0 && asksKeepAlive(entry.spec, argv)) gate |= ENTRY.lease;
    if ((entry.bits & ORDERED) !== 0 && (gate & GATE.multi) === 0 && session.isTooEarly(entry.bits)) {
      session.park(argv, STALL.earlier);
      return;
    }
    if (entry.data !== null && !session.tryEnterClass(databaseOfCall(entry.data, argv, session.database))) {
      session.park(argv, STALL.earlier);
      return;
    }
    if (!this.#context().admission.hasRoom(session.nowMs) && !this.#isAdmitted(session, entry, argv)) return;
    if (gate !== 0 && !this.#passes(session, entry, argv, gate)) return;
    const moved = this.#context().cluster.isDrained ? this.#redirection(session, entry, argv) : null;
    if (moved !== null) {
      this.#reject(session, entry, moved);
      return;
    }
    session.commandCount++;
    if (entry.data === null) {
      this.#runSession(session, entry, argv);
    } else if ((entry.bits & SPECIAL_DATA) === 0) {
      const isPlain = gate === 0 || gate === GATE.tracking;
      if (isPlain && (entry.bits & ENTRY.quickRead) !== 0 && this.#readsAtOnce(session, entry, argv)) return;
      const work = new CommandWork(session, entry, entry.data, argv, 0);
      session.appendWork(work);
      if (gate !== 0) this.feedMonitors(session, entry, argv);
      this.#context().cluster.submit(work);
    } else {
      this.#submitSpecial(session, entry, argv, gate);
    }
  }

  /** False if the request was refused. */
  #acceptsSize(session: Session, entry: CommandEntry, argv: readonly Buffer[]): boolean {
    const request = unwrapped(this.#context().table, { entry, argv });
    const refusal = this.#context().cluster.longSteps.announce(request.entry.spec, request.argv);
    if (refusal !== null) this.#reject(session, entry, refusal);
    return refusal === null;
  }

  /** False if the command was parked or refused. */
  #isAdmitted(session: Session, entry: CommandEntry, argv: readonly Buffer[]): boolean {
    if (!needsAdmission(entry, session.gate)) return true;
    const { admission, settings } = this.#context();
    const verdict = admission.ask(session, isUrgent(entry, argv, settings.values));
    if (verdict === 'refused' && entry.session?.begins === 'KAHUNA.TX') session.setUnbegun('KAHUNA.TX');
    if (verdict === 'refused') this.#reject(session, entry, OVERLOADED);
    else if (verdict !== 'now') session.park(argv, verdict === 'later' ? STALL.admission : STALL.earlier);
    return verdict === 'now';
  }

  #redirection(session: Session, entry: CommandEntry, argv: readonly Buffer[]): ErrorReply | null {
    const request = unwrapped(this.#context().table, { entry, argv });
    return redirection(session, request.entry, request.argv);
  }

  /** True if the read needed no work of its own, because the cluster could answer it synchronously on this node. */
  #readsAtOnce(session: Session, entry: CommandEntry, argv: readonly Buffer[]): boolean {
    const { protocol, isNoTouch, mark } = session;
    const command = mustExist(entry.data, 'a data command has a spec');
    const database = databaseOfCall(command, argv, session.database);
    const reply = this.#context().cluster.answerAtOnce({ command, argv, database, protocol, isNoTouch, mark });
    if (reply === undefined) return false;
    this.#account(session, entry, argv, session.nowMs, reply);
    const { requestBytes } = session;
    if (this.#mayBeLarge(requestBytes, session.answerRead(reply))) this.#recordIfLarge(session, entry, argv, reply);
    return true;
  }

  /** Counts a command that the cluster has answered. Returns how long it took, in ms. */
  record(slot: ClusterSlot, reply: Reply): number {
    const { entry } = slot;
    const tookMs = this.#account(slot.session, entry, slot.argv, slot.startedMs, reply);
    if ((entry.bits & ENTRY.blocking) !== 0)
      countLockRequest(this.#context().cluster.keyspaceStats.locks, entry.spec, reply, slot.isBarrier ? tookMs : null);
    return tookMs;
  }

  /** Follows `record`, once the reply is known to take at most `encodedBytes` on the wire. */
  recordSizes(slot: ClusterSlot, reply: Reply, encodedBytes: number): void {
    if (this.#mayBeLarge(slot.bytes, encodedBytes)) this.#recordIfLarge(slot.session, slot.entry, slot.argv, reply);
  }

  /** Counts a command that ran inside EXEC, without a time of its own. */
  recordInExec(entry: CommandEntry, reply: Reply): void {
    entry.stats.calls++;
    this.#context().stats.commandsProcessed++;
    const error = errorOf(reply);
    if (error === null) return;
    entry.stats.failed++;
    this.#context().stats.recordError(error);
  }

  recordAllInExec(entries: readonly CommandEntry[], replies: readonly Reply[]): void {
    entries.forEach((entry, i) => {
      this.recordInExec(entry, replies[i] ?? null);
    });
  }

  /** Runs a session command inside EXEC, at its position. */
  async runInExec(session: Session, entry: CommandEntry, argv: readonly Buffer[]): Promise<Reply> {
    let reply: SessionReply;
    try {
      reply = await this.#runOwn(session, entry, argv);
    } catch (error) {
      if (!(error instanceof ReplyError)) throw error;
      reply = error.reply;
    }
    const answer = typeof reply === 'symbol' ? null : reply;
    if (answer instanceof ErrorReply) this.#context().audit?.failed(session, entry, answer);
    this.recordInExec(entry, answer);
    return answer;
  }

  /**
   * Shows a command once its reply has a slot in the queue, so that a client of MONITOR gets the reply before the line.
   * A data command is shown before it goes to its leader, so that a script comes before its calls; a session command
   * after it ran, as in Redis (SELECT shows the new database).
   */
  feedMonitors(session: Session, entry: CommandEntry, argv: readonly Buffer[], database = session.database): void {
    const { monitors, platform } = this.#context();
    if (monitors.count === 0 || (entry.bits & ENTRY.unmonitored) !== 0) return;
    monitors.feed(session, entry, argv, { wallMs: platform.clock.wallMs(), database });
  }

  // -------------------------------------------------------------------------------------------------------------

  /** The entry, or null after answering that there is none. */
  #find(session: Session, argv: readonly Buffer[]): CommandEntry | null {
    const name = argv[0];
    assert(name !== undefined, 'a request has a name');
    const entry = this.#context().table.find(name);
    if (entry === undefined) {
      this.#reject(session, null, unknownCommand(argv));
      return null;
    }
    const { subcommands } = entry;
    const second = argv[1];
    if (subcommands === null || second === undefined) return entry;
    const spelling = spellingOf(second);
    const subcommand = subcommands.get(spelling) ?? subcommands.get(spelling.toUpperCase());
    if (subcommand !== undefined) return subcommand;
    this.#reject(session, null, unknownSubcommand(entry.fullName, second));
    return null;
  }

  /** An error before anything ran: it makes an open MULTI fail as a whole. */
  #reject(session: Session, entry: CommandEntry | null, error: ErrorReply): void {
    if (entry !== null) entry.stats.rejected++;
    this.#context().stats.recordError(error);
    session.beginReply();
    if (entry !== null && (entry.bits & ENTRY.exec) !== 0) {
      // An EXEC that is refused discards the transaction and says why (server.c rejectCommand).
      session.setTransaction(null);
      session.watched = [];
      // Clients tell by the first word that they may repeat it.
      session.answer(error === OVERLOADED ? error : execAbortBecause(new ErrorReply(error.text.replace(/^ERR /, ''))));
      return;
    }
    session.transaction?.abort();
    session.tracking?.begin(entry, session.transaction !== null);
    session.answer(error);
  }

  /** False if the command was refused, queued or parked. */
  #passes(session: Session, entry: CommandEntry, argv: readonly Buffer[], gate: number): boolean {
    const { bits, session: own } = entry;
    if ((gate & GATE.ending) !== 0 || session.keptLeases?.closeIfOverdue() === true) return false;
    if ((gate & GATE.rated) !== 0 && session.allowance?.takeToken(session) === false) {
      session.park(argv, STALL.rate);
      return false;
    }
    if ((gate & GATE.unauthenticated) !== 0 && (bits & ENTRY.noAuth) === 0) {
      this.#reject(session, entry, NO_AUTH);
      return false;
    }
    const isInMulti = (gate & GATE.multi) !== 0;
    if (isInMulti && (bits & ENTRY.noMulti) !== 0) {
      this.#reject(session, entry, NOT_ALLOWED_IN_MULTI);
      return false;
    }
    if ((gate & GATE.restricted) !== 0) {
      const denied = accessRefusal(session, entry, argv);
      if (denied !== null) {
        this.#reject(session, entry, denied);
        return false;
      }
    }
    const isSubscribed = (gate & GATE.subscribed) !== 0 && session.protocol === 2;
    if (isSubscribed && own?.runsWhileSubscribed !== true) {
      this.#reject(session, entry, onlySubscribeAllowed(entry.fullName));
      return false;
    }
    if ((bits & ENTRY.loading) === 0 && this.isLoading) {
      if (own?.begins === 'KAHUNA.TX') session.setUnbegun('KAHUNA.TX');
      this.#reject(session, entry, LOADING);
      return false;
    }
    if ((gate & ENTRY.versioned) !== 0) {
      const feature = (entry.data ?? own)?.featureOf?.(argv);
      if (!holdsForVersion(session, argv)) this.#reject(session, entry, tooEarly(entry.spec.name, feature));
      return false;
    }
    if ((gate & SERVER_GATE.paused) !== 0 && this.#isPaused(session, entry, argv)) {
      session.park(argv, STALL.paused);
      return false;
    }
    if (isInMulti && session.transaction?.isPublishing === true && (bits & ENTRY.exec) !== 0) {
      // Like a PUBLISH outside MULTI, it runs after the session's earlier changes.
      if (session.isTooEarly(ENTRY.publishing)) {
        session.park(argv, STALL.earlier);
        return false;
      }
    }
    // The commands after it are queued before it takes effect.
    if (
      isInMulti &&
      own?.databaseOf !== undefined &&
      !session.tryEnterClass(own.databaseOf(argv) ?? session.database)
    ) {
      session.park(argv, STALL.earlier);
      return false;
    }
    const refusal =
      ((gate & MODE_GATES) === 0 ? null : modeRefusal(session, entry, gate)) ??
      ((gate & (GATE.open | GATE.tracking)) === 0 ? null : ephemeralRefusal(session, entry, argv));
    if (refusal !== null) {
      this.#reject(session, entry, refusal);
      return false;
    }
    const request = { entry, argv };
    const queued = (bits & ENTRY.wraps) === 0 ? request : this.#admitOnce(session, request, gate);
    if (queued === null || !this.#admitsLease(session, entry, queued, gate)) return false;
    session.beginReply();
    if (isInMulti && (bits & ENTRY.immediateInMulti) === 0) {
      session.answer(session.transaction?.queue(queued.entry, queued.argv, session.requestBytes) ?? QUEUED);
      return false;
    }
    if ((gate & GATE.tracking) !== 0) {
      session.tracking?.begin(entry, isInMulti);
      this.#context().tracking.command(session, request, (gate & (GATE.open | GATE.asOf)) === 0);
    }
    if ((gate & GATE.open) !== 0 && entry.data !== null) {
      session.commandCount++;
      this.#await(session, entry, argv, this.#runInTransaction(session, entry, argv));
      return false;
    }
    return true;
  }

  /**
   * Checks KAHUNA.ONCE and the command that it wraps, and gives its id to an open MULTI. Returns the request that the
   * MULTI is to queue; null if the command was refused or parked.
   */
  #admitOnce(session: Session, request: Request, gate: number): Request | null {
    const { transaction } = session;
    // Its record is durable.
    if (transaction === null && !session.tryEnterClass(0)) {
      session.park(request.argv, STALL.earlier);
      return null;
    }
    const once = admitOnce(session, this.#context().table, request.argv, gate);
    if (once instanceof ErrorReply) {
      this.#reject(session, request.entry, once);
      return null;
    }
    if (transaction !== null) transaction.once = { id: once.id, ttlMs: once.ttlMs };
    return once.wrapped ?? request;
  }

  /** `request` is that of `entry`, or the one that it wraps. False if the command was refused. */
  #admitsLease(session: Session, entry: CommandEntry, request: Request, gate: number): boolean {
    if ((request.entry.bits & ENTRY.lease) === 0) return true;
    const isAlone = (gate & (GATE.multi | GATE.open | ENTRY.wraps)) === 0;
    const refusal = admitLeaseRequest(session, this.#context().table, request, isAlone);
    if (refusal !== null) this.#reject(session, entry, refusal);
    return refusal === null;
  }

  /** Inside KAHUNA.TX. */
  async #runInTransaction(session: Session, entry: CommandEntry, argv: readonly Buffer[]): Promise<Reply> {
    const { openTransaction, database, protocol, user } = session;
    this.#context().audit?.command(session, { entry, argv });
    if ((entry.bits & ANY_SCRIPT) !== 0 && !isScriptKnown(this.#context(), entry, argv)) {
      const refusal = scriptRefusal(this.#context(), entry, argv);
      if (refusal !== null) return refusal;
      if (!(await ensureScript(this.#context(), entry, argv))) return NO_SCRIPT;
    }
    return openTransaction?.run(callOf(session, { user, entry, argv }, database), protocol) ?? null;
  }

  #isPaused(session: Session, entry: CommandEntry, argv: readonly Buffer[]): boolean {
    const { pause } = this.#context();
    if (pause.mode === 'all') return true;
    // No client repeats an open transaction, and the requests that a switchover waits for may need its locks.
    if (pause.isOnlyForSwitchover && (session.isClusterClient || session.openTransaction !== null)) return false;
    const isWrite = (call: Request): boolean =>
      call.entry.spec.mayReplicate || mayWrite(this.#context(), call.entry, call.argv);
    if ((entry.bits & ENTRY.exec) !== 0) return session.transaction?.queued.some(isWrite) === true;
    if (entry.session?.commits === true) return (session.openTransaction?.status().writes ?? 0) > 0;
    return isWrite({ entry, argv });
  }

  #submitSpecial(session: Session, entry: CommandEntry, argv: readonly Buffer[], gate: number): void {
    this.#context().audit?.command(session, { entry, argv });
    if ((entry.bits & ANY_SCRIPT) !== 0) {
      if (!isScriptKnown(this.#context(), entry, argv)) {
        this.#submitAfterScript(session, entry, argv);
        return;
      }
    }
    const work = this.#specialWork(session, entry, argv, gate);
    session.appendWork(work);
    this.feedMonitors(session, entry, argv);
    this.#context().cluster.submit(work);
  }

  #specialWork(session: Session, entry: CommandEntry, argv: readonly Buffer[], gate: number): ClusterSlot {
    const { data } = entry;
    assert(data !== null, 'only a data command is submitted');
    const waitMs = entry.spec.waitMsOf?.(argv) ?? 0;
    if ((gate & ENTRY.lease) !== 0) return new KeepAliveWork(session, this.#context().table, { entry, argv }, waitMs);
    return (entry.bits & ANY_SCRIPT) !== 0 && hasSender(session, entry)
      ? new CallWork(session, entry, argv, callOf(session, { user: session.user, entry, argv }, session.database))
      : new CommandWork(session, entry, data, argv, waitMs);
  }

  /** The catalogue of scripts must hold the body first; the session's later commands wait meanwhile. */
  #submitAfterScript(session: Session, entry: CommandEntry, argv: readonly Buffer[]): void {
    const { user, database } = session;
    const run = async (): Promise<Reply> => {
      const refusal = scriptRefusal(this.#context(), entry, argv);
      if (refusal !== null) return refusal;
      if (!(await ensureScript(this.#context(), entry, argv))) return NO_SCRIPT;
      // The client may have left meanwhile; then the script need not run.
      return session.isClosed ? null : session.submitInBackground(callOf(session, { user, entry, argv }, database));
    };
    this.#await(session, entry, argv, run());
  }

  #runSession(session: Session, entry: CommandEntry, argv: readonly Buffer[]): void {
    const startedMs = this.#context().platform.clock.monotonicMs();
    let outcome: SessionReply | Promise<Reply>;
    try {
      outcome = this.#runOwn(session, entry, argv);
    } catch (error) {
      if (!(error instanceof ReplyError)) throw error;
      outcome = error.reply;
    }
    if (outcome instanceof Promise) {
      this.#await(session, entry, argv, outcome);
      return;
    }
    const { requestBytes } = session;
    const encodedBytes = typeof outcome === 'symbol' ? 0 : session.answer(outcome);
    this.feedMonitors(session, entry, argv);
    if (outcome === ANSWERED_LATER) return;
    const reply = outcome === NO_REPLY ? null : outcome;
    this.#account(session, entry, argv, startedMs, reply);
    if (this.#mayBeLarge(requestBytes, encodedBytes)) this.#recordIfLarge(session, entry, argv, reply);
  }

  #runOwn(session: Session, entry: CommandEntry, argv: readonly Buffer[]): SessionReply | Promise<Reply> {
    assert(entry.session !== null, 'a session command has a function that runs it');
    this.#context().audit?.command(session, { entry, argv });
    if (argv.length > SESSION_ARGUMENTS_MAX && entry.session.hasOwnLimit !== true) return fail(TOO_MANY_ARGUMENTS);
    return this.#run(entry.session, session, argv);
  }

  /** Reserves the reply's slot and preserves the session order while a session command is in progress. */
  #await(session: Session, entry: CommandEntry, argv: readonly Buffer[], outcome: Promise<Reply>): void {
    const startedMs = this.#context().platform.clock.monotonicMs();
    const slot = new ReplySlot(session);
    session.append(slot);
    if (entry.data !== null) this.feedMonitors(session, entry, argv);
    session.stall(STALL.barrier);
    const settle = (reply: Reply): void => {
      this.#account(session, entry, argv, startedMs, reply);
      this.#recordIfLarge(session, entry, argv, reply);
      session.settleBarrier(slot, reply);
      if (entry.data === null) this.feedMonitors(session, entry, argv);
    };
    const settled = outcome
      .then(settle, (error: unknown) => {
        if (error instanceof ReplyError) settle(error.reply);
        else session.fail(error);
      })
      .catch((error: unknown) => {
        session.fail(error);
      });
    if ((entry.bits & ENTRY.exec) !== 0) this.#context().slowLog.noteExec(settled);
  }

  #account(
    session: SessionState,
    entry: CommandEntry,
    argv: readonly Buffer[],
    startedMs: number,
    reply: Reply,
  ): number {
    const { live, stats, platform } = this.#context();
    const tookMs = platform.clock.monotonicMs() - startedMs;
    const usec = tookMs * 1000;
    const error = typeof reply === 'object' ? errorOf(reply) : null;
    stats.commandsProcessed++;
    entry.stats.recordCall(usec, error !== null);
    if (error !== null) {
      stats.recordError(error);
      this.#context().audit?.failed(session, entry, error);
    }
    if (usec >= live.slowestOrdinaryUsec) this.#recordSlow(session, entry, argv, usec);
    return tookMs;
  }

  /** COMMANDLOG measures the strings of a request or reply, which are never longer than its bytes on the wire. */
  #mayBeLarge(requestBytes: number, encodedBytes: number): boolean {
    const { live } = this.#context();
    return requestBytes >= live.largeRequestBytes || encodedBytes >= live.largeReplyBytes;
  }

  /** Walks the request and the reply, so the hot path asks `#mayBeLarge` first. */
  #recordIfLarge(client: SessionState, entry: CommandEntry, argv: readonly Buffer[], reply: Reply): void {
    const { live } = this.#context();
    let sentBytes = 0;
    for (const word of argv) sentBytes += word.length;
    const receivedBytes = replyBytes(reply);
    if (sentBytes < live.largeRequestBytes && receivedBytes < live.largeReplyBytes) return;
    // The pages of one backup would fill a whole log.
    if (entry.session?.takesLong === 'working') return;
    const { platform, settings, largeRequestLog, largeReplyLog } = this.#context();
    const command = { wallSeconds: Math.floor(platform.clock.wallMs() / 1000), entry, argv, client };
    if (sentBytes >= live.largeRequestBytes) {
      largeRequestLog.record({ ...command, amount: sentBytes }, settings.values['commandlog-large-request-max-len']);
    }
    if (receivedBytes >= live.largeReplyBytes) {
      largeReplyLog.record({ ...command, amount: receivedBytes }, settings.values['commandlog-large-reply-max-len']);
    }
  }

  #recordSlow(session: SessionState, entry: CommandEntry, argv: readonly Buffer[], tookUsec: number): void {
    // The pages of one backup would fill the whole slow log.
    if (entry.session?.takesLong === 'working') return;
    // The wait of a blocking command is no slowness, and this node cannot tell it from the rest.
    const mayWait = (entry.spec.waitMsOf?.(argv) ?? 0) > 0;
    const usec = mayWait ? 0 : tookUsec;
    const { live, platform, slowLog, latency } = this.#context();
    const wallSeconds = Math.floor(platform.clock.wallMs() / 1000);
    const isLogged = live.slowLogUsec >= 0 && usec >= live.slowLogUsec;
    const command = { wallSeconds, amount: usec, entry, argv, client: session };
    if (isLogged && mayWait) slowLog.recordWoken(command, live.slowLogLengthMax);
    else if (isLogged) slowLog.record(command, live.slowLogLengthMax);
    if (live.latencyThresholdMs > 0 && usec >= live.latencyThresholdMs * 1000) {
      latency.record('command', usec / 1000, wallSeconds);
    }
  }
}

const ORDERED = ENTRY.afterEarlier | ENTRY.publishing;
const SPECIAL_DATA = ENTRY.blocking | ENTRY.audited | ANY_SCRIPT;

const TOO_MANY_ARGUMENTS = genericError(`too many arguments for this command (at most ${SESSION_ARGUMENTS_MAX})`);
