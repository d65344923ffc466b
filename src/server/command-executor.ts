/**
 * Runs the requests that the dispatcher has admitted: it submits a data command to the cluster, and calls the function
 * of a session command. (Hot path: `execute` allocates one Work object for a data command. Bench:
 * test/server/dispatch-cost.)
 */
import { assert, mustExist } from '../base/assert.ts';
import { databaseOfCall } from '../commands/framework/ephemeral.ts';
import { fail, genericError, NO_SCRIPT } from '../resp/errors.ts';
import { ErrorReply, ReplyError } from '../resp/reply.ts';
import type { Reply } from '../resp/reply.ts';
import { callOf, hasSender, refusalInExec } from './access/session-access.ts';
import { ANY_SCRIPT, type CommandEntry, ENTRY, type OwnCommand } from './command-entry.ts';
import type { ServerContext } from './context.ts';
import type { CommandRecorder } from './observe/command-recorder.ts';
import { SESSION_ARGUMENTS_MAX } from './limits.ts';
import { ensureScript, lacksScript, scriptRefusal } from './scripts/script-bodies.ts';
import { KeepAliveWork } from './session/keepalive-work.ts';
import { type ClusterSlot, CommandWork, ReplySlot, RewrittenWork } from './session/pending.ts';
import { ANSWERED_LATER, NO_REPLY } from './session/session-reply.ts';
import type { SessionReply } from './session/session-reply.ts';
import { GATE } from './session/session-state.ts';
import { STALL } from './session/stall.ts';
import type { Session } from './session/session.ts';

const SPECIAL_DATA = ENTRY.blocking | ENTRY.audited | ANY_SCRIPT;

const TOO_MANY_ARGUMENTS = genericError(`too many arguments for this command (at most ${SESSION_ARGUMENTS_MAX})`);

/** Runs a command of this node, as session-command.ts describes. */
type RunOwn = (command: OwnCommand, session: Session, argv: readonly Buffer[]) => SessionReply | Promise<Reply>;

export class CommandExecutor {
  readonly #context: ServerContext;
  readonly #recorder: CommandRecorder;
  readonly #run: RunOwn;

  constructor(context: ServerContext, recorder: CommandRecorder, run: RunOwn) {
    this.#context = context;
    this.#recorder = recorder;
    this.#run = run;
  }

  /** `gate` has the reasons for which the request has left the fast path. */
  execute(session: Session, entry: CommandEntry, argv: readonly Buffer[], gate: number): void {
    if (entry.data === null) {
      this.#runSession(session, entry, argv);
    } else if ((entry.bits & SPECIAL_DATA) === 0 && (gate & ENTRY.lease) === 0) {
      const isPlain = gate === 0 || gate === GATE.tracking;
      if (isPlain && (entry.bits & ENTRY.quickRead) !== 0 && this.#readsAtOnce(session, entry, argv)) return;
      const work = new CommandWork(session, entry, entry.data, argv, 0);
      session.appendWork(work);
      if (gate !== 0) this.#recorder.feedMonitors(session, entry, argv);
      this.#context.cluster.submit(work);
    } else {
      this.#submitSpecial(session, entry, argv, gate);
    }
  }

  /** Runs a data command inside KAHUNA.TX. */
  executeInTransaction(session: Session, entry: CommandEntry, argv: readonly Buffer[]): void {
    this.#await(session, entry, argv, this.#runInTransaction(session, entry, argv));
  }

  /** Runs a session command inside EXEC, at its position. The user's rights may have changed since EXEC began. */
  async runInExec(session: Session, entry: CommandEntry, argv: readonly Buffer[]): Promise<Reply> {
    const refusal = refusalInExec(session, { user: session.user, entry, argv });
    let reply: SessionReply;
    try {
      reply = refusal ?? (await this.#runOwn(session, entry, argv));
    } catch (error) {
      if (!(error instanceof ReplyError)) throw error;
      reply = error.reply;
    }
    const answer = typeof reply === 'symbol' ? null : reply;
    if (answer instanceof ErrorReply && refusal === null) this.#context.audit?.failed(session, entry, answer);
    this.#recorder.recordInExec(entry, answer);
    return answer;
  }

  /** True if the read needed no work of its own, because the cluster could answer it synchronously on this node. */
  #readsAtOnce(session: Session, entry: CommandEntry, argv: readonly Buffer[]): boolean {
    const { protocol, isNoTouch, mark } = session;
    const command = mustExist(entry.data, 'a data command has a spec');
    const database = databaseOfCall(command, argv, session.database, this.#context.cluster);
    const reply = this.#context.cluster.answerAtOnce({ command, argv, database, protocol, isNoTouch, mark });
    if (reply === undefined) return false;
    this.#recorder.recordCall(session, entry, argv, session.nowMs, reply);
    const { requestBytes } = session;
    if (this.#recorder.mayBeLarge(requestBytes, session.answerRead(reply)))
      this.#recorder.recordIfLarge(session, entry, argv, reply);
    return true;
  }

  async #runInTransaction(session: Session, entry: CommandEntry, argv: readonly Buffer[]): Promise<Reply> {
    const { openTransaction, database, protocol, user } = session;
    this.#context.audit?.command(session, { entry, argv });
    if (lacksScript(this.#context, entry, argv)) {
      const refusal = scriptRefusal(this.#context, entry, argv);
      if (refusal !== null) return refusal;
      if (!(await ensureScript(this.#context, entry, argv))) return NO_SCRIPT;
    }
    return openTransaction?.run(callOf(session, { user, entry, argv }, database), protocol) ?? null;
  }

  #submitSpecial(session: Session, entry: CommandEntry, argv: readonly Buffer[], gate: number): void {
    this.#context.audit?.command(session, { entry, argv });
    if (lacksScript(this.#context, entry, argv)) {
      this.#submitAfterScript(session, entry, argv);
      return;
    }
    const work = this.#specialWork(session, entry, argv, gate);
    session.appendWork(work);
    this.#recorder.feedMonitors(session, entry, argv);
    this.#context.cluster.submit(work);
  }

  #specialWork(session: Session, entry: CommandEntry, argv: readonly Buffer[], gate: number): ClusterSlot {
    const { data } = entry;
    assert(data !== null, 'only a data command is submitted');
    const waitMs = entry.spec.waitMsOf?.(argv) ?? 0;
    if ((gate & ENTRY.lease) !== 0) return new KeepAliveWork(session, { entry, argv }, waitMs);
    return (entry.bits & ANY_SCRIPT) !== 0 && hasSender(session, entry)
      ? new RewrittenWork(session, entry, argv, callOf(session, { user: session.user, entry, argv }, session.database))
      : new CommandWork(session, entry, data, argv, waitMs);
  }

  /** The catalogue of scripts must hold the body first; the session's later commands wait meanwhile. */
  #submitAfterScript(session: Session, entry: CommandEntry, argv: readonly Buffer[]): void {
    const { user, database } = session;
    const run = async (): Promise<Reply> => {
      const refusal = scriptRefusal(this.#context, entry, argv);
      if (refusal !== null) return refusal;
      if (!(await ensureScript(this.#context, entry, argv))) return NO_SCRIPT;
      // The client may have left meanwhile; then the script need not run.
      return session.isClosed ? null : session.submitInBackground(callOf(session, { user, entry, argv }, database));
    };
    this.#await(session, entry, argv, run());
  }

  #runSession(session: Session, entry: CommandEntry, argv: readonly Buffer[]): void {
    const startedMs = this.#context.platform.clock.monotonicMs();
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
    this.#recorder.feedMonitors(session, entry, argv);
    if (outcome === ANSWERED_LATER) return;
    const reply = outcome === NO_REPLY ? null : outcome;
    this.#recorder.recordCall(session, entry, argv, startedMs, reply);
    if (this.#recorder.mayBeLarge(requestBytes, encodedBytes))
      this.#recorder.recordIfLarge(session, entry, argv, reply);
  }

  #runOwn(session: Session, entry: CommandEntry, argv: readonly Buffer[]): SessionReply | Promise<Reply> {
    assert(entry.session !== null, 'a session command has a function that runs it');
    this.#context.audit?.command(session, { entry, argv });
    if (argv.length > SESSION_ARGUMENTS_MAX && entry.session.hasOwnLimit !== true) return fail(TOO_MANY_ARGUMENTS);
    return this.#run(entry.session, session, argv);
  }

  /** Reserves the reply's slot and preserves the session order while a session command is in progress. */
  #await(session: Session, entry: CommandEntry, argv: readonly Buffer[], outcome: Promise<Reply>): void {
    const startedMs = this.#context.platform.clock.monotonicMs();
    // WAIT, WAITAOF and KAHUNA.WATCH set `replicaWait` before their first `await`. Inside EXEC they run after this
    // point, so no message overtakes the transaction's reads.
    const slot = new ReplySlot(session.protocol, session.isSilent, session.replicaWait !== null);
    session.append(slot);
    if (entry.data !== null) this.#recorder.feedMonitors(session, entry, argv);
    session.stall(STALL.barrier);
    const { openTransaction } = session;
    session.backgroundTrace = undefined;
    const settle = (reply: Reply): void => {
      const trace = openTransaction?.trace ?? session.backgroundTrace;
      this.#recorder.recordCall(session, entry, argv, startedMs, reply, trace);
      this.#recorder.recordIfLarge(session, entry, argv, reply);
      session.settleBarrier(slot, reply);
      if (entry.data === null) this.#recorder.feedMonitors(session, entry, argv);
    };
    const settled = outcome
      .then(settle, (error: unknown) => {
        if (error instanceof ReplyError) settle(error.reply);
        else session.fail(error);
      })
      .catch((error: unknown) => {
        session.fail(error);
      });
    if ((entry.bits & ENTRY.exec) !== 0) this.#context.slowLog.noteExec(settled);
  }
}
