/** The read-only side of a core: values that a driver may ask for. */
import { assert } from '../base/assert.ts';
import type { LogIndex, NodeId, Term } from '../base/ids.ts';
import { isJoint } from './membership.ts';
import type { FollowerProgress } from './progress.ts';
import type { RaftState } from './state.ts';
import type { ConfState, Entry, Role, SnapshotMetadata } from './types.ts';

const NO_FOLLOWERS: readonly FollowerProgress[] = Object.freeze([]);

export class RaftView {
  /** Accessible to tests that break a rule on purpose or print the state; not to be used elsewhere. */
  protected readonly state: RaftState;

  protected constructor(state: RaftState) {
    this.state = state;
  }

  get id(): NodeId {
    return this.state.id;
  }

  get term(): Term {
    return this.state.term;
  }

  get role(): Role {
    return this.state.role;
  }

  /** 0 = none known. */
  get leader(): NodeId {
    return this.state.leader;
  }

  /** The oldest index whose entry is in memory; lastIndex + 1 if there is none. */
  get firstIndex(): LogIndex {
    return this.state.log.baseIndex + 1;
  }

  get lastIndex(): LogIndex {
    return this.state.log.lastIndex;
  }

  get electionTicks(): number {
    return this.state.config.electionTicks;
  }

  get commitIndex(): LogIndex {
    return this.state.log.commit;
  }

  get appliedIndex(): LogIndex {
    return this.state.log.applied;
  }

  /** Everything up to here is on the local disk. */
  get durableIndex(): LogIndex {
    return this.state.log.unstable.durableIndex;
  }

  /** Bytes of the entries in memory. */
  get logBytes(): number {
    return this.state.log.sizeBytes;
  }

  /** Term of the entry at `index`; 0 if it is compacted away or does not exist yet. */
  termAt(index: LogIndex): Term {
    return this.state.log.termAt(index);
  }

  /** The entry at `index`; undefined if it is compacted away or does not exist yet. */
  entry(index: LogIndex): Entry | undefined {
    return this.state.log.entryAt(index);
  }

  /** The membership in force, committed or not. */
  get confState(): ConfState {
    return this.state.membership.conf;
  }

  /** Index of the entry that introduced the membership in force. */
  get confIndex(): LogIndex {
    return this.state.membership.confIndex;
  }

  /**
   * The term and configuration that a snapshot or checkpoint at `index` carries; firstIndex - 1 ≤ `index` ≤ lastIndex.
   */
  snapshotMetadata(index: LogIndex): SnapshotMetadata {
    const { log, membership } = this.state;
    assert(log.hasTerm(index), `no metadata of ${index}; the log holds ${log.baseIndex} to ${log.lastIndex}`);
    return { index, term: log.termAt(index), confState: membership.at(index) };
  }

  get isVoter(): boolean {
    return this.state.isVoter;
  }

  /**
   * This node votes, and has not voted for a successor of the leader of `term`. That counts as much as its answer to a
   * heartbeat (read-index.ts).
   */
  supports(term: Term): boolean {
    const s = this.state;
    return s.term <= term && s.isVoter && !s.isAmnesiac;
  }

  /** Leader: this node and `other` are a quorum by themselves. */
  isQuorumWith(other: NodeId): boolean {
    return this.state.tracker.isQuorumWith(other);
  }

  /** This node started with an empty disk, and its votes and acknowledgements do not count yet (amnesia.ts). */
  get isAmnesiac(): boolean {
    return this.state.isAmnesiac;
  }

  /** True from the step that accepts a snapshot until `snapshotInstalled`. */
  get hasAcceptedSnapshot(): boolean {
    return this.state.incoming !== null;
  }

  /** This node has never seen a term or an entry. */
  get isBlank(): boolean {
    return this.state.isBlank;
  }

  get isTransferring(): boolean {
    return this.state.transferTarget !== 0;
  }

  /**
   * Leader: true once an entry of its own term is committed, so that it knows all entries that earlier leaders
   * committed.
   */
  get hasCommittedOwnTerm(): boolean {
    const s = this.state;
    return s.role === 'leader' && s.log.commit >= s.termStartIndex;
  }

  /** Leader: the joint configuration is committed, and the change that leaves it is to be appended. */
  get mustLeaveJoint(): boolean {
    const { membership, log, transferTarget } = this.state;
    return (
      this.hasCommittedOwnTerm && transferTarget === 0 && isJoint(membership.conf) && membership.confIndex <= log.commit
    );
  }

  /** Leader: false if a transfer was tried in this term, because stickiness does not protect a lease then. */
  get isLeaseAllowed(): boolean {
    return this.hasCommittedOwnTerm && !this.state.isLeaseBroken;
  }

  /** Leader: every member holds the whole log and knows that it is committed, and nothing is in flight. */
  get isIdle(): boolean {
    const { isSettled, log, tracker } = this.state;
    return isSettled && tracker.peers.every((peer) => peer.sentCommit === log.lastIndex);
  }

  /** Leader: the other members; empty otherwise. The objects change with every answer; do not keep them. */
  followers(): readonly FollowerProgress[] {
    return this.state.role === 'leader' ? this.state.tracker.peers : NO_FOLLOWERS;
  }
}
