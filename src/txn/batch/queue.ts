/**
 * Requests that wait for a running batch, and form the next one when it has ended.
 *
 * If that batch is slow, the requests that it does not block start beside it. The others keep waiting. Otherwise slow
 * commits would make batches smaller, and the queue at the leader would grow until all requests time out.
 */
import type { TimerHandle, Timers } from '../../base/platform.ts';
import type { KeyName } from '../../partition/records/transaction-parts.ts';
import { CommitDelay, type LastCommit } from './commit-delay.ts';
import { MEMBERS_MAX, QUEUE_WAIT_MS } from './limits.ts';
import type { Member, Origin } from './member.ts';
import type { TransactionBatch } from './transaction-batch.ts';

interface QueueOwner {
  readonly timers: Pick<Timers, 'after'>;
  /** Starts a batch, and calls `BatchQueue.ended` later. */
  start(members: readonly Member[], queue: BatchQueue): TransactionBatch;
  /** Ends a request that can wait no longer. False for any other, whose deadline it may extend. */
  dismiss(member: Member): boolean;
  /** Makes requests find the queue under these keys, and under no others. */
  register(queue: BatchQueue, keys: readonly KeyName[]): void;
}

export class BatchQueue {
  /** The keys under which it is registered. */
  keys: readonly KeyName[] = [];
  waiting: Member[] = [];
  readonly #delay = new CommitDelay();
  /** True if its requests need not have a key in common. It then keeps its first keys, which are only its name. */
  readonly isIndependent: boolean;
  readonly #owner: QueueOwner;
  readonly #waitMs: number;
  /** The latest batch, for whose end the queue waits, and all that run. */
  #awaited: TransactionBatch | null = null;
  #running: TransactionBatch[] = [];
  #timer: TimerHandle | null = null;

  constructor(owner: QueueOwner, isIndependent: boolean, waitMs = QUEUE_WAIT_MS) {
    this.#waitMs = waitMs;
    this.#owner = owner;
    this.isIndependent = isIndependent;
  }

  /** Is called after requests were added. */
  advance(): void {
    if (this.#delay.isActive) this.#delay.noteWaiting(this.waiting.length);
    else if (this.#awaited === null) this.#startBatches();
    else if (this.waiting.length > 0) this.#timer ??= this.#owner.timers.after(this.#waitMs, this.#startBatches);
  }

  ended(batch: TransactionBatch, last: LastCommit): void {
    this.#running = this.#running.filter((other) => other !== batch);
    if (batch !== this.#awaited) return;
    this.#awaited = null;
    this.#timer?.cancel();
    this.#delay.begin(this.#owner.timers, last, this.waiting.length, this.#startBatches);
  }

  readonly #startBatches = (): void => {
    this.#timer = null;
    this.waiting = this.waiting.filter((member) => !this.#owner.dismiss(member));
    this.waiting.sort((a, b) => a.sinceMs - b.sinceMs || b.conflicts - a.conflicts);
    for (let members = this.#take(); members.length > 0; members = this.#take()) {
      this.#awaited = this.#owner.start(members, this);
      this.#running.push(this.#awaited);
      const keys = this.isIndependent ? this.keys : this.#running.flatMap((batch) => batch.keys.names);
      this.#owner.register(this, keys);
    }
    if (this.#awaited === null) this.#owner.register(this, []);
    else this.advance();
  };

  /** Removes the members of one batch. A commit has one anchor, so forwarded requests must agree on it. */
  #take(): readonly Member[] {
    // Once the latest batch has ended, the oldest requests start in any case, so that none starves.
    const obstacles = this.#awaited === null ? [] : this.#running;
    const taken: Member[] = [];
    let anchor: Origin | null = null;
    for (const member of this.waiting.splice(0)) {
      const { origin } = member;
      const agrees = origin === null || anchor === null || origin.group === anchor.group;
      if (agrees && taken.length < MEMBERS_MAX && !obstacles.some((batch) => batch.blocks(member))) {
        taken.push(member);
        anchor ??= origin;
      } else this.waiting.push(member);
    }
    return taken;
  }
}
