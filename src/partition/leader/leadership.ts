/**
 * Decides whether a replica leads and serves, and how long its lease lasts.
 *
 * Raft's core says which node leads. A new leader serves once its own first entry is in LevelDB and it has read the
 * transactions that earlier leaders left open. From then on it has a leader state, which ends with the leadership.
 * While it hands leadership over, the leader state takes no requests.
 *
 * Invariants:
 * - Nothing is evaluated before the first entry of the leader's term is in LevelDB: until then resident objects could
 *   lack changes that an earlier leader committed (thesis §6.4 asks only for the commit, but evaluation reads from
 *   LevelDB).
 * - The core may have stepped down since its last Ready, so callers that want to change something ask for
 *   `activeLeaderState`.
 */
import { assert } from '../../base/assert.ts';
import type { LogIndex, NodeId, Term } from '../../base/ids.ts';
import type { RaftCore } from '../../raft/core.ts';
import type { Ready } from '../../raft/types.ts';
import { TRANSACTION_NAMESPACE } from '../../values/value.ts';
import { isDamage } from '../damage.ts';
import type { Split } from '../records/entry-format.ts';
import { NO_TRANSACTIONS, readOpenTransactions, type StoredTransactions } from '../records/open-transactions.ts';
import { Lease } from './lease.ts';
import type { EvictingHost } from './eviction/eviction.ts';
import { LeaderState } from './leader-state.ts';

/** The replica, as its leadership uses it. */
export interface LeadingReplica extends EvictingHost {
  readonly core: RaftCore;
  readonly isQuarantined: boolean;
  /** The cluster metadata says that the partition has these slots, and no merge keeps it frozen. */
  readonly isListed: boolean;
  /** The replica has begun to serve as leader, or has stopped. */
  servingChanged(isServing: boolean): void;
}

export interface LeaseOptions {
  readonly readConsistency: 'quorum' | 'lease';
  /** Length of a lease from the start of the round that granted it, in ms; below the election time-out. */
  readonly leaseMs: number;
}

export class Leadership {
  readonly #replica: LeadingReplica;
  readonly #options: LeaseOptions;
  #leaderState: LeaderState | null = null;
  /** Index of the first entry of this leader's term. */
  #ownTermIndex: LogIndex = 0;
  #role: string = 'follower';
  #leader: NodeId = 0;
  #term: Term;
  readonly #lease = new Lease();
  #isTransferring = false;
  /** The partition was split or frozen: this replica takes no more requests in this term. */
  #hasWrittenLast = false;
  /** The index of the entry that has split or frozen the partition, until its commit is announced; otherwise 0. */
  #untoldIndex: LogIndex = 0;
  /** True while the records of open transactions are being read, before the replica serves. */
  #isTakingUp = false;
  /** The node is being closed. */
  #isClosed = false;

  constructor(replica: LeadingReplica, options: LeaseOptions) {
    this.#replica = replica;
    this.#options = options;
    this.#term = replica.core.term;
  }

  /** True while requests may be submitted here. */
  get isServing(): boolean {
    return this.#leaderState !== null && !this.#isTransferring;
  }

  get leader(): NodeId {
    return this.#leader;
  }

  /** Also set while leadership is handed over, or was lost and the replica has not noticed. */
  get leaderState(): LeaderState | null {
    return this.#leaderState;
  }

  /** The leader state, if it may take work; null if the core has stepped down since the last tick, or hands over. */
  activeLeaderState(): LeaderState | null {
    if (this.#leaderState !== null && this.#isOver()) this.#end();
    return this.#isTransferring ? null : this.#leaderState;
  }

  get isActive(): boolean {
    return this.isServing && !this.#isOver();
  }

  #isOver(): boolean {
    const { core, isQuarantined } = this.#replica;
    return core.role !== 'leader' || core.term !== this.#term || isQuarantined;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Beginning and end

  /** Follows the role that the core reports for this tick. */
  noteRole({ role, leader, term }: Ready['softState']): void {
    const { core, log, group } = this.#replica;
    const wasLeader = this.#role === 'leader';
    const isNewTerm = term !== this.#term;
    if (wasLeader && (role !== 'leader' || isNewTerm)) this.#end();
    if (role === 'leader' && (!wasLeader || isNewTerm)) {
      this.#ownTermIndex = core.lastIndex;
      log.info('became leader', { group, term });
    }
    this.#role = role;
    this.#leader = leader;
    this.#term = term;
    this.maybeServe();
  }

  /** Begins to serve if this replica leads and LevelDB holds its first entry. */
  maybeServe(): void {
    if (!this.#mayServe() || this.#isTakingUp) return;
    const { appliedState, data, reader, slots } = this.#replica;
    if ((appliedState.keyCounts[TRANSACTION_NAMESPACE] ?? 0) === 0) {
      this.#serve(NO_TRANSACTIONS);
      return;
    }
    // Nothing is proposed before the leader state begins, so the records do not change while they are read.
    const term = this.#term;
    this.#isTakingUp = true;
    readOpenTransactions(data, reader, slots.first).then(
      (open) => {
        this.#isTakingUp = false;
        if (this.#mayServe() && this.#term === term) this.#serve(open);
        else this.maybeServe();
      },
      (error: unknown) => {
        this.#isTakingUp = false;
        if (this.#isClosed) return;
        // If the term has changed, the read may have failed because the next leader has settled these transactions.
        if (isDamage(error) || (this.#mayServe() && this.#term === term)) reader.fail(error);
        else this.maybeServe();
      },
    );
  }

  #mayServe(): boolean {
    const { core, appliedIndex, isQuarantined } = this.#replica;
    if (isQuarantined || this.#leaderState !== null || this.#isClosed) return false;
    if (this.#role !== 'leader' || appliedIndex < this.#ownTermIndex || core.isTransferring) return false;
    // The core may have stepped down since its last Ready. `isListed` is checked last, because it is the most
    // expensive.
    return core.role === 'leader' && core.term === this.#term && this.#replica.isListed;
  }

  #serve(open: StoredTransactions): void {
    const { core, log, group, time, appliedState } = this.#replica;
    time.anchor(core.term);
    this.#leaderState = new LeaderState(this.#replica, appliedState, open);
    log.info('serves as leader', { group, term: core.term });
    this.#replica.servingChanged(true);
  }

  #end(): void {
    const leaderState = this.#leaderState;
    this.#leaderState = null;
    this.#lease.end();
    this.#isTransferring = false;
    this.#hasWrittenLast = false;
    this.#untoldIndex = 0;
    if (leaderState === null) return;
    const { core, log, group } = this.#replica;
    log.info('no longer leader', { group, term: core.term });
    const jobs = leaderState.end();
    this.#replica.servingChanged(false);
    for (const job of jobs) job.owner.retry(job);
  }

  /** Ends the leader state for good. */
  close(): void {
    this.#isClosed = true;
    this.#end();
  }

  /** Hands leadership to another voter; requests wait meanwhile. */
  transfer(to: NodeId): boolean {
    const leaderState = this.activeLeaderState();
    if (leaderState === null) return false;
    leaderState.interrupt();
    leaderState.closeBatch();
    if (!this.#replica.core.transferLeadership(to)) return false;
    this.#leave();
    return true;
  }

  #leave(): void {
    this.#isTransferring = true;
    this.#lease.end();
    this.#replica.servingChanged(false);
    this.#replica.wake();
  }

  /**
   * Hands slots over to a new group, if no transaction is prepared. Requests wait for the next term, which begins
   * when the entry is applied.
   */
  split(split: () => Split): boolean {
    return this.endTerm((leaderState) => leaderState.split(split));
  }

  /** Takes no more requests in this term, if `writeLast` writes an entry. */
  endTerm(writeLast: (leaderState: LeaderState) => boolean): boolean {
    const leaderState = this.activeLeaderState();
    if (leaderState === null || !writeLast(leaderState)) return false;
    this.#hasWrittenLast = true;
    this.#untoldIndex = this.#replica.core.lastIndex;
    this.#leave();
    return true;
  }

  /**
   * Tells the followers at once that the term's last entry has committed. Requests wait until they have applied it, and
   * no later entry of this term would carry the commit index.
   */
  maybeTellCommit(): void {
    if (this.#untoldIndex === 0 || this.#replica.core.commitIndex < this.#untoldIndex) return;
    this.#untoldIndex = 0;
    this.#replica.core.tellCommitNow();
  }

  /**
   * Called when the entry of a split or a freeze has been applied. If this replica has written it, it begins the
   * next term and returns true.
   */
  lastApplied(): boolean {
    if (!this.#hasWrittenLast) return false;
    this.#replica.core.standAgain();
    this.activeLeaderState();
    return true;
  }

  /** Continues to lead if the other node did not take over in time. */
  tick(): void {
    this.maybeServe();
    // A node that has stepped down has also ended the transfer.
    if (!this.#isTransferring || this.#hasWrittenLast || this.#replica.core.isTransferring || this.#isOver()) return;
    this.#isTransferring = false;
    this.#replica.servingChanged(true);
    this.activeLeaderState()?.goOn();
  }

  // -------------------------------------------------------------------------------------------------------------
  // Confirmation

  get isLeaseValid(): boolean {
    return this.#lease.isValid(this.#replica.clock);
  }

  /** Starts a round that confirms leadership, if reads wait for one or a lease must be renewed. */
  startRound({ answers }: LeaderState, keepsLease = true): void {
    const { clock, core } = this.#replica;
    const isLease = this.#options.readConsistency === 'lease' && !this.#replica.isSoleMember;
    const renew = isLease && keepsLease && this.#lease.untilMs - clock.monotonicMs() < this.#options.leaseMs / 2;
    const context = answers.reads.startRound(clock, renew);
    if (context === 0) return;
    assert(core.readIndex(context), 'a serving leader confirms reads');
  }

  /** A majority has answered a round. */
  confirmed(context: number): void {
    const round = this.#leaderState?.answers.reads.confirm(context);
    if (round !== undefined && this.#options.readConsistency === 'lease' && this.#replica.core.isLeaseAllowed) {
      this.#lease.renew(round.startedMs, round.startedWallMs, this.#options.leaseMs);
    }
  }
}
