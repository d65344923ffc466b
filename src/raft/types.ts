/**
 * The types of the Raft core. Everything here is plain data. The core does no I/O, reads no clock and generates no
 * random numbers of its own (Ongaro, "Consensus: Bridging Theory and Practice", 2014, cited below as "thesis").
 */
import type { LogIndex, NodeId, Term } from '../base/ids.ts';

/** Entry types as stored and sent: append-only. An empty `normal` entry is a leader's no-op. */
export const ENTRY_TYPES = { normal: 0, confChange: 1 } as const;
export type EntryType = (typeof ENTRY_TYPES)[keyof typeof ENTRY_TYPES];

export interface Entry {
  readonly term: Term;
  readonly index: LogIndex;
  readonly type: EntryType;
  /** Belongs to the entry from creation on and never changes. */
  readonly data: Uint8Array;
}

/** The state that must survive a crash besides the entries. */
export interface HardState {
  readonly term: Term;
  /**
   * Candidate voted for in `term`; 0 = none. FORGOTTEN: this node has lost its memory and gives no votes (amnesia.ts).
   */
  readonly vote: NodeId;
  /** Highest index known to be committed; only a hint, which may lag. */
  readonly commit: LogIndex;
}

/**
 * Membership: `voters` alone is a simple majority; a non-empty `votersOutgoing` is a joint configuration (thesis §4.3).
 */
export interface ConfState {
  readonly voters: readonly NodeId[];
  readonly votersOutgoing: readonly NodeId[];
  readonly learners: readonly NodeId[];
  /** Demoted voters that become learners when the joint configuration is left. */
  readonly learnersNext: readonly NodeId[];
}

export interface SnapshotMetadata {
  readonly index: LogIndex;
  readonly term: Term;
  readonly confState: ConfState;
}

export type Role = 'follower' | 'preCandidate' | 'candidate' | 'leader';

export interface SoftState {
  readonly role: Role;
  /** Known leader of the term; 0 = none. */
  readonly leader: NodeId;
  readonly term: Term;
}

/** A confirmed read: `context` may be served from a state that is applied up to `index`. */
export interface ReadState {
  readonly context: number;
  readonly index: LogIndex;
}

/**
 * The driver's next work, in this order:
 * 1. Stage `entries` and `hardState`, then send `messages`.
 * 2. When all that this and every earlier Ready staged is durable, send `messagesAfterPersist` and call
 *    `persisted(number)`.
 *
 * `committed` may be applied at once. Several Readys may be in flight; `persisted` counts for all earlier ones too, and
 * a Ready with nothing to sync is persisted as soon as the ones before it are. The driver may take its time to install
 * a `snapshot`; it does so after everything from earlier Readys, and then calls `snapshotInstalled`.
 */
export interface Ready {
  /** Rises by one with each Ready; acknowledged with `persisted`. */
  readonly number: number;
  /** New hard state to make durable, if term or vote changed, or if the commit hint rose and a flush is due anyway. */
  readonly hardState: HardState | null;
  /** Entries to make durable; they replace all entries from the index of the first one on. */
  readonly entries: readonly Entry[];
  /** A snapshot that a leader sent: the driver installs it, then calls `snapshotInstalled`. */
  readonly snapshot: SnapshotMetadata | null;
  readonly messages: readonly Message[];
  readonly messagesAfterPersist: readonly Message[];
  /** Entries that are committed and durable on this node, in order; each is returned once. */
  readonly committed: readonly Entry[];
  readonly readStates: readonly ReadState[];
  /**
   * Contexts of reads that will never be confirmed, because leadership was lost: repeat them, on this or another node.
   */
  readonly readsDropped: readonly number[];
  readonly softState: SoftState;
  /** True if anything of this Ready must reach the disk before `persisted`. */
  readonly mustSync: boolean;
}

/** Message types as sent: append-only. */
export const MESSAGE_TYPES = {
  append: 1,
  appendResponse: 2,
  heartbeat: 3,
  heartbeatResponse: 4,
  vote: 5,
  voteResponse: 6,
  preVote: 7,
  preVoteResponse: 8,
  snapshot: 9,
  timeoutNow: 10,
  readIndex: 11,
  readIndexResponse: 12,
  reinstate: 13,
} as const;
export type MessageType = (typeof MESSAGE_TYPES)[keyof typeof MESSAGE_TYPES];

/**
 * One message of a group. Unused fields are 0, false, null or empty; all messages have the same shape, which keeps the
 * hot path monomorphic.
 */
export interface Message {
  readonly type: MessageType;
  readonly from: NodeId;
  readonly to: NodeId;
  readonly term: Term;
  /**
   * append: term of the entry before `entries`; (pre)vote: term of the last entry; rejected append: term at the hint.
   */
  readonly logTerm: Term;
  /** append: index of the entry before `entries`; responses: acknowledged or rejected index; votes: last index. */
  readonly index: LogIndex;
  /**
   * appendResponse, heartbeatResponse: 0, or the start number of a sender that has lost its memory
   * (amnesia.ts).
   */
  readonly commit: LogIndex;
  readonly entries: readonly Entry[];
  /** heartbeatResponse: the sender has no disk space for more entries now. Other responses: the request is refused. */
  readonly reject: boolean;
  /** Rejections: the index that the follower suggests to try next (thesis §5.3, fast back-up). */
  readonly rejectHint: LogIndex;
  /**
   * heartbeat: read-index round, echoed by the response; 0 = a commit notice, which needs no response. vote: 1 = the
   * leader asked for the election (transfer), so leader stickiness does not apply. readIndex: echoed by its response.
   * reinstate: the number of the start that it is meant for. append: 1 = deferrable, a hint for the driver.
   */
  readonly context: number;
  readonly snapshot: SnapshotMetadata | null;
  /**
   * Set by the driver, in ms, and not used by the core; 0 = none. From a leader: partition time. appendResponse,
   * heartbeatResponse: the sender's wall clock.
   */
  senderTimeMs: number;
}

export interface ConfChange {
  /** Applied together; more than one change (or `joint`) uses a joint configuration. */
  readonly changes: readonly { readonly kind: 'addVoter' | 'addLearner' | 'remove'; readonly node: NodeId }[];
  readonly joint: boolean;
  /** Not used by the core; passed on to the driver with the entry. */
  readonly context: Uint8Array;
}

export interface RaftConfig {
  readonly id: NodeId;
  /** Ticks without a leader before an election; the real timeout is drawn from [n, 2n). At least 2. */
  readonly electionTicks: number;
  /** Ticks between heartbeats; less than electionTicks. */
  readonly heartbeatTicks: number;
  /**
   * Ticks between heartbeats while every member holds the whole log, all of it is committed, and nothing is in flight.
   * heartbeatTicks ≤ this < electionTicks; heartbeatTicks if absent. With a third of electionTicks, two heartbeats may
   * be late without an election.
   */
  readonly idleHeartbeatTicks?: number;
  /** Maximum size of the entries in one append message; a single larger entry is still sent. */
  readonly appendBytesMax: number;
  /** Maximum size of the entries in flight to one follower. */
  readonly inflightBytesMax: number;
  /**
   * The size of the entries that all groups of this node have in flight to another. These groups then share
   * `inflightBytesMax`, except that each may send another append while it has less than `appendBytesMax` in flight.
   */
  readonly inflightBytesTo?: ((node: NodeId) => number) | undefined;
  /**
   * Uniform in 0 … 2^32 - 1; used for election jitter and to tell this start's forwarded reads from an earlier one's.
   */
  readonly randomU32: () => number;
  /**
   * True: followers learn of a new commit index with the next append or heartbeat, not by a message of its own. That
   * saves one message per follower and batch, and followers apply entries up to one heartbeat later.
   */
  readonly holdsCommitNotices?: boolean;
  /** True: appends that are not needed for a majority are marked as deferrable (replication.ts). */
  readonly marksDeferrableAppends?: boolean;
  /**
   * Ticks after the start in which no (pre)vote is granted; 0 if absent. Set it to `electionTicks` where leaders serve
   * reads under a lease: a voter that restarts has forgotten that it heard a leader.
   */
  readonly voteDelayTicks?: number;
  /**
   * True: the core never appends the end of a joint change by itself. The driver calls `leaveJoint` when
   * `mustLeaveJoint` is true, because it decides which entry comes next.
   */
  readonly isJointLeftByDriver?: boolean;
  /**
   * The first timeout after the start, and after `found`. early: the voter asks for prevotes every other tick, for one
   * election timeout or until it hears of a leader, but not within `voteDelayTicks`. late: one from the upper half of
   * the range. If one voter of a group is early and the others are late, the first election has one candidate. Absent:
   * drawn like all later timeouts.
   */
  readonly firstTimeout?: FirstTimeout | undefined;
}

export type FirstTimeout = 'early' | 'late';

/** The state from the disk with which a core starts. */
export interface RaftInitialState {
  readonly hardState: HardState;
  /** Last entry that is only in a snapshot or was compacted away, with the membership as of that index. */
  readonly snapshot: SnapshotMetadata;
  /** Durable entries after the snapshot, contiguous. */
  readonly entries: readonly Entry[];
  /** Applied index of the state machine: snapshot.index ≤ applied. Entries up to it are not handed out again. */
  readonly applied: LogIndex;
}
