/**
 * The slots of a session's unanswered requests: one for each reply, queued in request order. (Hot path: one object per
 * command. A slot is at once the queue's link, the `Work` and its `Call`, so that a data command costs a single
 * allocation between the parser and the cluster. Bench: test/server/dispatch-cost.)
 *
 * A slot is filled once, in any order; replies leave from the head only.
 */
import { mustExist } from '../../base/assert.ts';
import type { Timestamp } from '../../base/ids.ts';
import type { PartitionDescription } from '../../cluster/status.ts';
import type { Work, WriteMark } from '../../cluster/work.ts';
import { decodedReply } from '../../cluster/requests/decoded-reply.ts';
import type { Call, TransactionCalls } from '../../commands/framework/call.ts';
import type { DataCommand } from '../../commands/framework/spec.ts';
import { databaseOfCall } from '../../commands/framework/ephemeral.ts';
import { guardSpec } from '../../commands/once/once.ts';
import { execAbortBecause, UNBLOCKED } from '../../resp/errors.ts';
import { EncodedReply, errorOf, NULL_ARRAY } from '../../resp/reply.ts';
import type { Protocol, Reply } from '../../resp/reply.ts';
import type { Admitted, Tally } from '../admission/admission.ts';
import type { CommandEntry } from '../command-entry.ts';
import { partitionsForCommand } from '../own-slots.ts';
import type { SessionState } from './session-state.ts';

/** The session as its slots use it. */
export interface SlotSession extends SessionState {
  /** Monotonic ms when the request arrived. */
  readonly nowMs: number;
  readonly commandTimeoutMs: number;
  /** Size on the wire of the request being dispatched. */
  readonly requestBytes: number;
  completed(slot: ClusterSlot, reply: Reply): void;
}

/** Counts the commands of an EXEC once they are answered. */
export interface ExecCounter {
  recordAllInExec(entries: readonly CommandEntry[], replies: readonly Reply[]): void;
}

/** One reply to come. Only the reply stream of its session changes it. */
export class ReplySlot {
  /** The session's protocol when the command was dispatched: HELLO in a pipeline changes only later replies. */
  readonly protocol: Protocol;
  /** CLIENT REPLY OFF or SKIP was in force: the reply is dropped. */
  readonly isSilent: boolean;
  /** The command may block. The session's later commands wait for it, but messages do not. */
  readonly isBlocking: boolean;
  next: ReplySlot | null = null;
  isDone = false;
  /** Meaningful once isDone. */
  reply: Reply = null;

  constructor(protocol: Protocol, isSilent: boolean, isBlocking = false) {
    this.protocol = protocol;
    this.isSilent = isSilent;
    this.isBlocking = isBlocking;
  }
}

/** Not a reply: it marks a position between replies. */
export class Mark extends ReplySlot {
  /** The replies before it have been written. Must not write or settle anything itself. */
  readonly reached: () => void;

  constructor(protocol: Protocol, reached: () => void) {
    super(protocol, true);
    this.reached = reached;
  }
}

/** A command whose reply comes from the cluster. */
export abstract class ClusterSlot extends ReplySlot implements Work, Admitted {
  readonly session: SlotSession;
  readonly entry: CommandEntry;
  /** The whole request; argv[0] is the name as the client wrote it. */
  readonly argv: readonly Buffer[];
  /** Monotonic ms of dispatch. */
  readonly startedMs: number;
  deadlineMs: number;
  /** Size on the wire of the request and of the commands that its EXEC queued; counts against PENDING_BYTES_MAX. */
  readonly bytes: number;
  readonly isNoTouch: boolean;
  readonly asOf: Timestamp;
  tally: Tally | null = null;
  trace: Work['trace'] = undefined;

  constructor(session: SlotSession, entry: CommandEntry, argv: readonly Buffer[], waitMs: number, heldBytes = 0) {
    super(session.protocol, session.isSilent, waitMs > 0);
    this.session = session;
    this.entry = entry;
    this.argv = argv;
    this.startedMs = session.nowMs;
    this.deadlineMs = session.nowMs + session.commandTimeoutMs + waitMs;
    this.bytes = session.requestBytes + heldBytes;
    this.isNoTouch = session.isNoTouch;
    this.asOf = session.asOf;
  }

  abstract get call(): Call | null;
  abstract get transaction(): TransactionCalls | null;

  /** The cluster notes the session's last acknowledged write in it, for WAIT. */
  get mark(): WriteMark {
    return this.session.mark;
  }

  complete(reply: Reply): void {
    this.session.completed(this, reply);
  }

  /** Calls `instead` if the command's wait is interrupted with an error. It may pass another reply to `complete`. */
  ifUnblocked(instead: (complete: (reply: Reply) => void) => void): void {
    const complete = this.complete.bind(this);
    this.complete = (reply) => {
      if (errorOf(reply)?.text === UNBLOCKED.text) instead(complete);
      else complete(reply);
    };
  }
}

/** One data command, evaluated at a leader. */
export class CommandWork extends ClusterSlot implements Call {
  readonly command: DataCommand;
  readonly database: number;

  /** `waitMs` is how long the command itself may wait (blocking commands), 0 for all others; Infinity is legal. */
  constructor(
    session: SlotSession,
    entry: CommandEntry,
    command: DataCommand,
    argv: readonly Buffer[],
    waitMs: number,
  ) {
    super(session, entry, argv, waitMs);
    this.command = command;
    this.database = databaseOfCall(command, argv, session.database, session.context.cluster);
  }

  get call(): Call {
    return this;
  }

  get transaction(): null {
    return null;
  }

  get partitions(): readonly PartitionDescription[] | null {
    return partitionsForCommand(this.session, this.command, this.argv);
  }
}

/**
 * A data command whose call differs from what the client has sent, or KAHUNA.ONCE with one command: a transaction that
 * is answered with the reply of that command.
 */
export class RewrittenWork extends ClusterSlot {
  readonly call: Call | null;
  readonly transaction: TransactionCalls | null;

  constructor(session: SlotSession, entry: CommandEntry, argv: readonly Buffer[], what: Call | TransactionCalls) {
    super(session, entry, argv, 0);
    this.call = 'calls' in what ? null : what;
    this.transaction = 'calls' in what ? what : null;
  }
}

/** A MULTI/EXEC of data commands only. */
export class TransactionWork extends ClusterSlot {
  readonly transaction: TransactionCalls;
  /** The entries of the calls, in the same order. */
  readonly #entries: readonly CommandEntry[];
  readonly #counter: ExecCounter;

  constructor(
    session: SlotSession,
    entry: CommandEntry,
    argv: readonly Buffer[],
    what: TransactionCalls & {
      readonly entries: readonly CommandEntry[];
      readonly counter: ExecCounter;
      readonly bytes: number;
    },
  ) {
    super(session, entry, argv, 0, what.bytes);
    this.transaction = { calls: what.calls, watched: what.watched };
    this.#entries = what.entries;
    this.#counter = what.counter;
  }

  get call(): null {
    return null;
  }

  override complete(reply: Reply): void {
    if (Array.isArray(reply)) this.#counter.recordAllInExec(this.#entries, reply);
    else if (reply instanceof EncodedReply && reply.bytes[0] === ARRAY)
      this.#counter.recordAllInExec(this.#entries, []);
    // A watched key has changed: Redis replies with a null array.
    this.session.completed(this, isNull(reply) ? NULL_ARRAY : asExecRefusal(this.transaction, reply));
  }
}

/**
 * Redis checks for a busy script and for missing replicas before it runs EXEC, and says that it has discarded it. With
 * KAHUNA.ONCE the error stays as it is: an earlier attempt may have been applied, and clients tell by its first word.
 */
export function asExecRefusal({ calls }: TransactionCalls, reply: Reply): Reply {
  if (calls[0]?.command === guardSpec) return reply;
  const error = errorOf(reply);
  return error !== null && /^(BUSY|NOREPLICAS) /.test(error.text) ? execAbortBecause(error) : reply;
}

const ARRAY = 0x2a;
/** `_` of RESP3; the null bulk string of RESP2 is the only reply of five bytes that begins with `$-`. */
const RESP3_NULL = 0x5f;

function isNull(reply: Reply): boolean {
  if (!(reply instanceof EncodedReply)) return reply === null;
  const { bytes } = reply;
  return bytes[0] === RESP3_NULL || (bytes[0] === 0x24 && bytes[1] === 0x2d);
}

/** Work on behalf of a session command (WATCH, EXEC with session commands in it): its reply goes to the command. */
export class SideWork implements Work {
  readonly call: Call | null;
  readonly transaction: TransactionCalls | null;
  readonly protocol: Protocol;
  deadlineMs: number;
  readonly mark: WriteMark;
  readonly isNoTouch: boolean;
  readonly asOf: Timestamp;
  trace: Work['trace'] = undefined;
  #done: ((reply: Reply) => void) | null;

  constructor(
    session: SlotSession,
    { what, protocol }: { readonly what: Call | TransactionCalls; readonly protocol: Protocol },
    done: (reply: Reply) => void,
  ) {
    this.call = 'calls' in what ? null : what;
    this.transaction = 'calls' in what ? what : null;
    this.protocol = protocol;
    this.deadlineMs = session.context.platform.clock.monotonicMs() + session.commandTimeoutMs;
    this.mark = session.mark;
    this.isNoTouch = session.isNoTouch;
    this.asOf = session.asOf;
    this.#done = done;
  }

  complete(reply: Reply): void {
    const done = mustExist(this.#done, 'a work was completed twice');
    this.#done = null;
    done(decodedReply(reply));
  }
}
