/**
 * Opens the replicas of a node, and gives them access to the node around them.
 */
import type { EncodingLimits } from '../../commands/framework/encoding-limits.ts';
import { type GroupId, METADATA_GROUP, type NodeId, SLOT_COUNT, type Slot, type Timestamp } from '../../base/ids.ts';
import type { Logger } from '../../base/log.ts';
import type { Clock, Random } from '../../base/platform.ts';
import { slotOfKey } from '../../base/slots.ts';
import { WrongPartition } from '../../partition/evaluate/evaluation-interrupts.ts';
import type { KeyspaceStats } from '../../partition/evaluate/keyspace-stats.ts';
import type { MemoryBudget } from '../../partition/evaluate/resident.ts';
import { LOG_FILES_PER_MEMORY } from '../../partition/limits.ts';
import { RecordReader } from '../../partition/records/record-reader.ts';
import { Scanner } from '../../partition/records/scanner.ts';
import { hasSlot, type SlotSpan, type Split, type SplitEntry } from '../../partition/records/splits.ts';
import type { Announcement } from '../../commands/framework/publication.ts';
import type { EventDemand } from '../../partition/evaluate/event-demand.ts';
import { ApplyPace } from '../../partition/replica/apply-pace.ts';
import type { ReplicaHost } from '../../partition/replica/replica-host.ts';
import { Replica } from '../../partition/replica/replica.ts';
import { encodeMessage } from '../../raft/codec.ts';
import { type FirstTimeout, MESSAGE_TYPES, type Message } from '../../raft/types.ts';
import { METADATA_SLOT } from '../../storage/data/keys.ts';
import type { DataStore } from '../../storage/data/types.ts';
import type { LogCheckpoint, RaftLog, RecoveredGroup } from '../../storage/log/types.ts';
import { entryStream } from '../message-streams.ts';
import { RaftWriter } from '../members/raft-writer.ts';
import { MESSAGE_KINDS } from '../message-kinds.ts';
import type { InheritedState } from './inherited-state.ts';
import { MergeIn } from './merge-in.ts';
import type { ClusterNodeOptions } from './node-options.ts';
import type { NodeComponents } from './node-components.ts';
import { hasTakenPart, openGroup } from './open-replica.ts';
import { isFrozen, overlap, type LocalPlacement, localPlacements } from './local-placements.ts';
import { electionTicksOf } from './raft-ticks.ts';
import { ReplicaRemoval } from './replica-removal.ts';
import { replicaSettings } from './replica-settings.ts';
import { SplitOff } from './split-off.ts';

/** A node with more replicas than this takes measures so that its startup time does not grow with their number. */
const FEW_REPLICAS_MAX = 32;

export class NodeReplicas implements ReplicaHost {
  readonly node: NodeId;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly raftLog: RaftLog;
  readonly data: DataStore;
  readonly disks: NodeComponents['disks'];
  readonly budget: MemoryBudget;
  readonly applyPace: ApplyPace;
  readonly keyspaceStats: KeyspaceStats;
  readonly eventDemand: EventDemand;
  readonly encodingLimits: () => EncodingLimits;
  readonly mergeIn: MergeIn;
  readonly #options: ClusterNodeOptions;
  readonly #components: NodeComponents;
  readonly #raftWriter = new RaftWriter();
  readonly #splitOff: SplitOff;
  /** Groups that have begun, or begun again, and are not open yet. */
  readonly #begun = new Map<GroupId, InheritedState>();
  /** Number of the groups that have a replica here. */
  #placementCount = 1;
  readonly #removal: ReplicaRemoval;
  /** Groups that are opened when the current list is known; see `#mayHaveSpread`. */
  readonly #postponed = new Set<GroupId>();
  #isClosed = false;

  constructor(options: ClusterNodeOptions, components: NodeComponents) {
    const { clock, timers, random } = options.platform;
    this.node = options.topology.self.id;
    this.clock = clock;
    this.random = random;
    this.log = options.log;
    this.raftLog = options.raftLog;
    this.data = options.data;
    this.disks = components.disks;
    this.budget = options.budget;
    this.applyPace = new ApplyPace(clock, timers);
    this.keyspaceStats = components.keyspaceStats;
    this.eventDemand = components.eventDemand;
    this.encodingLimits = options.encodingLimits;
    this.#options = options;
    this.#components = components;
    this.#splitOff = new SplitOff({
      raftLog: options.raftLog,
      data: options.data,
      engine: components.engine,
      begun: this.#begun,
    });
    this.#removal = new ReplicaRemoval(options, components, this);
    this.mergeIn = new MergeIn(options, components, {
      open: (group, beginning) => {
        this.#begun.set(group, beginning);
        this.openNew();
      },
    });
  }

  // -------------------------------------------------------------------------------------------------------------
  // Opening

  /**
   * Opens the replicas that the topology assigns to this node. Finishes installations first that a crash has
   * interrupted.
   */
  async openAll(): Promise<void> {
    const { quarantine, timeLag, snapshotInstaller, engine } = this.#components;
    await quarantine.load();
    await timeLag.load();
    await this.#removal.resume();
    await this.mergeIn.resume();
    const placements = this.#placements;
    this.#placementCount = placements.length;
    const areMany = placements.length > FEW_REPLICAS_MAX;
    const unstaged = new Set(areMany ? await snapshotInstaller.withoutFiles(placements.map(({ id }) => id)) : []);
    for (const placement of placements) {
      if (this.#mayHaveSpread(placement)) this.#postponed.add(placement.id);
      if (this.#postponed.has(placement.id) || this.#isOccupied(placement)) continue;
      const installed = unstaged.has(placement.id)
        ? undefined
        : await snapshotInstaller.resume(placement.id, placement.slots);
      // The installation has replaced the damaged data.
      if (installed !== undefined) quarantine.end(placement.id);
      engine.add(
        this.#open(placement, { installed, firstTimeout: areMany ? this.#firstTimeoutOf(placement) : undefined }),
      );
    }
    this.#mayReleaseLog();
  }

  /**
   * Among many groups that begin together and draw random timeouts, some split their votes several times in a row, and
   * the node is not ready before the last one has a leader. So the preferred leader campaigns first. That also saves a
   * leadership transfer.
   */
  #firstTimeoutOf({ id }: LocalPlacement): FirstTimeout {
    return this.#options.topology.replicasOf(id)[0] === this.node ? 'early' : 'late';
  }

  /** Opens the replicas that this node has got since, by the list of members, a split or a merge. */
  openNew(): void {
    if (this.#isClosed) return;
    const { engine, members, memberText } = this.#components;
    const begun = this.#begun;
    for (const placement of this.#placements) {
      if (engine.replicas.has(placement.id) || this.#isOccupied(placement)) continue;
      if (!begun.has(placement.id) && !members.isStored) continue;
      if (this.#postponed.has(placement.id) && !memberText.isCurrent) continue;
      const isFirst = this.#postponed.delete(placement.id) && !placement.hasOthers;
      const beginning = begun.get(placement.id);
      const replica = this.#open(placement, { begun: beginning?.log, isLate: !isFirst });
      replica.time.continueFrom(beginning?.timesBefore ?? []);
      replica.window.carried(beginning?.generations);
      if (isFirst) replica.core.campaign();
      begun.delete(placement.id);
      engine.add(replica);
      // Its log is applied again, as those of the others were at the start.
      if (!this.data.isSameBoot) engine.rebuilt(replica);
      if (beginning !== undefined) this.#components.earlyPreVote.opened(replica);
      engine.wake(replica);
    }
    this.#mayReleaseLog();
  }

  /** Does the work that is due: opens replicas that waited for the list, and removes those that have moved away. */
  look(): void {
    const { members, memberText } = this.#components;
    if (this.#postponed.size > 0 && memberText.isCurrent && members.isStored) {
      this.openNew();
      this.#postponed.clear();
    }
    this.#removal.look();
    this.mergeIn.look();
  }

  /** Stops opening and removing replicas. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([this.#removal.close(), this.mergeIn.close()]);
  }

  /**
   * By the settings this node is the group's only voter, and would serve at once. But it may have lost its disk after
   * others have got replicas.
   */
  #mayHaveSpread({ id, hasOthers }: LocalPlacement): boolean {
    const { isFirst, nodes } = this.#options.topology;
    return isFirst && nodes.length > 1 && !hasOthers && !this.raftLog.recovered.has(id);
  }

  absorbs(group: GroupId): boolean {
    return this.mergeIn.absorbs(group);
  }

  abandonWithin(slots: SlotSpan): readonly GroupId[] {
    const within = this.#placements.filter((placement) => overlap(placement.slots, slots)).map(({ id }) => id);
    return within.filter((id) => this.#begun.delete(id) || this.raftLog.recovered.has(id));
  }

  get #placements(): readonly LocalPlacement[] {
    const { node, data, raftLog } = this;
    const logs = new Map(raftLog.recovered);
    for (const [group, { log }] of this.#begun) logs.set(group, log);
    return localPlacements({ node, data, logs, topology: this.#options.topology });
  }

  /** Another replica here still has slots of this group: it has not applied the entry that splits them off. */
  #isOccupied({ id, slots }: LocalPlacement): boolean {
    if ([this.#removal.slots, this.mergeIn.slots].some((taken) => taken !== null && overlap(slots, taken))) return true;
    for (const { group, slots: other } of this.#components.engine.replicas.values())
      if (group !== id && overlap(slots, other)) return true;
    return false;
  }

  /** Groups that wait for another one find their log as the disk held it. */
  #mayReleaseLog(): void {
    const { replicas } = this.#components.engine;
    const { recovered } = this.raftLog;
    if (recovered.size > 0 && [...recovered.keys()].every((group) => replicas.has(group)))
      this.raftLog.releaseRecovered();
  }

  /** `isLate`: at startup, the replica was not assigned to this node, or another partition had its slots. */
  #open(
    { id: group, slots: placed, hasOthers }: LocalPlacement,
    {
      installed,
      begun,
      isLate = false,
      firstTimeout,
    }: {
      readonly installed?: LogCheckpoint | undefined;
      readonly begun?: RecoveredGroup | undefined;
      readonly isLate?: boolean;
      readonly firstTimeout?: FirstTimeout | undefined;
    },
  ): Replica {
    const { platform, data, raftLog, topology } = this.#options;
    const isMetadata = group === METADATA_GROUP;
    const hasLog = hasTakenPart(raftLog.recovered.get(group));
    // Its records were deleted with those of the other partition, unless that one was split here.
    const isLost = isLate && hasLog && begun === undefined;
    const quarantine = isLost
      ? 'a copy of another partition has replaced it'
      : this.#components.quarantine.reasonOf(group);
    const stored = openGroup({
      group,
      node: this.node,
      voters: topology.firstVoters(group),
      mayBeFirst: topology.isFirst && !isLate,
      hasOthers,
      raftLog,
      data,
      process: platform.process,
      random: platform.random,
      installed,
      begun,
      quarantine: installed === undefined ? quarantine : null,
      electionTicks: electionTicksOf(this.#options),
      firstTimeout,
      // A new group has had no leader, so there is no lease to wait for.
      usesLeases: this.#options.readConsistency === 'lease' && (begun === undefined || hasLog),
    });
    const slots = { ...(stored.applied.state.slots ?? (hasLog ? topology.firstSpan(group) : undefined) ?? placed) };
    const slotOf = isMetadata ? (): Slot => METADATA_SLOT : slotWithin(slots);
    return new Replica(
      this,
      {
        group,
        core: stored.core,
        slots,
        reader: new RecordReader(data, platform, slotOf),
        scanner: new Scanner(data, slots, isMetadata ? METADATA_SLOT : SLOT_COUNT - 1),
        slotOf,
        ...replicaSettings(this.#options),
        logFileBytes: LOG_FILES_PER_MEMORY * this.#options.logMemoryBytes * this.#placementCount,
        applied: stored.applied,
        earlier: stored.earlier,
        damage: stored.damage,
      },
      stored.checkpoint,
    );
  }

  // -------------------------------------------------------------------------------------------------------------
  // ReplicaHost

  get timeLagMs(): number {
    return this.#components.timeLag.ms;
  }

  wake(replica: Replica): void {
    this.#components.engine.wake(replica);
  }

  wakeAt(atMs: number): void {
    this.#components.engine.wakeAt(atMs);
  }

  publish(announcements: readonly Announcement[]): void {
    this.#components.pubsub.publishAll(announcements);
  }

  send(group: GroupId, message: Message): void {
    const { transport } = this.#components;
    const stream = message.type === MESSAGE_TYPES.append ? entryStream(group) : 0;
    // The heartbeat would ask for entries again that are still being sent.
    if (stream !== 0 && message.entries.length === 0 && transport.isBusy(message.to, stream)) return;
    const writer = transport.begin(message.to, MESSAGE_KINDS.raft, true, stream);
    if (writer === null) return;
    writer.u32(group);
    encodeMessage(message, this.#raftWriter);
    this.#raftWriter.moveTo(writer);
    this.#components.transport.end(message.to);
  }

  get readsNewFormat(): boolean {
    return this.#components.version.has('indirectRecords');
  }

  lastProgressMs(group: GroupId): number {
    return this.#components.progress.lastProgressMs(group);
  }

  noteProgress(group: GroupId): void {
    this.#components.progress.noteProgress(group);
  }

  sendSnapshot(replica: Replica, message: Message): void {
    this.#components.snapshotSender.send(replica, message);
  }

  installSnapshot(replica: Replica): void {
    this.#components.snapshotInstaller.install(replica);
  }

  quarantined(replica: Replica, reason: string): void {
    this.#components.quarantine.begin(replica.group, reason);
    this.#components.engine.quarantined(replica);
    this.#components.alarm.at(0);
  }

  rebuilt(replica: Replica): void {
    this.#components.quarantine.end(replica.group);
    this.#components.engine.rebuilt(replica);
  }

  flushed(done: () => void): void {
    this.#components.engine.flushed(done);
  }

  servingChanged(replica: Replica, isServing: boolean): void {
    this.#components.servingChanged(replica, isServing);
    if (isServing) this.#components.changes.leaderServes(replica.group);
    else this.#components.changes.ceasedHere(replica.group);
  }

  isListed(replica: Replica): boolean {
    const { group, slots } = replica;
    if (group === METADATA_GROUP) return true;
    if (isFrozen(replica, this.#options.topology.list)) return false;
    const partition = this.#options.topology.partitions.find(({ id }) => id === group);
    return partition?.firstSlot === slots.first && partition.lastSlot === slots.last;
  }

  splitting(replica: Replica, entry: SplitEntry): Promise<boolean> {
    return this.#splitOff.begin(replica, entry);
  }

  hasSplit(_replica: Replica, { group }: Split, hasLed: boolean): void {
    if (hasLed) this.#components.rebalancing.splits.completed(group);
  }

  hasFrozen(): void {
    this.mergeIn.look();
  }

  slotsChanged(): void {
    this.openNew();
  }

  transactionOpened(): void {
    this.#components.transactions.mayBeOpen();
  }

  holdsChanged(replica: Replica, holds: { readonly floor: Timestamp }): Promise<void> {
    return this.#components.engine.history.holds(replica.group, holds.floor);
  }

  appliedTo(replica: Replica): void {
    this.#components.engine.appliedTo(replica);
    if (replica.group !== METADATA_GROUP) return;
    this.#components.scripts.applied();
    this.#components.users.applied();
    this.#components.functionText.applied();
    this.#components.memberText.applied();
    this.#components.generationText.applied();
    this.#components.appliedBarrier.applied();
  }
}

/**
 * Finds the slot of a key. Throws if the key is in another partition, which happens because a script may name any key.
 */
function slotWithin(slots: SlotSpan): (key: string) => Slot {
  return (key) => {
    const slot = slotOfKey(key);
    if (!hasSlot(slots, slot)) throw new WrongPartition();
    return slot;
  };
}
