/**
 * MULTI, EXEC, DISCARD, WATCH at the entry node.
 *
 * The session queues the commands, and EXEC sends the whole transaction: one `Work` with all data commands and all
 * watched keys, atomic at the leader. Session commands (SELECT, PING, CLIENT …) never leave this node; inside EXEC they
 * run in their order once the data commands are answered, so that a client sees the same changes and replies as in
 * Redis. If there are any, the session's later commands wait for EXEC; otherwise EXEC is pipelined like any command.
 *
 * WATCH remembers each key's version, which it reads like any command; EXEC sends the versions with the calls, and the
 * leader or coordinator that evaluates the transaction compares them under the same locks. So no node keeps a list of
 * watched keys.
 */
import { assert, mustExist } from '../base/assert.ts';
import { endOfTick } from '../base/pause.ts';
import { slotOfKey } from '../base/slots.ts';
import type { Call, TransactionCalls, WatchedKey } from '../commands/framework/call.ts';
import { guardSpec, placeholderSpec } from '../commands/once/once.ts';
import { compactReply, encodeReply } from '../resp/encode.ts';
import { execAbortBecause, fail, genericError } from '../resp/errors.ts';
import { bulkBytes, EncodedReply, ErrorReply, NULL_ARRAY, OK } from '../resp/reply.ts';
import type { Reply } from '../resp/reply.ts';
import { callOf, checkedQueue, isLogin } from './access/session-access.ts';
import { ENTRY } from './command-entry.ts';
import type { CommandEntry } from './command-entry.ts';
import { ANSWER_BYTES_MIN, EXEC_ANSWER_BYTES_MAX, TICK_ANSWER_BYTES, WATCHED_KEYS_MAX } from './limits.ts';
import { recordCall, transactionRefusal } from './once.ts';
import { ensureScript, lacksScript, loadScript, scriptRefusal } from './scripts/script-bodies.ts';
import type { ServerComponents } from './server-components.ts';
import { asExecRefusal, TransactionWork } from './session/pending.ts';
import { type QueuedCommand, QueuedTransaction } from './session/queued-transaction.ts';
import { ANSWERED_LATER } from './session/session-reply.ts';
import type { SessionReply } from './session/session-reply.ts';
import type { Session } from './session/session.ts';

const MULTI_NESTED = new ErrorReply('ERR MULTI calls can not be nested');
const EXEC_WITHOUT_MULTI = new ErrorReply('ERR EXEC without MULTI');
const DISCARD_WITHOUT_MULTI = new ErrorReply('ERR DISCARD without MULTI');
const WATCH_INSIDE_MULTI = new ErrorReply('ERR WATCH inside MULTI is not allowed');
const EXEC_ABORT = new ErrorReply('EXECABORT Transaction discarded because of previous errors.');

export function beginTransaction(session: Session): Reply {
  if (session.transaction !== null) return fail(MULTI_NESTED);
  session.setTransaction(new QueuedTransaction());
  return OK;
}

export function discardTransaction(session: Session): Reply {
  if (session.transaction === null) return fail(DISCARD_WITHOUT_MULTI);
  session.setTransaction(null);
  session.watched = [];
  return OK;
}

export function execTransaction(
  session: Session,
  argv: readonly Buffer[],
  server: ServerComponents,
): SessionReply | Promise<Reply> {
  const { transaction, watched } = session;
  if (transaction === null) return fail(EXEC_WITHOUT_MULTI);
  session.setTransaction(null);
  session.watched = [];
  if (transaction.isAborted) return fail(EXEC_ABORT);
  let { queued }: { queued: readonly QueuedCommand[] } = transaction;
  let calls = callsOf(session, queued);
  // Rights may have changed since the commands were queued, and a log-in among them changes those of the later ones.
  if (session.user.rights !== null || (calls.length < queued.length && queued.some(({ entry }) => isLogin(entry)))) {
    queued = checkedQueue(session, queued);
    for (const { entry, refusal } of queued)
      if (refusal && entry.data?.isFence === true) return fail(execAbortBecause(refusal));
    calls = callsOf(session, queued);
  }
  const { once } = transaction;
  const refusal = once === null ? null : transactionRefusal(queued, [...calls, ...watched]);
  if (refusal !== null) return fail(execAbortBecause(new ErrorReply(refusal.text.replace(/^ERR /, ''))));
  const guard = once === null ? null : recordCall(session, guardSpec, once, { commands: queued, isSingle: false });
  if (session.tracking !== null) {
    server.tracking.transaction(session, queued);
    // Its scripts have readers now.
    calls = callsOf(session, queued);
  }
  if (server.audit !== null) {
    // The executor records session commands when it runs them.
    for (const one of queued) if (one.entry.data !== null && !one.refusal) server.audit.command(session, one);
  }
  const isLacking = ({ entry, argv, refusal }: QueuedCommand): boolean => !refusal && lacksScript(server, entry, argv);
  if (calls.length < queued.length || queued.some(isLacking)) {
    session.runningTransaction = transaction;
    return execInSteps({ session, server }, queued, { guard, watched }).finally(() => {
      session.runningTransaction = null;
    });
  }
  if (calls.length === 0 && watched.length === 0) return [];
  const entry = mustExist(session.lastEntry, 'EXEC is the command being run');
  const work = new TransactionWork(session, entry, argv, {
    calls: guarded(guard, calls),
    watched,
    entries: queued.map((command) => command.entry),
    counter: server.recorder,
    bytes: transaction.memoryBytes,
  });
  session.appendWork(work);
  showQueued(session, queued, server);
  server.cluster.submit(work);
  return ANSWERED_LATER;
}

/** Shows the transaction to MONITOR before its evaluation, so that a script comes before its calls. */
function showQueued(
  session: Session,
  queued: readonly QueuedCommand[],
  { recorder, monitors }: ServerComponents,
): void {
  if (monitors.count === 0) return;
  let { database } = session;
  for (const { entry, argv } of queued) {
    database = entry.session?.databaseOf?.(argv) ?? database;
    recorder.feedMonitors(session, entry, argv, database);
  }
}

/** The data commands, each with the database that a SELECT before it chose. */
function callsOf(session: Session, queued: readonly QueuedCommand[]): Call[] {
  const calls: Call[] = [];
  let { database } = session;
  for (const { entry, argv, user = session.user, refusal = null } of queued) {
    if (refusal !== null) continue;
    if (entry.data !== null) calls.push(callOf(session, { user, entry, argv }, database));
    else if (isSent(entry)) calls.push(PLACEHOLDER);
    else database = entry.session?.databaseOf?.(argv) ?? database;
  }
  return calls;
}

/** A KAHUNA.ONCE without a command is answered by the cluster too, so that it does not stop a pipeline. */
function isSent(entry: CommandEntry): boolean {
  return entry.data !== null || (entry.bits & ENTRY.wraps) !== 0;
}

const PLACEHOLDER: Call = { command: placeholderSpec, argv: [Buffer.from(placeholderSpec.name)], database: 0 };

/** The guard of KAHUNA.ONCE comes first, and has no reply. */
function guarded(guard: Call | null, calls: readonly Call[]): readonly Call[] {
  return guard === null ? calls : [guard, ...calls];
}

/**
 * An EXEC with session commands or unknown scripts: it fetches or loads the scripts first, and runs the session
 * commands last.
 */
async function execInSteps(
  { session, server }: { readonly session: Session; readonly server: ServerComponents },
  queued: readonly QueuedCommand[],
  { guard, watched }: { readonly guard: Call | null; readonly watched: TransactionCalls['watched'] },
): Promise<Reply> {
  const { recorder } = server;
  // With HELLO among the commands, each reply takes the protocol in force at its position. RESP3 keeps the types that
  // both protocols need.
  const isMixed = queued.some(({ entry }) => entry.session?.switchesProtocol === true);
  for (const { entry, argv, refusal = null } of queued) {
    if (refusal !== null) continue;
    // A later EVALSHA of the same transaction may call the script that is loaded here.
    if (entry.session?.loadsScript === true) await loadScript(server, argv.at(-1) ?? Buffer.alloc(0));
    if (!lacksScript(server, entry, argv)) continue;
    // A refused or unknown script is an error at its position, which its leader returns. If the catalogue fails, EXEC
    // fails.
    if (scriptRefusal(server, entry, argv) === null) await ensureScript(server, entry, argv);
  }
  // After this, the reply of EXEC has its slot in the queue.
  await Promise.resolve();
  showQueued(session, queued, server);
  const calls = callsOf(session, queued);
  const transaction = { calls: guarded(guard, calls), watched };
  let answers: readonly Reply[] = [];
  if (transaction.calls.length > 0 || transaction.watched.length > 0) {
    if (session.isClosed) return null;
    const outcome = await session.submitInBackground(transaction, isMixed ? 3 : session.protocol);
    if (outcome === null) return NULL_ARRAY;
    if (!Array.isArray(outcome)) return asExecRefusal(transaction, outcome);
    answers = outcome;
  }
  assert(answers.length === calls.length, 'a transaction answers each of its commands');
  const replies: Reply[] = [];
  const add = (reply: Reply): void => {
    replies.push(isMixed ? new EncodedReply(encodeReply(reply, session.protocol)) : reply);
  };
  let answered = 0;
  session.isInExec = true;
  try {
    const own = new SessionAnswers(session, server);
    for (const { entry, argv, refusal = null } of queued) {
      if (refusal !== null) {
        recorder.recordInExec(entry, refusal);
        add(refusal);
      } else if (!isSent(entry)) {
        add(await own.run(entry, argv));
      } else {
        const reply = answers[answered++] ?? null;
        recorder.recordInExec(entry, reply);
        add(reply);
      }
    }
  } finally {
    session.isInExec = false;
  }
  return replies;
}

/**
 * Session commands inside one EXEC. A request of nine bytes yields the 40 KB of COMMAND, and a transaction may hold a
 * million of them. So other clients are served in between, and beyond a limit the commands are refused one by one,
 * since the rest of the transaction has been applied.
 */
class SessionAnswers {
  readonly #session: Session;
  readonly #server: ServerComponents;
  #bytes = 0;
  #tickBytes = 0;

  constructor(session: Session, server: ServerComponents) {
    this.#session = session;
    this.#server = server;
  }

  async run(entry: CommandEntry, argv: readonly Buffer[]): Promise<Reply> {
    const session = this.#session;
    const { executor, platform } = this.#server;
    if (this.#bytes > EXEC_ANSWER_BYTES_MAX) return EXEC_ANSWER_TOO_LARGE;
    if (this.#tickBytes > TICK_ANSWER_BYTES) {
      this.#tickBytes = 0;
      await endOfTick(platform.timers);
    }
    const reply = compactReply(await executor.runInExec(session, entry, argv), session.protocol);
    const bytes = bulkBytes(reply);
    this.#bytes += bytes;
    this.#tickBytes += bytes + ANSWER_BYTES_MIN;
    return reply;
  }
}

const EXEC_ANSWER_TOO_LARGE = genericError('the answers of this transaction take too much; this command was not run');

export function unwatch(session: Session): Reply {
  session.watched = [];
  return OK;
}

/** Reads the versions at the leaders of the keys: one `Work` for each partition. */
export async function watch(session: Session, argv: readonly Buffer[]): Promise<Reply> {
  if (session.transaction !== null) return fail(WATCH_INSIDE_MULTI);
  const { database } = session;
  const keys = notWatched(session, argv.slice(1));
  if (session.watched.length + keys.length > WATCHED_KEYS_MAX) {
    return fail(genericError(`too many watched keys (at most ${WATCHED_KEYS_MAX})`));
  }
  const command = session.context.watchVersions;
  const answers = await Promise.all(
    keysByPartition(session, keys).map(async (partitionKeys) => {
      const reply = await session.submitInBackground({ command, argv: [WATCH_NAME, ...partitionKeys], database });
      return { partitionKeys, reply };
    }),
  );
  const watched: WatchedKey[] = [];
  for (const { partitionKeys, reply } of answers) {
    if (reply instanceof ErrorReply) return reply;
    assert(Array.isArray(reply) && reply.length === partitionKeys.length, 'each watched key has a version');
    partitionKeys.forEach((key, i) => {
      const version: unknown = reply[i];
      assert(typeof version === 'number', 'a version is a number');
      watched.push({ database, key: Buffer.from(key), version });
    });
  }
  session.watched = [...session.watched, ...watched];
  return OK;
}

const WATCH_NAME = Buffer.from('WATCH');

function keysByPartition(session: Session, keys: readonly Buffer[]): Buffer[][] {
  const { cluster } = session.context;
  const byPartition = new Map<number, Buffer[]>();
  for (const key of keys) {
    const partition = cluster.partitionOfSlot(slotOfKey(key.toString('latin1'))).id;
    const partitionKeys = byPartition.get(partition);
    if (partitionKeys === undefined) byPartition.set(partition, [key]);
    else partitionKeys.push(key);
  }
  return [...byPartition.values()];
}

/** The keys that the session does not watch yet in its database. */
function notWatched({ watched, database }: Session, keys: readonly Buffer[]): readonly Buffer[] {
  if (watched.length === 0) return keys;
  const known = new Set(watched.flatMap((one) => (one.database === database ? [one.key.toString('latin1')] : [])));
  return keys.filter((key) => !known.has(key.toString('latin1')));
}
