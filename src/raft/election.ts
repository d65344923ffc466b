/**
 * Elections: PreVote (thesis §9.6), leader stickiness and CheckQuorum (§6.2 there), votes, and the effect of a
 * message's term on this node.
 *
 * Rules:
 * - A vote is sent only when term and vote are durable.
 * - A request for votes is sent only when the candidate's own vote and the log that the request describes are durable.
 *   Otherwise a vote for an earlier start of this node could elect it with a shorter log.
 * - Only voters campaign and are counted, but every node answers a request, because a learner may have been
 *   promoted by an entry that it has not received.
 * - Pre-candidates whose requests cross would grant each other's prevotes, and then split the vote. So the one with the
 *   less up-to-date log, or else the higher id, withdraws.
 */
import type { NodeId } from '../base/ids.ts';
import { isVoterOf, membersOf } from './membership.ts';
import { isFromLeader, VOTE_FOR_TRANSFER } from './messages.ts';
import { jointVote } from './quorum.ts';
import { becomeCandidate, becomeFollower, becomeLeader, becomePreCandidate, setLeader, withdraw } from './roles.ts';
import type { RaftState } from './state.ts';
import { MESSAGE_TYPES } from './types.ts';
import type { Message, MessageType } from './types.ts';

/** Ticks between two prevote requests of a voter whose first timeout is `early` (RaftConfig.firstTimeout). */
const PRIORITY_TICKS = 2;
/** A barred node campaigns after this many timeouts without a leader: its log may be the only one that can win. */
const BARRED_TIMEOUTS = 4;
/** A reluctant node waits for this many additional election timeouts, within which every other voter campaigns. */
const RELUCTANT_TIMEOUTS = 2;

/** Starts an election with a request for prevotes, if this node may campaign and hears no leader. */
export function campaign(s: RaftState): void {
  if (s.role === 'leader' || !s.isPromotable || s.holdsStill) return;
  askForPreVotes(s);
}

function askForPreVotes(s: RaftState): void {
  becomePreCandidate(s);
  requestVotes(s, MESSAGE_TYPES.preVote, 0);
  decide(s);
}

/**
 * The leader steps down, and asks for the votes of the next term at once. No member has to wait for an election
 * timeout.
 */
export function standAgain(s: RaftState): void {
  if (s.role !== 'leader') return;
  becomeFollower(s, s.term, 0);
  if (s.isPromotable) startElection(s, VOTE_FOR_TRANSFER);
}

/** Starts an election without prevotes: a majority has already granted them, or the leader asked for the election. */
function startElection(s: RaftState, voteContext: number): void {
  becomeCandidate(s);
  requestVotes(s, MESSAGE_TYPES.vote, voteContext);
}

function requestVotes(s: RaftState, type: MessageType, voteContext: number): void {
  const { conf } = s.membership;
  for (const node of membersOf(conf)) {
    if (node === s.id || !isVoterOf(conf, node)) continue;
    const request = s.draft(type, node);
    if (type === MESSAGE_TYPES.preVote) request.term = s.term + 1;
    request.index = s.log.lastIndex;
    request.logTerm = s.log.lastTerm;
    request.context = voteContext;
    s.sendDurable(request, s.log.lastIndex);
  }
}

/** Called when a flush has completed: a candidate counts its own vote once that is durable. */
export function countOwnVote(s: RaftState): void {
  if (s.role !== 'candidate' || s.votes.has(s.id) || !s.isTermDurable) return;
  s.votes.set(s.id, true);
  decide(s);
}

function decide(s: RaftState): void {
  const { voters, votersOutgoing } = s.membership.conf;
  const outcome = jointVote(voters, votersOutgoing, s.votes);
  if (outcome === 'lost') {
    becomeFollower(s, s.term, 0);
  } else if (outcome === 'won') {
    if (s.role === 'preCandidate') startElection(s, 0);
    else if (s.isTermDurable) becomeLeader(s);
  }
}

/**
 * Compares the term of a message with this node's term. True if the message is to be handled: then it is of this term,
 * or it is about prevotes. A message of a lower term is answered with this node's term, so that an outdated leader or
 * candidate catches up instead of being ignored for ever (the deadlock between PreVote and CheckQuorum).
 */
export function admitTerm(s: RaftState, m: Message): boolean {
  const isVoteRequest = m.type === MESSAGE_TYPES.vote || m.type === MESSAGE_TYPES.preVote;
  if (isVoteRequest && holdsStill(s, m)) return false;
  if (m.term < s.term) {
    refuseLowerTerm(s, m);
    return false;
  }
  if (m.term === s.term || m.type === MESSAGE_TYPES.preVote) return true;
  // A granted prevote carries the term of the possible election; it does not start that term.
  if (m.type === MESSAGE_TYPES.preVoteResponse && !m.reject) return true;
  becomeFollower(s, m.term, isFromLeader(m.type) ? m.from : 0);
  return true;
}

/**
 * Leader stickiness: a node gives no vote while it hears from a leader, unless that leader itself asks for the
 * election.
 */
function holdsStill(s: RaftState, m: Message): boolean {
  return m.context !== VOTE_FOR_TRANSFER && m.term > s.term && s.holdsStill;
}

function refuseLowerTerm(s: RaftState, m: Message): void {
  const type = refusalOf(m.type);
  if (type === null) return;
  const response = s.draft(type, m.from);
  response.index = m.index;
  response.reject = true;
  s.sendDurable(response, 0);
}

function refusalOf(type: MessageType): MessageType | null {
  if (isFromLeader(type)) return MESSAGE_TYPES.appendResponse;
  if (type === MESSAGE_TYPES.vote) return MESSAGE_TYPES.voteResponse;
  return type === MESSAGE_TYPES.preVote ? MESSAGE_TYPES.preVoteResponse : null;
}

/** Answers a request for a vote in this node's term, or for a prevote in any term that is not lower. */
export function handleVote(s: RaftState, m: Message): void {
  const isPreVote = m.type === MESSAGE_TYPES.preVote;
  // After a restart votes are withheld for a while, even if the term was adopted from another message.
  const isDelayed = s.ticks < s.voteDelayTicks && m.context !== VOTE_FOR_TRANSFER;
  const isFree = isPreVote ? m.term > s.term : s.vote === m.from || (s.vote === 0 && s.leader === 0);
  const isGranted = isFree && s.log.isUpToDate(m.index, m.logTerm) && !isDelayed && !s.isAmnesiac;
  const response = s.draft(isPreVote ? MESSAGE_TYPES.preVoteResponse : MESSAGE_TYPES.voteResponse, m.from);
  response.reject = !isGranted;
  if (isPreVote) {
    // A granted prevote echoes the term of the request. A refusal carries this node's own term, in case the candidate
    // is behind.
    if (isGranted) {
      response.term = m.term;
      s.send(response);
      if (s.role === 'preCandidate' && isBetterCandidate(s, m)) withdraw(s);
    } else if (s.term > 0) {
      // A node without a term sends no refusal, because it has no term to report.
      s.sendDurable(response, 0);
    }
    return;
  }
  if (isGranted) {
    s.vote = m.from;
    s.electionElapsed = 0;
  }
  s.sendDurable(response, 0);
}

/**
 * True if the sender has a more up-to-date log than this node, or an equal log and a lower id. The caller has checked
 * that its log is not less up to date.
 */
function isBetterCandidate(s: RaftState, m: Message): boolean {
  return m.from < s.id || m.logTerm !== s.log.lastTerm || m.index !== s.log.lastIndex;
}

export function handleVoteResponse(s: RaftState, m: Message): void {
  if (m.type === MESSAGE_TYPES.preVoteResponse) {
    if (s.role !== 'preCandidate') return;
    if (!m.reject && m.term !== s.term + 1) return;
  } else if (s.role !== 'candidate') {
    return;
  }
  if (s.votes.has(m.from)) return;
  s.votes.set(m.from, !m.reject);
  decide(s);
}

/** The leader of this term transfers leadership to this node: start an election at once. */
export function handleTimeoutNow(s: RaftState, m: Message): void {
  if (s.role !== 'follower' || !s.isPromotable || (s.leader !== 0 && s.leader !== m.from)) return;
  startElection(s, VOTE_FOR_TRANSFER);
}

/** A tick of a node that is not the leader. */
export function tickElection(s: RaftState, isReluctant: boolean): void {
  s.electionElapsed++;
  if (isReluctant && s.electionElapsed < s.electionTimeout + RELUCTANT_TIMEOUTS * s.config.electionTicks) return;
  if ((s.electionElapsed >= s.electionTimeout || hasPriority(s)) && s.isPromotable) campaign(s);
  else if (s.isBarred && s.electionElapsed >= BARRED_TIMEOUTS * s.electionTimeout && s.isEligible) askForPreVotes(s);
}

/**
 * The other voters may not be connected or bootstrapped yet, so one request is not enough. A prevote disturbs no
 * leader.
 */
function hasPriority(s: RaftState): boolean {
  const { priority } = s;
  if (priority === null) return false;
  if (s.leader !== 0 || s.term !== priority.term || s.ticks > priority.untilTick) s.priority = null;
  return s.priority !== null && s.electionElapsed >= PRIORITY_TICKS;
}

/**
 * Stops waiting for a leader that is believed dead: this node grants prevotes now, and starts its own campaign soon.
 */
export function forgetLeader(s: RaftState): void {
  if (s.role !== 'follower' || s.leader === 0) return;
  setLeader(s, 0);
  const span = Math.ceil(s.config.electionTicks / 2);
  const soon = s.electionElapsed + 1 + (s.config.randomU32() % span);
  s.electionTimeout = Math.min(s.electionTimeout, soon);
}

/** The voter, other than this node, that holds most of the log; 0 if there is none. */
export function successor(s: RaftState): NodeId {
  let best: NodeId = 0;
  let match = -1;
  for (const peer of s.tracker.peers) {
    if (peer.match <= match || peer.amnesia !== 0 || !s.membership.conf.voters.includes(peer.id)) continue;
    best = peer.id;
    match = peer.match;
  }
  return best;
}
