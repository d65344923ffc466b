/**
 * A leader's knowledge of one member. Hot path: `acknowledged` and `sent` run for every batch.
 *
 *     probe      one append at a time, until the last common entry of the logs is known
 *     replicate  appends are pipelined: `next` runs ahead of `match`, within the limits on what is in flight
 *     snapshot   nothing is sent: the driver streams a snapshot, because the entries needed are compacted away
 *
 * Invariants: match < next; match never decreases (a member never loses entries that it acknowledged in this term),
 * unless the member has lost its disk (amnesia.ts).
 */
import type { LogIndex, NodeId } from '../base/ids.ts';
import { violated } from './violation.ts';
import { Queue } from '../base/queue.ts';

export type ProgressState = 'probe' | 'replicate' | 'snapshot';

/** The part of a follower's progress that the driver may see. */
export interface FollowerProgress {
  readonly id: NodeId;
  readonly match: LogIndex;
  readonly next: LogIndex;
  readonly state: ProgressState;
  /**
   * First entry that the member lacks, as far as is known; while it receives a snapshot, the first entry after that.
   */
  readonly wantedFrom: LogIndex;
  /** The member has answered within the last one to three election timeouts, or is receiving a snapshot. */
  readonly isThere: boolean;
  /** Answered since the last quorum check: within one to two election timeouts. */
  readonly isRecentlyActive: boolean;
  /** The member has said that it has no disk space for more entries. */
  readonly isFull: boolean;
  /** False while the member, having started with an empty disk, would not count as a voter (amnesia.ts). */
  readonly hasMemory: boolean;
  /** At the last check, the member had all that was committed at the one before. */
  readonly isKeepingUp: boolean;
  /** The appends that it has not acknowledged. */
  readonly inflights: { readonly bytes: number };
}

/** A member gets this many entries while it becomes a voter or the leader. */
const LAG_MAX = 100;

/** A distant member of a busy group always lacks the many entries of one round trip. */
export function hasCaughtUp(member: Pick<FollowerProgress, 'match' | 'isKeepingUp'>, commitIndex: LogIndex): boolean {
  return commitIndex - member.match <= LAG_MAX || member.isKeepingUp;
}

/** Appends that were sent and not yet acknowledged, in ascending order of index. */
export class Inflights {
  bytes = 0;
  private readonly bytesMax: number;
  private readonly appends = new Queue<{ readonly lastIndex: LogIndex; readonly bytes: number }>();

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
  }

  get count(): number {
    return this.appends.length;
  }

  /** True if no more may be sent. One message may pass the limit, so that progress is always possible. */
  get isFull(): boolean {
    return this.bytes >= this.bytesMax && this.count > 0;
  }

  add(lastIndex: LogIndex, bytes: number): void {
    if (this.isFull) violated(`no room for an append in flight: ${this.count} messages, ${this.bytes} bytes`);
    this.appends.push({ lastIndex, bytes });
    this.bytes += bytes;
  }

  /** Frees the appends up to `index`, which have arrived. */
  freeTo(index: LogIndex): void {
    for (let first = this.appends.first; first !== undefined && first.lastIndex <= index; first = this.appends.first) {
      this.bytes -= first.bytes;
      this.appends.shift();
    }
  }

  clear(): void {
    this.appends.clear();
    this.bytes = 0;
  }
}

export interface InflightLimits {
  readonly inflightBytesMax: number;
}

export class Progress implements FollowerProgress {
  readonly id: NodeId;
  /** Highest index known to be durable on the member, in agreement with this log. */
  match: LogIndex = 0;
  /** Next index to send. */
  next: LogIndex;
  state: ProgressState = 'probe';
  /** probe: an append was sent; the next one waits for its answer. */
  isProbeSent = false;
  /** snapshot: its last index. */
  pendingSnapshot: LogIndex = 0;
  /** The member has no configuration and can only get one from a snapshot. */
  needsSnapshot = false;
  isRecentlyActive = true;
  /** `isRecentlyActive` before the last quorum check, which resets it. */
  wasActive = true;
  /** The member has said that it has no disk space for more entries. */
  isFull = false;
  /** Highest commit index sent to the member that its log reaches. */
  sentCommit: LogIndex = 0;
  /** Highest read-index round that the member has echoed. */
  ackedRound = 0;
  /** Not 0: the member has lost its memory, and this is its start number; it is not counted (amnesia.ts). */
  amnesia = 0;
  /** The entry that the member must hold, and that must be committed without it, before it is counted again. */
  reinstateAt: LogIndex = 0;
  /**
   * Earlier start numbers: late responses that carry them are ignored. One for each loss of the disk in this term.
   */
  readonly amnesiasEnded = new Set<number>();
  /** The member was told that it may vote again; its next response without the start number counts. */
  isReinstated = false;
  /** At a heartbeat tick, the appends in flight had made no progress: the next heartbeat response triggers a retry. */
  isSuspect = false;
  /** An empty append must be sent to find out which entries arrived. */
  isResendDue = false;
  isKeepingUp = false;
  readonly inflights: Inflights;
  private commitAtCheck = Number.POSITIVE_INFINITY;
  private matchAtHeartbeat: LogIndex = 0;

  constructor(id: NodeId, next: LogIndex, limits: InflightLimits) {
    this.id = id;
    this.next = next;
    this.inflights = new Inflights(limits.inflightBytesMax);
  }

  get wantedFrom(): LogIndex {
    return Math.max(this.match, this.pendingSnapshot) + 1;
  }

  get hasMemory(): boolean {
    return this.amnesia === 0;
  }

  get isThere(): boolean {
    return this.isRecentlyActive || this.wasActive || this.state === 'snapshot';
  }

  /** True if flow control allows an append now. */
  get isReady(): boolean {
    if (this.isFull) return false;
    if (this.state === 'replicate') return !this.inflights.isFull;
    return this.state === 'probe' && !this.isProbeSent;
  }

  /** The member has lost its memory: its earlier acknowledgements do not count. */
  forget(amnesia: number, reinstateAt: LogIndex): void {
    this.amnesia = amnesia;
    this.reinstateAt = reinstateAt;
    this.isReinstated = false;
    this.match = 0;
    this.matchAtHeartbeat = 0;
    this.next = reinstateAt;
    this.sentCommit = 0;
    this.ackedRound = 0;
    this.needsSnapshot = false;
    this.enter('probe');
  }

  /** The member is a voter again. */
  remember(): void {
    this.amnesiasEnded.add(this.amnesia);
    this.amnesia = 0;
    this.reinstateAt = 0;
    this.isReinstated = false;
  }

  becomeProbe(): void {
    this.next = this.match + 1;
    // After a snapshot, the next entry is the one after it. If the snapshot did not arrive, the probe is rejected and
    // this method runs again.
    if (this.state === 'snapshot' && this.pendingSnapshot > this.match) this.next = this.pendingSnapshot + 1;
    this.enter('probe');
  }

  becomeReplicate(): void {
    this.next = this.match + 1;
    this.enter('replicate');
  }

  becomeSnapshot(index: LogIndex): void {
    this.enter('snapshot');
    this.pendingSnapshot = index;
    this.needsSnapshot = false;
  }

  private enter(state: ProgressState): void {
    this.state = state;
    this.isKeepingUp = false;
    this.isProbeSent = false;
    this.isSuspect = false;
    this.isResendDue = false;
    this.pendingSnapshot = 0;
    this.inflights.clear();
  }

  /** An append with `count` entries of `bytes` was sent from `next` on. */
  sent(count: number, bytes: number): void {
    if (this.state === 'probe') {
      this.isProbeSent = true;
    } else if (count > 0) {
      if (this.state !== 'replicate') violated(`append sent in state ${this.state}`);
      this.next += count;
      this.inflights.add(this.next - 1, bytes);
    }
  }

  /** The member holds everything up to `index`; true if that is new. */
  acknowledged(index: LogIndex): boolean {
    this.inflights.freeTo(index);
    if (index <= this.match) return false;
    this.match = index;
    if (this.next <= index) this.next = index + 1;
    return true;
  }

  /**
   * The member has no matching entry at `index`; `candidate` is the last index at which the logs can agree. False if
   * the answer is out of date.
   */
  rejected(index: LogIndex, candidate: LogIndex): boolean {
    const next = Math.max(Math.min(index, candidate + 1), this.match + 1);
    if (this.state === 'snapshot') {
      // The driver may send entries instead of the snapshot, and learns from this that they begin too late.
      this.next = Math.min(this.next, next);
      return false;
    }
    if (this.state === 'replicate') {
      if (index <= this.match) return false;
      this.becomeProbe();
      return true;
    }
    if (this.next - 1 !== index) return false;
    this.next = next;
    this.isProbeSent = false;
    return true;
  }

  checkLag(commit: LogIndex): void {
    this.isKeepingUp = this.match >= this.commitAtCheck;
    this.commitAtCheck = commit;
  }

  /** A heartbeat tick: notes whether anything in flight has moved since the last one. */
  suspectIfStuck(): void {
    const isWaiting =
      this.state === 'probe' ? this.isProbeSent : this.state === 'replicate' && this.match < this.next - 1;
    this.isSuspect = isWaiting && this.match === this.matchAtHeartbeat;
    this.matchAtHeartbeat = this.match;
  }

  /** The member is alive, so a stuck append was lost: sends again. True if something is to be sent. */
  retryIfSuspect(): boolean {
    if (!this.isSuspect) return false;
    this.isSuspect = false;
    if (this.state === 'probe') this.isProbeSent = false;
    else this.isResendDue = this.state === 'replicate';
    return true;
  }
}
