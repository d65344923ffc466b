/**
 * Coordinates requests whose keys lie in several partitions, at the node that the client called.
 *
 * A request that only reads takes no locks. The leader of each partition reads its keys. Promises that leaders made
 * earlier (closed-timestamps.ts) can show that no key has changed since an instant before the reads; then all values
 * were current at that instant. Otherwise a second round asks whether the keys have changed. If none has, all values
 * were current at one instant between the two rounds. Timestamps of different partitions are not compared: two writes
 * in different partitions may have timestamps in the opposite of their real-time order.
 *
 * Writes are two-phase commit over Raft groups (Gray & Lamport, "Consensus on Transaction Commit", 2006, §2; Corbett et
 * al., "Spanner", 2012, §4.2.1), with strict two-phase locking:
 *   1. Lock the keys at their leaders, which answer with the objects. The first attempt asks all leaders at once and
 *      does not wait. If a key is already locked, the coordinator releases all locks and locks again in order of
 *      partition and key, waiting in the keys' queues. So no cycle of waiters can form, and no request starves: its
 *      retries queue ahead of requests that began after it. (A request that only sets keys needs no objects, and no
 *      locks before step 3.)
 *   2. Evaluate over the objects (transaction-view.ts). If the evaluation needs another key, lock that too. Commands on
 *      large collections are evaluated by the partitions that hold them (remote-calls.ts).
 *   3. Prepare in parallel at every partition except the anchor: each replicates a record of the versions read and the
 *      objects to write.
 *   4. Commit at the anchor, the partition of the first key that is written: its own changes and the decision are one
 *      entry. At this point the transaction takes effect, and the client gets its answer.
 *   5. After the answer, every participant carries out the decision; then the anchor forgets it.
 *
 * Why this is strictly serializable: between preparation and decision, no partition changes a key that the transaction
 * read, or shows a key that it writes. The anchor checks and changes its own keys in the entry that decides. So the
 * whole transaction takes effect at the decision, which lies between call and answer. Locks before the preparation only
 * avoid conflicts: the preparation compares versions.
 *
 * A failure before step 4 leaves nothing behind: the attempt is aborted and retried under another id, until the
 * request's deadline. The client has seen nothing of it, so retrying is safe. If the outcome of step 4 is unknown, the
 * client is told so. If this node fails, the prepared participants resolve the transaction through the anchor
 * (recovery.ts).
 *
 * Requests that contend for keys go to one coordinator, and share these steps (group-commit/group-commit.ts).
 *
 * A request that turns out to concern all keys restarts under the global lock (all-keys/attempt.ts).
 */
import { mustExist } from '../base/assert.ts';
import { TAKES } from '../commands/framework/key-uses.ts';
import { partitionLockKey, type PartitionWideChange } from '../partition/records/open-transactions.ts';
import type { KeyName } from '../partition/records/transaction-parts.ts';
import { INTERNAL_ERROR, tryAgain } from '../resp/errors.ts';
import { isWrongPartition } from '../resp/wrong-partition.ts';
import { ErrorReply, type Reply, ReplyError } from '../resp/reply.ts';
import { TRANSACTION_NAMESPACE } from '../values/value.ts';
import { AllKeysAttempt } from './all-keys/attempt.ts';
import { AllKeysNeeded } from './all-keys/interrupts.ts';
import { type Attempt, KeySet } from './commit/attempt.ts';
import { type FirstAttempt, type Result, waitAfter } from './attempt-result.ts';
import { FetchedKeys } from './evaluation/fetched-keys.ts';
import { GroupCommit } from './batch/scheduler.ts';
import { ALONE, type Arrival, type Candidate, mayJoin } from './batch/member.ts';
import { declaredKeys, evaluateAtOnce, isReadOnly } from './evaluation/evaluate.ts';
import { evaluateCompletely, type FetchingAttempt } from './key-discovery.ts';
import { LOCK_FREE_READS_MS, READ_ROUNDS_MAX } from './limits.ts';
import type { Participants, Request } from './host.ts';
import { CONFLICT, type TwoPhaseClient } from './commit/two-phase-client.ts';
import { TransactionView } from './evaluation/transaction-view.ts';
import { type Awaited, type EndOfWaiting, takeFromFirst, waitForGrant } from './waiting.ts';

interface Try {
  /** The number of the attempt; it restarts at 0 after each wait. */
  readonly count: number;
  /** Holds the grant of a key for which the request has waited; null if there is none. */
  readonly grant: Attempt | null;
}

interface KeyedAttempt extends FetchingAttempt {
  readonly first: FirstAttempt;
}

export class Coordinator {
  readonly #participants: Participants;
  readonly #twoPhase: TwoPhaseClient;
  readonly #groupCommit: GroupCommit;

  constructor(participants: Participants, twoPhase: TwoPhaseClient) {
    this.#participants = participants;
    this.#twoPhase = twoPhase;
    this.#groupCommit = new GroupCommit({ participants, twoPhase });
  }

  /** Answers as if the request were evaluated atomically at one instant between call and answer. */
  run(request: Request): Promise<Reply> {
    return this.#run(request).catch(replyOfError);
  }

  /** Runs a forwarded request, and returns the answer for its entry node; null if the outcome is unknown. */
  runForwarded(candidate: Omit<Candidate, 'origin'>, arrival: Arrival): Promise<Reply> {
    return this.#groupCommit.runForwarded(candidate, arrival);
  }

  async #run(request: Request): Promise<Reply> {
    const keys = new KeySet(declaredKeys(request));
    const { clock } = this.#participants;
    const sinceMs = clock.monotonicMs();
    if (takesFromFirst(request)) return this.#takeFromFirst(request, keys, sinceMs);
    const first: FirstAttempt = { sinceMs, ms: 0, remembered: '' };
    const byKeys = ({ count, grant }: Try): Promise<Result> => {
      const isLockFree =
        isReadOnly(request) &&
        count < READ_ROUNDS_MAX &&
        (count === 0 || clock.monotonicMs() < sinceMs + LOCK_FREE_READS_MS);
      const attempt = grant ?? this.#begin(request, keys, { sinceMs, isConfirmed: isLockFree });
      return this.#attempt(request, { attempt, keys, first, isOrdered: !isLockFree && count > 0 });
    };
    const candidate: Candidate = { request, keys, first, origin: null };
    let isAlone = false;
    const byKeysOrInGroup = async ({ count, grant }: Try): Promise<Result> => {
      if (count === 0) isAlone = false;
      if (isAlone || !mayJoin(candidate)) return byKeys({ count, grant });
      let made = count;
      const result = await this.#groupCommit.run(candidate, grant, () => byKeys({ count: made++, grant }));
      if (result !== ALONE) return result;
      isAlone = true;
      return clock.monotonicMs() < request.deadlineMs ? byKeys({ count: made, grant: null }) : CONFLICT;
    };
    try {
      return await this.#again(request, isReadOnly(request) ? byKeys : byKeysOrInGroup, candidate);
    } catch (thrown) {
      if (!(thrown instanceof AllKeysNeeded)) throw thrown;
    }
    const tools = { participants: this.#participants, twoPhase: this.#twoPhase };
    return this.#again(request, ({ count }) => new AllKeysAttempt(tools, request, sinceMs).run(count > 0));
  }

  /** Pops from each key in its own partition, so that no list is transferred. */
  async #takeFromFirst(request: Request, keys: KeySet, sinceMs: number): Promise<Reply> {
    const { log } = this.#participants;
    // Its arguments are checked as if no key existed.
    const view = new TransactionView(this.#participants);
    view.mayWait = true;
    view.source.heard(1, 1);
    for (const name of keys.names) view.source.add(name, { version: 0, object: null });
    view.begin(request.protocol);
    const asked = evaluateAtOnce(request, view, log);
    if ('reply' in asked) return asked.reply;
    if (!('waitsFor' in asked)) return INTERNAL_ERROR;
    const { type, group } = asked.waitsFor;
    const attempt = this.#begin(request, keys, { sinceMs });
    const unknown = keys.names.map((name) => ({ ...name, version: 0 }));
    return takeFromFirst(this.#participants, request, { keys: unknown, type, group, sinceMs, attempt });
  }

  /**
   * Repeats the attempt until there is an answer or the deadline has passed. After a conflict, requests queue for their
   * keys. `candidate` is given for a request that may wait.
   */
  async #again(request: Request, attempt: (one: Try) => Promise<Result>, candidate?: Candidate): Promise<Reply> {
    let grant: Attempt | null = null;
    for (let count = 0; ; count++) {
      if (count > 1) await this.#twoPhase.pause(count);
      if (this.#participants.clock.monotonicMs() >= request.deadlineMs) {
        return tryAgain('other transactions kept its keys; nothing was applied');
      }
      let result: Result = await attempt({ count, grant }).catch(conflictAfterSplit);
      grant = null;
      while (result !== CONFLICT && 'waitsFor' in result) {
        const end = await this.#wait(mustExist(candidate, 'only a single command waits'), result.waitsFor);
        count = -1;
        if (end !== CONFLICT && 'grant' in end) {
          grant = end.grant;
          if (candidate !== undefined) candidate.first.turns = end.turns ?? [];
          if (grant !== null) this.#twoPhase.renew(grant);
          result = CONFLICT;
        } else result = end;
      }
      if (result !== CONFLICT) return result.reply;
    }
  }

  /** Waits for a grant. If a group recalls the request meanwhile, its attempt there gives the result. */
  async #wait(candidate: Candidate, awaited: Awaited): Promise<EndOfWaiting | Result> {
    const { request, first } = candidate;
    const attempt = this.#begin(request, new KeySet(awaited.keys), first);
    const waiting = { ...awaited, sinceMs: first.sinceMs, attempt };
    if (isReadOnly(request) || !mayJoin(candidate)) return waitForGrant(this.#participants, request, waiting);
    const recalled: Promise<Result | typeof ALONE>[] = [];
    const whileQueued = (leave: () => void): (() => void) =>
      this.#groupCommit.blocks(candidate, (result) => {
        recalled.push(result);
        leave();
      });
    const end = await waitForGrant(this.#participants, request, { ...waiting, whileQueued });
    const result = await (recalled[0] ?? end);
    return result === ALONE ? CONFLICT : result;
  }

  /** Runs FLUSHALL, FLUSHDB or SWAPDB in every partition atomically. */
  async changeAllPartitions(request: Request): Promise<Reply> {
    const view = new TransactionView(this.#participants);
    view.begin(request.protocol);
    const changes: PartitionWideChange[] = [];
    view.source.databases = {
      flush: (what) => changes.push({ kind: 'flush', what }),
      swap: (first, second) => changes.push({ kind: 'swap', first, second }),
    };
    const evaluation = evaluateAtOnce(request, view, this.#participants.log);
    const [partitionWideChange] = changes;
    if (!('reply' in evaluation)) return INTERNAL_ERROR;
    if (partitionWideChange === undefined) return evaluation.reply;
    const sinceMs = this.#participants.clock.monotonicMs();
    const done = await this.#again(request, ({ count }) => {
      const names = this.#participants.lockablePartitions.map((partition) => ({
        namespace: TRANSACTION_NAMESPACE,
        key: partitionLockKey(partition, partitionWideChange),
      }));
      const attempt = this.#begin(request, new KeySet(names), { sinceMs });
      return this.#changeAllPartitions(attempt, names, count > 0);
    }).catch(replyOfError);
    return done instanceof ErrorReply ? done : evaluation.reply;
  }

  async #changeAllPartitions(attempt: Attempt, names: readonly KeyName[], isOrdered: boolean): Promise<Result> {
    if (isOrdered && !(await this.#twoPhase.lockInOrder(attempt, names))) {
      this.#twoPhase.release(attempt);
      return CONFLICT;
    }
    if (isOrdered) this.#twoPhase.leaveTimeToCommit(attempt);
    const writes = names.map((name) => ({ ...name, object: null }));
    const timestamp = await this.#twoPhase.commit(attempt, { reads: [], writes });
    return timestamp === CONFLICT ? CONFLICT : { reply: timestamp };
  }

  /** Evaluates the request, then commits its changes or confirms what it has read. */
  async #attempt(request: Request, keyed: KeyedAttempt): Promise<Result> {
    const { attempt, first } = keyed;
    const { view } = attempt;
    view.mayWait = request.call !== null;
    view.firstAttemptMs = first.ms;
    view.remembered = first.remembered;
    view.turns = first.turns ?? [];
    try {
      const evaluation = await evaluateCompletely(this.#participants, this.#twoPhase, request, keyed);
      if (evaluation === CONFLICT || 'waitsFor' in evaluation) {
        this.#twoPhase.release(attempt);
        return evaluation === CONFLICT ? CONFLICT : waitAfter(view, first, evaluation.waitsFor);
      }
      if (attempt.isConfirmed || !view.hasChanged) {
        const isCurrent = attempt.isOfOneSnapshot || (await this.#twoPhase.confirm(attempt, view.source.reads()));
        this.#twoPhase.release(attempt);
        if (!isCurrent) return CONFLICT;
        this.#participants.keyspaceStats.count(view);
      } else {
        const timestamp = await this.#twoPhase.commit(attempt, {
          reads: view.source.reads(),
          writes: view.keyWrites(),
        });
        if (timestamp === CONFLICT) return CONFLICT;
        this.#participants.keyspaceStats.count(view);
        if (timestamp instanceof ErrorReply) return { reply: timestamp };
      }
      this.#participants.publish(view.outbox.publications);
      return evaluation;
    } catch (thrown) {
      this.#twoPhase.release(attempt);
      throw thrown;
    } finally {
      // Long work without locks must leave time for the attempt that holds them.
      if (!keyed.isOrdered) request.deadlineMs = Math.max(request.deadlineMs, attempt.deadlineMs);
      this.#twoPhase.remoteRequester.free(attempt);
    }
  }

  /** `sinceMs`: when the request began. Each attempt queues for its keys as if it had come then. */
  #begin(
    { mark, deadlineMs: lastMs }: Request,
    keys: KeySet,
    { sinceMs, isConfirmed = false }: { readonly sinceMs: number; readonly isConfirmed?: boolean },
  ): Attempt {
    const { clock, commandTimeoutMs } = this.#participants;
    const deadlineMs = Math.min(lastMs, clock.monotonicMs() + commandTimeoutMs);
    const view = new TransactionView(this.#participants, new FetchedKeys(this.#participants, keys.names[0]));
    view.source.partitions = this.#participants;
    return this.#twoPhase.begin(view, { sessionMark: mark, sinceMs, deadlineMs, isConfirmed });
  }
}

function replyOfError(thrown: unknown): ErrorReply {
  if (thrown instanceof ReplyError) return thrown.reply;
  throw thrown;
}

/** A key is in another partition, because its partition was split meanwhile. */
function conflictAfterSplit(thrown: unknown): typeof CONFLICT {
  if (thrown instanceof ReplyError && isWrongPartition(thrown.reply)) return CONFLICT;
  throw thrown;
}

function takesFromFirst({ call }: Request): boolean {
  return call !== null && call.command.aboutOne !== null && call.command.keyUses[0] === TAKES;
}
