/**
 * Linearizable reads without writing (thesis §6.4).
 *
 * A leader may serve a read once (a) it has learned, after the request, that it was still the leader, and (b) the state
 * holds everything committed before the request.
 *
 * For (a), all reads of one event-loop tick share one numbered heartbeat round. Members echo the highest round that
 * they saw; a round is confirmed when a majority has echoed it or a later one. A round is never reused: a read that is
 * retried joins a new one.
 *
 * For (b), the read's index is the commit index at the request, but at least the first entry of the leader's own term:
 * only when that one is committed does the leader know everything that earlier leaders committed. Until then reads are
 * parked.
 *
 * Support. A read that came from another voter needs no round if leader and voter together are a majority, and if that
 * voter was in no higher term when it sent the read (`RaftView.supports`). A leader of a higher term would have needed
 * the vote of one of the two by then, and neither had given it. So the leader that evaluates the read knows everything
 * that was committed before the read was sent, even if it has a successor meanwhile: entries that the successor commits
 * are later than the read's call, so the read may be ordered before them. A leader's own read needs no round either if
 * a voter has confirmed its support, in answer to a request that was sent after the read's call.
 *
 * The driver must ensure two things: its core still leads when it evaluates the read, and a read is not answered this
 * way while an earlier one of the same client waits for a round.
 */
import type { LogIndex, NodeId } from '../base/ids.ts';
import type { ReadState } from './types.ts';

/**
 * `from` 0: this node's driver asks, with a context of its own. Otherwise a follower's id, and the context of its
 * message.
 */
export interface PendingRead {
  readonly from: NodeId;
  readonly context: number;
  readonly index: LogIndex;
}

interface Round {
  readonly number: number;
  readonly reads: readonly PendingRead[];
}

export class ReadQueue {
  /** The round that the latest heartbeats carry. Rounds start above 1 and never decrease while a node is leader. */
  round = 1;
  private open: PendingRead[] = [];
  private waiting: Round[] = [];

  get isEmpty(): boolean {
    return this.open.length === 0 && this.waiting.length === 0;
  }

  get hasOpen(): boolean {
    return this.open.length > 0;
  }

  /** Joins the round that the next heartbeats will start. */
  add(read: PendingRead): void {
    this.open.push(read);
  }

  /**
   * Starts a new round if reads wait for one, or if `isForced`; reads added later belong to a later round. True if the
   * members must be asked.
   */
  startRound(isForced: boolean): boolean {
    if (this.open.length === 0 && !isForced) return false;
    this.round++;
    if (this.open.length > 0) {
      this.waiting.push({ number: this.round, reads: this.open });
      this.open = [];
    }
    return true;
  }

  /** Removes and returns the reads of confirmed rounds whose index is committed, oldest first. */
  release(confirmed: number, commit: LogIndex): readonly PendingRead[] {
    let rounds = 0;
    for (const round of this.waiting) {
      // The last read of a round has the highest index, because the commit index never decreases.
      if (round.number > confirmed || (round.reads[round.reads.length - 1]?.index ?? 0) > commit) break;
      rounds++;
    }
    if (rounds === 0) return NO_READS;
    if (rounds === 1) return this.waiting.shift()?.reads ?? NO_READS;
    return this.waiting.splice(0, rounds).flatMap((round) => round.reads);
  }

  /** Leadership starts or ends: empties the queue and returns its reads. */
  reset(): readonly PendingRead[] {
    const dropped = this.isEmpty ? NO_READS : [...this.waiting.flatMap((round) => round.reads), ...this.open];
    this.open = [];
    this.waiting = [];
    this.round = 1;
    return dropped;
  }
}

/** Not frozen: see NO_ENTRIES. */
const NO_READS: readonly PendingRead[] = [];

/** A forwarded read is dropped after this many election timeouts. */
const FORWARD_ELECTIONS_MAX = 2;
/** Limit of forwarded reads that wait for an answer; further ones are refused. */
const FORWARDED_READS_MAX = 65_536;

/** A follower's reads that wait for the leader's answer. */
export class ForwardedReads {
  /**
   * By the number in the message, which the answer echoes: the driver's context and the tick of the request. Ascending
   * in tick.
   */
  private readonly pending = new Map<number, { readonly context: number; readonly tick: number }>();
  private readonly ticksMax: number;
  private tick = 0;
  private nextEcho = 0;

  constructor(electionTicks: number) {
    this.ticksMax = electionTicks * FORWARD_ELECTIONS_MAX;
  }

  get isEmpty(): boolean {
    return this.pending.size === 0;
  }

  get isFull(): boolean {
    return this.pending.size >= FORWARDED_READS_MAX;
  }

  /**
   * Registers a read and returns the number for its message. The numbers start at a random value, so that an answer to
   * an earlier start of this node is not mistaken for one to this start.
   */
  add(context: number, randomU32: () => number): number {
    if (this.nextEcho === 0) this.nextEcho = 1 + randomU32() * 2 ** 20;
    const echo = this.nextEcho++;
    this.pending.set(echo, { context, tick: this.tick });
    return echo;
  }

  /** Takes the leader's answer; null if no read waits for it. */
  take(echo: number, index: LogIndex): ReadState | null {
    const read = this.pending.get(echo);
    if (read === undefined) return null;
    this.pending.delete(echo);
    return { context: read.context, index };
  }

  /** Counts a tick, and moves the contexts of overdue reads to `dropped`. */
  advance(dropped: number[]): void {
    this.tick++;
    if (this.pending.size === 0) return;
    for (const [echo, read] of this.pending) {
      if (this.tick - read.tick < this.ticksMax) return;
      this.pending.delete(echo);
      dropped.push(read.context);
    }
  }

  /** Moves the contexts of all reads to `dropped`: the leader has changed, so no answer will come. */
  drop(dropped: number[]): void {
    if (this.pending.size === 0) return;
    for (const read of this.pending.values()) dropped.push(read.context);
    this.pending.clear();
  }
}
