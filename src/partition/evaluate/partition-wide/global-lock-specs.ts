/**
 * The steps of a transaction that reads or changes all keys (txn/all-keys/global-lock.ts has the protocol). It takes the
 * partition lock first, and then this partition's share of the *global lock*.
 *
 * Invariants:
 * - While the global lock is held, no other request is evaluated, and no key or element is deleted because it has
 *   expired.
 * - The steps of the transaction are evaluated as of the time at which it took the lock. So a key that one step has
 *   listed is there for the next, as in a Redis script. A step may delete keys that had expired by then; each answer
 *   has the counts after that.
 * - The global lock lives in the leader's memory, like any lock of an unprepared participant. If it was lost, no step
 *   succeeds, and the participant is not prepared. Once it is prepared, its record blocks the partition, also under
 *   later leaders.
 */
import type { InSteps } from '../../../base/in-steps.ts';
import { encode } from '../../../base/schema.ts';
import { AnswerSize } from '../../../commands/framework/answer-size.ts';
import type { DataCommand } from '../../../commands/framework/spec.ts';
import { globOf } from '../../../commands/keys/scans.ts';
import { takeSteps } from '../../../commands/framework/steps.ts';
import type { ScanPage } from '../../../commands/framework/view.ts';
import type { Reply } from '../../../resp/reply.ts';
import { LargeCollection } from '../../../values/collections/large.ts';
import { NO_MARK } from '../../../values/lock-marks.ts';
import { TRANSACTION_NAMESPACE } from '../../../values/value.ts';
import { blobSize } from '../../../values/blob.ts';
import {
  FETCH_REQUEST,
  type FetchRequest,
  GLOBAL_LOCK_ANSWER,
  LIST_REQUEST,
  SINGLE_ID,
} from '../../records/global-lock-codec.ts';
import type { FetchedObject, TransactionId } from '../../records/transaction-parts.ts';
import type { EvaluationView } from '../evaluation-view.ts';
import { everyFew, fetchedIn, located, spec, withoutLapsed } from '../steps/transaction-steps.ts';

const LOST = encode(GLOBAL_LOCK_ANSWER, null);
const NO_PAGE: ScanPage = { keys: [], next: 0n };

/** Takes the global lock here for a transaction that holds the partition lock. */
export const globalLockSpec = spec('%TXHALT', 'readonly', SINGLE_ID, (view, id) => {
  const { locks } = view.participants;
  const participant = locks.participant(id);
  if (participant !== undefined && locks.holdsPartitionLock(participant) && participant.globallyLockedAtMs === 0)
    participant.globallyLockedAtMs = view.nowMs;
  return enter(view, id) ? answer(view, {}) : LOST;
});

/** Answers with the objects of keys, which need no locks of their own. */
export const fetchSpec = spec('%TXFETCH', 'readonly', FETCH_REQUEST, (view, request) =>
  enter(view, request.id) ? takeSteps(view, fetch(view, request)) : LOST,
);

/** Answers with a page of keys, as SCAN does. */
export const listSpec = spec('%TXLIST', 'readonly', LIST_REQUEST, (view, { id, namespace, ...request }) => {
  if (!enter(view, id)) return LOST;
  return answer(view, {
    page: view.keyspace.scan({ ...request, namespace: view.namespaceOf(namespace), matches: globOf(request.filter) }),
  });
});

/**
 * Answers once it is certain that the global lock is still held here, and that everything the transaction has seen has
 * committed.
 */
export const stillSpec = spec('%TXSTILL', 'readonly', SINGLE_ID, (view, id) => {
  if (!enter(view, id)) return LOST;
  view.isUnconfirmed = false;
  view.reads.observeEvaluated();
  return answer(view, {});
});

export const globalLockSpecs: readonly DataCommand[] = [globalLockSpec, fetchSpec, listSpec, stillSpec];

/**
 * Evaluates for the transaction, as of the time at which it took the global lock. False if it does not hold that lock
 * here.
 */
function enter(view: EvaluationView, id: TransactionId): boolean {
  const { participants } = view;
  view.isUnconfirmed = true;
  const participant = participants.locks.participant(id);
  if (participant === undefined || participant !== participants.locks.globalLockHolder) return false;
  participants.own = participant;
  view.nowMs = participant.globallyLockedAtMs;
  return true;
}

function* fetch(view: EvaluationView, { keys, neededCount, bytes: bytesMax }: FetchRequest): InSteps<Reply> {
  const size = new AnswerSize(view);
  const objects: FetchedObject[] = [];
  const isStepDue = everyFew();
  let bytes = 0;
  for (const { namespace, key } of view.stored.cold.expectSome(located(view, keys), neededCount)) {
    if (objects.length >= neededCount && bytes >= bytesMax) break;
    if (isStepDue()) yield;
    const found = view.find(namespace, key);
    if (found === undefined) {
      objects.push({ version: view.reads.absentSince(namespace, key), object: null });
      continue;
    }
    const object = {
      value: withoutLapsed(view, key, found.value),
      expiresAtMs: found.expiresAtMs,
      lockMark: found.lockMark ?? NO_MARK,
    };
    objects.push({ version: found.version, object, namedAt: view.namespaces.namedAt(namespace) });
    // A large collection is sent without its elements.
    if (found.value instanceof LargeCollection) continue;
    bytes += blobSize(object);
    size.add(blobSize(object));
  }
  return answer(view, { objects });
}

function answer(
  view: EvaluationView,
  { objects = [], page = NO_PAGE }: { readonly objects?: readonly FetchedObject[]; readonly page?: ScanPage },
): Buffer {
  const namespaces = Array.from({ length: TRANSACTION_NAMESPACE }, (_, number) => {
    const storedAs = view.namespaceOf(number);
    return { storedAs, keyCount: view.namespaces.keyCount(storedAs) };
  });
  const fetched = fetchedIn(view, true, objects);
  return encode(GLOBAL_LOCK_ANSWER, { lastSlot: view.participants.lastSlot, namespaces, fetched, page });
}
