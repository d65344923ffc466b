/**
 * Finds the command of each request, and decides whether it runs, waits, is queued by MULTI or is refused. (Hot path:
 * `dispatch`. A data command of a plain client costs one table lookup, the arity check and one comparison of gates.
 * Bench: test/server/dispatch-cost.)
 *
 * Each reason to leave the fast path is a bit, of the session, the server or the command, so that the fast path tests one
 * number, the gate. KAHUNA.ONCE is unwrapped first, so that its command passes the same checks as it would alone.
 */
import { assert } from '../base/assert.ts';
import { databaseOfCall } from '../commands/framework/ephemeral.ts';
import { CHECKED_FROM_BYTES } from '../commands/framework/request-size.ts';
import { acceptsArguments } from '../commands/framework/spec.ts';
import { hasTooManyResources, RESOURCES_MAX } from '../commands/locks/arguments.ts';
import { tooManyResources } from '../commands/locks/errors.ts';
import { lockKeysOf } from '../commands/locks/lock-keys.ts';
import { isDeclaredRenewal } from '../commands/locks/renewals.ts';
import { execAbortBecause, unknownCommand, unknownSubcommand, wrongArity } from '../resp/errors.ts';
import { ErrorReply, QUEUED } from '../resp/reply.ts';
import { limitedToRights } from './access/session-access.ts';
import { needsAdmission, OVERLOADED } from './admission/requests.ts';
import { type CommandEntry, ENTRY } from './command-entry.ts';
import type { CommandExecutor } from './command-executor.ts';
import { spellingOf } from './command-table.ts';
import type { ServerContext } from './context.ts';
import { readOnce } from './once.ts';
import { redirection } from './redirect.ts';
import type { RequestChecks, SentRequest } from './request-checks.ts';
import { GATE } from './session/session-state.ts';
import { STALL } from './session/stall.ts';
import type { Session } from './session/session.ts';
import { wrappedAt } from './wrapped-command.ts';

const ORDERED = ENTRY.afterEarlier | ENTRY.publishing;

export class Dispatcher {
  readonly #context: ServerContext;
  readonly #checks: RequestChecks;
  readonly #executor: CommandExecutor;

  constructor(context: ServerContext, checks: RequestChecks, executor: CommandExecutor) {
    this.#context = context;
    this.#checks = checks;
    this.#executor = executor;
  }

  dispatch(session: Session, argv: readonly Buffer[]): void {
    const entry = this.#find(session, argv);
    if (entry === null) return;
    const refusal = acceptsArguments(entry, argv) ? this.#admit(session, entry, argv) : wrongArity(entry.fullName);
    if (refusal !== null) this.#reject(session, entry, argv, refusal);
  }

  /** The entry, or null after answering that there is none. */
  #find(session: Session, argv: readonly Buffer[]): CommandEntry | null {
    const name = argv[0];
    assert(name !== undefined, 'a request has a name');
    const entry = this.#context.table.find(name);
    if (entry === undefined) {
      this.#reject(session, null, argv, unknownCommand(argv));
      return null;
    }
    const { subcommands } = entry;
    const second = argv[1];
    if (subcommands === null || second === undefined) return entry;
    const spelling = spellingOf(second);
    const subcommand = subcommands.get(spelling) ?? subcommands.get(spelling.toUpperCase());
    if (subcommand !== undefined) return subcommand;
    this.#reject(session, null, argv, unknownSubcommand(entry.fullName, second));
    return null;
  }

  /** Runs, queues or parks the request, or returns the error that refuses it. */
  #admit(session: Session, entry: CommandEntry, argv: readonly Buffer[]): ErrorReply | null {
    const { admission, cluster, settings, table } = this.#context;
    const once = (entry.bits & ENTRY.wraps) === 0 ? null : readOnce(table, argv);
    const command = once?.wrapped?.entry ?? entry;
    const commandArgv = once?.wrapped?.argv ?? argv;
    if (hasTooManyResources(command.spec, commandArgv)) return tooManyResources(RESOURCES_MAX);
    if (session.requestBytes >= CHECKED_FROM_BYTES) {
      const tooLarge = cluster.longSteps.announce(command.spec, commandArgv);
      if (tooLarge !== null) return tooLarge;
    }
    session.lastEntry = entry;
    const gate = this.#checks.gateOf(session, entry, argv);
    if ((gate & GATE.restricted) !== 0) {
      const limited = limitedToRights(session, { user: session.user, entry, argv });
      if (limited !== null) return this.#admit(session, entry, limited);
    }
    if (!tryEnterOrder(session, entry, argv)) {
      session.park(argv, STALL.earlier);
      return null;
    }
    const bytes = session.requestBytes + (session.transaction?.memoryBytes ?? 0);
    if (!admission.hasRoom(session.nowMs, bytes) && needsAdmission(entry, session.gate)) {
      const isUrgent =
        command.data !== null && isDeclaredRenewal(command.data, commandArgv, lockKeysOf(settings.values));
      const verdict = admission.ask(session, isUrgent, bytes);
      if (verdict === 'refused') {
        if (entry.session?.begins === 'KAHUNA.TX') session.setUnbegun('KAHUNA.TX');
        return OVERLOADED;
      }
      if (verdict !== 'now') {
        session.park(argv, verdict === 'later' ? STALL.admission : STALL.earlier);
        return null;
      }
    }
    if (gate !== 0 && !this.#passesGate(session, { entry, argv, once }, gate)) return null;
    const moved = cluster.isDrained ? redirection(session, command, commandArgv) : null;
    if (moved === null) this.#executor.execute(session, entry, argv, gate);
    return moved;
  }

  /** False if the request was refused or parked, or has become part of a transaction. */
  #passesGate(session: Session, request: SentRequest, gate: number): boolean {
    const { entry, argv, once } = request;
    const command = once?.wrapped ?? request;
    const objection = this.#checks.objection(session, request, command, gate);
    if (objection !== null) {
      if (objection !== 'held') this.#reject(session, entry, argv, objection);
      return false;
    }
    session.beginReply();
    const { transaction } = session;
    const isInMulti = (gate & GATE.multi) !== 0;
    if (isInMulti && (entry.bits & ENTRY.immediateInMulti) === 0) {
      if (once !== null && transaction !== null) transaction.once = { id: once.id, ttlMs: once.ttlMs };
      session.answer(transaction?.queue(command.entry, command.argv, session.requestBytes) ?? QUEUED);
      return false;
    }
    if ((gate & GATE.tracking) !== 0) {
      session.tracking?.begin(entry, isInMulti);
      this.#context.tracking.command(session, request, (gate & (GATE.open | GATE.asOf)) === 0);
    }
    if ((gate & GATE.open) === 0 || entry.data === null) return true;
    this.#executor.executeInTransaction(session, entry, argv);
    return false;
  }

  /** An error before anything ran: it makes an open MULTI fail as a whole, and that of a fence ends KAHUNA.TX. */
  #reject(session: Session, entry: CommandEntry | null, argv: readonly Buffer[], error: ErrorReply): void {
    if (entry !== null) entry.stats.rejected++;
    this.#context.stats.recordError(error);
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
    if (session.openTransaction !== null && entry !== null) {
      const command =
        (entry.bits & ENTRY.wraps) === 0 ? entry : this.#context.table.resolve(argv.slice(wrappedAt(argv)));
      if (command?.data?.isFence === true) session.openTransaction.rollback(error);
    }
    session.tracking?.begin(entry, session.transaction !== null);
    session.answer(error);
  }
}

/** False if the request must wait for the replies to the session's earlier ones. */
function tryEnterOrder(session: Session, { bits, data }: CommandEntry, argv: readonly Buffer[]): boolean {
  if (data !== null) return session.tryEnterClass(databaseOfCall(data, argv, session.database));
  // The record of KAHUNA.ONCE is durable, and so must be its command.
  if ((bits & ENTRY.wraps) !== 0) return session.tryEnterClass(0);
  return (bits & ORDERED) === 0 || (session.gate & GATE.multi) !== 0 || !session.isTooEarly(bits);
}
