/**
 * One attempt of an EXEC or a script that reads or changes all keys: KEYS, SCAN, RANDOMKEY, DBSIZE, flushes and SWAPDB.
 *
 * Problem: its answer depends on keys that it cannot name in advance, so key locks do not prevent phantoms. Checking
 * afterwards that nothing has changed would never succeed under steady writes.
 *
 * Idea: as Redis does, let nothing else run in the meantime. The attempt takes the *global lock* for that.
 *   1. Take the partition lock of every partition, as a flush does, in the same order as all other locks. That keeps
 *      out other cross-partition transactions. Other requests continue.
 *   2. Take the global lock in all partitions, in parallel (partition/evaluate/partition-wide/global-lock-specs.ts).
 *      Now all other requests wait.
 *   3. Evaluate (locked-keyspace.ts). Missing keys are listed or fetched (evaluator.ts).
 *   4. Without writes: ask each partition whether the global lock is still held, and release it. With writes: run
 *      two-phase commit in all partitions, each of which checks the global lock instead of key versions.
 *
 * Why this is strictly serializable: a global lock that was lost is never regained, so each partition was unchanged
 * from step 2 to its check, and from its preparation to the decision. All reads show the instant after the last
 * partition granted the global lock, and nothing takes effect between that instant and the decision.
 *
 * Bounds: READ_BYTES_MAX for listed and fetched keys, GLOBAL_LOCK_TIMEOUTS_MAX for the time. Only one such attempt gets
 * past step 1 at a time, in the whole cluster.
 */
import { WriteSet } from '../../partition/evaluate/overlay/write-set.ts';
import {
  globalLockKey,
  type PartitionWideChange,
  partitionLockKey,
  type LockablePartition,
} from '../../partition/records/open-transactions.ts';
import type { KeyName, KeyWrite } from '../../partition/records/transaction-parts.ts';
import { allKeysTooLong } from '../../resp/errors.ts';
import { ErrorReply, type Reply, ReplyError } from '../../resp/reply.ts';
import { TRANSACTION_NAMESPACE } from '../../values/value.ts';
import type { Attempt } from '../commit/attempt.ts';
import { TransactionView } from '../evaluation/transaction-view.ts';
import { declaredKeys, type Evaluation } from '../evaluation/evaluate.ts';
import { Evaluator } from '../evaluation/evaluator.ts';
import { GLOBAL_LOCK_TIMEOUTS_MAX } from '../limits.ts';
import type { Participants, Request } from '../host.ts';
import { CONFLICT, type TwoPhaseClient } from '../commit/two-phase-client.ts';
import { NotListed } from './interrupts.ts';
import { GlobalLock, GlobalLockLost } from './global-lock.ts';
import { LockedKeyspace } from './locked-keyspace.ts';

export class AllKeysAttempt {
  readonly #participants: Participants;
  readonly #twoPhase: TwoPhaseClient;
  readonly #request: Request;
  readonly #source: LockedKeyspace;
  readonly #view: TransactionView;
  readonly #attempt: Attempt;
  readonly #lockablePartitions: readonly LockablePartition[];
  /** The partition locks. */
  readonly #locks: readonly KeyName[];
  readonly #partitions: GlobalLock;
  readonly #evaluator: Evaluator;
  /** Monotonic ms at which the attempt gives up the global lock. */
  #untilMs = Number.POSITIVE_INFINITY;

  /** `sinceMs`: when the request began. */
  constructor(
    { participants, twoPhase }: { readonly participants: Participants; readonly twoPhase: TwoPhaseClient },
    request: Request,
    sinceMs: number,
  ) {
    this.#participants = participants;
    this.#twoPhase = twoPhase;
    this.#request = request;
    const writes = new WriteSet();
    this.#source = new LockedKeyspace(participants, writes);
    const view = new TransactionView(participants, this.#source, writes);
    this.#view = view;
    const deadlineMs = Math.min(request.deadlineMs, participants.clock.monotonicMs() + participants.commandTimeoutMs);
    const attempt = twoPhase.begin(view, { sessionMark: request.mark, sinceMs, deadlineMs, isConfirmed: false });
    this.#attempt = attempt;
    this.#evaluator = new Evaluator(request, view, participants, {
      begin: () => view.begin(request.protocol),
      isWanted: () => {
        twoPhase.prolong(attempt);
        return !this.#isLate();
      },
    });
    this.#lockablePartitions = participants.lockablePartitions;
    this.#locks = this.#lockablePartitions.map((partition) => ({
      namespace: TRANSACTION_NAMESPACE,
      key: globalLockKey(partition, attempt.id),
    }));
    this.#partitions = new GlobalLock(participants, {
      attempt,
      source: this.#source,
      groups: this.#locks.map(({ key }) => participants.groupOf(key)),
      goesOn: () => {
        this.#goOn();
      },
    });
  }

  /** If `isOrdered` is true, waits for the locks. If this throws ReplyError, nothing was applied. */
  async run(isOrdered: boolean): Promise<{ readonly reply: Reply } | typeof CONFLICT> {
    const [twoPhase, attempt] = [this.#twoPhase, this.#attempt];
    try {
      const isLocked = await (isOrdered
        ? twoPhase.lockInOrder(attempt, this.#locks)
        : twoPhase.lockAtOnce(attempt, this.#locks));
      if (!isLocked) throw new GlobalLockLost();
      this.#untilMs = this.#participants.clock.monotonicMs() + this.#globalLockMsMax();
      await this.#partitions.acquire();
      return await this.#finish(await this.#evaluateFully());
    } catch (thrown) {
      twoPhase.release(attempt);
      if (thrown instanceof GlobalLockLost) return CONFLICT;
      throw thrown;
    } finally {
      this.#evaluator.close();
      twoPhase.remoteRequester.free(attempt);
    }
  }

  async #evaluateFully(): Promise<Reply> {
    let declared = declaredKeys(this.#request);
    for (;;) {
      const evaluation = await this.#evaluate();
      if ('reply' in evaluation) return evaluation.reply;
      if (evaluation instanceof NotListed) evaluation.take(await this.#partitions.list(evaluation.request));
      else if ('missing' in evaluation) {
        await this.#partitions.fetch([...evaluation.missing, ...declared]);
        declared = [];
      } else if ('waitsFor' in evaluation) return null;
      else if (!(await this.#twoPhase.remoteRequester.ask(this.#attempt, evaluation.remoteRequests)))
        throw new GlobalLockLost();
    }
  }

  async #evaluate(): Promise<Evaluation | NotListed> {
    this.#goOn();
    try {
      const evaluation = await this.#evaluator.next();
      this.#goOn();
      return evaluation;
    } catch (thrown) {
      if (thrown instanceof NotListed) return thrown;
      throw thrown;
    }
  }

  async #finish(reply: Reply): Promise<{ readonly reply: Reply } | typeof CONFLICT> {
    const view = this.#view;
    const { changed } = this.#source;
    // The flushes have made the other deletions.
    const left = view
      .keyWrites()
      .filter(
        ({ namespace, object, forgetsPast = false }) => object !== null || forgetsPast || !changed.isFlushed(namespace),
      );
    const writes = [...this.#everywhere(changed.flushes), ...left, ...this.#everywhere(changed.swaps)];
    if (writes.length === 0) {
      await this.#partitions.confirm();
      this.#twoPhase.release(this.#attempt);
    } else {
      const reads = this.#locks.map((name) => ({ ...name, version: 0 }));
      const timestamp = await this.#twoPhase.commit(this.#attempt, { reads, writes });
      if (timestamp === CONFLICT) return CONFLICT;
      if (timestamp instanceof ErrorReply) return { reply: timestamp };
    }
    this.#participants.keyspaceStats.count(view);
    this.#participants.publish(view.outbox.publications);
    return { reply };
  }

  #everywhere(changes: readonly PartitionWideChange[]): readonly KeyWrite[] {
    return changes.flatMap((change) =>
      this.#lockablePartitions.map((partition) => ({
        namespace: TRANSACTION_NAMESPACE,
        key: partitionLockKey(partition, change),
        object: null,
      })),
    );
  }

  /** Extends the locks. Throws ReplyError if the time limit has passed. */
  #goOn(): void {
    if (this.#isLate()) throw new ReplyError(allKeysTooLong(this.#globalLockMsMax()));
    this.#twoPhase.prolong(this.#attempt);
  }

  #isLate(): boolean {
    return this.#participants.clock.monotonicMs() > this.#untilMs;
  }

  #globalLockMsMax(): number {
    return GLOBAL_LOCK_TIMEOUTS_MAX * this.#participants.commandTimeoutMs;
  }
}
