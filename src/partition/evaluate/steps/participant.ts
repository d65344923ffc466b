/**
 * The participant's side of distributed transactions: commands that only coordinators send
 * (docs/internals/transactions.md). Like other commands they are routed, repeated exactly once at the next leader,
 * replicated and recovered.
 *
 * Prepared participants and decisions are records of TRANSACTION_NAMESPACE, put and removed like any key. They lie at
 * the beginning of the partition's range, so that a new leader finds them with one short scan (open-transactions.ts).
 *
 * Coordinators name databases by their number. Each name is translated to a namespace at once, and records contain
 * namespaces. No number changes its meaning while a participant is prepared, because a swap waits for that, as a flush
 * does.
 *
 * Invariants:
 * - A participant is prepared only if this leader knows that nothing the transaction has read has changed, and all of
 *   its keys are free.
 * - From then until the participant is resolved, no other request changes its keys, and none reads those that it
 *   writes.
 * - A transaction is decided once: a commit, or an abort by `%TXSTATUS`, whichever comes first, leaves a record at the
 *   anchor. No commit is accepted after the time up to which that record is kept.
 * - The commit timestamp is greater than those of all preparations, and than every earlier one of each of its keys.
 */
import { assert } from '../../../base/assert.ts';
import type { Timestamp } from '../../../base/ids.ts';
import type { InSteps } from '../../../base/in-steps.ts';
import { constant, decode, encode } from '../../../base/schema.ts';
import { AnswerSize } from '../../../commands/framework/answer-size.ts';
import type { DataCommand } from '../../../commands/framework/spec.ts';
import { takeSteps } from '../../../commands/framework/steps.ts';
import { mustHaveReplicas } from '../../../commands/framework/capacity.ts';
import type { Reply } from '../../../resp/reply.ts';
import { Lock } from '../../../values/locks/lock.ts';
import { byteLength, isStringValue, stringFromBytes, toBytes } from '../../../values/string.ts';
import { ONCE_NAMESPACE, TRANSACTION_NAMESPACE } from '../../../values/value.ts';
import type { ValueBlob } from '../../../values/blob.ts';
import { ABORT_KEPT_MS, LOCK_LEASE_MAX_MS, PREPARING_LEASE_MS } from '../../limits.ts';
import { PARTS_ANSWER, PARTS_REQUEST, type PartsRequest } from '../../records/collection-parts.ts';
import { UNSWAPPED } from '../../records/databases.ts';
import { isPartitionLock, type Participant, transactionName } from '../../records/key-locks.ts';
import { decisionKey, preparedKey } from '../../records/open-transactions.ts';
import {
  CHECK_REQUEST,
  COMMIT_REQUEST,
  type CommitRequest,
  DECISION,
  FETCHED,
  FORWARD_ANSWER,
  FORWARD_REQUEST,
  type Intent,
  INTENT,
  KEY_NAMES,
  LOCK_REQUEST,
  LOCK_WAITS,
  type LockRequest,
  OUTCOME,
  RENEW_REQUEST,
  RESOLVE_REQUEST,
  type ResolveRequest,
  STATUS_REQUEST,
  TRANSACTION_IDS,
} from '../../records/transaction-messages.ts';
import type { FetchedObject, KeyCheck, KeyName, TransactionId } from '../../records/transaction-parts.ts';
import type { EvaluationView } from '../evaluation-view.ts';
import { callSpec } from './transaction-calls.ts';
import { copySpec } from './collection-copies.ts';
import { readParts } from './part-reads.ts';
import { stageSpec } from './staged-values.ts';
import { mustHaveSpace } from './space-check.ts';
import {
  apply,
  everyFew,
  everyOf,
  fetchedIn,
  located,
  mustBeWritable,
  spec,
  withoutLapsed,
} from './transaction-steps.ts';
import type { LocalParticipants } from '../local-participants.ts';
import { awaitSpec, findSpec } from './reservations.ts';
import { globalLockSpecs } from '../partition-wide/global-lock-specs.ts';
import { isSuspend } from '../evaluation-interrupts.ts';

const REFUSED = encode(OUTCOME, { isDone: false, timestamp: 0 });

/**
 * Locks keys for a transaction and answers with their objects. The objects may be uncommitted, unless the request asks
 * for committed ones.
 */
export const lockSpec = spec('%TXLOCK', 'readonly', LOCK_REQUEST, (view, request, payload) =>
  takeSteps(view, lock(view, request, payload)),
);

function* lock(view: EvaluationView, request: LockRequest, payload: Uint8Array): InSteps<Reply> {
  const { participants } = view;
  const { locks } = participants;
  if (locks.withdrawn.has(payload)) return withoutObjects(view);
  let participant = locks.participant(request.id);
  if (participant === undefined) {
    const obstacle = participants.obstacleOfNew();
    if (obstacle !== null) {
      if (request.waits) throw obstacle;
      return withoutObjects(view);
    }
    participant = locks.open(request.id, 0);
    participant.isInteractive = request.isConfirmed;
    participant.sinceMs = view.firstRunMs;
  } else if (participant.isPrepared) {
    // The participant is prepared already, and must keep its locks.
    return withoutObjects(view);
  }
  participants.lease(participant, Math.min(request.leaseMs, LOCK_LEASE_MAX_MS));
  participants.own = participant;
  participant.awaited = null;
  const keys = located(view, request.keys);
  const isStepDue = everyFew();
  for (const key of keys) {
    if (isStepDue()) {
      yield;
      // Its coordinator was lost meanwhile: it must not lock any more.
      if (locks.participant(request.id) !== participant) return withoutObjects(view);
    }
    const isFree = locks.isFree(participant, key, key.mode) && !mustStayOut(view, key);
    // Preempt even if this attempt does not wait, because only such an attempt reaches all partitions at once. Its retry
    // may wait in an earlier partition for an older request, which waits here for an interactive transaction.
    if (!isFree && isPartitionLock(key)) participants.preemptOthers();
    if (isFree) participants.lock(participant, key, key.mode);
    else if (request.waits) {
      if (!isPartitionLock(key)) participant.awaited = { ...key, payload };
      throw participants.obstacleOf(key);
    } else {
      participants.close(participant);
      return withoutObjects(view);
    }
  }
  // A release must also withdraw a request that waits for the disk.
  participant.awaited = keys[0] === undefined ? null : { ...keys[0], payload };
  try {
    const fetched = yield* fetch(view, keys, request.isConfirmed);
    participant.awaited = null;
    return fetched;
  } catch (thrown) {
    // Deleting an expired key waits for its other readers, which may be waiting to do the same.
    if (!isSuspend(thrown, 'release') || keys.every(({ mode }) => mode === 'write')) throw thrown;
    participants.close(participant);
    return withoutObjects(view);
  }
}

/** Overlapping readers must not keep a write waiting, nor the clock of a lease stopped, for ever. */
function mustStayOut(view: EvaluationView, { namespace, key }: KeyName): boolean {
  const { locks, own } = view.participants;
  const lock = locks.find(namespace, key);
  if (lock === undefined || own?.held.has(lock) === true) return false;
  return lock.isClosedToReaders || !lock.mayTake(own) || view.isOverdue(namespace, key);
}

/** Answers which transactions wait for which (txn/commit/deadlocks.ts). */
export const waitsSpec = spec('%TXWAITS', 'readonly', constant(null), (view) => {
  view.isUnconfirmed = true;
  return encode(LOCK_WAITS, [...view.participants.locks.waits()]);
});

/**
 * Answers with the highest timestamp that this leader has assigned. It is a step, so that it does not wait for a
 * transaction whose commit waits for this answer (cluster/order/cluster-order.ts).
 */
export const highestSpec = spec('%TXHIGHEST', 'readonly', constant(null), (view) => view.clock.last);

/** Reads committed objects of keys without locking them. */
export const readSpec = spec('%TXGET', 'readonly', KEY_NAMES, (view, keys) => {
  view.participants.passExclusiveHolder();
  return takeSteps(view, fetch(view, located(view, keys), true));
});

/**
 * Reads keys and parts of large collections without locking them. A transaction that holds locks elsewhere must not
 * wait for a flush here, which may be waiting for those locks, so it is refused instead.
 */
export const partsSpec = spec('%TXPARTS', 'readonly', PARTS_REQUEST, (view, request) =>
  takeSteps(view, fetchWithParts(view, request)),
);

function* fetchWithParts(view: EvaluationView, { id, isConfirmed, keys, parts }: PartsRequest): InSteps<Reply> {
  const { participants } = view;
  participants.own = participants.locks.participant(id) ?? null;
  if (!isConfirmed && participants.own === null && participants.obstacleOfNew() !== null)
    return encode(PARTS_ANSWER, { fetched: withoutObjects(view), parts: [] });
  participants.passExclusiveHolder();
  const found = yield* readParts(view, parts);
  return encode(PARTS_ANSWER, { fetched: yield* fetch(view, located(view, keys), isConfirmed), parts: found });
}

/** Answers 1 if the objects that were read have not changed and have committed, otherwise 0. */
export const checkSpec = spec('%TXCHECK', 'readonly', CHECK_REQUEST, (view, { term, checks }) => {
  // A prepared flush may have been acknowledged, and it locks no single keys.
  view.participants.passExclusiveHolder();
  if (term !== 0 && term !== view.participants.term) return 0;
  // An interactive transaction names no term.
  const unchanged = everyOf(located(view, checks), (check) => isValid(view, check, term === 0));
  return takeSteps(view, asNumber(unchanged));
});

function* asNumber(answer: InSteps<boolean>): InSteps<Reply> {
  return (yield* answer) ? 1 : 0;
}

/** Renews the locks of a slow attempt, and suspends the deadlines of the requests that wait for its keys. */
export const renewSpec = spec('%TXRENEW', 'readonly', RENEW_REQUEST, (view, { id, leaseMs }) => {
  const { participants } = view;
  const participant = participants.locks.participant(id);
  if (participant !== undefined && !participant.isPrepared)
    participants.renew(participant, Math.min(leaseMs, LOCK_LEASE_MAX_MS));
  view.isUnconfirmed = true;
  return 1;
});

/** Releases the locks of an unprepared participant. */
export const releaseSpec = spec('%TXRELEASE', 'readonly', TRANSACTION_IDS, (view, ids) => {
  const { participants } = view;
  for (const id of ids) {
    const participant = participants.locks.participant(id);
    if (participant === undefined || participant.isPrepared) continue;
    if (participant.awaited !== null) participants.locks.withdrawn.add(participant.awaited.payload);
    participants.close(participant);
  }
  view.isUnconfirmed = true;
  return 1;
});

/** Makes a participant durable, with its locks and its changes. */
export const prepareSpec = spec('%TXPREPARE', 'write', INTENT, (view, named, payload) =>
  takeSteps(view, prepare(view, named, payload)),
);

function* prepare(view: EvaluationView, named: Intent, payload: Uint8Array): InSteps<Reply> {
  const intent = locatedIntent(view, named);
  const { participants } = view;
  // A coordinator asks only once, and a repetition is answered from the log, so this request is neither the first
  // attempt nor a repetition.
  if (participants.locks.participant(intent.id)?.isPrepared === true) return REFUSED;
  const participant = yield* admit(view, intent, payload.length);
  if (participant === null || !(yield* takeAll(participants, participant, intent))) return REFUSED;
  participants.own = participant;
  // The record is the message, unless a swap has changed the meaning of the numbers in it.
  const record = view.namespaces.databases === UNSWAPPED ? payload : encode(INTENT, intent);
  putNew(view, preparedKey(participants, intent.id), record);
  participants.prepare(participant, intent);
  return encode(OUTCOME, { isDone: true, timestamp: view.timestamp });
}

/** At the anchor: decides to commit, and makes the anchor's own changes in the same entry. */
export const commitSpec = spec('%TXCOMMIT', 'write', COMMIT_REQUEST, (view, request, payload) =>
  takeSteps(view, commit(view, request, payload.length)),
);

function* commit(view: EvaluationView, request: CommitRequest, bytes: number): InSteps<Reply> {
  const { participants } = request;
  const intent = locatedIntent(view, request.intent);
  const { participants: parts } = view;
  if (parts.isAnchorGone(intent)) return REFUSED;
  const known = decisionOf(view, intent.id);
  if (known !== null) return encode(OUTCOME, { isDone: known.timestamp !== 0, timestamp: known.timestamp });
  if (view.nowMs > intent.decideByMs) {
    refuse(view, intent.id);
    return REFUSED;
  }
  const present = parts.locks.participant(intent.id);
  const participant = present?.isPrepared === true ? present : yield* admit(view, intent, bytes);
  if (participant === null) return REFUSED;
  view.clock.advance(request.timestampMin);
  if (request.earlierByMax !== undefined) view.clock.skip(request.earlierByMax);
  parts.own = participant;
  const timestamp = participant.isPrepared ? request.timestampMin : view.timestamp;
  yield* participant.intent === null ? apply(view, intent.writes) : applyDecision(view, participant.intent, timestamp);
  if (participants.length > 0) {
    putNew(view, decisionKey(parts, intent.id), encode(DECISION, { timestamp, participants }));
    parts.decided({ id: intent.id, participants, timestamp, sinceMs: view.nowMs });
  }
  for (const id of request.settled) forget(view, id);
  for (const answer of request.answers ?? []) parts.record(answer);
  parts.close(participant);
  return encode(OUTCOME, { isDone: true, timestamp });
}

/** Applies a decision. If that has happened already, the answer is the same. */
export const resolveSpec = spec('%TXRESOLVE', 'write', RESOLVE_REQUEST, (view, request) =>
  takeSteps(view, resolve(view, request)),
);

function* resolve(view: EvaluationView, { id, timestamp, isDeferrable }: ResolveRequest): InSteps<Reply> {
  const { participants } = view;
  const participant = participants.locks.participant(id);
  if (participant === undefined) {
    // The receiver of this answer lets the anchor forget the decision, so these changes must have committed.
    view.reads.observeEvaluated();
    return 1;
  }
  if (participant.intent !== null) {
    participants.own = participant;
    yield* applyDecision(view, participant.intent, timestamp);
    if (isDeferrable === true) participants.deferEntry();
  }
  participants.close(participant);
  return 1;
}

/** Makes the changes of a prepared participant, unless `timestamp` is 0, and deletes its record. */
function* applyDecision(view: EvaluationView, { id, writes }: Intent, timestamp: Timestamp): InSteps<void> {
  if (timestamp !== 0) {
    view.clock.commitAt(timestamp);
    view.changes.isDecided = true;
    yield* apply(view, writes);
  }
  view.remove(TRANSACTION_NAMESPACE, preparedKey(view.participants, id));
}

/** At the anchor: answers how the transaction was decided. If it was not, it is aborted now. */
export const statusSpec = spec('%TXSTATUS', 'write', STATUS_REQUEST, (view, { id, decideByMs }) => {
  const known = decisionOf(view, id);
  if (known !== null) return encode(OUTCOME, { isDone: known.timestamp !== 0, timestamp: known.timestamp });
  const keptUntilMs = Math.max(view.nowMs, decideByMs) + ABORT_KEPT_MS;
  putNew(view, decisionKey(view.participants, id), encode(DECISION, { timestamp: 0, participants: [] }), keptUntilMs);
  view.participants.aborted(id);
  return REFUSED;
});

/** At the anchor: every participant has applied these decisions, so their records can be deleted. */
export const forgetSpec = spec('%TXFORGET', 'write', TRANSACTION_IDS, (view, ids) => {
  for (const id of ids) forget(view, id);
  return 1;
});

/**
 * A request that this leader's node is to coordinate (txn/batch/forwarding.ts). The leader itself evaluates only
 * a repetition for which its log has no answer.
 */
export const forwardSpec = spec('%TXFORWARD', 'write', FORWARD_REQUEST, () =>
  encode(FORWARD_ANSWER, { outcome: 'lost' }),
);

export const participantSpecs: readonly DataCommand[] = [
  lockSpec,
  readSpec,
  callSpec,
  copySpec,
  stageSpec,
  checkSpec,
  renewSpec,
  releaseSpec,
  prepareSpec,
  commitSpec,
  resolveSpec,
  statusSpec,
  forgetSpec,
  awaitSpec,
  findSpec,
  ...globalLockSpecs,
  forwardSpec,
  partsSpec,
  waitsSpec,
  highestSpec,
];

// ---------------------------------------------------------------------------------------------------------------

function locatedIntent(view: EvaluationView, intent: Intent): Intent {
  const { id, anchor, term, decideByMs, checks, writes } = intent;
  return { id, anchor, term, decideByMs, checks: located(view, checks), writes: located(view, writes) };
}

/** Answers with the objects; large collections are sent without their elements (transaction-calls.ts). */
function* fetch(view: EvaluationView, keys: readonly KeyName[], isConfirmed: boolean): InSteps<Buffer> {
  view.stored.cold.expect(keys);
  const size = new AnswerSize(view);
  const present: (ValueBlob & { readonly version: Timestamp })[] = [];
  const isStepDue = everyFew();
  for (const [i, { namespace, key }] of keys.entries()) {
    if (isStepDue()) yield;
    const found = view.find(namespace, key);
    if (found === undefined) continue;
    const { version, expiresAtMs, lockMark, value } = found;
    if (!isConfirmed && (expiresAtMs !== 0 || value instanceof Lock)) stopClock(view, { namespace, key });
    size.add(isStringValue(value) ? byteLength(value) : 0);
    present[i] = {
      version,
      expiresAtMs,
      lockMark,
      value: value instanceof Lock ? withoutLapsed(view, key, view.withWaiters(key, value)) : value,
    };
  }
  const objects = keys.map(({ namespace, key }, i): FetchedObject => {
    const object = present[i];
    if (object === undefined) return { version: view.reads.absentSince(namespace, key), object: null, namedAt: 0 };
    return { version: object.version, object, namedAt: view.namespaces.namedAt(namespace) };
  });
  view.isUnconfirmed = !isConfirmed;
  return encode(FETCHED, fetchedIn(view, true, objects));
}

/** A request that has locked the key may be a renewal or a fence, so the lease must last until its commit. */
function stopClock(view: EvaluationView, { namespace, key }: KeyName): void {
  const resident = view.residents.get(namespace, key);
  if (resident === undefined || resident.lock === null) return;
  if (view.participants.own?.held.has(resident.lock) === true) resident.lock.clockStoppedAtMs = view.clockOf(resident);
}

/**
 * True if the key is still as the transaction has read it. Time passes within an interactive transaction, so it may have
 * taken a lease for ended whose clock was stopped after the read.
 */
function isValid(view: EvaluationView, { namespace, key, version }: KeyCheck, mayBeInteractive: boolean): boolean {
  if (!view.isUnchanged(namespace, key, version)) return false;
  return !mayBeInteractive || !view.isOverdue(namespace, key);
}

function withoutObjects(view: EvaluationView): Buffer {
  view.isUnconfirmed = true;
  return encode(FETCHED, fetchedIn(view, false, []));
}

/**
 * Returns the participant with all its locks, if nothing that it has read has changed and all its keys are free.
 * Otherwise null, and no lock is held.
 */
function* admit(view: EvaluationView, intent: Intent, bytes: number): InSteps<Participant | null> {
  mustBeWritable(intent.writes);
  const { participants } = view;
  const { locks } = participants;
  const participant = locks.participant(intent.id);
  const { checks, writes, term } = intent;
  // MSET and optimistic transactions have taken no locks, which would have loaded their keys.
  if (participant === undefined) for (const names of [writes, checks]) view.stored.cold.expect(names);
  participants.own = participant ?? null;
  const holdsGlobalLock = participant !== undefined && participant === locks.globalLockHolder;
  const isUnchanged = (check: KeyCheck): boolean =>
    isPartitionLock(check) ? holdsGlobalLock : isValid(view, check, participant?.isInteractive ?? true);
  const isRight =
    (term === 0 || term === participants.term) &&
    (participant !== undefined || participants.obstacleOfNew() === null) &&
    (yield* everyOf(checks, (name) => locks.isFree(participant ?? null, name, 'read'))) &&
    (yield* everyOf(writes, (name) => locks.isFree(participant ?? null, name, 'write'))) &&
    (yield* everyOf(checks, isUnchanged));
  if (!isRight) return refuse(view, intent.id);
  if (holdsGlobalLock) yield* loadAll(view, writes);
  if (writes.length > 0) mustHaveReplicas(view);
  mustHaveSpace(view, writes, bytes);
  for (const { namespace, key, object } of writes)
    if (namespace === ONCE_NAMESPACE && object !== null) view.mustHaveRoomForOnceRecord(key);
  // It may have lost its locks meanwhile, but nobody else has taken them.
  return locks.participant(intent.id) ?? locks.open(intent.id, view.nowMs);
}

/**
 * Keys that cannot be loaded together must fail the transaction before its decision: afterwards the whole partition
 * would wait.
 */
function* loadAll(view: EvaluationView, names: readonly KeyName[]): InSteps<void> {
  const isStepDue = everyFew();
  for (const name of names) {
    if (isStepDue()) yield;
    if (!isPartitionLock(name)) view.reads.resident(name.namespace, name.key);
  }
}

function refuse({ participants }: EvaluationView, id: TransactionId): null {
  const participant = participants.locks.participant(id);
  if (participant?.isPrepared === false) participants.close(participant);
  return null;
}

/** Locks all keys of the participant; false if it was ended meanwhile. */
function* takeAll(
  participants: LocalParticipants,
  participant: Participant,
  { checks, writes }: Intent,
): InSteps<boolean> {
  const isStepDue = everyFew();
  for (const [names, mode] of [
    [writes, 'write'],
    [checks, 'read'],
  ] as const) {
    for (const name of names) {
      if (isStepDue()) {
        participants.lease(participant, PREPARING_LEASE_MS);
        yield;
        if (participants.locks.participant(participant.id) !== participant) return false;
      }
      participants.lock(participant, name, mode);
    }
  }
  return true;
}

/** Adds a transaction record without reading the key first: no other record can have this name. */
function putNew(view: EvaluationView, name: string, record: Uint8Array, expiresAtMs = 0): void {
  view.stored.knownAbsent(TRANSACTION_NAMESPACE, name);
  view.put(TRANSACTION_NAMESPACE, name, stringFromBytes(record), expiresAtMs);
}

function decisionOf(view: EvaluationView, id: TransactionId): { readonly timestamp: number } | null {
  if (!view.participants.mayBeDecided(id)) return null;
  const record = view.find(TRANSACTION_NAMESPACE, decisionKey(view.participants, id))?.value;
  if (record === undefined) return null;
  assert(isStringValue(record), 'a decision is kept as bytes');
  return decode(DECISION, toBytes(record));
}

function forget(view: EvaluationView, id: TransactionId): void {
  const { participants } = view;
  view.remove(TRANSACTION_NAMESPACE, decisionKey(participants, id));
  participants.decisions.delete(transactionName(id));
}
