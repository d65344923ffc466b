/**
 * Raft as a pure state machine: messages, ticks and proposals in; records to persist, messages to send and entries to
 * apply out, in a Ready (Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm", 2014; Ongaro's
 * thesis of the same year; the interface is that of etcd's raft). It does no I/O, keeps no time, and every method is
 * synchronous.
 *
 * Hot path: propose → ready → step(appendResponse) → ready (benchmark: npm run raft:bench). A proposal costs one entry;
 * messages and acknowledgements are built once per Ready, for all proposals and messages before it.
 *
 * The driver's duties are described at `Ready`, the states and messages in README.md. One core is used from one thread,
 * and no method may be called from within another.
 */
import { assert, unreachable } from '../base/assert.ts';
import type { LogIndex, NodeId } from '../base/ids.ts';
import { bootstrap, entryWanted, handleReinstate } from './amnesia.ts';
import { encodeConfChange } from './conf-codec.ts';
import {
  admitTerm,
  campaign,
  countOwnVote,
  forgetLeader,
  handleTimeoutNow,
  handleVote,
  handleVoteResponse,
  standAgain,
  tickElection,
} from './election.ts';
import {
  followSender,
  handleAppend,
  handleHeartbeat,
  handleSnapshot,
  respond,
  snapshotInstalled,
} from './following.ts';
import { assertInvariants } from './invariants.ts';
import { LEAVE_JOINT, objectionTo } from './membership.ts';
import { NO_ENTRIES } from './messages.ts';
import { ForwardedReads } from './read-index.ts';
import {
  addRead,
  advanceCommit,
  countOwnLog,
  handleAppendResponse,
  handleHeartbeatResponse,
  pump,
  reportSnapshot,
  reportUnreachable,
  tickLeader,
} from './replication.ts';
import { becomeFollower } from './roles.ts';
import { mayQuiesceAsFollower, unquiesce, quiesceAsLeader, type QuiescentLeader } from './quiesce.ts';
import { NO_ACK, RaftState } from './state.ts';
import { transferLeadership } from './transfer.ts';
import { ENTRY_TYPES, MESSAGE_TYPES } from './types.ts';
import type {
  ConfChange,
  Entry,
  HardState,
  Message,
  RaftConfig,
  RaftInitialState,
  ReadState,
  Ready,
  SnapshotMetadata,
  SoftState,
} from './types.ts';
import { RaftView } from './view.ts';

// Not frozen: see NO_ENTRIES.
const NO_MESSAGES: readonly Message[] = [];
const NO_READ_STATES: readonly ReadState[] = [];
const NO_CONTEXTS: readonly number[] = [];

export class RaftCore extends RaftView {
  private reported: SoftState;

  /** Throws an assertion if `initial` contradicts itself, which means that the disk lost something. */
  constructor(config: RaftConfig, initial: RaftInitialState) {
    checkConfig(config);
    super(new RaftState(config, initial));
    this.reported = { role: 'follower', leader: 0, term: this.state.term };
  }

  // -------------------------------------------------------------------------------------------------------------
  // Input

  /**
   * Advances logical time by one Raft tick. A reluctant node lets the other voters campaign first. A patient one
   * tolerates that its leader, or its followers, are silent for three election timeouts.
   */
  tick(isReluctant = false, isPatient = false): void {
    const s = this.state;
    s.ticks++;
    s.forwarded?.advance(s.readsDropped);
    if (s.role === 'leader') tickLeader(s, isPatient);
    else tickElection(s, isReluctant || (isPatient && s.leader !== 0));
  }

  /** Handles a message of a peer; entries in it belong to the core from now on. Ignores messages for other nodes. */
  step(m: Message): void {
    const s = this.state;
    if (m.to !== s.id || m.from === s.id || !admitTerm(s, m)) return;
    switch (m.type) {
      case MESSAGE_TYPES.append:
        followSender(s, m);
        handleAppend(s, m);
        return;
      case MESSAGE_TYPES.heartbeat:
        followSender(s, m);
        handleHeartbeat(s, m);
        return;
      case MESSAGE_TYPES.snapshot:
        followSender(s, m);
        handleSnapshot(s, m);
        return;
      case MESSAGE_TYPES.appendResponse:
        if (s.role === 'leader') handleAppendResponse(s, m);
        return;
      case MESSAGE_TYPES.heartbeatResponse:
        if (s.role === 'leader') handleHeartbeatResponse(s, m);
        return;
      case MESSAGE_TYPES.vote:
      case MESSAGE_TYPES.preVote:
        handleVote(s, m);
        return;
      case MESSAGE_TYPES.voteResponse:
      case MESSAGE_TYPES.preVoteResponse:
        handleVoteResponse(s, m);
        return;
      case MESSAGE_TYPES.timeoutNow:
        handleTimeoutNow(s, m);
        return;
      case MESSAGE_TYPES.reinstate:
        handleReinstate(s, m);
        return;
      case MESSAGE_TYPES.readIndex:
        if (s.role === 'leader') addRead(s, m.from, m.context);
        return;
      case MESSAGE_TYPES.readIndexResponse:
        this.takeForwardedRead(m);
        return;
      default:
        unreachable(m.type);
    }
  }

  private takeForwardedRead(m: Message): void {
    const read = this.state.forwarded?.take(m.context, m.index) ?? null;
    if (read !== null) this.state.readStates.push(read);
  }

  /**
   * Appends an entry with `data`, which belongs to the core from now on. Returns its index, or 0 if it is refused: this
   * node does not lead or is transferring leadership. The pair (index, term) identifies the proposal: if an entry of
   * another term is committed at that index, the proposal is lost for good. The driver limits what is uncommitted.
   */
  propose(data: Uint8Array): LogIndex {
    const s = this.state;
    if (s.role !== 'leader' || s.transferTarget !== 0) return 0;
    return s.appendOwn(ENTRY_TYPES.normal, data);
  }

  /**
   * Changes the membership; it is in force when this returns. Returns the index of the entry, or 0 if it is refused:
   * this node does not lead or is transferring leadership, it has not committed an entry of its own term yet, the
   * previous change is not committed and applied, a joint configuration is not left yet, or the change is invalid (see
   * objectionTo in membership.ts). The leader leaves a joint configuration by itself.
   */
  proposeConfChange(change: ConfChange): LogIndex {
    const s = this.state;
    if (s.role !== 'leader' || s.transferTarget !== 0 || change.changes.length === 0) return 0;
    const { log, membership } = s;
    if (log.commit < s.termStartIndex || membership.confIndex > log.applied) return 0;
    if (objectionTo(membership.conf, change) !== null) return 0;
    const index = s.appendOwn(ENTRY_TYPES.confChange, encodeConfChange(change));
    advanceCommit(s);
    return index;
  }

  /** Leader: commits no entry after `index` until the limit is raised, even if a quorum holds it. */
  limitCommit(index: LogIndex): void {
    const s = this.state;
    if (s.role !== 'leader' || index === s.commitLimit) return;
    s.commitLimit = index;
    advanceCommit(s);
  }

  /** Appends the end of a joint change if `mustLeaveJoint`; see RaftConfig.isJointLeftByDriver. */
  leaveJoint(): void {
    if (!this.mustLeaveJoint) return;
    this.state.appendOwn(ENTRY_TYPES.confChange, encodeConfChange(LEAVE_JOINT));
    advanceCommit(this.state);
  }

  /**
   * Leader: asks for a linearizable read. `context` comes back in readStates, with the index that must be applied
   * first, or in readsDropped if leadership is lost before. False if this node does not lead.
   */
  readIndex(context: number): boolean {
    if (this.state.role !== 'leader') return false;
    addRead(this.state, 0, context);
    return true;
  }

  /**
   * Follower: asks the leader for a read index. The answer comes as for `readIndex`; the context is dropped if the
   * leader changes or stays silent for two election timeouts. False if no leader is known or too many are waiting.
   */
  forwardReadIndex(context: number): boolean {
    const s = this.state;
    s.forwarded ??= new ForwardedReads(s.config.electionTicks);
    if (s.role !== 'follower' || s.leader === 0 || s.forwarded.isFull) return false;
    const message = s.draft(MESSAGE_TYPES.readIndex, s.leader);
    message.context = s.forwarded.add(context, s.config.randomU32);
    s.sendDurable(message, 0);
    return true;
  }

  /**
   * Transfers leadership to another voter; false if that is not possible. Proposals are refused until the transfer has
   * ended.
   */
  transferLeadership(to: NodeId): boolean {
    return transferLeadership(this.state, to);
  }

  /**
   * Starts an election now, with a prevote. Does nothing on a leader, on a non-voter, while a snapshot is installed,
   * and while it hears from a leader (within electionTicks): in that case, use its transferLeadership.
   */
  campaign(): void {
    campaign(this.state);
  }

  /**
   * Reports the first start of the group: every other voter has said, since this core was created, that it is blank
   * too. The core votes from the next flush on. False if it has stored state, or has taken part in anything meanwhile
   * (amnesia.ts).
   */
  bootstrap(): boolean {
    return bootstrap(this.state);
  }

  /**
   * Leader: index of an entry that must be proposed soon, with or without data, so that a member that lost its memory
   * can be made a voter again; 0 if none is wanted.
   */
  get entryWanted(): LogIndex {
    return entryWanted(this.state);
  }

  /**
   * Bars this node from leading, or lifts the bar. A barred node campaigns only if no other has won for several
   * timeouts. A leader that is barred continues until it transfers leadership or resigns.
   */
  bar(isBarred: boolean): void {
    this.state.isBarred = isBarred;
  }

  /**
   * Reports whether this node's disk is full. While a follower is full, its leader sends it no further entries; entries
   * that arrive nevertheless are accepted. The driver must free space without receiving more: the group may need this
   * node to commit anything.
   */
  full(isFull: boolean): void {
    this.state.isFull = isFull;
  }

  /**
   * Leader: begins a new term, in which this node will probably lead again. The log must hold no uncommitted entry that
   * matters, and no read may rely on a lease any more.
   */
  standAgain(): void {
    standAgain(this.state);
  }

  /**
   * Leader: sends the commit index at once, after the entries, so that it also counts at members that have not
   * acknowledged them.
   */
  tellCommitNow(): void {
    const s = this.state;
    if (s.role !== 'leader') return;
    for (const peer of s.tracker.peers) if (peer.state === 'replicate') peer.isResendDue = true;
    s.isPumpDue = true;
  }

  /** Gives up leadership at once, in the same term. Does nothing on other nodes. */
  resign(): void {
    const s = this.state;
    if (s.role === 'leader') becomeFollower(s, s.term, 0);
  }

  /**
   * Follower: the leader is believed dead (its connection broke). This node grants prevotes and votes from now on, and
   * starts its own campaign within half an election timeout. If the leader lives, this node follows it again at its
   * next message. Not to be used where leaders serve reads under a lease.
   */
  forgetLeader(): void {
    forgetLeader(this.state);
  }

  /**
   * Leader: true if the driver may stop sending Raft ticks (quiesce the group); it must call `unquiesce` before the
   * next one (quiesce.ts).
   */
  quiesceAsLeader(): boolean {
    return !this.hasReady() && quiesceAsLeader(this.state);
  }

  /** The same for a follower whose leader has said that it is quiesced. */
  mayQuiesceAsFollower(leader: QuiescentLeader): boolean {
    return mayQuiesceAsFollower(this.state, leader);
  }

  /**
   * Wakes a quiesced group, before the next tick or message. `silentTicksOf`: the ticks since the last heartbeat from a
   * node. A leader's notice that it quiesces counts as a heartbeat.
   */
  unquiesce(silentTicksOf: (node: NodeId) => number): void {
    unquiesce(this.state, silentTicksOf);
  }

  /** Messages sent to this node are probably lost. */
  reportUnreachable(node: NodeId): void {
    reportUnreachable(this.state, node);
  }

  /** There is a new connection to this node: a leader sends a heartbeat at once, before the node starts an election. */
  reportReachable(node: NodeId): void {
    const s = this.state;
    if (s.role === 'leader' && s.tracker.get(node) !== undefined) s.isHeartbeatDue = true;
  }

  /**
   * Leader: the stream of the snapshot that was sent to `node` has ended. Must be called once for each snapshot
   * message.
   */
  reportSnapshot(node: NodeId, isDelivered: boolean): void {
    reportSnapshot(this.state, node, isDelivered);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Output, and reports of its completion

  /** True if `ready` has something to return. */
  hasReady(): boolean {
    const s = this.state;
    const { log } = s;
    return (
      s.isPumpDue ||
      s.isHeartbeatDue ||
      s.messages !== null ||
      s.messagesAfterPersist !== null ||
      s.ackIndex !== NO_ACK ||
      s.ackRound > 0 ||
      log.lastIndex > log.unstable.stagedIndex ||
      this.isHardStateDue ||
      (s.incoming === null ? log.applicable > log.handed : !s.isIncomingHandedOut) ||
      s.reads.hasOpen ||
      s.readStates.length > 0 ||
      s.readsDropped.length > 0 ||
      this.isSoftStateDue
    );
  }

  /** Bytes of the entries that the next Ready hands out to be persisted. */
  get unstagedBytes(): number {
    const { log } = this.state;
    let bytes = 0;
    for (const { data } of log.range(log.unstable.stagedIndex + 1, log.lastIndex)) bytes += data.length;
    return bytes;
  }

  private get isHardStateDue(): boolean {
    const { term, vote, log } = this.state;
    return term !== log.unstable.stagedTerm || vote !== log.unstable.stagedVote;
  }

  private get isSoftStateDue(): boolean {
    const { role, leader, term } = this.state;
    return role !== this.reported.role || leader !== this.reported.leader || term !== this.reported.term;
  }

  /** Returns all work that is due; see Ready. Each item is returned once. */
  ready(): Ready {
    const s = this.state;
    pump(s);
    respond(s);
    const { unstable } = s.log;
    unstable.issued++;
    const entries = s.log.range(unstable.stagedIndex + 1, s.log.lastIndex);
    const mustSync = entries.length > 0 || this.isHardStateDue;
    const hardState = this.takeHardState(entries.length > 0);
    if (mustSync) unstable.staged(unstable.issued, s.log.lastIndex, s);
    const ready: Ready = {
      number: unstable.issued,
      hardState,
      entries,
      snapshot: this.takeSnapshot(),
      messages: s.messages ?? NO_MESSAGES,
      messagesAfterPersist: s.messagesAfterPersist ?? NO_MESSAGES,
      committed: this.takeCommitted(),
      readStates: s.readStates.length === 0 ? NO_READ_STATES : s.readStates,
      readsDropped: s.readsDropped.length === 0 ? NO_CONTEXTS : s.readsDropped,
      softState: this.takeSoftState(),
      mustSync,
    };
    s.messages = null;
    s.messagesAfterPersist = null;
    if (s.readStates.length > 0) s.readStates = [];
    if (s.readsDropped.length > 0) s.readsDropped = [];
    assertInvariants(s);
    return ready;
  }

  /** A new commit index alone causes no write; it is written together with entries, or with a new term or vote. */
  private takeHardState(hasEntries: boolean): HardState | null {
    const { term, vote, log } = this.state;
    if (!this.isHardStateDue && !(hasEntries && log.commit > log.unstable.stagedCommit)) return null;
    log.unstable.stagedCommit = log.commit;
    return { term, vote, commit: log.commit };
  }

  private takeSnapshot(): SnapshotMetadata | null {
    const s = this.state;
    if (s.incoming === null || s.isIncomingHandedOut) return null;
    s.isIncomingHandedOut = true;
    return s.incoming;
  }

  private takeCommitted(): readonly Entry[] {
    const { log, incoming } = this.state;
    const to = log.applicable;
    // While a snapshot is installed, no entries are applied.
    if (incoming !== null || to <= log.handed) return NO_ENTRIES;
    const committed = log.range(log.handed + 1, to);
    log.handed = to;
    return committed;
  }

  private takeSoftState(): SoftState {
    const { role, leader, term } = this.state;
    if (this.isSoftStateDue) this.reported = { role, leader, term };
    return this.reported;
  }

  /**
   * Reports that everything staged by the Readys up to `readyNumber` is durable, and the driver has sent their
   * messagesAfterPersist.
   */
  persisted(readyNumber: number): void {
    const s = this.state;
    s.log.unstable.persisted(readyNumber);
    countOwnVote(s);
    countOwnLog(s);
  }

  /** The state machine has applied everything up to `index`. */
  applied(index: LogIndex): void {
    this.state.log.appliedTo(index);
  }

  /**
   * The snapshot of a Ready is installed: state, empty log and membership are durable, and the applied index is
   * `index`. 0: the installation failed, and nothing has changed.
   */
  snapshotInstalled(index: LogIndex): void {
    snapshotInstalled(this.state, index);
  }

  /** Drops entries up to `upTo`, which must be applied and durable; a follower that needs them gets a snapshot. */
  compact(upTo: LogIndex): void {
    this.state.log.compact(upTo);
    this.state.membership.compacted(upTo);
  }
}

function checkConfig(config: RaftConfig): void {
  assert(config.id >= 1, `node id ${config.id}`);
  assert(config.electionTicks >= 2, `electionTicks ${config.electionTicks} is less than 2`);
  assert(
    config.heartbeatTicks >= 1 && config.heartbeatTicks < config.electionTicks,
    `heartbeatTicks ${config.heartbeatTicks}`,
  );
  const { idleHeartbeatTicks = config.heartbeatTicks } = config;
  assert(
    idleHeartbeatTicks >= config.heartbeatTicks && idleHeartbeatTicks < config.electionTicks,
    `idleHeartbeatTicks ${idleHeartbeatTicks}`,
  );
}
