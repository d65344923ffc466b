/**
 * The leader's side of replication: sending to members, handling their answers, and committing entries. Hot path:
 * propose → pump → handleAppendResponse → advanceCommit; none of them allocates anything but the messages themselves.
 *
 * Handling a message sends nothing: it only marks that something may be due. `pump` runs once per Ready and joins
 * what is due for a member into one append, as far as the limits allow.
 *
 * If the leader and its fastest follower are a majority, short appends to the other members are marked as deferrable:
 * their drivers may collect several for one sync. All members still get each entry at once and acknowledge it when it
 * is durable, so the mark affects only timing. If the fastest follower stalls, another one takes its place, and one
 * commit is about 7 ms late.
 *
 * Rules:
 * - Only entries of the leader's own term are committed by counting (Raft §5.4.2).
 * - The leader counts its own log only as far as it is durable.
 * - A leader that is removed from the voters steps down when the configuration without it commits (thesis §4.2.2).
 */
import type { LogIndex, NodeId } from '../base/ids.ts';
import { admitResponse, maybeReinstate } from './amnesia.ts';
import { encodeConfChange } from './conf-codec.ts';
import { successor } from './election.ts';
import { entryBytes } from './log.ts';
import { isJoint, LEAVE_JOINT } from './membership.ts';
import { DEFERRABLE_APPEND, NO_ENTRIES } from './messages.ts';
import type { Progress } from './progress.ts';
import { becomeFollower } from './roles.ts';
import type { RaftState } from './state.ts';
import { maybeHandOver, sendTimeoutNow, tickTransfer } from './transfer.ts';
import { ENTRY_TYPES, MESSAGE_TYPES } from './types.ts';
import type { Entry, Message, RaftConfig } from './types.ts';
import { violated } from './violation.ts';

/** A patient leader checks its quorum this many times less often. One that wakes is already halfway to the check. */
const PATIENT_SLOWDOWN = 5;

/** Maximum size of the entries in a probe. */
const PROBE_BYTES_MAX = 64 * 1024;
/** A member with more unacknowledged bytes gains little from a larger sync, and must not fall behind. */
const DEFERRABLE_BYTES_MAX = 64 * 1024;

/** Called once per Ready. What does not fit into one append stays due for the next call. */
export function pump(s: RaftState): void {
  if (s.role !== 'leader') return;
  // A round that is needed only for reads goes to one member that answered the previous round. If that member does not
  // respond, the next heartbeats go to all members.
  const witness = s.isHeartbeatDue || !s.reads.hasOpen ? undefined : s.tracker.witnessOf(s.reads.round);
  const isRoundStarting = s.reads.startRound(s.isHeartbeatDue);
  if (isRoundStarting) {
    const self = s.tracker.get(s.id);
    if (self !== undefined) self.ackedRound = s.reads.round;
  }
  if (isRoundStarting || s.isPumpDue) {
    s.isPumpDue = false;
    for (const peer of s.tracker.peers) {
      pumpPeer(s, peer, isRoundStarting && (witness === undefined || witness === peer));
    }
  }
  s.isHeartbeatDue = false;
  s.isNoticeDue = false;
  if (isRoundStarting) releaseReads(s);
}

function pumpPeer(s: RaftState, peer: Progress, isAsked: boolean): void {
  if (peer.isResendDue && !s.log.hasTerm(peer.next - 1)) peer.becomeProbe();
  if (peer.isResendDue) sendAppend(s, peer, NO_ENTRIES);
  if (mayTakeEntries(s, peer)) sendNext(s, peer);
  if (isAsked) sendHeartbeat(s, peer, s.reads.round);
  else if (isNoticeOwed(s, peer)) sendHeartbeat(s, peer, 0);
}

function mayTakeEntries(s: RaftState, peer: Progress): boolean {
  return peer.isReady && peer.next <= s.log.lastIndex && hasSharedRoom(s.config, peer);
}

/**
 * A node has one log for all its groups. If each filled its own window when the node returns, single syncs there would
 * take seconds (bench: compat/bench/growth). A group that waits has appends in flight, whose answers wake it.
 */
function hasSharedRoom(config: RaftConfig, { id, inflights }: Progress): boolean {
  return inflights.bytes < config.appendBytesMax || (config.inflightBytesTo?.(id) ?? 0) < config.inflightBytesMax;
}

/**
 * A member gets one append with each Ready. Encoding all that may be in flight would stop the leader's other work for
 * a tenth of a second whenever a follower returns (bench: compat/bench/growth).
 */
function sendNext(s: RaftState, peer: Progress): void {
  if (peer.needsSnapshot || !s.log.hasTerm(peer.next - 1)) {
    sendSnapshot(s, peer);
    return;
  }
  const entries = s.log.slice(peer.next, s.config.appendBytesMax);
  // A probe may have to be repeated, and gets the same answer without entries.
  const isTooLong = peer.state === 'probe' && bytesOf(entries) > PROBE_BYTES_MAX;
  sendAppend(s, peer, isTooLong ? NO_ENTRIES : entries);
  if (mayTakeEntries(s, peer)) s.isPumpDue = true;
}

/**
 * True if the member holds committed entries that it does not know to be committed, and needs a separate commit notice.
 */
function isNoticeOwed(s: RaftState, peer: Progress): boolean {
  return !s.holdsCommitNotices && Math.min(peer.match, s.log.commit) > peer.sentCommit;
}

/** Something must be sent to this member now, even if no more is proposed. */
function isOwed(s: RaftState, peer: Progress): boolean {
  return peer.isResendDue || mayTakeEntries(s, peer) || isNoticeOwed(s, peer);
}

function sendAppend(s: RaftState, peer: Progress, entries: readonly Entry[]): void {
  const before = peer.next - 1;
  const message = s.draft(MESSAGE_TYPES.append, peer.id);
  message.index = before;
  message.logTerm = s.log.termAt(before);
  message.commit = s.log.commit;
  message.entries = entries;
  peer.isResendDue = false;
  peer.sent(entries.length, entries.length === 0 ? 0 : bytesOf(entries));
  peer.sentCommit = Math.max(peer.sentCommit, Math.min(s.log.commit, before + entries.length));
  if (entries.length > 0 && mayDefer(s, peer)) message.context = DEFERRABLE_APPEND;
  s.send(message);
}

/** True if nothing is expected to wait for this member's acknowledgement of the appends in flight. */
function mayDefer({ tracker, transferTarget, log }: RaftState, peer: Progress): boolean {
  const { fastest } = tracker;
  if (fastest === null || fastest === peer || fastest.isFull || transferTarget !== 0) return false;
  // The followers have overtaken the leader's disk, so they form the majority without it.
  if (log.commit > log.unstable.durableIndex) return false;
  return peer.state === 'replicate' && peer.inflights.bytes <= DEFERRABLE_BYTES_MAX && tracker.isEnough(fastest);
}

function bytesOf(entries: readonly Entry[]): number {
  let bytes = 0;
  for (const entry of entries) bytes += entryBytes(entry);
  return bytes;
}

/**
 * The commit index in the message never passes the entries that the member is known to hold. `round` 0: the message
 * only reports the commit index and needs no answer.
 */
function sendHeartbeat(s: RaftState, peer: Progress, round: number): void {
  const message = s.draft(MESSAGE_TYPES.heartbeat, peer.id);
  message.commit = Math.min(peer.match, s.log.commit);
  message.context = round;
  peer.sentCommit = Math.max(peer.sentCommit, message.commit);
  s.send(message);
}

/** Asks the driver to stream the applied state; nothing else is sent to this member until that has ended. */
function sendSnapshot(s: RaftState, peer: Progress): void {
  const index = s.log.applied;
  // The follower is unreachable, or there is nothing to send yet: its next heartbeat response triggers another attempt.
  if (!peer.isRecentlyActive || index === 0) {
    peer.isProbeSent = true;
    return;
  }
  const message = s.draft(MESSAGE_TYPES.snapshot, peer.id);
  message.snapshot = { index, term: s.log.termAt(index), confState: s.membership.at(index) };
  peer.becomeSnapshot(index);
  s.send(message);
}

export function handleAppendResponse(s: RaftState, m: Message): void {
  const peer = s.tracker.get(m.from);
  if (peer === undefined || !admit(s, peer, m)) return;
  peer.isRecentlyActive = true;
  if (m.reject) {
    handleRejection(s, peer, m);
    return;
  }
  if (m.index > s.log.lastIndex) violated(`node ${m.from} acknowledges ${m.index}, the log ends at ${s.log.lastIndex}`);
  const isNews = peer.acknowledged(m.index);
  if (peer.state === 'probe' && (isNews || m.index === peer.match)) peer.becomeReplicate();
  else if (peer.state === 'snapshot' && s.log.hasTerm(peer.match)) peer.becomeReplicate();
  // Usually nothing is due, and then the answer of a member should not cause another Ready.
  if (isOwed(s, peer)) s.isPumpDue = true;
  if (!isNews) return;
  if (s.config.marksDeferrableAppends === true) s.tracker.noteAcknowledgement(peer, s.reads.round);
  advanceCommit(s);
  if (peer.amnesia === 0) maybeHandOver(s, peer);
  else maybeReinstate(s, peer);
}

/** Hot path: nearly every response passes the first comparison. */
function admit(s: RaftState, peer: Progress, m: Message): boolean {
  if (m.commit === peer.amnesia) return true;
  if (!admitResponse(s, peer, m)) return false;
  if (peer.amnesia === 0) advanceCommit(s);
  return s.role === 'leader';
}

function handleRejection(s: RaftState, peer: Progress, m: Message): void {
  const candidate = s.log.lastIndexWithin(Math.min(m.rejectHint, s.log.lastIndex), m.logTerm);
  if (!peer.rejected(m.index, candidate)) return;
  // All logs agree at index 0; a member that rejects even that has no membership and needs a snapshot.
  if (m.index === 0) peer.needsSnapshot = true;
  s.isPumpDue = true;
}

export function handleHeartbeatResponse(s: RaftState, m: Message): void {
  const peer = s.tracker.get(m.from);
  if (peer === undefined || !admit(s, peer, m)) return;
  peer.isRecentlyActive = true;
  if (m.context > peer.ackedRound) peer.ackedRound = Math.min(m.context, s.reads.round);
  // Before the first commit of this term, a full member still gets entries: without it there may be no majority.
  const isFull = m.reject && s.log.commit >= s.termStartIndex;
  if (peer.isFull && !isFull) s.isPumpDue = true;
  peer.isFull = isFull;
  if (peer.retryIfSuspect()) s.isPumpDue = true;
  if (peer.amnesia !== 0) maybeReinstate(s, peer);
  releaseReads(s);
}

/** More of the leader's log is durable, so it may count towards the quorum. */
export function countOwnLog(s: RaftState): void {
  if (s.role !== 'leader') return;
  const self = s.tracker.get(s.id);
  if (self !== undefined && self.acknowledged(s.log.unstable.durableIndex)) advanceCommit(s);
}

/**
 * Commits the entries that a quorum holds, if they reach into the leader's own term, and acts on a configuration that
 * is committed by that.
 */
export function advanceCommit(s: RaftState): void {
  const index = Math.min(s.tracker.committedIndex(), s.commitLimit);
  if (index < s.termStartIndex || !s.log.commitTo(index)) return;
  s.isPumpDue = true;
  releaseReads(s);
  const { conf, confIndex } = s.membership;
  if (confIndex > index) return;
  if (isJoint(conf)) {
    if (s.config.isJointLeftByDriver === true) return;
    s.appendOwn(ENTRY_TYPES.confChange, encodeConfChange(LEAVE_JOINT));
    advanceCommit(s);
  } else if (!conf.voters.includes(s.id)) {
    stepDownRemoved(s);
  }
}

/** The configuration without this voter is committed: informs the others, and has the most advanced voter take over. */
function stepDownRemoved(s: RaftState): void {
  for (const peer of s.tracker.peers) sendHeartbeat(s, peer, 0);
  const next = successor(s);
  if (next !== 0) sendTimeoutNow(s, next);
  becomeFollower(s, s.term, 0);
}

/** Answers the reads whose round is confirmed. */
function releaseReads(s: RaftState): void {
  for (const read of s.reads.release(s.tracker.confirmedRound(), s.log.commit)) {
    if (read.from === 0) {
      s.readStates.push({ context: read.context, index: read.index });
    } else {
      answerRead(s, { from: read.from, context: read.context, index: read.index });
    }
  }
}

function answerRead(s: RaftState, read: { from: NodeId; context: number; index: LogIndex }): void {
  const response = s.draft(MESSAGE_TYPES.readIndexResponse, read.from);
  response.context = read.context;
  response.index = read.index;
  s.send(response);
}

/** Leader: registers a read. `from` 0 is this node's own driver. */
export function addRead(s: RaftState, from: NodeId, context: number): void {
  s.reads.add({ from, context, index: Math.max(s.log.commit, s.termStartIndex) });
}

/** A tick of the leader: CheckQuorum (thesis §6.2), the time limit of a transfer, heartbeats. */
export function tickLeader(s: RaftState, isPatient: boolean): void {
  tickTransfer(s);
  // A member that is a quarter of an election timeout behind can still take over before a transfer is given up.
  if (s.ticks % Math.ceil(s.config.electionTicks / 4) === 0)
    for (const peer of s.tracker.peers) peer.checkLag(s.log.commit);
  if (!isPatient || s.ticks % PATIENT_SLOWDOWN === 0) s.electionElapsed++;
  if (s.electionElapsed >= s.config.electionTicks) {
    s.electionElapsed = 0;
    if (!s.tracker.takeQuorumActive()) {
      becomeFollower(s, s.term, 0);
      return;
    }
  }
  s.heartbeatElapsed++;
  s.appendElapsed++;
  if (s.heartbeatElapsed < s.config.heartbeatTicks) return;
  if (isQuiet(s)) {
    tellCommit(s);
    return;
  }
  s.heartbeatElapsed = 0;
  s.isHeartbeatDue = true;
  for (const peer of s.tracker.peers) peer.suspectIfStuck();
}

/**
 * A settled group needs fewer heartbeats, and none while it is written to: a member that holds the last entry has heard
 * from the leader since that entry was appended, and the leader has heard from the member. Both still hear from each
 * other several times in an election timeout.
 */
function isQuiet(s: RaftState): boolean {
  const { heartbeatTicks, idleHeartbeatTicks = heartbeatTicks } = s.config;
  return Math.min(s.heartbeatElapsed, s.appendElapsed) < idleHeartbeatTicks && s.isSettled;
}

/** Instead of a heartbeat: sends the commit index to members that do not know it, and needs no answer. */
function tellCommit(s: RaftState): void {
  if (!s.tracker.peers.some((peer) => peer.sentCommit < s.log.commit)) return;
  s.isPumpDue = true;
  s.isNoticeDue = true;
}

/** The driver could not deliver to this member: messages in flight are probably lost. */
export function reportUnreachable(s: RaftState, node: NodeId): void {
  if (s.role !== 'leader') return;
  const peer = s.tracker.get(node);
  if (peer === undefined || peer.state !== 'replicate' || node === s.id) return;
  peer.becomeProbe();
  s.isPumpDue = true;
  // Reads may wait for this member alone.
  if (!s.reads.isEmpty) s.isHeartbeatDue = true;
}

/** The stream of a snapshot has ended, delivered or not. The member is probed after its next response. */
export function reportSnapshot(s: RaftState, node: NodeId, isDelivered: boolean): void {
  if (s.role !== 'leader') return;
  const peer = s.tracker.get(node);
  if (peer === undefined || peer.state !== 'snapshot') return;
  if (!isDelivered) peer.pendingSnapshot = 0;
  peer.becomeProbe();
  peer.isProbeSent = true;
}
