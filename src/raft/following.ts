/**
 * A follower's handling of the leader's messages: append, heartbeat, snapshot. Hot path: `handleAppend` runs once per
 * batch. The acknowledgements of one Ready are coalesced into one, which is sent when the entries are durable.
 */
import { FORGOTTEN, type LogIndex } from '../base/ids.ts';
import { becomeFollower } from './roles.ts';
import type { RaftState } from './state.ts';
import { NO_ACK } from './state.ts';
import { ENTRY_TYPES, MESSAGE_TYPES } from './types.ts';
import type { Entry, Message } from './types.ts';
import { violated } from './violation.ts';

/** Follows the sender, which is the leader of this term; called for each of its messages. */
export function followSender(s: RaftState, m: Message): void {
  if (s.role === 'leader') violated(`nodes ${s.id} and ${m.from} both lead term ${s.term}`);
  if (s.leader !== 0 && s.leader !== m.from) violated(`nodes ${s.leader} and ${m.from} both lead term ${s.term}`);
  // A follower without a leader may have a shortened timeout (`withdraw`, `forgetLeader`), so it draws a new one too.
  if (s.role !== 'follower' || s.leader === 0) becomeFollower(s, m.term, m.from);
  s.electionElapsed = 0;
}

export function handleAppend(s: RaftState, m: Message): void {
  // A snapshot is about to replace the log; the leader will ask again.
  if (s.incoming !== null) return;
  const { log } = s;
  if (s.membership.isBlank) {
    // Without a membership, the log's configuration entries cannot be used: a rejection at 0 asks for a snapshot.
    reject(s, m, 0);
  } else if (m.index < log.commit) {
    // The entries up to the commit index agree with every leader's log.
    acknowledge(s, log.commit);
  } else if (log.matches(m.index, m.logTerm)) {
    appendNew(s, m.entries);
    const last = m.index + m.entries.length;
    log.commitTo(Math.min(m.commit, last));
    acknowledge(s, last);
  } else {
    reject(s, m, log.lastIndexWithin(Math.min(m.index, log.lastIndex), m.logTerm));
  }
}

/** Appends the entries that are new. First truncates the log from the first entry that contradicts them (Raft §5.3). */
function appendNew(s: RaftState, entries: readonly Entry[]): void {
  const { log } = s;
  for (let i = log.findNew(entries); i < entries.length; i++) {
    const entry = entries[i];
    if (entry === undefined) break;
    if (entry.index <= log.lastIndex) {
      log.truncateFrom(entry.index);
      s.membership.truncated(entry.index);
    }
    log.push(entry);
    if (entry.type === ENTRY_TYPES.confChange) s.adoptConfEntry(entry);
  }
}

/** Acknowledges that this log agrees with the leader's up to `index`. The answer is sent once the disk holds it. */
function acknowledge(s: RaftState, index: LogIndex): void {
  if (index > s.ackIndex) s.ackIndex = index;
}

function reject(s: RaftState, m: Message, hint: LogIndex): void {
  const response = s.draft(MESSAGE_TYPES.appendResponse, m.from);
  response.index = m.index;
  response.reject = true;
  response.rejectHint = hint;
  response.logTerm = s.log.termAt(hint);
  response.commit = amnesiaOf(s);
  s.sendDurable(response, 0);
}

export function handleHeartbeat(s: RaftState, m: Message): void {
  // The leader sends at most the index that this node has acknowledged; commitTo asserts that the log still has it.
  // Acknowledgements from before a loss of memory do not count.
  if (!s.isAmnesiac) s.log.commitTo(m.commit);
  if (m.context > s.ackRound) s.ackRound = m.context;
}

export function handleSnapshot(s: RaftState, m: Message): void {
  const { snapshot } = m;
  if (snapshot === null || s.incoming !== null) return;
  const { log } = s;
  if (s.membership.isBlank || snapshot.index > log.lastIndex) {
    if (snapshot.index > log.commit) acceptSnapshot(s, m);
  } else if (snapshot.index <= log.commit) {
    acknowledge(s, log.commit);
  } else if (log.matches(snapshot.index, snapshot.term)) {
    // The log already holds everything that the snapshot covers: nothing to install.
    log.commitTo(snapshot.index);
    acknowledge(s, snapshot.index);
  } else {
    acceptSnapshot(s, m);
  }
}

function acceptSnapshot(s: RaftState, m: Message): void {
  s.incoming = m.snapshot;
  s.isIncomingHandedOut = false;
}

/** The driver has installed the snapshot up to `index` (its state, log and membership are durable), or failed: 0. */
export function snapshotInstalled(s: RaftState, index: LogIndex): void {
  const { incoming } = s;
  if (incoming === null || !s.isIncomingHandedOut) violated('no snapshot is being installed');
  s.incoming = null;
  if (index === 0) return;
  if (index !== incoming.index) violated(`snapshot ${index} installed, ${incoming.index} was asked for`);
  s.log.replaceBySnapshot(incoming.index, incoming.term);
  s.membership.replaced(incoming.index, incoming.confState);
  // The present leader has all committed entries; it learns that this node now has them too.
  if (s.leader !== 0) acknowledge(s, index);
}

/**
 * The start number if the node is amnesiac, otherwise 0. Responses that carry it are not counted. Responses are sent
 * only once the current vote is on disk, so the end of the amnesia is durable by then. This matters because a leader
 * that first sees the amnesia and then its end, without having reinstated the node itself, would ignore the node from
 * then on.
 */
function amnesiaOf(s: RaftState): number {
  return s.vote === FORGOTTEN ? s.amnesia : 0;
}

/** Sends the coalesced responses for one Ready. */
export function respond(s: RaftState): void {
  if (s.leader === 0 || s.role === 'leader') {
    s.ackIndex = NO_ACK;
    s.ackRound = 0;
    return;
  }
  if (s.ackIndex !== NO_ACK) {
    const response = s.draft(MESSAGE_TYPES.appendResponse, s.leader);
    response.index = s.ackIndex;
    response.commit = amnesiaOf(s);
    s.sendDurable(response, s.ackIndex);
    s.ackIndex = NO_ACK;
  }
  if (s.ackRound > 0) {
    const response = s.draft(MESSAGE_TYPES.heartbeatResponse, s.leader);
    response.context = s.ackRound;
    response.reject = s.isFull;
    response.commit = amnesiaOf(s);
    s.sendDurable(response, 0);
    s.ackRound = 0;
  }
}
