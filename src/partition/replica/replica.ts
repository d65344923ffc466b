/**
 * This folder holds one replica of a partition: it drives Raft's core and keeps the log and LevelDB in step with it.
 * cluster/ calls `Replica` (one partition) and `Engine` (all partitions of a node); nothing below calls this folder.
 *
 * The engine calls `handleReady` once per event-loop tick in which something happened to the replica. All replicas of
 * the node share one flush of the log. While the replica leads, its leader state evaluates requests
 * (leader/leadership.ts). `Replica` builds its parts and drives Raft; everything else is the job of one of the parts.
 *
 * Invariant: only entries that are committed and durable on this node are applied.
 */
import { messageOf } from '../../base/errors.ts';
import { type GroupId, type LogIndex, METADATA_GROUP, type NodeId, type Term } from '../../base/ids.ts';
import type { Clock } from '../../base/platform.ts';
import type { RaftCore } from '../../raft/core.ts';
import { fieldsOfChange, isDeferrable, isResponse } from '../../raft/messages.ts';
import { MESSAGE_TYPES, type Message, type Ready } from '../../raft/types.ts';
import type { DataStore, RecordRange } from '../../storage/data/types.ts';
import type { LogCheckpoint } from '../../storage/log/types.ts';
import { ReplicaDamaged } from '../damage.ts';
import type { Leadership } from '../leader/leadership.ts';
import { FOLLOWED_BYTES_MAX, FULLNESS_MAX } from '../limits.ts';
import { PartitionTime } from '../partition-time.ts';
import { encodePartitionState, type PartitionState } from '../records/partition-state.ts';
import { partitionRange } from '../records/ranges.ts';
import type { RecordReader } from '../records/record-reader.ts';
import type { SlotSpan } from '../records/slot-spans.ts';
import { WallTime } from '../wall-time.ts';
import { Applier, type ApplierEvents } from './applier.ts';
import { CatchUp } from './catch-up.ts';
import { CommittedEntries } from './committed-entries.ts';
import { DataReplacement, type ReplacementEvents } from './data-replacement.ts';
import { AnnouncementsOfEntries } from './entry-announcements.ts';
import { LeaderContext } from './leader-context.ts';
import { LogWindow } from './log-window.ts';
import { isSoleMember, MemberChanges } from './member-changes.ts';
import { Quiescence } from './quiescence.ts';
import { ReplicaDisk } from './replica-disk.ts';
import type { ReplicaHost, ReplicaOptions } from './replica-host.ts';
import { ReplicaRequests } from './replica-requests.ts';
import { CommitGate } from './commit-gate.ts';

/** Data of the entry with which a leader begins its term. */
const NO_DATA = new Uint8Array(0);

export class Replica {
  readonly group: GroupId;
  readonly node: NodeId;
  readonly slots: SlotSpan;
  readonly core: RaftCore;
  readonly data: DataStore;
  readonly reader: RecordReader;
  readonly disks: ReplicaDisk | undefined;
  readonly clock: Clock;
  readonly time: PartitionTime;
  readonly wallTime: WallTime;
  readonly quiescence = new Quiescence();
  readonly catchUp: CatchUp = new CatchUp(this);
  readonly window: LogWindow;
  readonly applier: Applier;
  readonly commits: CommittedEntries;
  readonly replacement: DataReplacement;
  readonly members: MemberChanges;
  readonly leadership: Leadership;
  readonly requests: ReplicaRequests;
  /** Results of `handleReady` that were not passed to `persisted`. */
  unpersistedReadies = 0;
  /** The replica has asked for a call of `handleReady`. Owned by the engine. */
  isAwake = false;
  /** The replica ignores all messages, because it is about to leave this node. */
  isMuted = false;
  readonly #host: ReplicaHost<Replica>;
  readonly #options: ReplicaOptions;
  readonly #gate: CommitGate | undefined;
  /** True if this replica started without its log and votes (raft/amnesia.ts) and has not yet recovered them. */
  #isAmnesiac: boolean;

  constructor(
    host: ReplicaHost<Replica>,
    options: ReplicaOptions,
    checkpoint: { readonly index: LogIndex; readonly term: Term },
  ) {
    const { group, core, reader, applied } = options;
    const { node, clock, data, raftLog } = host;
    const { quiescence, wake } = this;
    const time = new PartitionTime(clock, host.timeLagMs(), host.inputDelay);
    time.logged(applied.state.timeMs);
    const wallTime = new WallTime(clock, time);
    const disks = host.disks === undefined ? undefined : new ReplicaDisk(host.disks, { node, group, core, clock });
    this.#host = host;
    this.#options = options;
    this.#isAmnesiac = core.isAmnesiac;
    this.group = group;
    this.node = node;
    this.slots = options.slots;
    this.core = core;
    this.data = data;
    this.reader = reader;
    this.disks = disks;
    this.clock = clock;
    this.time = time;
    this.wallTime = wallTime;
    this.members = new MemberChanges(core, wake);

    const applier = new Applier({ pace: host.applyPace, group, data, events: this.#applierEvents(), ...applied });
    const commits = new CommittedEntries(core, applier, new AnnouncementsOfEntries(host.publish.bind(host)));
    const logHost = { ...options, node, raftLog, clock, time, applier, space: disks?.space, budget: host.logBudget };
    const window = new LogWindow(logHost, checkpoint, options.earlier);
    const parts = { applier, commits, window, time, wake };
    const replacement = new DataReplacement({ ...parts, core, ...this.#replacementEvents() });
    this.applier = applier;
    this.commits = commits;
    this.window = window;
    this.replacement = replacement;
    const { leadership, order } = new LeaderContext(host, options, {
      ...parts,
      replacement,
      quiescence,
      wallTime,
      disks,
      isListed: () => this.isListed,
      servingChanged: (isServing) => {
        host.servingChanged(this, isServing);
      },
    });
    this.leadership = leadership;
    this.#gate = order && new CommitGate(core, order, wake);
    this.requests = new ReplicaRequests(this.leadership, quiescence);

    reader.onDamage = (error) => {
      if (!core.confState.voters.some((voter) => voter !== node)) return false;
      replacement.quarantine(messageOf(error));
      return true;
    };
    if (options.damage !== null) replacement.quarantine(options.damage);
  }

  /** Schedules `handleReady` for the end of the current event-loop tick. */
  readonly wake = (): void => {
    this.#host.wake(this);
  };

  get term(): Term {
    return this.core.term;
  }

  get leader(): NodeId {
    return this.leadership.leader;
  }

  get role(): 'leader' | 'follower' | 'candidate' | 'learner' {
    const role = this.core.role;
    if (role === 'leader') return 'leader';
    if (!this.core.isVoter || this.core.isAmnesiac) return 'learner';
    return role === 'follower' ? 'follower' : 'candidate';
  }

  /** True while requests may be submitted here. */
  get isServing(): boolean {
    return this.leadership.isServing;
  }

  /** See ReplicaHost.isListed. */
  get isListed(): boolean {
    return this.#host.isListed(this);
  }

  get isSoleMember(): boolean {
    return isSoleMember(this.core, this.node);
  }

  /** True while the data must not be used: the replica votes and stores entries, but neither applies them nor leads. */
  get isQuarantined(): boolean {
    return this.replacement.isQuarantined;
  }

  get range(): RecordRange {
    return partitionRange(this.slots);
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

  /** The state of LevelDB now, for a checkpoint that is valid once LevelDB was synced. */
  checkpointCandidate(): LogCheckpoint {
    const { index, term, state } = this.applier;
    return { index, term, state: encodePartitionState(state) };
  }

  /** `isReluctant`: see RaftCore.tick. */
  tickRaft(isReluctant = false, isPatient = false): void {
    this.core.tick(isReluctant, isPatient);
    this.quiescence.ticked();
    this.catchUp.tick();
    // Hot path (bench: compat/bench/idle.ts). A Raft tick gives work to a follower only by ending the wait for its
    // leader.
    if (this.core.role === 'follower' && this.core.leader !== 0) return;
    if (this.isQuarantined) this.replacement.giveUpLeadership();
    this.leadership.tick();
    // A lease is renewed in `handleReady`.
    if (this.leadership.leaderState !== null && this.#options.readConsistency === 'lease') this.#host.wake(this);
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
      return this.leadership.activeLeaderState()?.runDue() ?? Number.POSITIVE_INFINITY;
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
      const isBehind =
        applier.pendingBytes - window.longBytes(applier.index, core.commitIndex) > FOLLOWED_BYTES_MAX ||
        this.#host.logBudget.unappliedFullness(applier.pendingBytes) > FULLNESS_MAX.follower;
      core.full(isBehind || this.replacement.isLogFull || this.disks?.isPaused === true);
    } else if (message.type === MESSAGE_TYPES.append && this.disks?.takes(message.entries) === false) return;
    this.core.step(message);
    if (isDeferrable(message)) this.#host.wakeSoon(this);
    else this.#wakeIfDue();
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
    const leaderState = this.leadership.activeLeaderState();
    if (this.isQuarantined) this.replacement.giveUpLeadership();
    let isBatchClosed = leaderState === null;
    if (leaderState !== null) {
      leaderState.nextSlice();
      if (!isLogBusy && (this.isSoleMember || leaderState.answers.mayCloseBatch)) {
        leaderState.closeBatch();
        isBatchClosed = !leaderState.isOpen;
      }
      this.leadership.startRound(leaderState, !this.quiescence.isQuiesced);
    }
    // An open batch knows its index, so no other entry may come before it. It may look empty while it has changes that
    // are not encoded yet.
    if (isBatchClosed) this.#proposeOwn();
    this.#gate?.update();
    this.leadership.maybeTellCommit();
    if (!this.core.hasReady()) return null;
    this.quiescence.end();
    const ready = this.core.ready();
    this.unpersistedReadies++;
    // Only a replica that has applied all entries can serve as the next leader.
    if (ready.softState.leader === 0) this.applier.prioritizeUpTo(this.commits.handedIndex);
    this.leadership.noteRole(ready.softState);
    this.#stage(ready);
    this.#send(ready.messages);
    this.#take(ready);
    // Further appends need not wait for this node's sync.
    this.#wakeIfDue();
    return ready;
  }

  /** Proposes the entries that Raft itself needs. */
  #proposeOwn(): void {
    const { core } = this;
    if (core.entryWanted > core.lastIndex) core.propose(NO_DATA);
    const change = this.members.propose();
    if (change === null) return;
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
    const { raftLog } = this.#host;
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
        message.senderTimeMs = this.leadership.leaderState === null ? 0 : this.time.now();
      } else if (isResponse(message.type)) {
        message.senderTimeMs = Math.max(0, this.clock.wallMs());
      }
      this.#host.send(this.group, message);
    }
  }

  #take(ready: Ready): void {
    const { leaderState } = this.leadership;
    const last = ready.committed.at(-1);
    // A change of the metadata is answered only when all nodes have applied it (cluster/members/applied-barrier.ts).
    if (last !== undefined && this.group === METADATA_GROUP) {
      this.applier.prioritizeUpTo(last.index);
      this.core.tellCommitNow();
    }
    const { handedIndex } = this.commits;
    for (const entry of ready.committed) this.commits.take(entry, leaderState);
    if (leaderState !== null) this.commits.takeUnsynced(leaderState);
    for (const { context } of ready.readStates) this.leadership.confirmed(context);
    this.catchUp.take(ready);
    // A committed batch frees headroom for the open one.
    if (leaderState !== null && this.commits.handedIndex > handedIndex) this.#host.wake(this);
    leaderState?.answers.releaseReads();
    if (ready.snapshot !== null) this.#host.installSnapshot(this);
  }

  /** Stops evaluating. Resolves when nothing uses the data. */
  close(): Promise<void> {
    this.quiescence.end();
    this.leadership.close();
    this.reader.close();
    return this.applier.suspend();
  }

  /** LevelDB holds all entries up to `index`. */
  applied(index: LogIndex): void {
    // After a rebuild, some entries are applied a second time.
    if (index > this.core.appliedIndex) this.core.applied(index);
    this.leadership.maybeServe();
    this.leadership.leaderState?.applied(index);
    this.#host.appliedTo(this);
    this.#wakeIfDue();
  }

  #applierEvents(): ApplierEvents {
    const host = this.#host;
    return {
      applied: (index, bytes) => {
        host.flow?.own.applied(bytes);
        this.applied(index);
      },
      holdsChanged: (holds) => host.holdsChanged(this, holds),
      splitting: (entry) => host.splitting(this, entry),
      hasSplit: (split) => {
        // The leader state is dropped before its keys move to the new partition.
        const hasLed = this.leadership.lastApplied();
        this.#followSlots();
        host.hasSplit(this, split, hasLed);
      },
      hasFrozen: () => {
        this.leadership.lastApplied();
        host.hasFrozen();
      },
      damaged: (error) => {
        this.reader.fail(error);
      },
      confStateAfter: (entry) => this.core.snapshotMetadata(entry.index).confState,
    };
  }

  #replacementEvents(): ReplacementEvents {
    const host = this.#host;
    return {
      flushed: host.flushed.bind(host),
      quarantined: host.quarantined.bind(host, this),
      rebuilt: host.rebuilt.bind(host, this),
      appliedMore: host.appliedTo.bind(host, this),
      replaced: this.#followSlots.bind(this),
    };
  }

  /** The data has been split, or replaced: the slots follow from its state. */
  #followSlots(): void {
    const { slots } = this.applier.state;
    if (slots === null || slots.last === this.slots.last) return;
    const formerLast = this.slots.last;
    this.#options.slots.last = slots.last;
    this.#host.slotsChanged(this, formerLast);
  }
}
