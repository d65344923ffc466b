/**
 * Remote calls: commands of a transaction that are evaluated at the leader of their keys, because those hold large
 * collections, or because the commands read old versions or the waiters of a lock. Only the command and its changes are
 * sent, never the collection (txn/evaluation/remote-calls.ts).
 *
 * The leader replays the changes that the transaction has made so far, evaluates the commands on top of them, answers
 * with the replies and all changes, and undoes everything. So it keeps nothing for the transaction, and no other
 * request ever sees a change before the commit. The coordinator holds the changes, and sends them with the next
 * command, and with the preparation.
 */
import type { InSteps } from '../../../base/in-steps.ts';
import { encode } from '../../../base/schema.ts';
import { AnswerSize } from '../../../commands/framework/answer-size.ts';
import { Args } from '../../../commands/framework/args.ts';
import { dataCommandsByName } from '../../../commands/index.ts';
import { KEY_EVENTS } from '../../../commands/framework/key-events.ts';
import { isKeyEvent } from '../../../commands/framework/publication.ts';
import { takeSteps, Unfinished } from '../../../commands/framework/steps.ts';
import { statedMark } from '../../../commands/locks/key-tokens.ts';
import { encodeReply } from '../../../resp/encode.ts';
import { stepMalformed } from '../../../resp/errors.ts';
import { type Reply, ReplyError } from '../../../resp/reply.ts';
import { LargeCollection, packAll } from '../../../values/collections/large.ts';
import { blobSize } from '../../../values/blob.ts';
import { CALL_ANSWER, CALL_REQUEST, type CallRequest, type SentCall } from '../../records/transaction-messages.ts';
import { withPublications } from '../../records/publications.ts';
import type { KeyName, KeyWrite } from '../../records/transaction-parts.ts';
import { isSuspend } from '../evaluation-interrupts.ts';
import type { EvaluationView } from '../evaluation-view.ts';
import { replyOfFailure, runCall } from '../multi-exec.ts';
import type { ChangedKey } from '../undo-log.ts';
import { apply, everyOf, located, mustBeWritable, spec } from './transaction-steps.ts';

const CHANGED = encode(CALL_ANSWER, { isCurrent: false, replies: [], writes: [] });

export const callSpec = spec('%TXCALL', 'readonly', CALL_REQUEST, (view, request) =>
  takeSteps(view, request.isConfirmed ? steps(view, request) : unlessLocked(view, request)),
);

/**
 * A transaction may lack the lock of a key that it changes here: its lease has ended, or the key was only predicted.
 * It must not wait for an unprepared holder, which may be waiting for its locks in another partition. It is refused
 * instead, and its next attempt waits for the keys in order.
 */
function* unlessLocked(view: EvaluationView, request: CallRequest): InSteps<Reply> {
  const start = view.savepoint();
  try {
    return yield* steps(view, request);
  } catch (thrown) {
    if (!isSuspend(thrown, 'release')) throw thrown;
    const { namespace, key } = thrown.need.name;
    const { locks, own } = view.participants;
    const lock = locks.find(namespace, key);
    const holders = [lock?.writer ?? null, ...(lock?.readers ?? [])];
    if (!holders.some((holder) => holder !== null && holder !== own && !holder.isPrepared)) throw thrown;
    view.rollback(start);
    return CHANGED;
  }
}

function* steps(view: EvaluationView, request: CallRequest): InSteps<Reply> {
  const { term, checks, writes, calls } = request;
  const { participants } = view;
  participants.own = participants.locks.participant(request.id) ?? null;
  if (participants.own !== null && participants.own === participants.locks.globalLockHolder)
    view.nowMs = participants.own.globallyLockedAtMs;
  else participants.passExclusiveHolder();
  const keys = located(view, checks);
  const isCurrent =
    (term === 0 || term === participants.term) &&
    (yield* everyOf(keys, ({ namespace, key, version }) => view.isUnchanged(namespace, key, version)));
  if (!isCurrent) return CHANGED;
  mustBeWritable(writes);
  const start = view.savepoint();
  yield* apply(view, located(view, writes));
  // The transaction already has the events of these changes.
  view.outbox.clear();
  view.mayWait = false;
  view.isForCoordinator = true;
  view.protocol = request.protocol;
  const size = new AnswerSize(view);
  const replies: Uint8Array[] = [];
  for (const call of calls) {
    yield;
    const reply = withEvents(view, encodeReply(yield* replyOf(view, call), request.protocol));
    size.add(reply.length);
    replies.push(reply);
  }
  view.countsLookups = false;
  const changes = [...view.changes.undoLog.since(start)].map((changed) => written(view, changed));
  for (const { object } of changes) size.add(object === null ? 0 : blobSize(object));
  const answer = encode(CALL_ANSWER, {
    isCurrent: true,
    replies,
    writes: changes.map((change) => named(view, change)),
  });
  view.rollback(start);
  view.isUnconfirmed = !request.isConfirmed;
  return answer;
}

/**
 * The coordinator publishes the events after the commit. Only expiries are published here, when the deletion is
 * repeated at the end of the evaluation.
 */
function withEvents({ outbox }: EvaluationView, reply: Uint8Array): Uint8Array {
  if (outbox.count === 0) return reply;
  const events = outbox.takeAll().filter((one) => !isKeyEvent(one) || one.eventClass !== KEY_EVENTS.expired);
  return events.length === 0 ? reply : withPublications(events, reply).bytes;
}

/** As within EXEC: a command that fails changes nothing. */
function* replyOf(view: EvaluationView, { name, argv, database }: SentCall): InSteps<Reply> {
  const command = dataCommandsByName.get(name);
  if (command === undefined) throw new ReplyError(stepMalformed(`there is no command ${name}`));
  const savepoint = view.savepoint();
  try {
    const reply = runCall(view, new Args(), { command, argv, database });
    return reply instanceof Unfinished ? yield* reply.steps : reply;
  } catch (thrown) {
    return replyOfFailure(view, savepoint, thrown);
  }
}

/** The key as the transaction leaves it. */
function written(view: EvaluationView, { resident, before, elements }: ChangedKey): KeyWrite {
  const { namespace, key, value, expiresAtMs } = resident;
  const lockMark = statedMark(view, resident.lockMark);
  if (value === undefined) return { namespace, key, object: null };
  if (!(value instanceof LargeCollection)) return { namespace, key, object: { value, expiresAtMs, lockMark } };
  if (value !== before) return { namespace, key, object: { value: packAll(value), expiresAtMs, lockMark } };
  const changed = new Map([...elements].map((name) => [name, value.find(name) ?? undefined]));
  return { namespace, key, object: { value, expiresAtMs, lockMark }, elements: changed };
}

function named<T extends KeyName>(view: EvaluationView, name: T): T {
  return { ...name, namespace: view.databaseOf(name.namespace) };
}
