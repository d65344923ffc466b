/**
 * Sends the remote requests of an evaluation to the partitions of large collections (remote-calls.ts): commands that
 * are evaluated there, or all elements of a collection for commands that are evaluated here.
 *
 * It also limits the memory of the elements that all requests of this node have fetched.
 */
import { mustExist } from '../../base/assert.ts';
import { allWhenSettled } from '../../base/when-settled.ts';
import type { NotResident } from '../../commands/framework/view.ts';
import { callSpec } from '../../partition/evaluate/steps/transaction-calls.ts';
import type { TransactionId } from '../../partition/records/transaction-parts.ts';
import { fail, remoteCollectionTooLarge, tryAgain } from '../../resp/errors.ts';
import type { Attempt } from '../commit/attempt.ts';
import { ElementsNotFetched } from '../evaluation/needs.ts';
import { NotAnswered, type RemoteRequest } from '../evaluation/remote-calls.ts';
import { writeOf } from '../evaluation/write-encoding.ts';
import type { TransactionHost } from '../host.ts';
import { type Called, calledOf } from '../step-replies.ts';
import { beginCopy } from './copied-elements.ts';

/** See TwoPhaseClient. */
interface Attempts {
  newId(): TransactionId;
  mustProlong(attempt: Attempt): void;
}

export class RemoteRequester {
  readonly #host: TransactionHost;
  readonly #attempts: Attempts;
  /** Estimated memory of all elements that running requests have fetched, in bytes. */
  #heldBytes = 0;

  constructor(host: TransactionHost, attempts: Attempts) {
    this.#host = host;
    this.#attempts = attempts;
  }

  /**
   * Throws ReplyError, with CONFLICT if a key has changed since it was fetched. A copy may take long, so `copied` is called
   * as soon as the leaders have copied the collections. Needs of other kinds are thrown.
   */
  async supply(attempt: Attempt, need: NotResident, copied?: () => Promise<void>): Promise<void> {
    const { remote } = attempt.view;
    if (need instanceof NotAnswered) {
      const answers = await allWhenSettled(need.remoteRequests.map((one) => this.#call(attempt, one)));
      for (const [i, one] of need.remoteRequests.entries()) remote.answered(one, mustExist(answers[i], 'each has one'));
      return;
    }
    if (!(need instanceof ElementsNotFetched)) throw need;
    const { names, isIndexed } = need;
    for (const name of names) this.#hold(attempt, remote.headAt(name).fullyLoadedBytes);
    const copies = await allWhenSettled(
      names.map((key) => beginCopy(this.#host, attempt, key, this.#attempts.newId())),
    );
    await copied?.();
    await allWhenSettled(copies.map((fetch) => fetch(isIndexed, () => this.#attempts.mustProlong(attempt))));
  }

  async #call(attempt: Attempt, { names, written, protocol, calls, need }: RemoteRequest): Promise<Called> {
    const { id, view, deadlineMs, mark } = attempt;
    // The commit does not validate old versions, so they must have committed.
    const isConfirmed = attempt.isConfirmed || need !== undefined;
    // The waiters of a lock change without its version, so the other reads must still hold afterwards.
    if (need?.time === 'present') attempt.isOfOneSnapshot = false;
    const { partitions } = this.#host;
    const group =
      need?.slot === undefined
        ? partitions.groupOf(mustExist(names[0], 'a remote request is about keys').key)
        : partitions.groupOfSlot(need.slot);
    const isChecked = need === undefined || (need.time === 'present' && !attempt.readsPast);
    const checks = isChecked ? view.source.checksOf(names) : [];
    const writes = names.flatMap((name, i) => {
      const change = written[i] ?? null;
      return change === null ? [] : [writeOf(name, change)];
    });
    const request = { id, isConfirmed, term: attempt.participant(group).term, protocol, checks, writes, calls };
    return calledOf(await this.#host.leaders.step(group, callSpec, request, { deadlineMs, mark }), calls.length);
  }

  /** Throws ReplyError if there is no memory for so many bytes. */
  #hold(attempt: Attempt, bytes: number): void {
    const { copiedBytesMax } = this.#host;
    if (attempt.elementBytes + bytes > copiedBytesMax) fail(remoteCollectionTooLarge(copiedBytesMax));
    if (this.#heldBytes + bytes > copiedBytesMax)
      fail(tryAgain('other requests of this node use large collections of several partitions'));
    this.#heldBytes += bytes;
    attempt.elementBytes += bytes;
  }

  /** The attempt has ended, and what it has fetched is not needed again. */
  free(attempt: Attempt): void {
    this.#heldBytes -= attempt.elementBytes;
    attempt.elementBytes = 0;
  }
}
