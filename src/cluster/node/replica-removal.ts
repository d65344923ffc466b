/**
 * Deletes the replicas that have moved to other nodes, were merged without this node, or are outdated, one at a time.
 *
 * The list that a node knows may be old, and the group may count on the replica again. So the replica first stops
 * answering, and then the node reads the current list. If the node is not a holder there (metadata/placement.ts), no
 * leader has counted on it since. If it gets the partition again, it begins like a node that has lost its disk
 * (raft/amnesia.ts).
 *
 * A node that has lost its disk opens the partitions with which the cluster began. If such a replica has received
 * nothing when the node learns of a split, it is *outdated*: it is deleted at once, and opened again with its present
 * slots. Without this, the partitions that were split off would wait until the original one has installed its
 * snapshot, even if one of them lacks its majority.
 *
 * Log and data cannot be deleted in one step. The file `removal` names them meanwhile, and the next startup finishes
 * the work.
 */
import { type GroupId, METADATA_GROUP } from '../../base/ids.ts';
import { carriedAnswersKey } from '../../partition/records/carried-answers.ts';
import { partitionRange } from '../../partition/records/ranges.ts';
import type { SlotSpan } from '../../partition/records/slot-spans.ts';
import { afterRecord } from '../../storage/data/keys.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { ReplyError } from '../../resp/reply.ts';
import { standingOf } from '../metadata/merge-list.ts';
import { holdersOf } from '../metadata/placement.ts';
import { SnapshotStage } from '../snapshots/snapshot-stage.ts';
import type { ClusterNodeOptions, ReplicaComponents } from './node-options.ts';

const FILE = 'removal';

interface Removal {
  readonly groups: readonly GroupId[];
  readonly slots: SlotSpan;
}

export interface RemovalEvents {
  /** Gives up the groups in these slots that have a log and wait for a split to be applied again, and returns them. */
  abandonWithin(slots: SlotSpan): readonly GroupId[];
  /** The records of a partition that was merged stay, as those of the new group. */
  readonly mergeIn: { absorbs(group: GroupId): boolean };
  readonly missedSplits: { forget(): void };
  /** The slots are free for other replicas. */
  openNew(): void;
}

export class ReplicaRemoval {
  /** The slots whose records are being deleted; null if there are none. */
  slots: SlotSpan | null = null;
  readonly #options: ClusterNodeOptions;
  readonly #components: ReplicaComponents;
  readonly #events: RemovalEvents;
  readonly #path: string;
  #isBusy = false;
  #isClosed = false;
  /** The part of the work that uses the stores. */
  #removing: Promise<void> = Promise.resolve();

  constructor(options: ClusterNodeOptions, components: ReplicaComponents, events: RemovalEvents) {
    this.#options = options;
    this.#components = components;
    this.#events = events;
    this.#path = `${options.dataDirectory}/${FILE}`;
  }

  /** At start, before any replica is opened. */
  async resume(): Promise<void> {
    const { platform, dataDirectory, topology, raftLog, data } = this.#options;
    if ((await platform.disk.list(dataDirectory)).includes(FILE))
      await this.#erase(JSON.parse((await platform.disk.readFile(this.#path)).toString()) as Removal);
    // A database that has lost synced writes may have a removed replica again.
    for (const { id, firstSlot: first, lastSlot: last } of topology.partitions) {
      const isBack = data.recovered.has(id) && !raftLog.recovered.has(id);
      const hasOthers = holdersOf(topology.list, id).some((node) => node !== topology.self.id);
      if (isBack && hasOthers && !topology.isFirst && raftLog.recovered.has(METADATA_GROUP))
        await this.#erase({ groups: [id], slots: { first, last } });
    }
  }

  /** Begins to remove a replica, if there is one that can be removed. */
  look(): void {
    if (this.#isBusy) return;
    const replica = [...this.#components.engine.durable.replicas.values()].find((one) => this.#mayGo(one));
    if (replica === undefined) return;
    this.#isBusy = true;
    replica.isMuted = true;
    this.#removeIfSure(replica)
      .catch((error: unknown) => {
        // Without the current list, the next check tries again.
        if (error instanceof ReplyError) return;
        this.#options.platform.process.fatal('dataWrite', `group ${replica.group} could not be removed`, error);
      })
      .finally(() => {
        replica.isMuted = false;
        this.#isBusy = false;
      });
  }

  #mayGo(replica: Replica): boolean {
    const { group } = replica;
    const { members, memberText, snapshotInstaller, engine } = this.#components;
    if (this.#isClosed || snapshotInstaller.isReceiving(group)) return false;
    if (this.#isOutdated(replica)) return true;
    if (memberText.revision === 0 || !members.isStored) return false;
    const { list } = this.#options.topology;
    const isLeftOver = standingOf(list, group) === 'merged' && !this.#events.mergeIn.absorbs(group);
    // The list names neither the metadata group, nor one that has just been split off.
    if ((holdersOf(list, group).length === 0 && !isLeftOver) || this.#isHolder(group)) return false;
    // An entry may still split off a group that stays here.
    if (replica.appliedIndex < replica.commitIndex && !replica.isQuarantined) return false;
    // A damaged replica makes no checkpoint, and this group may come from it.
    const mayBeParent = (other: Replica): boolean => other.group !== METADATA_GROUP && other.group < group;
    return ![...engine.durable.replicas.values()].some((other) => other.isQuarantined && mayBeParent(other));
  }

  /** No leader counts on such a replica, whatever the current list says. */
  #isOutdated(replica: Replica): boolean {
    const { core, group } = replica;
    return core.isAmnesiac && core.lastIndex === 0 && this.#isHolder(group) && !replica.isListed;
  }

  #isHolder(group: GroupId): boolean {
    const { list, self } = this.#options.topology;
    return holdersOf(list, group).includes(self.id);
  }

  async #removeIfSure(replica: Replica): Promise<void> {
    if (!this.#isOutdated(replica)) await this.#components.memberText.refresh();
    if (!this.#mayGo(replica)) return;
    this.#removing = this.#remove(replica);
    await this.#removing;
  }

  async #remove(replica: Replica): Promise<void> {
    const { engine } = this.#components;
    // After a power cut no split must be applied again: it would begin this group again, without its records.
    await engine.checkpointAll();
    if (!this.#mayGo(replica)) return;
    const slots = { ...replica.slots };
    this.slots = slots;
    this.#events.missedSplits.forget();
    await engine.remove(replica);
    const removal: Removal = { groups: [...new Set([replica.group, ...this.#events.abandonWithin(slots)])], slots };
    await this.#options.platform.disk.writeFileAtomically(this.#path, Buffer.from(JSON.stringify(removal)));
    await this.#erase(removal);
    this.slots = null;
    if (this.#isClosed) return;
    this.#events.openNew();
    this.#components.alarm.at(0);
  }

  async #erase({ groups, slots }: Removal): Promise<void> {
    const { raftLog, data, platform, dataDirectory, log } = this.#options;
    const { engine, quarantine } = this.#components;
    for (const group of groups) {
      raftLog.stageRemoval(group);
      const answers = carriedAnswersKey(group);
      await data.removeGroup(group, [partitionRange(slots), { start: answers, end: afterRecord(answers) }]);
      await new SnapshotStage(platform.disk, dataDirectory, group).clear();
      await quarantine.forget(group);
      engine.durable.history.forget(group);
    }
    await engine.whenFlushed();
    await platform.disk.remove(this.#path);
    await platform.disk.syncDirectory(dataDirectory);
    for (const group of groups)
      log.info(`removed a replica ${this.#isHolder(group) ? 'to reopen it' : 'that has moved away'}`, { group });
  }

  /** Resolves when no removal uses the stores. The engine must still run. */
  close(): Promise<void> {
    this.#isClosed = true;
    return this.#removing;
  }
}
