/**
 * The whole state of one core, and the few changes that every part of it makes. The rules are in election.ts,
 * replication.ts (leader) and following.ts (other roles); their functions take this state as the first argument. Hot
 * path: `appendOwn` runs once per proposal, `send` once per message.
 */
import { FORGOTTEN, type LogIndex, type NodeId, type Term } from '../base/ids.ts';
import { decodeConfChange } from './conf-codec.ts';
import { CoreLog } from './log.ts';
import { isVoterOf, Membership } from './membership.ts';
import { draftMessage } from './messages.ts';
import type { MessageDraft } from './messages.ts';
import { type ForwardedReads, ReadQueue } from './read-index.ts';
import { Tracker } from './tracker.ts';
import { ENTRY_TYPES } from './types.ts';
import type {
  Entry,
  EntryType,
  Message,
  MessageType,
  RaftConfig,
  RaftInitialState,
  ReadState,
  Role,
  SnapshotMetadata,
} from './types.ts';
import { violated } from './violation.ts';

/** `ackIndex` when no acknowledgement is due; 0 is a valid one. */
export const NO_ACK = -1;

export class RaftState {
  readonly id: NodeId;
  readonly config: RaftConfig;
  readonly log: CoreLog;
  readonly membership: Membership;

  /** Never decreases. Only becomeFollower and becomeCandidate change the term; they change the vote with it. */
  term: Term;
  vote: NodeId;
  role: Role = 'follower';
  /** Leader of `term` as far as known; 0 = none. */
  leader: NodeId = 0;

  /** Start number if it began with an empty disk; else 0 (amnesia.ts). */
  readonly amnesia: number;
  /**
   * The driver cannot lead, because its state machine is damaged. Votes and acknowledgements concern the log only, and
   * continue.
   */
  isBarred = false;
  /** The driver has no disk space for more entries; each answer to a heartbeat tells the leader so. */
  isFull = false;

  /** Ticks since the start. */
  ticks = 0;
  /**
   * No vote is given before this tick, not even to itself: an earlier start may have promised not to vote while it
   * heard a leader.
   */
  readonly voteDelayTicks: number;
  /** Follower, candidates: ticks since a leader was heard or a vote was given. Leader: since the last quorum check. */
  electionElapsed = 0;
  /** Chosen at random for each wait, in [electionTicks, 2 × electionTicks), or less after forgetLeader. */
  electionTimeout = 0;
  /**
   * An `early` voter campaigns repeatedly in this term until this tick, unless it hears of a leader
   * (RaftConfig.firstTimeout).
   */
  priority: { readonly term: Term; readonly untilTick: number } | null = null;
  heartbeatElapsed = 0;
  /** Leader: ticks since it appended an entry. A member that holds that entry has heard from this leader since. */
  appendElapsed = 0;

  /** Candidates: the answers so far, including its own vote once that counts. */
  readonly votes = new Map<NodeId, boolean>();

  // Leader only; without meaning in other roles.
  readonly tracker: Tracker;
  readonly reads = new ReadQueue();
  /** First entry of this leader's term: earlier entries are committed only together with it (Raft §5.4.2). */
  termStartIndex: LogIndex = 0;
  /** The member that is to become leader; 0 = no transfer in progress. */
  transferTarget: NodeId = 0;
  transferElapsed = 0;
  /** A timeoutNow was sent in this term: its receiver may start an election at any time, despite leader stickiness. */
  isLeaseBroken = false;
  /** See RaftCore.limitCommit. */
  commitLimit: LogIndex = Number.POSITIVE_INFINITY;
  /** A heartbeat to every member is due. */
  isHeartbeatDue = false;
  /** Appends or commit notices may be due. */
  isPumpDue = false;
  /** Members that do not know the commit index must be told, even if notices are held. */
  isNoticeDue = false;

  // Follower only.
  /** Null until the first read is forwarded, so that ticks have nothing to check. */
  forwarded: ForwardedReads | null = null;
  /** A snapshot that the driver must install; meanwhile the log does not change. */
  incoming: SnapshotMetadata | null = null;
  isIncomingHandedOut = false;
  /** Highest append of this term that is to be acknowledged with the next Ready. */
  ackIndex: LogIndex = NO_ACK;
  /** Highest heartbeat round of this term to echo with the next Ready; 0 = none. */
  ackRound = 0;

  // The content of the next Ready. Null instead of no messages: V8 allocates arrays that live from one heartbeat to the
  // next among its old objects, where they keep their messages alive until a full collection (compat/bench/idle.ts).
  messages: Message[] | null = null;
  messagesAfterPersist: Message[] | null = null;
  readStates: ReadState[] = [];
  readsDropped: number[] = [];

  constructor(config: RaftConfig, initial: RaftInitialState) {
    this.id = config.id;
    this.config = config;
    this.log = new CoreLog(initial);
    this.membership = new Membership(initial.snapshot.index, initial.snapshot.confState);
    for (const entry of initial.entries) {
      if (entry.type === ENTRY_TYPES.confChange) this.membership.appended(entry.index, decodeConfChange(entry.data));
    }
    if (this.membership.isBlank && this.log.lastIndex > 0) violated('a node without a membership holds log entries');
    this.term = initial.hardState.term;
    // A node that never saw a term has promised nothing to a leader.
    this.voteDelayTicks = this.term === 0 ? 0 : (config.voteDelayTicks ?? 0);
    this.vote = initial.hardState.vote;
    this.amnesia = this.vote === FORGOTTEN ? amnesiaOf(config) : 0;
    this.tracker = new Tracker(config.id, config);
    this.resetElectionTimer();
    this.beginFirstWait();
  }

  /**
   * May become leader: the log is not about to be replaced, and the node is a voter, either in the configuration in
   * force or in the committed one. The latter is needed (thesis §4.2.2): the voters of an uncommitted configuration
   * that removes this node may be behind it, and then only this node can win. It does not count its own vote then.
   */
  get isPromotable(): boolean {
    return !this.isBarred && this.isEligible;
  }

  /** The same, whether this node is barred or not. */
  get isEligible(): boolean {
    if (this.incoming !== null || this.isAmnesiac) return false;
    return this.isVoter || isVoterOf(this.membership.at(this.log.commit), this.id);
  }

  /** True until the end of the amnesia is durable (amnesia.ts). */
  get isAmnesiac(): boolean {
    return this.amnesia !== 0 && (this.vote === FORGOTTEN || this.log.unstable.durableVote === FORGOTTEN);
  }

  /** This node has no term and no entry yet. */
  get isBlank(): boolean {
    return this.term === 0 && this.log.lastIndex === 0;
  }

  /** Leader stickiness: the node has heard from a leader recently, or may have before it started. */
  get holdsStill(): boolean {
    return this.ticks < this.voteDelayTicks || (this.leader !== 0 && this.electionElapsed < this.config.electionTicks);
  }

  get isVoter(): boolean {
    return isVoterOf(this.membership.conf, this.id);
  }

  /** True if the disk holds the present term and vote. */
  get isTermDurable(): boolean {
    const { durableTerm, durableVote } = this.log.unstable;
    return durableTerm === this.term && durableVote === this.vote;
  }

  /** Leader: a new commit index is sent with the next append or heartbeat, not in a message of its own. */
  get holdsCommitNotices(): boolean {
    return this.config.holdsCommitNotices === true && !this.isNoticeDue;
  }

  /** Leader: every member holds the whole log and is not amnesiac, all of it is committed, and nothing is in flight. */
  get isSettled(): boolean {
    const { log, reads } = this;
    if (this.role !== 'leader' || log.commit < log.lastIndex || this.transferTarget !== 0 || !reads.isEmpty)
      return false;
    return this.tracker.peers.every((peer) => peer.match === log.lastIndex && peer.amnesia === 0);
  }

  resetElectionTimer(): void {
    const { electionTicks, randomU32 } = this.config;
    this.electionElapsed = 0;
    this.electionTimeout = electionTicks + (randomU32() % electionTicks);
  }

  /** See RaftConfig.firstTimeout. */
  beginFirstWait(): void {
    const { electionTicks, firstTimeout, randomU32 } = this.config;
    if (firstTimeout === undefined) return;
    const half = Math.floor(electionTicks / 2);
    if (firstTimeout === 'early') this.priority = { term: this.term, untilTick: this.ticks + electionTicks };
    this.electionElapsed = 0;
    this.electionTimeout = firstTimeout === 'early' ? electionTicks : 2 * electionTicks - 1 - (randomU32() % half);
  }

  draft(type: MessageType, to: NodeId): MessageDraft {
    return draftMessage(type, this.id, to, this.term);
  }

  /** Sends a message that promises nothing about this node's disk. */
  send(message: Message): void {
    this.messages = withMessage(this.messages, message);
  }

  /**
   * Sends a message that vouches for the present term and vote and the log up to `index`. It is held back until the
   * disk holds them.
   */
  sendDurable(message: Message, index: LogIndex): void {
    if (this.isTermDurable && index <= this.log.unstable.durableIndex) this.send(message);
    else this.messagesAfterPersist = withMessage(this.messagesAfterPersist, message);
  }

  /** Leader: appends an entry of its own term; a configuration change takes effect at once. */
  appendOwn(type: EntryType, data: Uint8Array): LogIndex {
    if (this.role !== 'leader') violated(`a ${this.role} appends an entry of its own`);
    const entry: Entry = { term: this.term, index: this.log.lastIndex + 1, type, data };
    this.log.push(entry);
    this.appendElapsed = 0;
    this.isPumpDue = true;
    if (type === ENTRY_TYPES.confChange) this.adoptConfEntry(entry);
    return entry.index;
  }

  /** A change entry was appended to the log, by this leader or by another. */
  adoptConfEntry(entry: Entry): void {
    this.membership.appended(entry.index, decodeConfChange(entry.data));
    if (this.role !== 'leader') return;
    this.tracker.reconfigure(this.membership.conf, entry.index);
    if (this.transferTarget !== 0 && !this.membership.conf.voters.includes(this.transferTarget))
      this.transferTarget = 0;
  }

  /**
   * The leader loses its leadership or starts a new term: reports its own unconfirmed reads as dropped. Reads of
   * followers time out there.
   */
  dropReads(): void {
    for (const read of this.reads.reset()) if (read.from === 0) this.readsDropped.push(read.context);
  }
}

function withMessage(messages: Message[] | null, message: Message): Message[] {
  if (messages === null) return [message];
  messages.push(message);
  return messages;
}

/** Random, so that two starts have the same number with a probability of only 2^-52; never 0. */
function amnesiaOf(config: RaftConfig): number {
  return (config.randomU32() % 2 ** 20) * 2 ** 32 + config.randomU32() + 1;
}
