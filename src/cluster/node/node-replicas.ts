/** Opens the replicas that the member list, a split or a merge places on this node. */
import { EPHEMERAL_GROUP, type GroupId, METADATA_GROUP, SLOT_COUNT, type Slot } from '../../base/ids.ts';
import { slotOfKey } from '../../base/slots.ts';
import type { EphemeralView } from '../../commands/framework/view.ts';
import { WrongPartition } from '../../partition/evaluate/evaluation-interrupts.ts';
import { LOG_FILES_PER_MEMORY } from '../../partition/limits.ts';
import { IndexedNames } from '../../partition/records/indexed-names.ts';
import { decodePartitionState } from '../../partition/records/partition-state.ts';
import { RecordReader } from '../../partition/records/record-reader.ts';
import { Scanner } from '../../partition/records/scanner.ts';
import { hasSlot, overlap, type SlotSpan } from '../../partition/records/slot-spans.ts';
import type { ReplicaHost } from '../../partition/replica/replica-host.ts';
import { Replica } from '../../partition/replica/replica.ts';
import type { StorageClass } from '../../partition/replica/storage-class.ts';
import type { FirstTimeout } from '../../raft/types.ts';
import { wasInstalling } from '../../storage/data/install.ts';
import { METADATA_SLOT } from '../../storage/data/keys.ts';
import type { DataStore } from '../../storage/data/types.ts';
import type { LogCheckpoint, RecoveredGroup } from '../../storage/log/types.ts';
import type { RaftMessages } from '../members/raft-messages.ts';
import { groupsWithFiles, SnapshotStage } from '../snapshots/snapshot-stage.ts';
import { inflightBytesTo } from './inflight-bytes.ts';
import type { InheritedState } from './inherited-state.ts';
import { isFrozen, type LocalPlacement, localPlacements } from './local-placements.ts';
import { MergeIn, type MergeInEvents } from './merge-in.ts';
import { MissedSplits } from './missed-splits.ts';
import type { ClusterNodeOptions, ReplicaComponents } from './node-options.ts';
import { hasTakenPart, openGroup } from './open-replica.ts';
import { electionTicksOf } from './raft-ticks.ts';
import { ReplicaRemoval } from './replica-removal.ts';
import { replicaSettings } from './replica-settings.ts';
import { SplitOff } from './split-off.ts';

/** On a node with more replicas than this, the preferred leaders campaign first; see `#firstTimeoutOf`. */
const FEW_REPLICAS_MAX = 32;

const DELETED_WITH_PARENT = 'its records are deleted with those of the partition that it was split from';

const ALL_SLOTS: SlotSpan = { first: 0, last: SLOT_COUNT - 1 };

export interface NodeReplicasHost extends ReplicaComponents, Pick<MergeInEvents, 'merges'> {
  readonly raftMessages: Pick<RaftMessages, 'opened'>;
  /** The node, as the replicas of a storage class see it. */
  hostOf(storage: StorageClass): ReplicaHost<Replica>;
}

interface Opening {
  /** Absent: the durable class. */
  readonly host?: ReplicaHost<Replica>;
  readonly ephemeral?: EphemeralView;
  readonly installed?: LogCheckpoint | undefined;
  readonly begun?: RecoveredGroup | undefined;
  /** At startup, the replica was not assigned to this node, or another partition had its slots. */
  readonly isLate?: boolean;
  readonly firstTimeout?: FirstTimeout | undefined;
}

export class NodeReplicas {
  readonly splitOff: SplitOff;
  readonly mergeIn: MergeIn;
  readonly missedSplits = new MissedSplits((slots) => this.#groupsWithLog(slots));
  readonly #options: ClusterNodeOptions;
  /** The setting `command-timeout` at the start of the node. */
  readonly #startingTimeoutMs: number;
  readonly #components: NodeReplicasHost;
  readonly #durableHost: ReplicaHost<Replica>;
  /** Groups that have begun, or begun again, and are not open yet. */
  readonly #begun = new Map<GroupId, InheritedState>();
  /** The replicas of a store share its lists of names. */
  readonly #names = new WeakMap<DataStore, IndexedNames>();
  /** Number of the groups that have a replica here. */
  #placementCount = 1;
  readonly #removal: ReplicaRemoval;
  /** Groups that are opened when the current list is known; see `#mayHaveSpread`. */
  readonly #postponed = new Set<GroupId>();
  #isClosed = false;

  constructor(options: ClusterNodeOptions, components: NodeReplicasHost) {
    const { engine, merges } = components;
    this.#options = options;
    this.#startingTimeoutMs = options.settings.values['command-timeout'];
    this.#components = components;
    this.#durableHost = components.hostOf(engine.durable);
    this.splitOff = new SplitOff(engine, this.#begun);
    this.#removal = new ReplicaRemoval(options, components, this);
    this.mergeIn = new MergeIn(options, components, {
      merges,
      open: (group, beginning) => {
        this.#begun.set(group, beginning);
        this.openNew();
      },
    });
  }

  /**
   * Opens the replicas that the topology assigns to this node. Finishes installations first that a crash has
   * interrupted, and deletes the staged files that are no longer needed.
   */
  async openAll(): Promise<void> {
    const { platform, dataDirectory, data, topology } = this.#options;
    const { quarantine, snapshotInstaller, engine } = this.#components;
    await this.#removal.resume();
    await this.mergeIn.resume();
    const placements = this.#placements();
    this.#placementCount = placements.length;
    const areMany = placements.length > FEW_REPLICAS_MAX;
    const groups = new Set([...placements.map(({ id }) => id), ...topology.list.replicas.map((_, i) => i + 1)]);
    const staged = await groupsWithFiles(platform.disk, dataDirectory, [...groups]);
    for (const placement of placements) {
      if (this.#mayHaveSpread(placement)) this.#postponed.add(placement.id);
      if (this.#postponed.has(placement.id) || this.#isOccupied(placement)) continue;
      const mayResume = staged.delete(placement.id) || wasInstalling(data, placement.id);
      const installed = mayResume ? await snapshotInstaller.resume(placement.id, placement.slots) : undefined;
      // The installation has replaced the damaged data.
      if (installed !== undefined) quarantine.end(placement.id);
      const formerSlots = installed === undefined ? undefined : this.#slotsAtCheckpoint(placement.id);
      const firstTimeout = areMany ? this.#firstTimeoutOf(placement) : undefined;
      const replica = this.#open(placement, { installed, firstTimeout });
      if (formerSlots !== undefined) this.missedSplits.slotsGivenUp(replica, formerSlots.last);
      engine.add(replica);
    }
    // The remaining groups have left this node, or are opened later.
    for (const group of staged) {
      const stage = new SnapshotStage(platform.disk, dataDirectory, group);
      // Until a half-installed replica is rebuilt, its snapshot may be the only copy for a disaster recovery.
      await (wasInstalling(data, group) ? stage.discardBacklogs() : stage.clear());
    }
    this.#mayReleaseLog();
  }

  /** Reads the log as it was at the start. Undefined for a group from a split or a merge without a checkpoint. */
  #slotsAtCheckpoint(group: GroupId): SlotSpan | undefined {
    const { raftLog, topology } = this.#options;
    const checkpoint = raftLog.recovered.get(group)?.checkpoint;
    const slots =
      checkpoint === undefined || checkpoint.index === 0 ? null : decodePartitionState(checkpoint.state).slots;
    return slots ?? topology.firstSpan(group);
  }

  /**
   * Among many groups that begin together and draw random timeouts, some split their votes several times in a row, and
   * the node is not ready before the last one has a leader. So the preferred leader campaigns first. That also saves a
   * leadership transfer.
   */
  #firstTimeoutOf({ id }: LocalPlacement): FirstTimeout {
    return this.#options.topology.replicasOf(id)[0] === this.#options.identity.node ? 'early' : 'late';
  }

  /** Opens the replicas that this node has got since, by the list of members, a split or a merge. */
  openNew(): void {
    if (this.#isClosed) return;
    const { engine, members, memberText } = this.#components;
    const begun = this.#begun;
    for (const placement of this.#placements()) {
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
      if (!this.#options.data.isSameBoot) engine.durable.collector.rebuilt(replica);
      if (beginning !== undefined) this.#components.raftMessages.opened(replica);
      engine.wake(replica);
    }
    this.#mayReleaseLog();
  }

  /** See ReplicaHost.slotsChanged. */
  slotsChanged(replica: Replica, formerLast: Slot): void {
    this.missedSplits.slotsGivenUp(replica, formerLast);
    this.openNew();
  }

  /** The member list has changed, or its file has the change. */
  listChanged(): void {
    this.openNew();
    this.mergeIn.look();
  }

  /** Opens the replica of the ephemeral class. Its generation, not the member list, says when it belongs here. */
  openEphemeral(storage: StorageClass, begun: RecoveredGroup | undefined, ephemeral: EphemeralView): Replica {
    const { engine } = this.#components;
    const placement = { id: EPHEMERAL_GROUP, slots: ALL_SLOTS, hasOthers: true };
    const replica = this.#open(placement, { host: this.#components.hostOf(storage), begun, ephemeral });
    engine.add(replica, storage);
    return replica;
  }

  /** Does the work that is due: opens replicas that waited for the list, and removes those that are no longer needed. */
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
    return isFirst && nodes.length > 1 && !hasOthers && !this.#options.raftLog.recovered.has(id);
  }

  abandonWithin(slots: SlotSpan): readonly GroupId[] {
    const groups = this.#groupsWithLog(slots);
    for (const group of groups) this.#begun.delete(group);
    return groups;
  }

  /**
   * A replica that has not completed a split, or has restarted from a checkpoint before one, still has the slots of
   * newer groups, which wait to be opened. An installation deletes their records too, so they must be rebuilt.
   */
  async quarantineWaiting(installing: GroupId, slots: SlotSpan): Promise<void> {
    const { engine, quarantine } = this.#components;
    for (const group of this.#groupsWithLog(slots)) {
      if (group <= installing || engine.replicas.has(group)) continue;
      // A group without a checkpoint has no records yet, and gets a snapshot in any case.
      if (this.#options.raftLog.recovered.get(group)?.checkpoint.index === 0) continue;
      await quarantine.mark(group, DELETED_WITH_PARENT);
      // Otherwise the store would still report the state of the deleted records.
      await this.#options.data.removeGroup(group, []);
    }
  }

  /** Those in these slots whose log was found at the start, or that have begun and are not open yet. */
  #groupsWithLog(slots: SlotSpan): readonly GroupId[] {
    return this.#placements()
      .filter((placement) => overlap(placement.slots, slots))
      .map(({ id }) => id)
      .filter((id) => this.#begun.has(id) || this.#options.raftLog.recovered.has(id));
  }

  #placements(): readonly LocalPlacement[] {
    const { topology, data, raftLog } = this.#options;
    const logs = new Map(raftLog.recovered);
    for (const [group, { log }] of this.#begun) logs.set(group, log);
    return localPlacements({ node: topology.self.id, data, logs, topology });
  }

  /** Another replica here still has slots of this group: it has not applied the entry that splits them off. */
  #isOccupied({ id, slots }: LocalPlacement): boolean {
    if ([this.#removal.slots, this.mergeIn.slots].some((taken) => taken !== null && overlap(slots, taken))) return true;
    for (const { group, slots: other } of this.#components.engine.durable.replicas.values())
      if (group !== id && overlap(slots, other)) return true;
    return false;
  }

  /** Groups that wait for another one find their log as the disk held it. */
  #mayReleaseLog(): void {
    const { replicas } = this.#components.engine;
    const { recovered } = this.#options.raftLog;
    if (recovered.size > 0 && [...recovered.keys()].every((group) => replicas.has(group)))
      this.#options.raftLog.releaseRecovered();
  }

  #open(
    { id: group, slots: placed, hasOthers }: LocalPlacement,
    { host = this.#durableHost, ephemeral, installed, begun, isLate = false, firstTimeout }: Opening,
  ): Replica {
    const { platform, topology } = this.#options;
    const { values } = this.#options.settings;
    const { node, data, raftLog, random } = host;
    const isMetadata = group === METADATA_GROUP;
    const hasLog = hasTakenPart(raftLog.recovered.get(group));
    // Its records were deleted with those of the other partition, unless that one was split here.
    const isLost = isLate && hasLog && begun === undefined;
    const quarantine = isLost ? DELETED_WITH_PARENT : this.#components.quarantine.reasonOf(group);
    const stored = openGroup({
      group,
      node,
      voters: topology.firstVoters(group),
      mayBeFirst: topology.isFirst && !isLate,
      hasMissedSplit: this.missedSplits.includes(group, placed),
      hasOthers,
      raftLog,
      data,
      process: platform.process,
      random,
      installed,
      begun,
      quarantine: installed === undefined ? quarantine : null,
      electionTicks: electionTicksOf(values),
      firstTimeout,
      inflightBytesTo: (node) => inflightBytesTo(this.#components.engine.ticking, node),
      // A new group has had no leader, so there is no lease to wait for.
      usesLeases: values['read-consistency'] === 'lease' && (begun === undefined || hasLog),
    });
    // A state without slots precedes the first split. Only a replica without a state uses the member list.
    const firstSpan = hasLog || installed !== undefined ? topology.firstSpan(group) : undefined;
    const slots = { ...(stored.applied.state.slots ?? firstSpan ?? placed) };
    const slotOf = isMetadata ? (): Slot => METADATA_SLOT : slotWithin(slots);
    const reader = new RecordReader(data, platform, slotOf);
    const names = this.#names.getOrInsertComputed(data, () => new IndexedNames(data.indexes));
    return new Replica(
      host,
      {
        group,
        core: stored.core,
        slots,
        reader,
        scanner: new Scanner(data, slots, isMetadata ? METADATA_SLOT : SLOT_COUNT - 1, {
          names,
          reader,
          timers: platform.timers,
        }),
        slotOf,
        ...replicaSettings(this.#options, this.#startingTimeoutMs),
        logFileBytes: LOG_FILES_PER_MEMORY * values['log-memory-size'] * this.#placementCount,
        applied: stored.applied,
        earlier: stored.earlier,
        damage: stored.damage,
        ephemeral,
      },
      stored.checkpoint,
    );
  }

  /** See ReplicaHost.isListed. */
  isListed(replica: Replica): boolean {
    const { group, slots } = replica;
    if (group === METADATA_GROUP || group === EPHEMERAL_GROUP) return true;
    if (isFrozen(replica, this.#options.topology.list)) return false;
    const partition = this.#options.topology.partitions.find(({ id }) => id === group);
    return partition?.firstSlot === slots.first && partition.lastSlot === slots.last;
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
