/**
 * KAHUNA.ONCE at the client's node: checks a request, and builds the guard that names its record.
 * commands/once/once.ts describes the mechanism.
 */
import { createHash } from 'node:crypto';
import { mustExist } from '../base/assert.ts';
import { encode } from '../base/schema.ts';
import { mustIntegerIn } from '../commands/framework/args.ts';
import type { Call } from '../commands/framework/call.ts';
import { databaseOfCall } from '../commands/framework/ephemeral.ts';
import { acceptsArguments, type DataCommand } from '../commands/framework/spec.ts';
import { ONCE_REQUEST } from '../commands/once/once.ts';
import { RECORD_TTL_MS_MAX, recordKey } from '../commands/once/record.ts';
import { AS_OF_READ_ONLY, fail, notEphemeral, unknownCommand, unknownSubcommand, wrongArity } from '../resp/errors.ts';
import { ErrorReply, ReplyError } from '../resp/reply.ts';
import { EPHEMERAL_DATABASE } from '../values/value.ts';
import { textAt } from './arguments.ts';
import { type CommandEntry, ENTRY } from './command-entry.ts';
import type { CommandTable } from './command-table.ts';
import { ONCE_ID_BYTES_MAX, ONCE_TTL_DEFAULT_MS } from './limits.ts';
import type { OnceId, QueuedCommand } from './session/queued-transaction.ts';
import type { Session } from './session/session.ts';
import { type Request, wrappedAt } from './wrapped-command.ts';

const ONCE_NEEDS_COMMAND = new ErrorReply('ERR KAHUNA.ONCE needs a command outside MULTI');
const ONCE_TWICE = new ErrorReply('ERR KAHUNA.ONCE covers the whole transaction, and can occur only once in it');
const ONCE_IN_TRANSACTION = new ErrorReply('ERR KAHUNA.ONCE takes only KAHUNA.TX COMMIT while a transaction is open');
const BAD_ID = new ErrorReply(`ERR KAHUNA.ONCE needs an id of 1 to ${ONCE_ID_BYTES_MAX} bytes`);
const BAD_TTL = new ErrorReply(`ERR KAHUNA.ONCE needs a PX of 1 to ${RECORD_TTL_MS_MAX} milliseconds`);
const onceNeedsWrite = (command: string): ErrorReply =>
  new ErrorReply(`ERR KAHUNA.ONCE takes a command that writes keys, locks or sequences, which '${command}' does not`);
const onceCannotWait = (command: string): ErrorReply =>
  new ErrorReply(`ERR KAHUNA.ONCE cannot wait; use a form of '${command}' that does not block`);
const onceWithout = (command: string): ErrorReply =>
  new ErrorReply(`ERR KAHUNA.ONCE cannot cover '${command}' in a transaction, only data commands and SELECT`);

export interface OnceRequest extends OnceId {
  /** Null if the request only gives its id to a MULTI, or is malformed. */
  readonly wrapped: Request | null;
  /** Set if the request is malformed. The client gets this error only after those of authentication and rights. */
  readonly error: ErrorReply | null;
}

export function readOnce(table: CommandTable, argv: readonly Buffer[]): OnceRequest {
  try {
    return parseOnce(table, argv);
  } catch (thrown) {
    if (thrown instanceof ReplyError) return { id: '', ttlMs: 0, wrapped: null, error: thrown.reply };
    throw thrown;
  }
}

function parseOnce(table: CommandTable, argv: readonly Buffer[]): OnceRequest {
  const idBytes = argv[1]?.length ?? 0;
  if (idBytes < 1 || idBytes > ONCE_ID_BYTES_MAX) fail(BAD_ID);
  const at = wrappedAt(argv);
  const ttlMs = at === 2 ? ONCE_TTL_DEFAULT_MS : mustIntegerIn(argv[3], 1, RECORD_TTL_MS_MAX, BAD_TTL);
  return {
    id: textAt(argv, 1),
    ttlMs,
    wrapped: at < argv.length ? resolved(table, argv.slice(at)) : null,
    error: null,
  };
}

function resolved(table: CommandTable, argv: readonly Buffer[]): Request {
  const entry = table.resolve(argv) ?? fail(unknownCommand(argv));
  if (entry.subcommands !== null && argv[1] !== undefined) fail(unknownSubcommand(entry.fullName, argv[1]));
  return acceptsArguments(entry, argv) ? { entry, argv } : fail(wrongArity(entry.fullName));
}

/** The error if KAHUNA.ONCE cannot cover this command in the present state of the session. */
export function onceRefusal(session: Session, { wrapped, error }: OnceRequest): ErrorReply | null {
  // It writes a record, whatever its command does.
  if (session.asOf !== 0) return AS_OF_READ_ONLY;
  if (error !== null) return error;
  const { transaction } = session;
  if (transaction !== null && transaction.once !== null) return ONCE_TWICE;
  if (wrapped === null) return transaction === null ? ONCE_NEEDS_COMMAND : null;
  const { entry, argv } = wrapped;
  if (transaction !== null) return entry.data === null ? onceWithout(entry.fullName) : null;
  if (isInteractiveCommit(entry)) return null;
  if (session.openTransaction !== null) return ONCE_IN_TRANSACTION;
  if (entry.data === null || !entry.mayWrite) return onceNeedsWrite(entry.fullName);
  if ((entry.spec.waitMsOf?.(argv) ?? 0) > 0) return onceCannotWait(entry.fullName);
  return databaseOfCall(entry.data, argv, session.database) === EPHEMERAL_DATABASE ? NOT_EPHEMERAL : null;
}

const NOT_EPHEMERAL = notEphemeral('KAHUNA.ONCE');

export function isInteractiveCommit({ session }: CommandEntry): boolean {
  return session?.commits === true && session.ends === 'KAHUNA.TX';
}

/**
 * The error if a transaction with KAHUNA.ONCE cannot be recorded as a whole. Session commands run on this node after
 * the commit, and would run again with each repetition; only SELECT may.
 */
export function transactionRefusal(
  queued: readonly QueuedCommand[],
  used: readonly { readonly database: number }[],
): ErrorReply | null {
  for (const { entry, refusal = null } of queued) {
    if (refusal !== null) return refusal;
    const isAllowed =
      entry.data !== null || (entry.bits & ENTRY.wraps) !== 0 || entry.session?.databaseOf !== undefined;
    if (!isAllowed) return onceWithout(entry.fullName);
  }
  return used.some(({ database }) => database === EPHEMERAL_DATABASE) ? NOT_EPHEMERAL : null;
}

/** The call of `command` on the record of these commands. `isSingle`: they are not those of a MULTI. */
export function recordCall(
  session: Session,
  command: DataCommand,
  { id, ttlMs }: OnceId,
  { commands, isSingle }: { readonly commands: readonly Request[]; readonly isSingle: boolean },
): Call {
  const key = Buffer.from(recordKey(session.user.name, id), 'latin1');
  const request = encode(ONCE_REQUEST, { digest: digestOf(session, commands, isSingle), ttlMs, isSingle });
  return { command, argv: [Buffer.from(command.name), key, request], database: 0 };
}

const DIGEST_BYTES = 16;

/**
 * Equal for requests that mean the same. It ignores the case of command names, the TTL of the record, and whether a
 * script is named by its body or its SHA1, because clients fall back from one to the other. Records outlive the build
 * that wrote them, so the input of the hash must never change.
 */
function digestOf(session: Session, commands: readonly Request[], isSingle: boolean): string {
  const hash = createHash('sha256').update(isSingle ? 'command' : 'transaction');
  let { database } = session;
  for (const { entry, argv } of commands) {
    const { data } = entry;
    database = entry.session?.databaseOf?.(argv) ?? database;
    // Locks and sequences belong to no database.
    hash.update(`\n${data === null || data.asksEphemeral !== null ? '-' : database} `);
    if (data === null) hash.update(entry.fullName);
    else {
      const isScript = data.script === 'body' || data.script === 'digest';
      hash.update(isScript ? `script${data.isReadonly ? '_ro' : ''} ${shaOf(session, data, argv)}` : entry.fullName);
      for (const word of argv.slice(isScript || entry.fullName.includes('|') ? 2 : 1))
        hash.update(` ${word.length}:`).update(word);
    }
  }
  return hash.digest().toString('latin1', 0, DIGEST_BYTES);
}

function shaOf({ context }: Session, { script }: DataCommand, argv: readonly Buffer[]): string {
  const word = mustExist(argv[1], 'the arity was checked');
  const sha = script === 'body' ? context.scriptDigests.of(word) : word.toString('latin1').toLowerCase();
  return `${sha.length}:${sha}`;
}
