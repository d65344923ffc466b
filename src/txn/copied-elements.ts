/**
 * Fetches a large collection of another partition, with all of its elements, for an evaluation here. Its leader takes a
 * point-in-time copy and sends the copy in pages (partition/evaluate/steps/collection-copies.ts), so no request there
 * is blocked. Long pages are decoded over several ticks of the event loop here.
 */
import { mustExist } from '../base/assert.ts';
import type { InSteps } from '../base/in-steps.ts';
import { isPauseDue } from '../base/pause.ts';
import { whenSettled } from '../base/when-settled.ts';
import { copySpec } from '../partition/evaluate/steps/collection-copies.ts';
import { encodeCopy } from '../partition/records/transaction-codec.ts';
import type { CopyAnswer } from '../partition/records/transaction-messages.ts';
import type { KeyName, TransactionId } from '../partition/records/key-locks.ts';
import { ErrorReply, ReplyError } from '../resp/reply.ts';
import { LargeCollection } from '../values/collections/large.ts';
import { scoreIndexOf } from '../values/collections/score-index.ts';
import type { PackedCollection } from '../values/collections/packed.ts';
import type { Attempt } from './attempt.ts';
import { yieldTick } from './yield-tick.ts';
import type { Mark, Participants } from './participants.ts';
import { copiedOf } from './step-replies.ts';
import type { RemoteRequest, Written } from './remote-evaluator.ts';

/** Number of elements that are processed between two chances to pause. */
const ELEMENTS_PER_STEP = 500;

export class CopiedElements {
  readonly #name: KeyName;
  readonly #written: Written | null;
  readonly #isIndexed: boolean;
  readonly #mark: Mark;
  readonly #participants: Participants;
  readonly #attempt: Attempt;
  readonly #id: TransactionId;
  readonly #collection: LargeCollection;
  /** The first page; null once it was read. */
  #first: CopyAnswer | null = null;

  /** `id` identifies the copy. */
  constructor(participants: Participants, attempt: Attempt, remoteRequest: RemoteRequest, id: TransactionId) {
    this.#participants = participants;
    this.#attempt = attempt;
    const [name] = remoteRequest.names;
    this.#name = mustExist(name, 'a remote request is about a key');
    this.#written = remoteRequest.written[0] ?? null;
    this.#isIndexed = remoteRequest.isIndexed === true;
    this.#mark = participants.newMark();
    this.#id = id;
    const { type, state } = attempt.view.headAt(this.#name);
    const seed = participants.random.u32();
    this.#collection = new LargeCollection(type, { id: '', seed, count: 0, bytes: 0, state });
  }

  /**
   * Asks the leader to copy the collection. False if the key has changed, or if its leader has no headroom for a copy.
   */
  async begin(): Promise<boolean> {
    this.#first = await this.#page(0);
    return this.#first !== null;
  }

  /** The collection as the transaction has left it; null if its leader has lost the copy. */
  async rest(goesOn: () => void): Promise<LargeCollection | null> {
    let page = this.#first;
    this.#first = null;
    while (page !== null) {
      const { next, elements } = page;
      // The next page comes while this one is read.
      const following: Promise<CopyAnswer | null> | null = next === 0 ? null : this.#page(next);
      // It is awaited below.
      void whenSettled(following);
      if (elements !== null) await this.#overTicks(this.#take(elements));
      if (following === null) return this.#completed();
      goesOn();
      page = await following;
    }
    return null;
  }

  *#take(elements: PackedCollection): InSteps<void> {
    let count = 0;
    for (const [name, payload] of elements.entries()) {
      this.#collection.set(name, payload);
      if (++count % ELEMENTS_PER_STEP === 0) yield;
    }
  }

  /** The collection, including the transaction's own changes. */
  async #completed(): Promise<LargeCollection> {
    for (const [name, payload] of this.#written?.elements ?? []) this.#collection.set(name, payload);
    if (this.#isIndexed) await this.#overTicks(scoreIndexOf(this.#collection).build());
    return this.#collection;
  }

  async #overTicks(steps: InSteps<void>): Promise<void> {
    const { clock } = this.#participants;
    let sinceMs = clock.monotonicMs();
    while (steps.next().done !== true) {
      if (!isPauseDue(clock, sinceMs)) continue;
      await yieldTick(this.#participants);
      sinceMs = clock.monotonicMs();
    }
  }

  async #page(position: number): Promise<CopyAnswer | null> {
    const { view, isConfirmed } = this.#attempt;
    const group = this.#participants.groupOf(this.#name.key);
    const { term } = this.#attempt.participant(group);
    const check = mustExist(view.checksOf([this.#name])[0], 'the key was fetched');
    const payload = encodeCopy({ id: this.#id, isConfirmed, term, check, position });
    const deadlineMs = this.#participants.clock.monotonicMs() + this.#participants.commandTimeoutMs;
    const reply = await this.#participants.step(group, copySpec, payload, { deadlineMs, mark: this.#mark });
    if (reply instanceof ErrorReply) throw new ReplyError(reply);
    return copiedOf(reply);
  }
}
