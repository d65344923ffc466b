/** The steps of a participant (participant.ts) that lock, read and check keys before it is prepared. None is logged. */
import type { Timestamp } from '../../../base/ids.ts';
import type { InSteps } from '../../../base/in-steps.ts';
import { constant, encode } from '../../../base/schema.ts';
import { AnswerSize } from '../../../commands/framework/answer-size.ts';
import { takeSteps } from '../../../commands/framework/steps.ts';
import type { Reply } from '../../../resp/reply.ts';
import { Lock } from '../../../values/locks/lock.ts';
import { byteLength, isStringValue } from '../../../values/string.ts';
import type { ValueBlob } from '../../../values/blob.ts';
import { LOCK_LEASE_MAX_MS } from '../../limits.ts';
import { PARTS_ANSWER, PARTS_REQUEST, type PartsRequest } from '../../records/collection-parts.ts';
import { isPartitionLock } from '../../records/key-locks.ts';
import {
  CHECK_REQUEST,
  FETCHED,
  KEY_NAMES,
  LOCK_REQUEST,
  LOCK_WAITS,
  type LockRequest,
  RENEW_REQUEST,
  RENEWAL_NOTICE,
  TRANSACTION_IDS,
} from '../../records/transaction-messages.ts';
import type { FetchedObject, KeyCheck, KeyName } from '../../records/transaction-parts.ts';
import type { EvaluationView } from '../evaluation-view.ts';
import { readParts } from './part-reads.ts';
import { everyFew, everyOf, fetchedIn, located, spec, withoutLapsed } from './transaction-steps.ts';
import { isSuspend } from '../evaluation-interrupts.ts';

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
    const isFree = locks.isFree(participant, key, key.mode) && !isClosedToNewcomer(view, key);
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
function isClosedToNewcomer(view: EvaluationView, { namespace, key }: KeyName): boolean {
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
  const keys = located(view, checks);
  view.stored.cold.expect(keys);
  // An interactive transaction names no term.
  const unchanged = everyOf(keys, (check) => isValid(view, check, term === 0));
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

/** Lists the possible renewals that are under way at a coordinator (txn/batch/renewal-notices.ts). */
export const noticeSpec = spec('%TXNOTICE', 'readonly', RENEWAL_NOTICE, (view, { id, keys }) => {
  const renewals = located(view, keys).map(({ namespace, key, request, ageMs }) => {
    const resident = view.residents.get(namespace, key);
    const clockMs =
      resident === undefined ? view.leases.readKey({ namespace, key }, view.nowMs) : view.clockOf(resident);
    // A rival must not pass on an earlier time than that of its own request.
    return { namespace, key, request, heldMs: Math.max(clockMs, view.firstRunMs - ageMs) };
  });
  view.leases.noticed.replace(id, renewals, view.nowMs);
  view.isUnconfirmed = true;
  return 1;
});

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
export function isValid(
  view: EvaluationView,
  { namespace, key, version }: KeyCheck,
  mayBeInteractive: boolean,
): boolean {
  if (!view.isUnchanged(namespace, key, version)) return false;
  return !mayBeInteractive || !view.isOverdue(namespace, key);
}

function withoutObjects(view: EvaluationView): Buffer {
  view.isUnconfirmed = true;
  return encode(FETCHED, fetchedIn(view, false, []));
}
