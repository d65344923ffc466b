/**
 * This folder holds one replica of a partition: it drives Raft's core and keeps the log and LevelDB in step with it.
 * cluster/ calls `Replica` (one partition) and `Engine` (all partitions of a node); nothing below calls this folder.
 *
 * The engine calls `handleReady` once per event-loop tick in which something happened to the replica. All replicas of
 * the node share one flush of the log. While the replica leads, its leader state evaluates requests
 * (leader/leadership.ts). log-window.ts decides how long the log is; data-replacement.ts replaces damaged or outdated
 * data.
 *
 * Invariant: only entries that are committed and durable on this node are applied.
 */
import type { EncodingLimits } from '../../commands/framework/encoding-limits.ts';
import { mustExist } from '../../base/assert.ts';
import {
  type GroupId,
  type LogIndex,
  type NodeId,
  SLOT_COUNT,
  type Slot,
  type Term,
  type Timestamp,
} from '../../base/ids.ts';
import type { Logger } from '../../base/log.ts';
import type { Clock, Random } from '../../base/platform.ts';
import type { Announcement } from '../../commands/framework/publication.ts';
import { tagOfSlot } from '../../base/slots.ts';
import type { RaftCore } from '../../raft/core.ts';
import { isJoint } from '../../raft/membership.ts';
import { fieldsOfChange, isResponse } from '../../raft/messages.ts';
import {
  type ConfChange,
  type ConfState,
  type Entry,
  ENTRY_TYPES,
  MESSAGE_TYPES,
  type Message,
  type Ready,
} from '../../raft/types.ts';
import type { Reply } from '../../resp/reply.ts';
import type { DataStore, RecordRange } from '../../storage/data/types.ts';
import type { LogCheckpoint, RaftLog } from '../../storage/log/types.ts';
import { ReplicaDamaged } from '../damage.ts';
import type { EventDemand } from '../evaluate/event-demand.ts';
import type { DirectCall, Job, JobCall, Unblocking } from '../evaluate/job.ts';
import type { KeyspaceStats } from '../evaluate/keyspace-stats.ts';
import type { LeavingKeys } from '../evaluate/leaving-keys.ts';
import type { MemoryBudget } from '../evaluate/resident.ts';
import type { Authors } from '../leader/change-authors.ts';
import { Leadership, type LeadingReplica } from '../leader/leadership.ts';
import type { LeaderState } from '../leader/leader-state.ts';
import { FOLLOWED_BYTES_MAX, LOG_BYTES_MAX, UNAPPLIED_BYTES_MAX } from '../limits.ts';
import { PartitionTime } from '../partition-time.ts';
import { CommittedChanges } from '../records/committed-changes.ts';
import { isLastOfTerm } from '../records/entry-format.ts';
import type { Participant } from '../records/key-locks.ts';
import type { OpenDecision } from '../records/open-transactions.ts';
import { encodePartitionState, type HoldState, type PartitionState } from '../records/partition-state.ts';
import { partitionRange } from '../records/ranges.ts';
import type { SlotSpan, Split, SplitEntry } from '../records/splits.ts';
import type { RecordReader } from '../records/record-reader.ts';
import type { RequestLedger } from '../records/request-ledger.ts';
import type { Scanner } from '../records/scanner.ts';
import { WallTime } from '../wall-time.ts';
import { Applier } from './applier.ts';
import { DataReplacement } from './data-replacement.ts';
import { AnnouncementsOfEntries } from './entry-announcements.ts';
import { LogWindow, type LogWindowHost } from './log-window.ts';
import { MissedChanges } from './missed-changes.ts';
import { ReplicaDisk } from './replica-disk.ts';
import type { ReplicaHost, ReplicaOptions } from './replica-host.ts';
import { RequestSample } from './request-sample.ts';
import { Quiescence } from './quiescence.ts';

/** Data of the entry with which a leader begins its term. */
const NO_DATA = new Uint8Array(0);

export class Replica implements LeadingReplica, LogWindowHost {
  readonly group: GroupId;
  readonly node: NodeId;
  readonly slots: SlotSpan;
  readonly transactionTag: string;
  readonly commandTimeoutMs: number;
  readonly requestWindowMs: number;
  readonly core: RaftCore;
  readonly raftLog: RaftLog;
  readonly window: LogWindow;
  readonly data: DataStore;
  readonly applier: Applier;
  readonly replacement: DataReplacement;
  readonly reader: RecordReader;
  readonly scanner: Scanner;
  readonly budget: MemoryBudget;
  readonly keyspaceStats: KeyspaceStats;
  readonly eventDemand: EventDemand;
  readonly encodingLimits: () => EncodingLimits;
  readonly ephemeral: ReplicaOptions['ephemeral'];
  readonly disks: ReplicaDisk | undefined;
  readonly clock: Clock;
  readonly time: PartitionTime;
  readonly wallTime: WallTime;
  readonly random: Random;
  readonly log: Logger;
  readonly #host: ReplicaHost;
  readonly #options: ReplicaOptions;
  readonly #leadership: Leadership;
  /** Gets each entry that commits, before its requests are answered; null if nobody listens. */
  onCommit: ((entry: Entry, authors: Authors | null) => void) | null = null;
  readonly #announcements: AnnouncementsOfEntries;
  /** Results of `handleReady` that were not passed to `persisted`. */
  unpersistedReadies = 0;
  readonly requests = new RequestSample();
  readonly quiescence = new Quiescence();
  /** The replica ignores all messages, because it is about to leave this node. */
  isMuted = false;
  /** Proposed as soon as no batch is open. */
  #memberChange: ConfChange | null = null;
  /** True if this replica started without its log and votes (raft/amnesia.ts) and has not yet recovered them. */
  #isAmnesiac: boolean;

  constructor(
    host: ReplicaHost,
    options: ReplicaOptions,
    checkpoint: { readonly index: LogIndex; readonly term: Term },
  ) {
    const { applied, slots } = options;
    this.#host = host;
    this.#options = options;
    this.group = options.group;
    this.node = host.node;
    this.slots = slots;
    this.transactionTag = slots.first < SLOT_COUNT ? tagOfSlot(slots.first) : '';
    this.commandTimeoutMs = options.commandTimeoutMs;
    this.requestWindowMs = options.requestWindowMs;
    this.core = options.core;
    this.raftLog = host.raftLog;
    this.data = host.data;
    this.reader = options.reader;
    this.scanner = options.scanner;
    this.budget = host.budget;
    this.keyspaceStats = host.keyspaceStats;
    this.eventDemand = host.eventDemand;
    this.#announcements = new AnnouncementsOfEntries((announcements) => {
      host.publish(announcements);
    });
    this.encodingLimits = host.encodingLimits;
    this.ephemeral = options.ephemeral;
    this.clock = host.clock;
    this.disks = host.disks === undefined ? undefined : new ReplicaDisk(host.disks, this);
    this.time = new PartitionTime(host.clock, host.timeLagMs);
    this.wallTime = new WallTime(host.clock, this.time);
    this.time.logged(applied.state.timeMs);
    this.random = host.random;
    this.log = host.log;
    this.#isAmnesiac = options.core.isAmnesiac;
    this.applier = new Applier({
      pace: host.applyPace,
      group: options.group,
      data: host.data,
      events: this,
      ...applied,
    });
    this.window = new LogWindow(this, checkpoint, options.earlier);
    this.replacement = new DataReplacement(this, applied.index);
    this.#leadership = new Leadership(this, options);
    this.reader.onDamage = (error) => {
      if (!this.core.confState.voters.some((voter) => voter !== this.node)) return false;
      this.quarantine(error instanceof Error ? error.message : String(error));
      return true;
    };
    if (options.damage !== null) this.quarantine(options.damage);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Used by the leader state, the log window and the data replacement

  get term(): Term {
    return this.core.term;
  }

  get range(): RecordRange {
    return partitionRange(this.slots);
  }

  get isListed(): boolean {
    return this.#host.isListed(this);
  }

  get isSoleMember(): boolean {
    const { voters, votersOutgoing, learners } = this.core.confState;
    return voters.length === 1 && votersOutgoing.length === 0 && learners.length === 0 && voters[0] === this.#host.node;
  }

  get lastIndex(): LogIndex {
    return this.core.lastIndex;
  }

  get commitIndex(): LogIndex {
    return this.core.commitIndex;
  }

  get appliedIndex(): LogIndex {
    return this.applier.index;
  }

  get appliedState(): PartitionState {
    return this.applier.state;
  }

  /** Size of the entries in the log that LevelDB does not hold yet. */
  get unappliedBytes(): number {
    let bytes = this.applier.pendingBytes;
    for (let index = this.handedIndex + 1; index <= this.lastIndex; index++)
      bytes += this.core.entry(index)?.data.length ?? 0;
    return bytes;
  }

  get isBackedUp(): boolean {
    return (
      this.disks?.space.isExhausted === true ||
      this.applier.pendingBytes > this.budget.waitingBytesMax(UNAPPLIED_BYTES_MAX) ||
      this.window.excessWithShedBytes > LOG_BYTES_MAX
    );
  }

  get readsNewFormat(): boolean {
    return this.#host.readsNewFormat;
  }

  get isReported(): boolean {
    return this.onCommit !== null;
  }

  get isBackedUpByShort(): boolean {
    const { applier, window, core } = this;
    return (
      applier.pendingBytes - window.longBytes(applier.index, core.commitIndex) >
        this.budget.waitingBytesMax(UNAPPLIED_BYTES_MAX) || window.excessOfShortBytes > LOG_BYTES_MAX
    );
  }

  get longUncommittedBytes(): number {
    return this.window.longBytes(this.core.commitIndex, this.core.lastIndex);
  }

  get graceUntilMs(): number {
    return this.#host.lastProgressMs(this.group) + this.commandTimeoutMs;
  }

  noteProgress(): void {
    this.#host.noteProgress(this.group);
  }

  get isLeaseValid(): boolean {
    return this.#leadership.isLeaseValid;
  }

  get isActive(): boolean {
    return this.#leadership.isActive;
  }

  isQuorumWith(node: NodeId): boolean {
    return this.core.isQuorumWith(node);
  }

  slotOf(key: string): number {
    return this.#options.slotOf(key);
  }

  propose(entry: Uint8Array): LogIndex {
    this.quiescence.used();
    const index = this.core.propose(entry);
    this.disks?.space.spend(entry.length);
    return index;
  }

  announce(announcements: readonly Announcement[]): void {
    this.#announcements.add({ index: this.core.lastIndex, term: this.core.term, announcements });
  }

  wake(): void {
    this.#host.wake(this);
  }

  wakeAt(atMs: number): void {
    this.quiescence.dueAt(atMs);
    this.#host.wakeAt(atMs);
  }

  transactionOpened(): void {
    this.#host.transactionOpened();
  }

  fillLedger(ledger: RequestLedger): void {
    this.window.fillLedger(ledger);
  }

  get keepBytes(): number {
    return this.isSoleMember ? 0 : this.#options.logMemoryBytes;
  }

  get wantedFrom(): LogIndex {
    let from = Number.POSITIVE_INFINITY;
    for (const one of this.core.followers()) if (one.isThere) from = Math.min(from, this.window.firstWantedBy(one));
    return from;
  }

  get keepFileBytes(): number {
    return this.disks?.space.isTight === true ? 0 : this.#options.logFileBytes;
  }

  flushed(done: () => void): void {
    this.#host.flushed(done);
  }

  servingChanged(isServing: boolean): void {
    this.quiescence.used();
    this.#host.servingChanged(this, isServing);
  }

  quarantined(reason: string): void {
    this.#host.quarantined(this, reason);
  }

  rebuilt(): void {
    this.#host.rebuilt(this);
  }

  appliedMore(): void {
    this.#host.appliedTo(this);
  }

  // -------------------------------------------------------------------------------------------------------------
  // State

  /** True while requests may be submitted here. */
  get isServing(): boolean {
    return this.#leadership.isServing;
  }

  get leader(): NodeId {
    return this.#leadership.leader;
  }

  get role(): 'leader' | 'follower' | 'candidate' | 'learner' {
    const role = this.core.role;
    if (role === 'leader') return 'leader';
    if (!this.core.isVoter || this.core.isAmnesiac) return 'learner';
    return role === 'follower' ? 'follower' : 'candidate';
  }

  /** By database; empty if this replica does not lead. */
  get residentKeyCounts(): readonly number[] {
    return this.#leadership.leaderState?.residentKeyCounts ?? [];
  }

  get residentKeys(): number {
    return this.#leadership.leaderState?.residentKeys ?? 0;
  }

  get residentBytes(): number {
    return this.#leadership.leaderState?.residentBytes ?? 0;
  }

  /** Memory of the entries in the log. */
  get logBytes(): number {
    return this.window.memoryBytes;
  }

  /**
   * True while the replica's data must not be used: it votes and stores entries, but neither applies them nor leads.
   */
  get isQuarantined(): boolean {
    return this.replacement.isQuarantined;
  }

  /** Takes the replica out of service until its data was replaced. May be called within an evaluation. */
  quarantine(reason: string): void {
    this.replacement.quarantine(reason);
  }

  /** The state of LevelDB now, for a checkpoint that is valid once LevelDB was synced. */
  checkpointCandidate(): LogCheckpoint {
    const { index, term, state } = this.applier;
    return { index, term, state: encodePartitionState(state) };
  }

  // -------------------------------------------------------------------------------------------------------------
  // Requests

  submit(job: Job): void {
    this.quiescence.used();
    this.requests.note(job.call ?? job.transaction?.calls[0]);
    const leaderState = this.#leadership.activeLeaderState();
    if (leaderState === null) job.owner.retry(job);
    else leaderState.submit(job);
  }

  /** See LeaderState.answerAtOnce. */
  answerAtOnce(call: JobCall, supporter: NodeId): Reply | undefined {
    this.quiescence.used();
    const reply = this.#leadership.activeLeaderState()?.answerAtOnce(call, supporter);
    if (reply !== undefined) this.requests.note(call);
    return reply;
  }

  /** See LeaderState.readAtOnce. */
  readAtOnce(call: DirectCall): Reply | undefined {
    this.quiescence.used();
    const reply = this.#leadership.activeLeaderState()?.readAtOnce(call);
    if (reply !== undefined) this.requests.note(call);
    return reply;
  }

  /** Index of the last entry that `onCommit` got, or would have got. */
  get handedIndex(): LogIndex {
    return this.replacement.handedIndex;
  }

  /** Reads the changes of the entries that `onCommit` gets from now on. */
  nextChanges(): CommittedChanges {
    const { leaderState } = this.#leadership;
    // The open batch may hold changes whose authors were not noted.
    leaderState?.authors.begin(this.lastIndex + (leaderState.batch.isEmpty ? 1 : 2));
    const changes = new CommittedChanges(this.applier.state);
    for (let index = this.applier.index + 1; index <= this.handedIndex; index++) {
      const { type, data } = mustExist(this.core.entry(index), `entry ${index} is in memory`);
      if (type === ENTRY_TYPES.normal) changes.pass(data);
    }
    return changes;
  }

  /** The changes after a timestamp that `onCommit` has missed; null if the log in memory does not contain them all. */
  missedChanges(after: Timestamp): MissedChanges | null {
    return MissedChanges.after(this, after);
  }

  /** Writes the partition time to the log if this replica leads and the log has not had it for `lagMs`. */
  writeTime(lagMs: number): void {
    this.#leadership.activeLeaderState()?.writeTime(lagMs);
  }

  cancel(job: Job): void {
    job.isCancelled = true;
    this.#leadership.activeLeaderState()?.cancel(job);
  }

  // Distributed transactions

  /** Prepared participants that wait for a decision; empty if this replica does not lead. */
  get preparedParticipants(): readonly Participant[] {
    const locks = this.#leadership.activeLeaderState()?.locks;
    return locks === undefined || locks.preparedCount === 0
      ? []
      : [...locks.participants].filter((participant) => participant.isPrepared);
  }

  /** Commits that were decided here and that some participant may not know. */
  get openDecisions(): readonly OpenDecision[] {
    return [...(this.#leadership.activeLeaderState()?.decisions.values() ?? [])];
  }

  /** Drops unprepared participants of lost coordinators. True if others are left. */
  dropParticipants(isLost: (participant: Participant) => boolean): boolean {
    return this.#leadership.activeLeaderState()?.dropParticipants(isLost) ?? false;
  }

  /** Ends the wait of a job for a key; false if it does not wait for one here. */
  unblock(job: Job, how: Unblocking): boolean {
    return this.#leadership.activeLeaderState()?.unblock(job, how) ?? false;
  }

  /**
   * Changes the members of the group soon, if this replica still leads then and the last change is complete. The caller
   * looks at `core.confState` for the outcome.
   */
  changeMembers(change: ConfChange): void {
    this.#memberChange = change;
    this.wake();
  }

  /** True from `changeMembers` until the change is committed, or given up. */
  get isChangingMembers(): boolean {
    const { confState, confIndex, commitIndex } = this.core;
    return this.#memberChange !== null || isJoint(confState) || confIndex > commitIndex;
  }

  /** See LeaderState.countLeaving. */
  countLeaving(at: Slot): LeavingKeys | null {
    return this.#leadership.activeLeaderState()?.countLeaving(at) ?? null;
  }

  /** True if this replica leads and has kept `leaving` up to date since it was created. */
  counts(leaving: LeavingKeys): boolean {
    return this.#leadership.activeLeaderState()?.view.namespaces.leaving === leaving;
  }

  /** See LeaderState.admitTransactions. */
  admitTransactions(isAdmitted: boolean): void {
    this.#leadership.activeLeaderState()?.admitTransactions(isAdmitted);
  }

  /** See Leadership.split. */
  split(split: () => Split | null): boolean {
    return this.#leadership.split(split);
  }

  /** See Leadership.activeLeaderState. */
  get activeLeaderState(): LeaderState | null {
    return this.#leadership.activeLeaderState();
  }

  /** See Leadership.endTerm. */
  endTerm(writeLast: (leaderState: LeaderState) => boolean): boolean {
    return this.#leadership.endTerm(writeLast);
  }

  /** The members of the cluster have changed: this replica may have waited for that. */
  membersChanged(): void {
    this.#leadership.maybeServe();
  }

  /** Hands leadership to another voter; requests wait meanwhile. */
  transferLeadership(to: NodeId): boolean {
    return this.#leadership.transfer(to);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Driving Raft

  tickRaft(): void {
    this.core.tick();
    this.quiescence.ticked();
    // Hot path (bench: compat/bench/idle.ts). A Raft tick gives work to a follower only by ending the wait for its
    // leader.
    if (this.core.role === 'follower' && this.core.leader !== 0) return;
    if (this.isQuarantined) this.replacement.giveUpLeadership();
    this.#leadership.tick();
    // A lease is renewed in `handleReady`.
    if (this.#leadership.leaderState !== null && this.#options.readConsistency === 'lease') this.#host.wake(this);
    else this.#wakeIfDue();
  }

  /** Schedules `handleReady` if the core has work to hand out. */
  #wakeIfDue(): void {
    const { core } = this;
    if (core.hasReady() || core.entryWanted > core.lastIndex || core.mustLeaveJoint) this.#host.wake(this);
  }

  /** Does the work that is due by now. Returns when it must run next (monotonic ms), Infinity if nothing is to come. */
  runDue(): number {
    try {
      return this.#leadership.activeLeaderState()?.runDue() ?? Number.POSITIVE_INFINITY;
    } catch (error) {
      // The replica has left service.
      if (!(error instanceof ReplicaDamaged)) throw error;
      return Number.POSITIVE_INFINITY;
    }
  }

  step(message: Message): void {
    this.quiescence.end();
    if (this.isMuted) return;
    if (isResponse(message.type)) this.wallTime.heard(message.from, message.senderTimeMs);
    else if (message.term >= this.core.term) this.time.heard(message.senderTimeMs, message.term);
    // The counted entries are committed: LevelDB will take them without further messages, and then there is headroom
    // again.
    if (message.type === MESSAGE_TYPES.heartbeat) {
      const { applier, window, core } = this;
      const isBehind = applier.pendingBytes - window.longBytes(applier.index, core.commitIndex) > FOLLOWED_BYTES_MAX;
      core.full(isBehind || this.replacement.isLogFull || this.disks?.isPaused === true);
    } else if (message.type === MESSAGE_TYPES.append && this.disks?.takes(message.entries) === false) return;
    this.core.step(message);
    this.#wakeIfDue();
  }

  /**
   * The connection to a node ended. If it was the leader, starts an election at once (quorum reads only: a lease relies
   * on silence). A replica that is still quiesced has nothing to do with that node.
   */
  nodeLost(node: NodeId): void {
    if (this.quiescence.isQuiesced) return;
    this.core.reportUnreachable(node);
    if (this.#options.readConsistency === 'quorum' && this.core.leader === node && this.core.role !== 'leader') {
      this.core.forgetLeader();
    }
    this.#host.wake(this);
  }

  /** A new connection to a node was made. */
  nodeFound(node: NodeId): void {
    this.core.reportReachable(node);
    this.#wakeIfDue();
  }

  /** All voters are known to be new, like this one (see RaftCore.found). */
  bootstrap(): boolean {
    if (!this.core.bootstrap()) return false;
    this.#host.wake(this);
    return true;
  }

  /**
   * Closes the batch unless the log is busy (then more requests join it), and hands out what Raft wants done. Returns
   * the Ready whose persistence the engine must report with `persisted`, or null if there was nothing.
   */
  handleReady(isLogBusy: boolean): Ready | null {
    const leaderState = this.#leadership.activeLeaderState();
    if (this.isQuarantined) this.replacement.giveUpLeadership();
    let isBatchClosed = leaderState === null;
    if (leaderState !== null) {
      leaderState.nextSlice();
      if (!isLogBusy && (this.isSoleMember || leaderState.answers.mayCloseBatch)) {
        leaderState.closeBatch();
        isBatchClosed = !leaderState.isOpen;
      }
      this.#leadership.startRound(leaderState, !this.quiescence.isQuiesced);
    }
    // An open batch knows its index, so no other entry may come before it. It may look empty while it has changes that
    // are not encoded yet.
    if (isBatchClosed) this.#proposeOwn();
    this.#leadership.maybeTellCommit();
    if (!this.core.hasReady()) return null;
    this.quiescence.end();
    const ready = this.core.ready();
    this.unpersistedReadies++;
    this.#leadership.noteRole(ready.softState);
    this.#stage(ready);
    this.#send(ready.messages);
    this.#take(ready);
    return ready;
  }

  /** Proposes the entries that Raft itself needs. */
  #proposeOwn(): void {
    const { core } = this;
    if (core.entryWanted > core.lastIndex) core.propose(NO_DATA);
    core.leaveJoint();
    const change = this.#memberChange;
    this.#memberChange = null;
    if (change === null || core.proposeConfChange(change) === 0) return;
    this.#host.log.info('changes the members of a group', { group: this.group, ...fieldsOfChange(change) });
  }

  /** Everything that `ready` staged is durable. */
  persisted(ready: Ready): void {
    this.unpersistedReadies--;
    this.#send(ready.messagesAfterPersist);
    this.core.persisted(ready.number);
    if (this.#isAmnesiac && !this.core.isAmnesiac) {
      this.#isAmnesiac = false;
      this.#host.log.info('this replica votes from now on', { group: this.group, term: this.core.term });
    }
    this.#wakeIfDue();
  }

  #stage(ready: Ready): void {
    const { raftLog } = this;
    if (ready.entries.length > 0) {
      this.window.append(ready.entries);
      raftLog.stageEntries(this.group, ready.entries);
    }
    if (ready.hardState !== null) raftLog.stageHardState(this.group, ready.hardState);
  }

  #send(messages: readonly Message[]): void {
    for (const message of messages) {
      if (message.type === MESSAGE_TYPES.snapshot) {
        this.#host.sendSnapshot(this, message);
        continue;
      }
      if (message.type === MESSAGE_TYPES.append || message.type === MESSAGE_TYPES.heartbeat) {
        message.senderTimeMs = this.#leadership.leaderState === null ? 0 : this.time.now();
      } else if (isResponse(message.type)) {
        message.senderTimeMs = Math.max(0, this.clock.wallMs());
      }
      this.#host.send(this.group, message);
    }
  }

  #take(ready: Ready): void {
    const { leaderState } = this.#leadership;
    for (const entry of ready.committed) {
      // A new leader serves once its first entry is applied, and a new group begins with the last one of a term.
      if (entry.data.length === 0 || (entry.type === ENTRY_TYPES.normal && isLastOfTerm(entry.data)))
        this.applier.prioritizeUpTo(entry.index);
      this.applier.enqueue(entry);
      if (this.onCommit !== null) this.onCommit(entry, leaderState?.authors.take(entry.index) ?? null);
      this.#announcements.committed(entry);
      leaderState?.answers.committed(entry.index);
      this.replacement.handed(entry.index);
    }
    for (const { context } of ready.readStates) this.#leadership.confirmed(context);
    // A committed batch frees headroom for the open one.
    if (leaderState !== null && ready.committed.length > 0) this.#host.wake(this);
    leaderState?.answers.releaseReads();
    // A finished round allows the next one.
    if (ready.readStates.length > 0 && leaderState?.answers.reads.hasWaiting === true) this.#host.wake(this);
    if (ready.snapshot !== null) this.#host.installSnapshot(this);
  }

  /** Stops evaluating. Resolves when nothing uses the data. */
  close(): Promise<void> {
    this.quiescence.end();
    this.#leadership.close();
    this.reader.close();
    return this.applier.suspend();
  }

  // -------------------------------------------------------------------------------------------------------------
  // ApplierEvents

  applied(index: LogIndex): void {
    // After a rebuild, some entries are applied a second time.
    if (index > this.core.appliedIndex) this.core.applied(index);
    this.#leadership.maybeServe();
    this.#leadership.leaderState?.applied(index);
    this.#host.appliedTo(this);
    this.#wakeIfDue();
  }

  holdsChanged(holds: HoldState): Promise<void> {
    return this.#host.holdsChanged(this, holds);
  }

  splitting(entry: SplitEntry): Promise<boolean> {
    return this.#host.splitting(this, entry);
  }

  hasSplit(split: Split): void {
    // The leader state is dropped before its keys move to the new partition.
    const hasLed = this.#leadership.lastApplied();
    this.slotsFollow();
    this.#host.hasSplit(this, split, hasLed);
  }

  hasFrozen(): void {
    this.#leadership.lastApplied();
    this.#host.hasFrozen();
  }

  /** The data has been split, or replaced: the slots follow from its state. */
  slotsFollow(): void {
    const { slots } = this.applier.state;
    if (slots === null || slots.last === this.slots.last) return;
    this.#options.slots.last = slots.last;
    this.#host.slotsChanged();
  }

  damaged(error: unknown): void {
    this.reader.fail(error);
  }

  confStateAfter(entry: Entry): ConfState {
    return this.core.snapshotMetadata(entry.index).confState;
  }
}
