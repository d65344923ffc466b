/**
 * Assigns commit timestamps at a partition's leader, before the commit. All changes of one evaluation have the same
 * timestamp, taken at the first change.
 *
 * Hot path (bench: compat/bench, SET).
 *
 * Invariants:
 * - A timestamp is greater than all earlier ones. The exception is a commit that another partition has decided: it is
 *   greater than the present version of each of its keys.
 * - No later leader commits at or below a timestamp that an entry, or the open batch, contains.
 */
import { assert } from '../../base/assert.ts';
import { msOfTimestamp, nextTimestamp, timestampFromMs } from '../../base/hlc.ts';
import type { LogIndex, Timestamp } from '../../base/ids.ts';
import { futureTimestamp, TIMESTAMP_NOT_OVER } from '../../resp/errors.ts';
import { ErrorReply, ReplyError } from '../../resp/reply.ts';
import { CLOCK_AHEAD_MAX_MS, TIMESTAMP_AHEAD_MAX_MS } from '../limits.ts';
import type { Batch } from './batch.ts';
import type { EvaluationHost } from './evaluation-context.ts';
import type { RevisionOrder } from '../revision-order.ts';

const clockAhead = (aheadMs: number): ErrorReply =>
  new ErrorReply(
    `MISCONF the clocks of two partitions are ${aheadMs} ms apart; nothing was applied. Synchronize the clocks of the nodes`,
  );

export class CommitClock {
  /** Partition time of the present evaluation, in ms. */
  nowMs = 0;
  /** The same in whole seconds: a field holds such an integer without allocating. */
  nowSeconds = 0;
  readonly #host: EvaluationHost;
  readonly #batch: Batch;
  /** Greatest timestamp that this clock has assigned or passed. */
  #last: Timestamp = 0;
  /** Timestamp of the present evaluation; 0 = none taken yet. */
  #present: Timestamp = 0;
  /** Greatest timestamp in an entry or in the open batch. */
  #logged: Timestamp = 0;
  /** The last entry with a commit timestamp below that of an earlier one. */
  #backdatedIndex: LogIndex = 0;

  constructor(host: EvaluationHost, batch: Batch) {
    this.#host = host;
    this.#batch = batch;
  }

  /** Continues after the greatest applied timestamp. */
  reset(applied: Timestamp): void {
    // No record has this timestamp: WATCH gets it for a forgotten key, and it must differ from every version that a key
    // ever had.
    this.#last = applied + 1;
    this.#logged = applied;
    this.#backdatedIndex = 0;
  }

  begin(nowMs: number): void {
    this.nowMs = nowMs;
    this.nowSeconds = Math.floor(nowMs / 1_000);
    this.#present = 0;
  }

  /** The changes of the evaluation stay in the open batch. */
  commit(): void {
    this.#batch.lastTimestamp = this.#last;
    this.#logged = this.#last;
  }

  get last(): Timestamp {
    return this.#last;
  }

  /** No later leader commits at or below this timestamp, once everything evaluated so far has committed. */
  get logged(): Timestamp {
    return this.#logged;
  }

  get backdatedIndex(): LogIndex {
    return this.#backdatedIndex;
  }

  /** Timestamp of the changes of the present evaluation. */
  get timestamp(): Timestamp {
    if (this.#present === 0) {
      this.#present = this.#activeOrder()?.assign(this.#last, this.nowMs) ?? nextTimestamp(this.#last, this.nowMs);
      this.#last = this.#present;
    }
    return this.#present;
  }

  /** Set while timestamps follow the fastest clock of the cluster, however far ahead that is. */
  #activeOrder(): RevisionOrder | undefined {
    const { order } = this.#host;
    return order?.isActive === true ? order : undefined;
  }

  /** Leaves this many timestamps unused before the next one. */
  skip(count: number): void {
    this.#last = this.timestamp + count;
    this.step();
  }

  /** Further changes of this evaluation get a new timestamp. */
  step(): void {
    this.#present = 0;
  }

  /**
   * Makes all later commit timestamps greater than this one, which came from another partition. Throws ReplyError if it
   * is so far ahead of the local time that a clock must be wrong.
   */
  advance(timestamp: Timestamp): void {
    if (timestamp <= this.#last) return;
    assert(this.#present === 0, 'the clock is advanced before a timestamp is taken');
    const aheadMs = msOfTimestamp(timestamp) - this.nowMs;
    if (aheadMs > CLOCK_AHEAD_MAX_MS && this.#activeOrder() === undefined) {
      const { log, group, keyspaceStats } = this.#host;
      keyspaceStats.refusedTimestamps++;
      log.warn('a commit timestamp was refused: the clock of some node is wrong', { group, aheadMs });
      throw new ReplyError(clockAhead(aheadMs));
    }
    this.#last = timestamp;
  }

  /**
   * The changes of this evaluation were committed at `timestamp` by another partition. It is later than the present
   * version of each of their keys.
   */
  commitAt(timestamp: Timestamp): void {
    assert(this.#present === 0, 'an evaluation has one timestamp');
    this.#present = timestamp;
    if (timestamp > this.#last) this.#last = timestamp;
    else this.#backdatedIndex = this.#batch.index;
  }

  /**
   * Ensures that nothing is committed at or below `at`, by this leader or a later one, once everything evaluated so far
   * has committed. Returns false if that is already so. Throws ReplyError if `at` lies in the future. `isNamed`: a
   * client has named `at`, and nothing has checked it yet.
   */
  promise(at: Timestamp, isNamed = false): boolean {
    if (this.#present !== 0 && at >= this.#present) throw new ReplyError(TIMESTAMP_NOT_OVER);
    if (at <= this.#host.appliedState.lastTimestamp) return false;
    const atMs = msOfTimestamp(at);
    const aheadMs = atMs - this.nowMs;
    const order = this.#activeOrder();
    const knownMs = Math.max(this.nowMs, msOfTimestamp(Math.max(this.#logged, order?.highest ?? 0)));
    const isNew = isNamed && atMs - knownMs > TIMESTAMP_AHEAD_MAX_MS;
    const isTooFar = aheadMs > CLOCK_AHEAD_MAX_MS && (isNamed || order === undefined);
    if (at > this.#logged && (isNew || isTooFar)) throw new ReplyError(futureTimestamp(aheadMs));
    this.#pass(at);
    return true;
  }

  /** Throws ReplyError if a snapshot at this timestamp would take keys for expired that have long to live here. */
  mustNotLagBehind(at: Timestamp): void {
    const aheadMs = msOfTimestamp(at) - this.nowMs;
    if (aheadMs > CLOCK_AHEAD_MAX_MS) throw new ReplyError(clockAhead(aheadMs));
  }

  /** Writes the time into the log. No answer depends on this, so it need not wait for prepared participants. */
  writeTime(): void {
    this.#last = Math.max(this.#last, timestampFromMs(this.nowMs));
    this.promiseTime();
  }

  /** Makes the open batch an entry with the time of this evaluation, below which no later leader's time falls. */
  promiseTime(): void {
    this.#batch.promise(this.#last, this.nowMs);
    this.#logged = this.#last;
  }

  /** All later evaluations, here and at later leaders, get a later timestamp. */
  #pass(at: Timestamp): void {
    if (at <= this.#logged) return;
    if (at > this.#last) this.#last = at;
    this.#batch.promise(this.#last, this.nowMs);
    this.#logged = this.#last;
  }
}
