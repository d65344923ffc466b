/**
 * The leader's table of members, derived from the configuration in force and rebuilt when that changes. Hot path:
 * quorums are computed over arrays that are prepared here, so an acknowledgement costs no lookup by voter.
 */
import type { LogIndex, NodeId } from '../base/ids.ts';
import { membersOf } from './membership.ts';
import type { InflightLimits } from './progress.ts';
import { Progress } from './progress.ts';
import { majorityIndex } from './quorum.ts';
import type { ConfState } from './types.ts';

export class Tracker {
  /** All members except this node. */
  peers: readonly Progress[] = [];
  /** The member that was the first to acknowledge the latest acknowledged entry. */
  fastest: Progress | null = null;
  /** The read-index round during which it did that. This shows that the member lives, and confirms nothing. */
  private fastestRound = 0;
  private readonly id: NodeId;
  private readonly limits: InflightLimits;
  private readonly members = new Map<NodeId, Progress>();
  private voters: readonly Progress[] = [];
  private votersOutgoing: readonly Progress[] = [];
  private readonly scratch: number[] = [];

  constructor(id: NodeId, limits: InflightLimits) {
    this.id = id;
    this.limits = limits;
  }

  get(node: NodeId): Progress | undefined {
    return this.members.get(node);
  }

  /** A new term of leadership starts with no knowledge of the members. */
  reset(conf: ConfState, next: LogIndex): void {
    this.members.clear();
    this.reconfigure(conf, next);
  }

  /** Takes over `conf`: keeps the progress of members that stay, starts new ones at `next`, and drops the others. */
  reconfigure(conf: ConfState, next: LogIndex): void {
    const ids = membersOf(conf);
    for (const id of this.members.keys()) if (!ids.includes(id)) this.members.delete(id);
    for (const id of ids) if (!this.members.has(id)) this.members.set(id, new Progress(id, next, this.limits));
    this.fastest = null;
    this.voters = this.pick(conf.voters);
    this.votersOutgoing = this.pick(conf.votersOutgoing);
    this.peers = this.pick(ids.filter((id) => id !== this.id));
  }

  private pick(ids: readonly NodeId[]): readonly Progress[] {
    const picked: Progress[] = [];
    for (const id of ids) {
      const progress = this.members.get(id);
      if (progress !== undefined) picked.push(progress);
    }
    return picked;
  }

  /** The member has acknowledged more entries. */
  noteAcknowledgement(peer: Progress, round: number): void {
    if (peer !== this.fastest && peer.match <= (this.fastest?.match ?? 0)) return;
    this.fastest = peer;
    this.fastestRound = round;
  }

  /** The greatest index that a majority (of each half) holds durably. */
  committedIndex(): LogIndex {
    return Math.min(this.majorityMatch(this.voters), this.majorityMatch(this.votersOutgoing));
  }

  private majorityMatch(voters: readonly Progress[]): LogIndex {
    let count = 0;
    for (const voter of voters) this.scratch[count++] = voter.amnesia === 0 ? voter.match : 0;
    return majorityIndex(this.scratch, count);
  }

  /** The latest read-index round that a majority (of each half) has echoed. */
  confirmedRound(): number {
    return Math.min(this.majorityRound(this.voters), this.majorityRound(this.votersOutgoing));
  }

  private majorityRound(voters: readonly Progress[]): number {
    let count = 0;
    for (const voter of voters) this.scratch[count++] = voter.amnesia === 0 ? voter.ackedRound : 0;
    return majorityIndex(this.scratch, count);
  }

  /**
   * A member that has answered during this read-index round, and whose echo alone confirms one. The fastest is
   * preferred, because a heartbeat makes the others sync their deferred entries.
   */
  witnessOf(round: number): Progress | undefined {
    const { fastest } = this;
    const hasAnswered = fastest !== null && (fastest.ackedRound === round || this.fastestRound === round);
    if (hasAnswered && this.isEnough(fastest)) return fastest;
    return this.peers.find((peer) => peer.ackedRound === round && this.isEnough(peer));
  }

  /** True if the member replicates, and is a majority together with this node. */
  isEnough(peer: Progress): boolean {
    return peer.state === 'replicate' && this.isQuorumWith(peer.id);
  }

  /** True if this node and `other` are a majority (of each half). */
  isQuorumWith(other: NodeId): boolean {
    return this.isMajority(this.voters, other) && this.isMajority(this.votersOutgoing, other);
  }

  private isMajority(voters: readonly Progress[], other: NodeId): boolean {
    let count = 0;
    for (const { id, amnesia } of voters) if (id === this.id || (id === other && amnesia === 0)) count++;
    return voters.length === 0 || count * 2 > voters.length;
  }

  /** True if a majority (of each half) has answered since the last call; starts the next period. */
  takeQuorumActive(): boolean {
    const isActive = this.isMajorityActive(this.voters) && this.isMajorityActive(this.votersOutgoing);
    for (const peer of this.peers) {
      peer.wasActive = peer.isRecentlyActive;
      peer.isRecentlyActive = false;
    }
    return isActive;
  }

  private isMajorityActive(voters: readonly Progress[]): boolean {
    let active = 0;
    for (const voter of voters) if (voter.id === this.id || (voter.isRecentlyActive && voter.amnesia === 0)) active++;
    return voters.length === 0 || active * 2 > voters.length;
  }
}
