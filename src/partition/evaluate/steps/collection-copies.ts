/**
 * Sends a large collection to a node that needs all of its elements, because a command uses them together with keys of
 * other partitions (txn/fetch/copied-elements.ts). The leader copies the collection atomically, which takes a few ms for a
 * million elements, and sends the copy page by page. So the transfer blocks no other request, and other requests may
 * change the key meanwhile.
 *
 * A copy belongs to a participant without locks, which ends with the last page, or if its reader is silent or lost.
 * Readers of one version share a copy.
 */
import { encode } from '../../../base/schema.ts';
import { stepMalformed } from '../../../resp/errors.ts';
import { ReplyError } from '../../../resp/reply.ts';
import { LargeCollection } from '../../../values/collections/large.ts';
import { pack } from '../../../values/collections/packed.ts';
import { COPIED_ELEMENTS_MAX, COPY_LEASE_MS, PAGE_ELEMENTS_MAX, SENT_COLLECTION_BYTES_MAX } from '../../limits.ts';
import { pageAt } from '../../records/element-pages.ts';
import type { CollectionCopy, KeyLocks, Participant } from '../../records/key-locks.ts';
import { COPY_ANSWER, COPY_REQUEST, type CopyRequest } from '../../records/transaction-messages.ts';
import type { EvaluationView } from '../evaluation-view.ts';
import { located, spec } from './transaction-steps.ts';

const GONE = encode(COPY_ANSWER, null);

/** Answers with a page of a copy, which is made when the first page is requested. */
export const copySpec = spec('%TXCOPY', 'readonly', COPY_REQUEST, (view, request) => {
  const { participants } = view;
  const participant = request.position === 0 ? begin(view, request) : participants.locks.participant(request.id);
  const copy = participant?.copy ?? null;
  if (participant === undefined || participant === null || copy === null) return GONE;
  participants.lease(participant, COPY_LEASE_MS);
  // The answer with the first page has already confirmed the copy.
  view.isUnconfirmed = request.position > 0 || !request.isConfirmed;
  const { collection, nowMs } = copy;
  const elements = pageAt(collection, request.position, PAGE_ELEMENTS_MAX);
  const end = request.position + elements.length;
  const isLast = end >= collection.count;
  if (isLast) participants.close(participant);
  const live = pack(collection.type, '', elements, nowMs);
  return encode(COPY_ANSWER, { next: isLast ? 0 : end, elements: live.count === 0 ? null : live });
});

/** Null if the key has changed, or if there are too many copies. */
function begin(view: EvaluationView, { id, term, check }: CopyRequest): Participant | null {
  const { participants } = view;
  const { globalLockHolder } = participants.locks;
  // The copy may be for the transaction that holds the global lock: a copy has an id of its own.
  if (globalLockHolder === null) participants.passExclusiveHolder();
  else view.nowMs = globalLockHolder.globallyLockedAtMs;
  const [{ namespace, key, version } = check] = located(view, [check]);
  if ((term !== 0 && term !== participants.term) || !view.isUnchanged(namespace, key, version)) return null;
  const shared = copiesIn(participants.locks).find(
    (one) => one.key === key && one.namespace === namespace && one.version === version,
  );
  const copy = shared ?? { namespace, key, version, collection: copied(view, namespace, key), nowMs: view.nowMs };
  const others = new Set(copiesIn(participants.locks).map(({ collection }) => collection));
  others.delete(copy.collection);
  let elementCount = copy.collection.count;
  for (const { count } of others) elementCount += count;
  const isLong = copy.collection.bytes > SENT_COLLECTION_BYTES_MAX;
  if (isLong && others.size > 0 && elementCount > COPIED_ELEMENTS_MAX) return null;
  const participant = participants.locks.participant(id) ?? participants.locks.open(id, 0);
  participant.copy = copy;
  return participant;
}

function copied(view: EvaluationView, namespace: number, key: string): LargeCollection {
  if (view.find(namespace, key)?.value instanceof LargeCollection) return view.allElements(namespace, key).copy();
  throw new ReplyError(stepMalformed('it asks for elements of what is no large collection'));
}

function copiesIn(locks: KeyLocks): readonly CollectionCopy[] {
  return [...locks.participants].flatMap(({ copy }) => (copy === null ? [] : [copy]));
}
