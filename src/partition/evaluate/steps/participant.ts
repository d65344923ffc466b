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
import { decode, encode } from '../../../base/schema.ts';
import type { DataCommand } from '../../../commands/framework/spec.ts';
import { takeSteps } from '../../../commands/framework/steps.ts';
import { mustHaveReplicas } from '../../../commands/framework/capacity.ts';
import type { Reply } from '../../../resp/reply.ts';
import { isStringValue, stringFromBytes, toBytes } from '../../../values/string.ts';
import { ONCE_NAMESPACE, TRANSACTION_NAMESPACE } from '../../../values/value.ts';
import { ABORT_KEPT_MS, PREPARING_LEASE_MS } from '../../limits.ts';
import { UNSWAPPED } from '../../records/databases.ts';
import { isPartitionLock, type Participant, transactionName } from '../../records/key-locks.ts';
import { decisionKey, preparedKey } from '../../records/open-transactions.ts';
import {
  COMMIT_REQUEST,
  type CommitRequest,
  DECISION,
  FORWARD_ANSWER,
  FORWARD_REQUEST,
  type Intent,
  INTENT,
  OUTCOME,
  RESOLVE_REQUEST,
  type ResolveRequest,
  STATUS_REQUEST,
  TRANSACTION_IDS,
} from '../../records/transaction-messages.ts';
import {
  ASSUMED_ABSENT,
  type KeyCheck,
  type KeyName,
  type KeyWrite,
  type TransactionId,
} from '../../records/transaction-parts.ts';
import type { EvaluationView } from '../evaluation-view.ts';
import { callSpec } from './transaction-calls.ts';
import { copySpec } from './collection-copies.ts';
import { stageSpec } from './staged-values.ts';
import { mustHaveSpace } from './space-check.ts';
import { apply, everyFew, everyOf, located, mustBeWritable, spec } from './transaction-steps.ts';
import type { LocalParticipants } from '../local-participants.ts';
import { awaitSpec, findSpec } from './reservations.ts';
import { globalLockSpecs } from '../partition-wide/global-lock-specs.ts';
import {
  checkSpec,
  highestSpec,
  isValid,
  lockSpec,
  partsSpec,
  readSpec,
  releaseSpec,
  renewSpec,
  noticeSpec,
  waitsSpec,
} from './participant-reads.ts';

const REFUSED = encode(OUTCOME, { isDone: false, timestamp: 0 });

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
  // The record is the message, unless `locatedIntent` has changed its namespaces or an expiry time.
  const isAsSent = view.namespaces.databases === UNSWAPPED && assumedKeyOf(intent) === undefined;
  const record = isAsSent ? payload : encode(INTENT, intent);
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
  const record = { namespace: TRANSACTION_NAMESPACE, key: preparedKey(view.participants, id) };
  // The keys may be cold, above all if an earlier leader has prepared the participant.
  view.stored.cold.expect(timestamp === 0 ? [record] : [record, ...writes]);
  if (timestamp !== 0) {
    view.clock.commitAt(timestamp);
    view.changes.isDecided = true;
    yield* apply(view, writes);
  }
  view.remove(record.namespace, record.key);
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
  noticeSpec,
];

// ---------------------------------------------------------------------------------------------------------------

function locatedIntent(view: EvaluationView, intent: Intent): Intent {
  const { id, anchor, term, decideByMs, checks, writes } = intent;
  const assumed = assumedKeyOf(intent);
  const absolute = assumed === undefined ? writes : writes.map((write) => withExpiry(write, assumed, view.nowMs));
  return { id, anchor, term, decideByMs, checks: located(view, checks), writes: located(view, absolute) };
}

function assumedKeyOf({ checks }: Intent): KeyName | undefined {
  return checks.find(({ version }) => version === ASSUMED_ABSENT);
}

/** Turns the TTL of a key that was assumed absent into an expiry time. */
function withExpiry(write: KeyWrite, assumed: KeyName, nowMs: number): KeyWrite {
  const { namespace, key, object } = write;
  if (namespace !== assumed.namespace || key !== assumed.key || object === null) return write;
  return { ...write, object: { ...object, expiresAtMs: nowMs + object.expiresAtMs } };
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
  // The keys that the transaction has not locked may be cold.
  view.stored.cold.expect([...writes, ...checks]);
  participants.own = participant ?? null;
  const holdsGlobalLock = participant !== undefined && participant === locks.globalLockHolder;
  const isUnchanged = (check: KeyCheck): boolean =>
    isPartitionLock(check) ? holdsGlobalLock : isValid(view, check, participant?.isInteractive ?? true);
  const mayRead = (name: KeyName): boolean => {
    const lock = locks.find(name.namespace, name.key);
    const isClosed = lock?.isClosedToReaders === true && participant?.held.has(lock) !== true;
    return !isClosed && locks.isFree(participant ?? null, name, 'read');
  };
  const isRight =
    (term === 0 || term === participants.term) &&
    (participant !== undefined || participants.obstacleOfNew() === null) &&
    (yield* everyOf(checks, mayRead)) &&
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
