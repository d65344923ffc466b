/**
 * Sends the remote requests of an evaluation to the partitions of large collections (remote-calls.ts): commands that
 * are evaluated there, or all elements of a collection for commands that are evaluated here.
 *
 * It also limits the memory of the elements that all requests of this node have fetched.
 */
import { mustExist } from '../../base/assert.ts';
import { callSpec } from '../../partition/evaluate/steps/transaction-calls.ts';
import type { KeyName, TransactionId } from '../../partition/records/transaction-parts.ts';
import { remoteCollectionTooLarge, tryAgain } from '../../resp/errors.ts';
import { ErrorReply, ReplyError } from '../../resp/reply.ts';
import type { Attempt } from '../commit/attempt.ts';
import { beginCopy } from './copied-elements.ts';
import { FETCHED_ELEMENT_BYTES_MAX } from '../limits.ts';
import type { Participants } from '../host.ts';
import { type Called, calledOf } from '../step-replies.ts';
import type { RemoteRequest } from '../evaluation/remote-calls.ts';
import { writeOf } from '../evaluation/write-encoding.ts';

export class RemoteRequester {
  readonly #participants: Participants;
  readonly #newId: () => TransactionId;
  readonly #goesOn: (attempt: Attempt) => void;
  /** Estimated memory of all elements that running requests have fetched, in bytes. */
  #heldBytes = 0;
  /** Its limit; tests set a lower one. */
  heldBytesMax = FETCHED_ELEMENT_BYTES_MAX;

  /** `goesOn` is called when long work for the attempt makes progress. */
  constructor(
    participants: Participants,
    { newId, goesOn }: { readonly newId: () => TransactionId; readonly goesOn: (attempt: Attempt) => void },
  ) {
    this.#participants = participants;
    this.#newId = newId;
    this.#goesOn = goesOn;
  }

  /**
   * False if a key has changed since it was fetched, or if a leader was lost. If collections are sent in pages, which
   * may take long, `copied` is called once all of them were copied unchanged. If it returns false, so does this method.
   */
  async ask(
    attempt: Attempt,
    remoteRequests: readonly RemoteRequest[],
    copied: () => Promise<boolean> = () => Promise.resolve(true),
  ): Promise<boolean> {
    const short = remoteRequests.filter(({ kind }) => kind !== 'copy');
    const long = remoteRequests.filter(({ kind }) => kind === 'copy');
    for (const remoteRequest of long)
      this.#hold(attempt, attempt.view.remote.headAt(keyOf(remoteRequest)).fullyLoadedBytes);
    const [answers, copies] = await Promise.all([
      Promise.all(short.map((remoteRequest) => this.#call(attempt, remoteRequest))),
      Promise.all(long.map((remoteRequest) => beginCopy(this.#participants, attempt, remoteRequest, this.#newId()))),
    ]);
    if (answers.includes(null) || copies.includes(null)) return false;
    short.forEach((remoteRequest, i) => {
      attempt.view.remote.answered(remoteRequest, mustExist(answers[i], 'each remote request has an answer'));
    });
    if (copies.length === 0) return true;
    if (!(await copied())) return false;
    const goesOn = (): void => {
      this.#goesOn(attempt);
    };
    const collections = await Promise.all(copies.map((fetch) => mustExist(fetch, 'each key was copied')(goesOn)));
    long.forEach((remoteRequest, i) => {
      const value = collections[i] ?? null;
      if (value !== null) attempt.view.source.addElements(keyOf(remoteRequest), { value, expiresAtMs: 0 });
    });
    return !collections.includes(null);
  }

  /** Sends one request that needs no copy, and returns its answer. Null if a key has changed. */
  async #call(attempt: Attempt, remoteRequest: RemoteRequest): Promise<Called | null> {
    const { names, written, protocol, calls } = remoteRequest;
    const { id, view, isConfirmed, deadlineMs, mark } = attempt;
    const group = this.#participants.groupOf(keyOf(remoteRequest).key);
    const { term } = attempt.participant(group);
    const writes = names.flatMap((name, i) => {
      const change = written[i] ?? null;
      return change === null ? [] : [writeOf(name, change)];
    });
    const request = { id, isConfirmed, term, protocol, checks: view.source.checksOf(names), writes, calls };
    const reply = await this.#participants.step(group, callSpec, request, { deadlineMs, mark });
    if (reply instanceof ErrorReply) throw new ReplyError(reply);
    return calledOf(reply, calls.length);
  }

  /** Throws ReplyError if there is no memory for so many bytes. */
  #hold(attempt: Attempt, bytes: number): void {
    if (attempt.elementBytes + bytes > this.heldBytesMax)
      throw new ReplyError(remoteCollectionTooLarge(this.heldBytesMax));
    if (this.#heldBytes + bytes > this.heldBytesMax)
      throw new ReplyError(tryAgain('other requests of this node use large collections of several partitions'));
    this.#heldBytes += bytes;
    attempt.elementBytes += bytes;
  }

  /** The attempt has ended, and what it has fetched is not needed again. */
  free(attempt: Attempt): void {
    this.#heldBytes -= attempt.elementBytes;
    attempt.elementBytes = 0;
  }
}

/** All of its keys lie in the same partition. */
function keyOf({ names }: RemoteRequest): KeyName {
  return mustExist(names[0], 'a remote request is about keys');
}
