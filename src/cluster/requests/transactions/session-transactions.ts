/**
 * Runs the requests of sessions that need a coordinator.
 *
 * The requests of a session keep their order: one across partitions begins when all earlier ones are done, and later
 * ones wait in the session's mark meanwhile. If it instead waited for earlier ones partition by partition, holding keys
 * in others, it could become part of a deadlock.
 */
import { uncertain } from '../../../resp/errors.ts';
import type { Reply } from '../../../resp/reply.ts';
import type { Coordinator } from '../../../txn/coordinator.ts';
import type { TransactionHost } from '../../../txn/host.ts';
import type { AsOfReads } from '../../../txn/past/as-of-reads.ts';
import { Trace } from '../../../txn/trace.ts';
import type { WriteMark } from '../../work.ts';
import type { QueuedWork, Work } from '../../work.ts';
import type { BlockedClients } from './blocked-clients.ts';
import { combinable, combined, divided, untilRefilled } from './pipelines.ts';

export interface Routing {
  /** Submits the work as a session does, behind the session's running requests. */
  submit(work: Work): void;
  /** True if the work names keys in several partitions. */
  readonly isAcross: (work: Work) => boolean;
}

interface Runners {
  readonly coordinator: Coordinator;
  readonly asOfReads: AsOfReads;
  readonly blocked: BlockedClients;
}

export class SessionTransactions {
  readonly asOfReads: AsOfReads;
  readonly blocked: BlockedClients;
  readonly #host: TransactionHost;
  readonly #routing: Routing;
  readonly #coordinator: Coordinator;

  constructor(host: TransactionHost, routing: Routing, { coordinator, asOfReads, blocked }: Runners) {
    this.asOfReads = asOfReads;
    this.blocked = blocked;
    this.#host = host;
    this.#routing = routing;
    this.#coordinator = coordinator;
  }

  /** Work that concerns several partitions; `count` as in QueuedWork. */
  submit(work: Work, count = Number.POSITIVE_INFINITY): void {
    this.#enqueue({ work, run: (trace) => this.#coordinator.run(work, trace), count });
  }

  /** Work that asks several partitions one after the other. Later requests of its session must not overtake it. */
  runInOrder(work: Work, run: () => Promise<Reply>): void {
    this.#enqueue({ work, run, count: Number.POSITIVE_INFINITY });
  }

  #enqueue(queued: QueuedWork): void {
    const { mark } = queued.work;
    mark.enqueue(queued);
    this.mayBegin(mark);
  }

  /** Begins the session's next waiting request if no other is running. */
  mayBegin(mark: WriteMark): void {
    if (!mark.isNextDue) return;
    // A combined request writes one version of each key, and history must show every value.
    const [first, ...others] = this.#host.keepsHistory ? [] : combinable(mark.waiting, this.#routing.isAcross);
    if (first !== undefined && others.length > 0) {
      void this.#runCombined(mark, [first, ...others]);
      return;
    }
    const next = mark.beginAcross();
    if (next === null) {
      // Submits requests up to the next one across partitions; later ones wait behind that again.
      for (const queued of mark.release()) {
        if (queued.run === null) this.#routing.submit(queued.work);
        else this.#enqueue(queued);
      }
      return;
    }
    const { work, run } = next;
    work.trace = new Trace(this.#host.clock);
    void this.#replyOf(run(work.trace)).then((reply) => {
      mark.endAcross(this.#graceAfter(work));
      work.complete(reply);
      this.mayBegin(mark);
    });
  }

  async #runCombined(mark: WriteMark, works: readonly [Work, ...Work[]]): Promise<void> {
    const startMs = this.#host.clock.monotonicMs();
    const trace = new Trace(this.#host.clock, `pipeline of ${works.length} transactions`);
    for (const work of works) work.trace = trace;
    mark.beginCombined(works.length);
    const request = combined(works, startMs);
    const replies = divided(works, await this.#replyOf(this.#coordinator.run(request, trace)));
    if (replies === null) {
      for (const work of works) mark.enqueue({ work, run: (trace) => this.#coordinator.run(work, trace), count: 0 });
      // They have only the time that the failed attempt has left them.
      mark.endAcross(request.deadlineMs);
    } else {
      const graceUntilMs = Math.max(this.#graceAfter(works[0]), this.#graceAfter(request));
      const last = { answered: works, ms: this.#host.clock.monotonicMs() - startMs };
      const refilled = untilRefilled(mark, last, { timers: this.#host.timers, isAcross: this.#routing.isAcross });
      for (const [i, work] of works.entries()) work.complete(replies[i] ?? null);
      await refilled;
      mark.endAcross(graceUntilMs);
    }
    this.mayBegin(mark);
  }

  #replyOf(running: Promise<Reply>): Promise<Reply> {
    return running.catch((error: unknown) => {
      this.#host.log.error('a transaction failed with an internal error', { error });
      return uncertain('an internal error; the log of the node tells the cause');
    });
  }

  /**
   * A pipeline may take longer than one request. But once a request has run out of time, those behind it get no
   * extension.
   */
  #graceAfter({ deadlineMs }: Pick<Work, 'deadlineMs'>): number {
    const nowMs = this.#host.clock.monotonicMs();
    return nowMs < deadlineMs ? nowMs + this.#host.commandTimeoutMs : 0;
  }
}
