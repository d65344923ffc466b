/**
 * Sends the remote requests of an evaluation to the partitions of large collections (remote-calls.ts): commands that
 * are evaluated there, or all elements of a collection for commands that are evaluated here.
 *
 * It also limits the memory of the elements that all requests of this node have fetched.
 */
import { mustExist } from '../../base/assert.ts';
import { NotResident } from '../../commands/framework/view.ts';
import { callSpec } from '../../partition/evaluate/steps/transaction-calls.ts';
import type { TransactionId } from '../../partition/records/transaction-parts.ts';
import { remoteCollectionTooLarge, tryAgain } from '../../resp/errors.ts';
import { ReplyError } from '../../resp/reply.ts';
import type { Attempt } from '../commit/attempt.ts';
import { ElementsNotFetched } from '../evaluation/needs.ts';
import { NotAnswered, type RemoteRequest } from '../evaluation/remote-calls.ts';
import { writeOf } from '../evaluation/write-encoding.ts';
import type { TransactionHost } from '../host.ts';
import { FETCHED_ELEMENT_BYTES_MAX } from '../limits.ts';
import { type Called, calledOf } from '../step-replies.ts';
import { beginCopy } from './copied-elements.ts';

export class RemoteRequester {
  readonly #host: TransactionHost;
  readonly #newId: () => TransactionId;
  readonly #goesOn: (attempt: Attempt) => void;
  /** Estimated memory of all elements that running requests have fetched, in bytes. */
  #heldBytes = 0;
  /** Its limit; tests set a lower one. */
  heldBytesMax = FETCHED_ELEMENT_BYTES_MAX;

  /** `goesOn` is called when long work for the attempt makes progress. */
  constructor(
    host: TransactionHost,
    { newId, goesOn }: { readonly newId: () => TransactionId; readonly goesOn: (attempt: Attempt) => void },
  ) {
    this.#host = host;
    this.#newId = newId;
    this.#goesOn = goesOn;
  }

  /**
   * False if a key has changed since it was fetched, or if a leader was lost. A copy may take long, so `copied` is called
   * as soon as the leaders have copied the collections. Needs of other kinds are thrown.
   */
  async supply(attempt: Attempt, need: NotResident, copied?: () => Promise<void>): Promise<boolean> {
    const { remote } = attempt.view;
    if (need instanceof NotAnswered) {
      const answers = await Promise.all(need.remoteRequests.map((one) => this.#call(attempt, one)));
      if (answers.includes(null)) return false;
      for (const [i, one] of need.remoteRequests.entries()) remote.answered(one, mustExist(answers[i], 'none is null'));
      return true;
    }
    if (!(need instanceof ElementsNotFetched)) throw need;
    const { names, isIndexed } = need;
    for (const name of names) this.#hold(attempt, remote.headAt(name).fullyLoadedBytes);
    const begun = await Promise.all(names.map((name) => beginCopy(this.#host, attempt, name, this.#newId())));
    const copies = begun.filter((copy) => copy !== null);
    if (copies.length < names.length) return false;
    await copied?.();
    return !(await Promise.all(copies.map((fetch) => fetch(isIndexed, () => this.#goesOn(attempt))))).includes(false);
  }

  /** Null if a key has changed. */
  async #call(attempt: Attempt, remoteRequest: RemoteRequest): Promise<Called | null> {
    const { names, written, protocol, calls, readsPast = false } = remoteRequest;
    const { id, view, deadlineMs, mark } = attempt;
    const isConfirmed = attempt.isConfirmed || readsPast;
    const group = this.#host.partitions.groupOf(mustExist(names[0], 'a remote request is about keys').key);
    const { term } = attempt.participant(group);
    const writes = names.flatMap((name, i) => {
      const change = written[i] ?? null;
      return change === null || readsPast ? [] : [writeOf(name, change)];
    });
    const request = { id, isConfirmed, term, protocol, checks: view.source.checksOf(names), writes, calls };
    const reply = await this.#host.leaders.step(group, callSpec, request, { deadlineMs, mark });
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
