/**
 * Fetches a large collection of another partition, with all of its elements, for an evaluation here. Its leader takes a
 * point-in-time copy and sends the copy in pages (partition/evaluate/steps/collection-copies.ts), so no request there
 * is blocked. Long pages are decoded over several ticks of the event loop here.
 */
import { ELEMENTS_PER_STEP, type InSteps } from '../../base/in-steps.ts';
import { isPauseDue, sleep } from '../../base/pause.ts';
import { whenSettled } from '../../base/when-settled.ts';
import { copySpec } from '../../partition/evaluate/steps/collection-copies.ts';
import { COPY_ANSWER, type CopyAnswer } from '../../partition/records/transaction-messages.ts';
import type { KeyName, TransactionId } from '../../partition/records/transaction-parts.ts';
import { fail } from '../../resp/errors.ts';
import { LargeCollection } from '../../values/collections/large.ts';
import type { PackedCollection } from '../../values/collections/packed.ts';
import { scoreIndexOf } from '../../values/collections/score-index.ts';
import type { Attempt } from '../commit/attempt.ts';
import type { TransactionHost } from '../host.ts';
import { answerOf, CONFLICT } from '../step-replies.ts';

/** Gives the elements to the attempt, and calls `goesOn` on progress. */
type FetchCopy = (isIndexed: boolean, goesOn: () => void) => Promise<void>;

/**
 * Asks the leader to copy the collection, under `id`. Throws ReplyError, with CONFLICT if the key has changed, or if
 * its leader has no room for the copy or loses it.
 */
export async function beginCopy(
  host: TransactionHost,
  attempt: Attempt,
  name: KeyName,
  id: TransactionId,
): Promise<FetchCopy> {
  const { view, isConfirmed } = attempt;
  const mark = host.leaders.newMark();
  const { type, state } = view.remote.headAt(name);
  const collection = new LargeCollection(type, { id: '', seed: host.random.u32(), count: 0, bytes: 0, state });
  const ask = async (position: number): Promise<CopyAnswer> => {
    const group = host.partitions.groupOf(name.key);
    const check = view.source.checkOf(name);
    const request = { id, isConfirmed, term: attempt.participant(group).term, check, position };
    const deadlineMs = host.clock.monotonicMs() + host.commandTimeoutMs;
    const reply = await host.leaders.step(group, copySpec, request, { deadlineMs, mark });
    return answerOf(COPY_ANSWER, reply) ?? fail(CONFLICT);
  };
  let page = await ask(0);
  return async (isIndexed, goesOn) => {
    for (;;) {
      // The next page comes while this one is read.
      const following = page.next === 0 ? null : ask(page.next);
      // It is awaited below.
      void whenSettled(following);
      if (page.elements !== null) await inSlices(host, addElements(collection, page.elements), goesOn);
      if (following === null) break;
      goesOn();
      page = await following;
    }
    if (isIndexed) await inSlices(host, scoreIndexOf(collection).build(), goesOn);
    view.source.addElements(name, collection);
  };
}

function* addElements(collection: LargeCollection, elements: PackedCollection): InSteps<void> {
  let count = 0;
  for (const [name, payload] of elements.entries()) {
    collection.set(name, payload);
    if (++count % ELEMENTS_PER_STEP === 0) yield;
  }
}

async function inSlices(host: TransactionHost, steps: InSteps<void>, goesOn: () => void): Promise<void> {
  const { clock } = host;
  let sinceMs = clock.monotonicMs();
  while (steps.next().done !== true) {
    if (!isPauseDue(clock, sinceMs)) continue;
    goesOn();
    await sleep(host, 0);
    sinceMs = clock.monotonicMs();
  }
}
