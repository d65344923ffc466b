/**
 * Clients that wait for keys of several partitions are queued in each of them (txn/waiting.ts sends them there).
 *
 * A request that waits in one partition takes its element as soon as it is first in the queue. One that waits in
 * several must not, because two partitions could serve it at once. It only receives a *reservation*, and then either takes
 * the element with a separate request or releases the reservation.
 *
 * Invariants:
 * - Until then, the reservation keeps all other clients from taking from the key (records/key-locks.ts). So a client
 *   behind it, in this partition or in several, cannot overtake it.
 * - A reservation ends after RESERVATION_LEASE_MS, or when the client's node or this leader is lost. No data is lost with it:
 *   the element stays in its key until it is taken.
 */
import { hasElements } from '../../../commands/framework/blocking.ts';
import type { AwaitedKey, Condition } from '../../../commands/framework/view.ts';
import { hasRoomFor, keepsPlace, obstacle } from '../../../commands/locks/grants.ts';
import { findLock } from '../../../commands/locks/lock-tokens.ts';
import { groupConditionOf, hasLaterEntry } from '../../../commands/streams/conditions.ts';
import { isCollection } from '../../../values/codec.ts';
import { EXCLUSIVE } from '../../../values/locks/lock.ts';
import { LOCK_NAMESPACE } from '../../../values/value.ts';
import { RESERVATION_LEASE_MS } from '../../limits.ts';
import { AWAIT_REQUEST, type AwaitRequest, KEY_NAMES } from '../../records/transaction-messages.ts';
import type { KeyCheck, KeyName, TransactionId } from '../../records/transaction-parts.ts';
import type { EvaluationView } from '../evaluation-view.ts';
import { located, spec } from './transaction-steps.ts';

/**
 * Waits until one of the keys is ready, and answers with its index and version. A caller that wants to take an element
 * also gets the reservation. Answers null on timeout.
 *
 * A caller that does not take a lock is concerned only with its queue (txn/lock-places.ts). If it may wait, it keeps a
 * place there until it is withdrawn. Otherwise it asks whether it is first.
 */
export const awaitSpec = spec('%TXAWAIT', ['readonly', 'blocking'], AWAIT_REQUEST, (view, request) => {
  const { id, takes } = request;
  view.participants.passExclusiveHolder();
  const keys = located(view, request.keys);
  view.stored.cold.expect(keys);
  const untilMs = view.firstRunMs + request.waitMs;
  let nextMs = Number.POSITIVE_INFINITY;
  // The answer may leave before the change has committed: what is taken next commits after it.
  view.isUnconfirmed = true;
  for (const [at, key] of keys.entries()) {
    const readyMs = readyAt(view, key, request);
    if (readyMs > view.nowMs) nextMs = Math.min(nextMs, readyMs);
    else if (!takes || reserve(view, id, key)) return [at, view.version(key.namespace, key.key)];
  }
  if (view.nowMs >= untilMs) return null;
  const awaited = keys.map((key): AwaitedKey => ({ ...key, condition: conditionOf(view, key, request) }));
  return view.waitFor(awaited, untilMs, nextMs);
});

/** Answers with the position of the first key that exists, or -1. */
export const findSpec = spec('%TXFIND', 'readonly', KEY_NAMES, (view, names) => {
  view.participants.passExclusiveHolder();
  const keys = located(view, names);
  view.stored.cold.expect(keys);
  return keys.findIndex(({ namespace, key }) => view.peek(namespace, key) !== undefined);
});

/** Partition time from which the key is ready, unless it is changed. */
function readyAt(view: EvaluationView, { namespace, key, version }: KeyCheck, request: AwaitRequest): number {
  const { type, consumerGroup } = request;
  if (namespace === LOCK_NAMESPACE) return turnAt(view, key, request);
  if (consumerGroup !== '') return groupConditionOf(type, consumerGroup).metAtMs(view, { namespace, key });
  if (view.isUnchanged(namespace, key, version)) return Number.POSITIVE_INFINITY;
  const value = view.peek(namespace, key)?.value;
  const isAwaited = type === null || (value !== undefined && isCollection(value) && value.type === type);
  return isAwaited ? 0 : Number.POSITIVE_INFINITY;
}

/** The request does not carry the mode of a MACQUIRE, so it waits until the lock has no holder. */
function isFreeFor(id: TransactionId): Condition {
  return hasRoomFor(EXCLUSIVE, requesterOf(id));
}

function requesterOf({ node, epoch, counter }: TransactionId): string {
  return `%TXAWAIT ${node} ${epoch} ${counter}`;
}

function turnAt(view: EvaluationView, key: string, { id, takes, waitMs }: AwaitRequest): number {
  if (!takes) {
    // This also loads the record, which has the places that an earlier leader has replicated.
    const isFirst = !view.hasEarlierWaiter(key, findLock(view, key), requesterOf(id));
    return isFirst && waitMs === 0 ? 0 : Number.POSITIVE_INFINITY;
  }
  // A request that is repeated may have received the reservation before.
  if (view.participants.locks.participant(id)?.reservation?.key === key) return 0;
  return obstacle(view, key, findLock(view, key), { owner: requesterOf(id), terms: EXCLUSIVE }) ?? 0;
}

/**
 * The request does not carry the ids of an XREAD. But the stream has had nothing for it so far, so only a later entry
 * can serve it.
 */
function conditionOf(
  view: EvaluationView,
  key: KeyName,
  { id, takes, type, consumerGroup }: AwaitRequest,
): Condition | undefined {
  if (key.namespace === LOCK_NAMESPACE) return takes ? isFreeFor(id) : keepsPlace(isFreeFor(id));
  if (consumerGroup !== '') return groupConditionOf(type, consumerGroup);
  if (type === null) return undefined;
  return type === 'stream' ? hasLaterEntry(view, key) : hasElements(type);
}

/** False if another participant holds the key. The key's waiters are woken when that participant ends. */
function reserve({ participants }: EvaluationView, id: TransactionId, key: KeyName): boolean {
  const present = participants.locks.participant(id) ?? null;
  // A request that is repeated may have received a reservation before.
  if (present !== null && present.reservation !== null) return true;
  if (!participants.locks.isFree(present, key, 'write')) return false;
  const participant = present ?? participants.locks.open(id, 0);
  participants.lease(participant, RESERVATION_LEASE_MS);
  participants.call(participant, key);
  return true;
}
