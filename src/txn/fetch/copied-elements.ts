/**
 * Fetches a large collection of another partition, with all of its elements, for an evaluation here. Its leader takes a
 * point-in-time copy and sends the copy in pages (partition/evaluate/steps/collection-copies.ts), so no request there
 * is blocked. Long pages are decoded over several ticks of the event loop here.
 */
import { mustExist } from '../../base/assert.ts';
import type { InSteps } from '../../base/in-steps.ts';
import { isPauseDue } from '../../base/pause.ts';
import { whenSettled } from '../../base/when-settled.ts';
import { copySpec } from '../../partition/evaluate/steps/collection-copies.ts';
import type { CopyAnswer } from '../../partition/records/transaction-messages.ts';
import type { TransactionId } from '../../partition/records/transaction-parts.ts';
import { ErrorReply, ReplyError } from '../../resp/reply.ts';
import { LargeCollection } from '../../values/collections/large.ts';
import { scoreIndexOf } from '../../values/collections/score-index.ts';
import type { PackedCollection } from '../../values/collections/packed.ts';
import type { Attempt } from '../commit/attempt.ts';
import { yieldTick } from '../evaluation/yield-tick.ts';
import type { Participants } from '../host.ts';
import { copiedOf } from '../step-replies.ts';
import type { RemoteRequest } from '../evaluation/remote-calls.ts';

/** Number of elements that are processed between two chances to pause. */
const ELEMENTS_PER_STEP = 500;

/**
 * Fetches the elements of a copy, and calls `goesOn` on progress. Returns the collection; null if its leader has lost
 * the copy.
 */
export type FetchCopy = (goesOn: () => void) => Promise<LargeCollection | null>;

/**
 * Asks the leader to copy the collection, under `id`. Null if the key has changed, or if its leader has no headroom for
 * a copy.
 */
export async function beginCopy(
  participants: Participants,
  attempt: Attempt,
  { names, isIndexed }: RemoteRequest,
  id: TransactionId,
): Promise<FetchCopy | null> {
  const { view, isConfirmed } = attempt;
  const name = mustExist(names[0], 'a remote request is about a key');
  const mark = participants.newMark();
  const { type, state } = view.remote.headAt(name);
  const collection = new LargeCollection(type, { id: '', seed: participants.random.u32(), count: 0, bytes: 0, state });
  const ask = async (position: number): Promise<CopyAnswer | null> => {
    const group = participants.groupOf(name.key);
    const check = mustExist(view.source.checksOf([name])[0], 'the key was fetched');
    const request = { id, isConfirmed, term: attempt.participant(group).term, check, position };
    const deadlineMs = participants.clock.monotonicMs() + participants.commandTimeoutMs;
    const reply = await participants.step(group, copySpec, request, { deadlineMs, mark });
    if (reply instanceof ErrorReply) throw new ReplyError(reply);
    return copiedOf(reply);
  };
  let page = await ask(0);
  if (page === null) return null;
  return async (goesOn) => {
    while (page !== null) {
      // The next page comes while this one is read.
      const following: Promise<CopyAnswer | null> | null = page.next === 0 ? null : ask(page.next);
      // It is awaited below.
      void whenSettled(following);
      if (page.elements !== null) await inSlices(participants, addElements(collection, page.elements));
      if (following === null) break;
      goesOn();
      page = await following;
    }
    if (page === null) return null;
    if (isIndexed === true) await inSlices(participants, scoreIndexOf(collection).build());
    return collection;
  };
}

function* addElements(collection: LargeCollection, elements: PackedCollection): InSteps<void> {
  let count = 0;
  for (const [name, payload] of elements.entries()) {
    collection.set(name, payload);
    if (++count % ELEMENTS_PER_STEP === 0) yield;
  }
}

async function inSlices(participants: Participants, steps: InSteps<void>): Promise<void> {
  const { clock } = participants;
  let sinceMs = clock.monotonicMs();
  while (steps.next().done !== true) {
    if (!isPauseDue(clock, sinceMs)) continue;
    await yieldTick(participants);
    sinceMs = clock.monotonicMs();
  }
}
