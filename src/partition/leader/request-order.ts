/**
 * The order in which a leader state evaluates requests: as they arrive, except that a request waits for earlier ones of
 * its session, and all requests wait when evaluations have used up their share of the tick.
 *
 * Hot path (bench: compat/bench, GET and SET): usually no request waits, and each is evaluated at once.
 */
import type { ErrorReply } from '../../resp/reply.ts';
import type { Job } from '../evaluate/job.ts';
import { ANSWER_BYTES_PER_MS } from '../limits.ts';
import { mayRefuse, refusalOf } from './job-refusals.ts';
import type { KeyWaits } from './key-waits.ts';
import type { DiskReads } from './disk-reads.ts';
import { Slices } from './slices.ts';
import type { SessionOrders } from './session-orders.ts';
import type { LeaderHost } from './leader-host.ts';
import type { LeaderState } from './leader-state.ts';
import type { LeaderTime } from './leader-time.ts';

/** The components of the leader state in which requests wait. */
export interface Waits {
  readonly time: LeaderTime;
  readonly sessionOrders: SessionOrders;
  readonly waits: KeyWaits;
  readonly diskReads: DiskReads;
}

export class RequestOrder {
  readonly #host: LeaderHost;
  readonly #leaderState: LeaderState;
  readonly #time: LeaderTime;
  readonly #sessionOrders: SessionOrders;
  readonly #waits: KeyWaits;
  readonly #diskReads: DiskReads;
  readonly #slices: Slices;

  constructor(host: LeaderHost, leaderState: LeaderState, { time, sessionOrders, waits, diskReads }: Waits) {
    this.#host = host;
    this.#leaderState = leaderState;
    this.#time = time;
    this.#sessionOrders = sessionOrders;
    this.#waits = waits;
    this.#diskReads = diskReads;
    this.#slices = new Slices(host.clock);
  }

  /** True if a request may be evaluated now: none waits for the next slice, and this one has time left. */
  get isOpen(): boolean {
    return !this.#slices.isUsedUp;
  }

  submit(job: Job): void {
    if (this.#slices.isUsedUp) this.defer(job);
    else this.#start(job);
  }

  #start(job: Job): void {
    if ((!this.#waits.isEmpty || !this.#diskReads.isEmpty) && this.#sessionOrders.isHeld(job.sessionOrder)) {
      if (this.#waits.isFull) refuse(job, refusalOf(job, 'too many requests are waiting'));
      else this.#sessionOrders.enqueue(job);
      return;
    }
    if (job.isRetry && this.#leaderState.answerRecorded(job)) return;
    if (job.call !== null && job.call.argv.length < job.call.command.mayRunLongFrom) {
      this.#leaderState.evaluate(job);
      return;
    }
    const startedMs = this.#host.clock.monotonicMs();
    this.#leaderState.evaluate(job);
    this.spend(startedMs);
  }

  /** An evaluation that began at this monotonic time has ended. */
  spend(startedMs: number): void {
    this.#slices.spend(startedMs);
    if (this.#slices.isUsedUp) this.#host.wake();
  }

  /** An evaluation whose time is not measured has composed an answer of this size. */
  spendBytes(bytes: number): void {
    this.#slices.spendMs(bytes / ANSWER_BYTES_PER_MS);
    if (this.#slices.isUsedUp) this.#host.wake();
  }

  /** An evaluation spans ticks: no other request is evaluated before `nextSlice` is called again. */
  block(): void {
    this.#slices.block();
  }

  /** The job is evaluated in the next slice. */
  defer(job: Job): void {
    if (!this.#slices.defer(job)) {
      refuse(job, refusalOf(job, 'too many requests are waiting'));
      return;
    }
    this.#time.wakeAt(job.deadlineMs);
    this.#host.wake();
  }

  nextSlice(): void {
    this.#slices.next((job) => {
      this.#start(job);
    });
    if (this.#slices.isUsedUp) this.#host.wake();
  }

  /** The job has ended its wait: the requests behind it in its session continue. */
  release(job: Job): void {
    if (!this.#sessionOrders.isHeld(job.sessionOrder)) return;
    const released = this.#sessionOrders.release(job.sessionOrder);
    if (this.#slices.isBlocked && !this.#leaderState.isOver) {
      this.#slices.deferFirst(released);
      return;
    }
    for (const held of released) {
      if (this.#leaderState.isOver) held.owner.retry(held);
      else if (!held.isCancelled) this.#start(held);
    }
  }

  /** Refuses all queued requests, except those that must not be refused (see `mayRefuse`). */
  refuseWaiting(error: ErrorReply): void {
    for (const job of this.#slices.remove(mayRefuse)) refuse(job, error);
  }

  /** Refuses requests whose deadline has passed while they were queued. */
  runDue(nowMs: number): void {
    if (this.#host.graceUntilMs > nowMs) return;
    for (const job of this.#slices.remove(({ deadlineMs }) => deadlineMs <= nowMs)) {
      refuse(job, refusalOf(job, 'the request timed out in the queue'));
    }
  }

  /** Asks to be woken at each remaining deadline. */
  wakeForRest(): void {
    const { graceUntilMs } = this.#host;
    for (const job of this.#slices.jobs) this.#time.wakeAt(Math.max(job.deadlineMs, graceUntilMs));
  }

  /** Removes all waiting requests and returns them. */
  clear(): readonly Job[] {
    return [...this.#sessionOrders.clear(), ...this.#slices.clear()];
  }
}

function refuse(job: Job, error: ErrorReply): void {
  job.owner.complete(job, error, 0);
}
