/**
 * Creates the group that results from a merge (rebalancing/merges.ts), on each node that has both partitions.
 *
 * When both replicas here are frozen, the node *prepares*: it stores the first state of the new group with the answers
 * of both, makes a checkpoint, and then writes the new log. So that log proves that the records are here, durably, and
 * that no entry will be applied to them again. Frozen replicas take no snapshots, so the records stay as they are.
 *
 * When the stored list says that the merge has happened, the node *absorbs*: it closes the two replicas, drops their
 * logs without their records, and opens the new one. Startup does the same with what it finds on the disk. If the
 * attempt was abandoned, the new log is deleted.
 *
 * A node without the new log deletes the two replicas with their records (replica-removal.ts), and gets a copy if it
 * needs one. It may have lost its disk, so it begins without a vote. It cannot prepare a second time, because it first
 * reads the current list.
 */
import type { GroupId } from '../../base/ids.ts';
import { carriedAnswersKey, carriedAnswersRecord } from '../../partition/records/carried-answers.ts';
import { type Merged, MERGED_AT_INDEX, merged } from '../../partition/records/merges.ts';
import { encodePartitionState } from '../../partition/records/partition-state.ts';
import type { SlotSpan } from '../../partition/records/slot-spans.ts';
import { afterRecord } from '../../storage/data/keys.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { logBeginningAt, type RecoveredGroup } from '../../storage/log/types.ts';
import { mergeOf, standingOf } from '../metadata/merge-list.ts';
import { MERGE_STAGES, type MergeStage } from '../rebalancing/merge-stages.ts';
import type { Merges } from '../rebalancing/merges.ts';
import { SnapshotStage } from '../snapshots/snapshot-stage.ts';
import type { ListedMerge } from '../topology.ts';
import { answersToHandOn, type InheritedState } from './inherited-state.ts';
import type { ClusterNodeOptions, ReplicaComponents } from './node-options.ts';

export interface MergeInEvents {
  readonly merges: Pick<Merges, 'look' | 'opened'>;
  /** Opens the replica of a new group. */
  open(group: GroupId, beginning: InheritedState): void;
}

type Pair = readonly [Replica, Replica];

export class MergeIn {
  /** The slots that are being handed from the two replicas to the new one; null if there are none. */
  slots: SlotSpan | null = null;
  readonly #options: ClusterNodeOptions;
  readonly #components: ReplicaComponents;
  readonly #events: MergeInEvents;
  /** New groups of which something is on the disk, and that are not open; each with its log once it is prepared. */
  readonly #begun = new Map<GroupId, RecoveredGroup | null>();
  /** The attempt for which LevelDB was synced in advance, so that little is left to sync while requests wait. */
  #syncedFor: GroupId = 0;
  /** The last attempt for which answers were stored since the start. */
  #handed: (Pick<InheritedState, 'generations'> & { readonly group: GroupId }) | null = null;
  #working: Promise<void> | null = null;
  #isClosed = false;

  constructor(options: ClusterNodeOptions, components: ReplicaComponents, events: MergeInEvents) {
    this.#options = options;
    this.#components = components;
    this.#events = events;
  }

  /** At start, before any replica is opened. */
  async resume(): Promise<void> {
    const { raftLog, data, topology } = this.#options;
    const { list } = topology;
    const logs = new Map(raftLog.recovered);
    for (const group of new Set([...logs.keys(), ...data.recovered.keys()])) {
      const standing = standingOf(list, group);
      const to = mergeOf(list, group)?.to;
      if (standing === 'planned') this.#begun.set(group, logs.get(group) ?? null);
      else if (to !== undefined && logs.get(to)?.checkpoint.index === MERGED_AT_INDEX) {
        await this.#passDamage(group, { to, reason: this.#components.quarantine.reasonOf(group) });
        await this.#drop([group]);
      } else if (standing === 'abandoned' || (standing === 'merged' && !logs.has(group))) await this.#drop([group]);
    }
  }

  /** True if the records of this partition, which was merged, become those of the new group here. */
  absorbs(group: GroupId): boolean {
    const to = mergeOf(this.#options.topology.list, group)?.to;
    return to !== undefined && this.#isPrepared(to);
  }

  #isPrepared(group: GroupId): boolean {
    return (this.#begun.get(group) ?? null) !== null;
  }

  /** This node's progress in the current attempt. */
  stageOf(merge: ListedMerge): MergeStage {
    if (this.#isPrepared(merge.to)) return MERGE_STAGES.prepared;
    return this.#syncedFor === merge.to && this.#fitPair(merge) !== null ? MERGE_STAGES.fit : MERGE_STAGES.unfit;
  }

  /** Begins the work that is due. */
  look(): void {
    if (this.#working !== null || this.#isClosed || !this.#components.members.isStored) return;
    const work = this.#nextWork();
    if (work === null) return;
    this.#working = work().then(
      () => {
        this.#working = null;
        if (this.#isClosed) return;
        this.look();
        this.#events.merges.look();
      },
      (error: unknown) => this.#options.platform.process.fatal('dataWrite', 'partitions could not be merged', error),
    );
  }

  #nextWork(): (() => Promise<void>) | null {
    const { list } = this.#options.topology;
    for (const [group, log] of this.#begun) {
      if (standingOf(list, group) === 'abandoned') return () => this.#drop([group]);
      const merge = list.merges?.find(({ to }) => to === group);
      if (merge !== undefined && log !== null) return () => this.#absorb(merge, log);
    }
    const { merging } = list;
    const pair = merging === undefined || this.#isPrepared(merging.to) ? null : this.#fitPair(merging);
    if (merging === undefined || pair === null) return null;
    const [left, right] = pair;
    const first = merged([left.appliedState, right.appliedState], { into: merging.to, slots: spanOf(pair) });
    if (first !== null) return () => this.#prepare(pair, merging.to, first);
    return this.#syncedFor === merging.to ? null : () => this.#syncAhead(merging.to);
  }

  /** The two replicas, if this node could prepare as soon as they are frozen. */
  #fitPair(merge: ListedMerge): Pair | null {
    const { engine, snapshotInstaller, memberText } = this.#components;
    const [left, right] = [engine.replicas.get(merge.left), engine.replicas.get(merge.right)];
    if (left === undefined || right === undefined || !memberText.isCurrent) return null;
    // A damaged replica makes no checkpoint, and one of the two may have been split off from it.
    if ([...engine.durable.replicas.values()].some(({ isQuarantined }) => isQuarantined)) return null;
    const isFit = ({ group, core, isMuted }: Replica): boolean =>
      core.isVoter && !core.isAmnesiac && !isMuted && !snapshotInstaller.isReceiving(group);
    const areExact = [left, right].every(({ group }) => this.#options.data.isExact(group));
    return isFit(left) && isFit(right) && areExact && left.slots.last + 1 === right.slots.first ? [left, right] : null;
  }

  async #syncAhead(group: GroupId): Promise<void> {
    await this.#options.data.sync();
    this.#syncedFor = group;
  }

  async #prepare(pair: Pair, group: GroupId, { term, state: first }: Merged): Promise<void> {
    const { raftLog, data } = this.#options;
    const { engine } = this.#components;
    const handed = answersToHandOn(pair.map((replica) => [replica, replica.appliedIndex]));
    if (handed === null) return;
    this.#handed = { group, generations: handed.generations };
    const checkpoint = { index: MERGED_AT_INDEX, term, state: encodePartitionState(first) };
    this.#begun.set(group, null);
    await engine.durable.history.holds(group, first.holds.floor);
    await new Promise<void>((resolve) => {
      data.apply(group, [carriedAnswersRecord(group, handed.answers, first.lastTimestamp)], checkpoint, resolve);
    });
    const applied = [...engine.durable.replicas.values()].map((replica) => ({ replica, index: replica.appliedIndex }));
    await engine.checkpointAll();
    // A replica may have turned out damaged meanwhile.
    if (applied.some(({ replica, index }) => replica.window.checkpointIndex < index)) return;
    const log = logBeginningAt(checkpoint);
    raftLog.stageReset(group, checkpoint);
    raftLog.stageHardState(group, log.hardState);
    await engine.whenFlushed();
    this.#begun.set(group, log);
  }

  async #absorb({ left, right, to }: ListedMerge, log: RecoveredGroup): Promise<void> {
    const { engine } = this.#components;
    const pair = [left, right].flatMap((group) => engine.replicas.get(group) ?? []);
    this.slots = spanOf(pair);
    await Promise.all(pair.map((replica) => engine.remove(replica)));
    const reason = pair.some(({ isQuarantined }) => isQuarantined) ? DAMAGED_PART : null;
    for (const group of [left, right]) await this.#passDamage(group, { to, reason });
    // The log keeps its order: no vote or entry of the new group is durable before this.
    for (const group of [left, right]) this.#options.raftLog.stageRemoval(group);
    this.#begun.delete(to);
    this.slots = null;
    const generations = this.#handed?.group === to ? this.#handed.generations : [];
    this.#events.open(to, { log, timesBefore: pair.map(({ time }) => time), generations });
    this.#events.merges.opened(to);
    await this.#drop([left, right]);
  }

  /** If a source partition is damaged, so is the merged group. Resolves when the marks on the disk record that. */
  #passDamage(group: GroupId, { to, reason }: { readonly to: GroupId; readonly reason: string | null }): Promise<void> {
    const { quarantine } = this.#components;
    if (reason !== null) quarantine.begin(to, reason);
    return quarantine.forget(group);
  }

  /** Deletes all that this node has of these groups, except the records in their slots. */
  async #drop(groups: readonly GroupId[]): Promise<void> {
    const { raftLog, data, platform, dataDirectory } = this.#options;
    for (const group of groups) {
      this.#begun.delete(group);
      raftLog.stageRemoval(group);
    }
    await this.#components.engine.whenFlushed();
    for (const group of groups) {
      const answers = carriedAnswersKey(group);
      await new SnapshotStage(platform.disk, dataDirectory, group).clear();
      await data.removeGroup(group, [{ start: answers, end: afterRecord(answers) }]);
      this.#components.engine.durable.history.forget(group);
    }
  }

  /** Resolves when no work uses the stores. The engine must still run. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#working;
  }
}

const DAMAGED_PART = 'a partition that was merged into it was damaged';

function spanOf(replicas: readonly Replica[]): SlotSpan {
  return {
    first: Math.min(...replicas.map(({ slots }) => slots.first)),
    last: Math.max(...replicas.map(({ slots }) => slots.last)),
  };
}
