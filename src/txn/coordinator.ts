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
 *   2. Evaluate over the objects (evaluation/evaluator.ts), and fetch whatever else that needs (fetch/fetcher.ts).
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
 * Every attempt belongs to a batch of requests that share these steps, and a lone request is a batch of one
 * (batch/scheduler.ts). A blocking request waits between its attempts (waiting.ts).
 */
import { assert } from '../base/assert.ts';
import { keyNames } from '../commands/framework/key-indices.ts';
import { TAKES } from '../commands/framework/key-uses.ts';
import { callsOf } from '../partition/evaluate/job.ts';
import { INTERNAL_ERROR } from '../resp/errors.ts';
import { type Reply, ReplyError } from '../resp/reply.ts';
import { answerFor } from './batch/forwarding.ts';
import { Member } from './batch/member.ts';
import { BatchScheduler } from './batch/scheduler.ts';
import { type TransactionTools, TwoPhaseClient } from './commit/two-phase-client.ts';
import { declaredKeys, evaluateAtOnce } from './evaluation/evaluate.ts';
import { TransactionView } from './evaluation/transaction-view.ts';
import type { Request, TransactionHost } from './host.ts';
import { Trace } from './trace.ts';
import { type Awaited, takeFromFirst, waitForReservation, type Waiting } from './waiting.ts';

export class Coordinator {
  readonly #tools: TransactionTools;
  readonly #scheduler: BatchScheduler;

  constructor(host: TransactionHost, twoPhase: TwoPhaseClient) {
    this.#tools = { host, twoPhase };
    this.#scheduler = new BatchScheduler(this.#tools);
  }

  /** Answers as if the request were evaluated atomically at one instant between call and answer. */
  async run(request: Request, trace?: Trace): Promise<Reply> {
    try {
      const member = new Member(request, declaredKeys(request), this.#tools.host.clock, trace);
      const reply = await (takesFromFirst(request) ? this.#takeFromFirst(member) : this.#run(member));
      this.#noteKeys(member);
      return reply;
    } catch (thrown) {
      if (thrown instanceof ReplyError) return thrown.reply;
      throw thrown;
    }
  }

  /** Runs a forwarded request, and returns the answer for its entry node; null if the outcome is unknown. */
  async runForwarded(member: Member): Promise<Reply> {
    return answerFor(member, await this.#scheduler.run(member));
  }

  /** The commands of a combined pipeline are separate requests. */
  #noteKeys({ request, keys }: Member): void {
    const { stats, partitions } = this.#tools.host;
    if (request.isCombined !== true) stats.relatedKeys.note(keys.names, partitions);
    else
      for (const { command, argv, database } of callsOf(request))
        stats.relatedKeys.note(keyNames(command, argv, database), partitions);
  }

  async #run(member: Member): Promise<Reply> {
    for (;;) {
      const result = await this.#scheduler.run(member);
      assert(typeof result !== 'string', 'only a forwarded request is sent back');
      if ('reply' in result) return result.reply;
      const end = await waitForReservation(this.#tools.host, member.request, this.#waiting(member, result.waitsFor));
      member.trace.lap('blocked');
      if ('reply' in end) return end.reply;
      member.wake(end.reservation, end.turns ?? []);
    }
  }

  /** Pops from each key in its own partition, so that no list is transferred. */
  async #takeFromFirst(member: Member): Promise<Reply> {
    const { host } = this.#tools;
    const { request, keys } = member;
    // Its arguments are checked as if no key existed.
    const view = new TransactionView(host);
    view.mayWait = true;
    view.source.heard(1, 1);
    for (const name of keys.names) view.source.add(name, { version: 0, object: null });
    view.begin(request.protocol);
    const asked = evaluateAtOnce(request, view, host.log);
    if ('reply' in asked) return asked.reply;
    if (!('waitsFor' in asked)) return INTERNAL_ERROR;
    const { type, group } = asked.waitsFor;
    const waiting = this.#waiting(member, { keys: view.source.checksOf(keys.names), type, group });
    return takeFromFirst(host, request, waiting).finally(() => member.trace.lap('blocked'));
  }

  #waiting({ request: { mark, deadlineMs }, sinceMs }: Member, awaited: Awaited): Waiting {
    const { host, twoPhase } = this.#tools;
    const fields = { sessionMark: mark, sinceMs, deadlineMs, isConfirmed: false };
    return { ...awaited, sinceMs, attempt: twoPhase.begin(new TransactionView(host), fields) };
  }
}

function takesFromFirst({ call }: Request): boolean {
  return call !== null && call.command.aboutOne !== null && call.command.keyUses[0] === TAKES;
}
