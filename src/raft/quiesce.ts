/**
 * Quiesced groups get no Raft ticks, so the leader sends no heartbeats and followers wait for none.
 *
 * The core does not know that it is quiesced. The driver asks whether it may stop ticking, and watches the other nodes
 * itself, for all groups at once. When it wakes the group, it reports for how long each node has been silent, and the
 * core's timers are set as if each coalesced heartbeat had been a Raft heartbeat or its response.
 *
 * No safety rule depends on coalesced heartbeats: they commit nothing, confirm no read and renew no lease. A lease
 * needs only that a follower counts no more ticks than have passed since the leader's last message (README.md).
 */
import type { LogIndex, NodeId, Term } from '../base/ids.ts';
import { isJoint } from './membership.ts';
import type { RaftState } from './state.ts';

/** The leader's notice that its group quiesces. */
export interface QuiescentLeader {
  readonly leader: NodeId;
  readonly term: Term;
  /** The last entry, which is committed. */
  readonly index: LogIndex;
}

/**
 * Leader: true if every member holds the whole log and has answered the last heartbeat, so that no message is in
 * flight. The members count as active for as long as the group is quiesced.
 */
export function quiesceAsLeader(s: RaftState): boolean {
  const { log, reads, tracker } = s;
  if (!s.isSettled || isJoint(s.membership.conf)) return false;
  const haveAnswered = tracker.peers.every(
    ({ ackedRound, sentCommit, isFull, state }) =>
      ackedRound === reads.round && sentCommit === log.lastIndex && !isFull && state !== 'snapshot',
  );
  if (haveAnswered) for (const peer of tracker.peers) peer.isRecentlyActive = true;
  return haveAnswered;
}

/** Follower: true if it agrees with the leader in everything, and has no timeout pending that needs ticks. */
export function mayQuiesceAsFollower(s: RaftState, { leader, term, index }: QuiescentLeader): boolean {
  if (s.role !== 'follower' || s.leader !== leader || s.term !== term) return false;
  if (s.log.lastIndex !== index || s.log.commit !== index || s.incoming !== null || s.isAmnesiac) return false;
  return s.ticks >= s.voteDelayTicks && (s.forwarded?.isEmpty ?? true);
}

/** Ticks resume. A leader is set halfway between two quorum checks, and sends heartbeats at once. */
export function unquiesce(s: RaftState, silentTicksOf: (node: NodeId) => number): void {
  if (s.role === 'leader') {
    s.electionElapsed = Math.floor(s.config.electionTicks / 2);
    for (const peer of s.tracker.peers) {
      peer.isRecentlyActive = silentTicksOf(peer.id) <= s.electionElapsed;
      peer.wasActive = true;
    }
    s.heartbeatElapsed = 0;
    s.isHeartbeatDue = true;
  } else if (s.leader !== 0) {
    s.electionElapsed = silentTicksOf(s.leader);
  }
}
