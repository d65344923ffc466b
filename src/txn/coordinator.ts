/**
 * Coordinates requests whose keys lie in several partitions. docs/internals/transactions.md describes the protocol:
 * two-phase commit over Raft groups (Gray & Lamport, "Consensus on Transaction Commit", 2006, §2; Corbett et al.,
 * "Spanner", 2012, §4.2.1). The scheduler makes the attempts of a request (batch/scheduler.ts), and a blocking request
 * waits between them (waiting.ts).
 *
 * Invariants:
 * - Between preparation and decision, no partition changes a key that the transaction has read, or shows one that it
 *   writes. So it takes effect at the decision, which lies between call and answer. Earlier locks only avoid conflicts.
 * - A read never compares timestamps of different partitions, which may contradict the real-time order.
 * - An attempt waits for locks only in the order of partition and key, so no cycle of waiters can form. No request
 *   starves, because its retries queue ahead of requests that began after it.
 * - An attempt that fails before its decision leaves nothing behind, and is retried under another id until the deadline.
 *   If the outcome of the decision is unknown, the client is told so.
 */
import { assert } from '../base/assert.ts';
import { TAKES } from '../commands/framework/key-uses.ts';
import { callsOf } from '../partition/evaluate/job.ts';
import { INTERNAL_ERROR } from '../resp/errors.ts';
import { ErrorReply, type Reply } from '../resp/reply.ts';
import { LOCK_NAMESPACE } from '../values/value.ts';
import { answerFor } from './batch/forwarding.ts';
import { Member } from './batch/member.ts';
import { BatchScheduler } from './batch/scheduler.ts';
import type { TransactionTools, TwoPhaseClient } from './commit/two-phase-client.ts';
import { declaredKeys, evaluateAtOnce, keysOfCall } from './evaluation/evaluate.ts';
import { TransactionView } from './evaluation/transaction-view.ts';
import type { Request, TransactionHost } from './host.ts';
import { LockPlaces } from './lock-places.ts';
import { isTransient, replyOfError } from './step-replies.ts';
import type { Trace } from './trace.ts';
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
      const member = new Member(request, declaredKeys(request), this.#tools.host, trace);
      const reply = await (takesFromFirst(request) ? this.#takeFromFirst(member) : this.#run(member));
      this.#noteKeys(member);
      // A request that was served late must not cause the rest of its pipeline to time out.
      if (!(reply instanceof ErrorReply && isTransient(reply))) member.allowForProgress(this.#tools.host);
      return reply;
    } catch (thrown) {
      return replyOfError(thrown);
    }
  }

  /** Runs a forwarded request, and returns the answer for its entry node; null if the outcome is unknown. */
  async runForwarded(member: Member): Promise<Reply> {
    return answerFor(member, await this.#scheduler.run(member));
  }

  close(): void {
    this.#scheduler.close();
  }

  /** The commands of a combined pipeline are separate requests. */
  #noteKeys({ request, keys }: Member): void {
    const { stats, partitions } = this.#tools.host;
    const parts = request.isCombined === true ? callsOf(request).map(keysOfCall) : [keys.names];
    for (const names of parts) stats.relatedKeys.note(names, partitions);
  }

  async #run(member: Member): Promise<Reply> {
    const { host } = this.#tools;
    let places: LockPlaces | undefined;
    try {
      for (;;) {
        const result = await this.#scheduler.run(member);
        assert(typeof result !== 'string', 'only a forwarded request is sent back');
        if ('reply' in result) return result.reply;
        const waiting = this.#waiting(member, result.waitsFor);
        if (waiting.keys[0]?.namespace === LOCK_NAMESPACE) places ??= new LockPlaces(host, member);
        const end = await (places?.waitForLast(waiting) ?? waitForReservation(host, member.request, waiting));
        member.trace?.lap('blocked');
        if ('reply' in end) return end.reply;
        member.wake(end.reservation, places?.turns ?? []);
      }
    } finally {
      places?.withdrawExcept([]);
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
    const { type, consumerGroup } = asked.waitsFor;
    const waiting = this.#waiting(member, { keys: view.source.checksOf(keys.names), type, consumerGroup });
    return takeFromFirst(host, request, waiting).finally(() => member.trace?.lap('blocked'));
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
