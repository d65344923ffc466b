/**
 * Receives a large collection that a transaction will store at a key of this partition (txn/commit/staging.ts), page by page
 * and before the commit. When all elements have arrived, they are staged in many short log entries
 * (leader/staged-writes.ts). The commit then only has to name the collection, so its elements block no other request.
 *
 * A staged value belongs to the transaction's participant, and is dropped with it. Only the leader that received it can
 * attach it to the key. Another leader refuses the commit, and the coordinator starts over.
 */
import { DISK_LOW, fail } from '../../../resp/errors.ts';
import type { Reply } from '../../../resp/reply.ts';
import { LargeCollection } from '../../../values/collections/large.ts';
import { COPY_LEASE_MS, STAGED_VALUES_BYTES_MAX } from '../../limits.ts';
import type { Participant } from '../../records/key-locks.ts';
import { STAGE_REQUEST, type StageRequest } from '../../records/transaction-messages.ts';
import type { EvaluationView } from '../evaluation-view.ts';
import { located, spec } from './transaction-steps.ts';

/** The possible answers: the staged value is lost or does not fit; more is to come; all of it is written. */
export const STAGE_STATES = { gone: 0, open: 1, written: 2 } as const;

/** Receives elements of a staged value, or reports its progress. */
export const stageSpec = spec('%TXDRAFT', 'readonly', STAGE_REQUEST, (view, request): Reply => {
  view.isUnconfirmed = true;
  const participant = participantOf(view, request);
  const stagedValue = participant?.stagedValue ?? null;
  if (participant === null || stagedValue === null) return STAGE_STATES.gone;
  const { collection } = stagedValue;
  // A page may arrive twice.
  if (collection.count < request.position) return STAGE_STATES.gone;
  view.participants.lease(participant, COPY_LEASE_MS);
  if (stagedValue.isComplete) return collection.id === '' ? STAGE_STATES.open : STAGE_STATES.written;
  for (const [name, payload] of request.elements?.entries() ?? []) collection.set(name, payload);
  if (request.isLast) {
    const refusal = view.disks?.refusalOfSize(collection.bytes) ?? null;
    if (refusal !== null) fail(refusal);
    stagedValue.isComplete = true;
    view.participants.stage(participant, stagedValue);
  }
  return STAGE_STATES.open;
});

/** The participant that holds the staged value, which the first page creates; null if it is gone or does not fit. */
function participantOf(view: EvaluationView, { id, name, position, elements }: StageRequest): Participant | null {
  const { locks } = view.participants;
  const present = locks.participant(id);
  if (present !== undefined && (present.stagedValue !== null || present.isPrepared)) return present;
  if (position > 0 || elements === null) return null;
  // The coordinator then sends the collection with the commit, which is refused with this error.
  if (view.disks?.isLow === true) fail(DISK_LOW);
  let bytes = 0;
  for (const { stagedValue } of locks.participants) bytes += stagedValue?.collection.bytes ?? 0;
  if (bytes > STAGED_VALUES_BYTES_MAX) return null;
  const { type, state } = elements;
  const [{ namespace, key } = name] = located(view, [name]);
  const collection = new LargeCollection(type, { id: '', seed: view.random.u32(), count: 0, bytes: 0, state });
  const participant = present ?? locks.open(id, 0);
  participant.stagedValue = { namespace, key, collection, isComplete: false };
  return participant;
}
