/**
 * Brings each replica in the copy of a survivor's store to the end of its log.
 *
 * Entries are applied whether they are known to be committed or not: a follower learns of a commit after the client, so
 * an acknowledged write may be only in this tail. Entries hold finished records, so applying one twice does no harm.
 * Replay therefore always starts at the checkpoint, as after a crash of the machine (cluster/node/open-replica.ts).
 *
 * Groups are replayed in the order of their numbers. A group that a split or a merge creates has a higher number than
 * the groups that had its slots, so its changes come last.
 */
import { KahunaError } from '../base/errors.ts';
import { FORGOTTEN, type GroupId, type LogIndex, METADATA_GROUP, type NodeId, type Term } from '../base/ids.ts';
import { standingOf } from '../cluster/metadata/merge-list.ts';
import { SnapshotStage, type StagedSnapshot } from '../cluster/snapshots/snapshot-stage.ts';
import { decodeEntry } from '../partition/records/entry-format.ts';
import {
  afterEntry,
  decodePartitionState,
  emptyPartitionState,
  type PartitionState,
} from '../partition/records/partition-state.ts';
import { partitionRange } from '../partition/records/ranges.ts';
import { hasSlot, type SlotSpan } from '../partition/records/slot-spans.ts';
import { afterSplit, SPLIT_OFF_AT, splitOff } from '../partition/records/splits.ts';
import { decodeMessage } from '../raft/codec.ts';
import { ENTRY_TYPES } from '../raft/types.ts';
import { type KeyValueStore, writeBatch } from '../storage/data/key-value-store.ts';
import { METADATA_SLOT, slotOfRecord } from '../storage/data/keys.ts';
import type { RecordChange } from '../storage/data/types.ts';
import type { LogCheckpoint, LogEntry, RecoveredGroup } from '../storage/log/types.ts';
import { LoggedOutcomes } from './outcomes.ts';
import type { Logs, Survivor } from './survivor.ts';

const BATCH_BYTES = 1024 * 1024;
const NO_MEMBERS = { voters: [], votersOutgoing: [], learners: [], learnersNext: [] };
const METADATA_SLOTS: SlotSpan = { first: METADATA_SLOT, last: METADATA_SLOT };

/** A replica at the end of its log. */
export interface Replayed {
  readonly survivor: Survivor;
  readonly group: GroupId;
  readonly slots: SlotSpan;
  readonly state: PartitionState;
  /**
   * The end of the log. If the log has split these slots off and the new group has no log here, it is that of the
   * parent.
   */
  readonly last: { readonly group: GroupId; readonly term: Term; readonly index: LogIndex };
  /** Entries with changes that the node did not know to be committed. */
  readonly uncommittedCount: number;
  /** Null if they are not known for certain, or are being changed. */
  readonly voters: readonly NodeId[] | null;
  /**
   * The node has lost an earlier directory, and may have acknowledged entries that it does not have (raft/amnesia.ts).
   */
  readonly isAmnesiac: boolean;
  readonly isQuarantined: boolean;
  readonly outcomes: LoggedOutcomes;
}

export interface Unusable {
  readonly directory: string;
  readonly group: GroupId;
  readonly reason: string;
}

/** The state that the store is certain to have, and the entries that belong to the same history. */
interface Start extends LogCheckpoint {
  readonly entries: readonly LogEntry[];
}

export class Replay {
  readonly replicas: Replayed[] = [];
  readonly unusable: Unusable[] = [];
  readonly #survivor: Survivor;
  readonly #firstSpan: (group: GroupId) => SlotSpan | undefined;
  /** Groups whose first records the replay of a split has put in place. */
  readonly #splitOff = new Set<GroupId>();

  constructor(survivor: Survivor, firstSpan: (group: GroupId) => SlotSpan | undefined) {
    this.#survivor = survivor;
    this.#firstSpan = firstSpan;
  }

  async run(logs: Logs): Promise<void> {
    const { name: directory, members, removed, data } = this.#survivor;
    for (const [group, { index }] of data.recovered)
      if (index > 0 && !logs.has(group) && this.#isPartition(group))
        this.unusable.push({ directory, group, reason: 'its log is gone' });
    for (const [group, log] of [...logs].sort(([a], [b]) => a - b)) {
      // A merge prepares the log of its group before it is decided, and may be abandoned.
      if (members !== null && ['planned', 'abandoned'].includes(standingOf(members, group))) continue;
      const start = removed.has(group) ? 'it was being deleted' : await this.#startOf(group, log);
      if (typeof start === 'string') this.unusable.push({ directory, group, reason: start });
      else if (start.index > 0 || start.entries.length > 0) await this.#replay(group, { log, start, logs });
    }
  }

  #isPartition(group: GroupId): boolean {
    const { members } = this.#survivor;
    return members === null || ['partition', 'unlisted'].includes(standingOf(members, group));
  }

  /** Returns the reason if the replica cannot be used. */
  async #startOf(group: GroupId, log: RecoveredGroup): Promise<Start | string> {
    const { checkpoint, compacted, entries } = log;
    const inData = this.#survivor.data.recovered.get(group);
    const isBegun = inData === undefined && this.#splitOff.has(group) && checkpoint.index === SPLIT_OFF_AT.index;
    const isLost = !isBegun && (inData?.index ?? 0) < Math.max(checkpoint.index, compacted.index);
    const staged = await this.#staged(group);
    const at = staged === undefined ? null : decodeMessage(staged.header.message).snapshot;
    if (staged !== undefined && at !== null && (isLost || at.index >= checkpoint.index)) {
      const { state } = staged.header;
      await install(this.#survivor.store, this.#slotsOf(group, decodePartitionState(state)), staged);
      const own = at.index === compacted.index ? compacted : entries[at.index - compacted.index - 1];
      return { index: at.index, term: at.term, state, entries: own?.term === at.term ? entries : [] };
    }
    if (isLost) return inData?.index === 0 ? 'a snapshot was being installed' : 'its store lacks data that was synced';
    if (inData !== undefined && inData.index > (entries.at(-1)?.index ?? compacted.index))
      return inData.index === inData.installedIndex ? { ...inData, entries: [] } : 'its log ends before its store';
    return { ...checkpoint, entries };
  }

  /** A snapshot that had arrived completely is a committed state, whether the node had begun to install it or not. */
  async #staged(group: GroupId): Promise<StagedSnapshot | undefined> {
    const { disk, directory, name } = this.#survivor;
    try {
      return await new SnapshotStage(disk, directory, group).open();
    } catch (error) {
      if (!(error instanceof KahunaError) || error.code !== 'SNAPSHOT_DAMAGED') throw error;
      this.unusable.push({ directory: name, group, reason: 'a snapshot that it had received is damaged' });
      return undefined;
    }
  }

  #slotsOf(group: GroupId, state: PartitionState): SlotSpan {
    const slots = group === METADATA_GROUP ? METADATA_SLOTS : (state.slots ?? this.#firstSpan(group));
    if (slots === undefined) throw new Error(`the slots of partition ${group} are not known`);
    return slots;
  }

  async #replay(
    group: GroupId,
    { log, start, logs }: { readonly log: RecoveredGroup; readonly start: Start; readonly logs: Logs },
  ): Promise<void> {
    const survivor = this.#survivor;
    const writer = new RecordBatches(survivor.store);
    const outcomes = new LoggedOutcomes(group);
    const passed = slotsPastSplits(group, logs);
    const unbegun: Pick<Replayed, 'group' | 'state'>[] = [];
    let state = start.index === 0 ? emptyPartitionState(NO_MEMBERS) : decodePartitionState(start.state);
    let uncommittedCount = 0;
    for (const { index, type, data } of start.entries) {
      if (type !== ENTRY_TYPES.normal || data.length === 0) continue;
      const entry = decodeEntry(data);
      outcomes.read(entry);
      if (index <= start.index) continue;
      if (index > log.hardState.commit && index > (survivor.data.recovered.get(group)?.index ?? 0)) uncommittedCount++;
      await writer.add(entry.records.filter(({ key }) => !passed.some((span) => hasSlot(span, slotOfRecord(key)))));
      state = afterEntry(state, data, entry);
      const { split } = entry;
      if (split === null) continue;
      if (logs.has(split.group)) this.#splitOff.add(split.group);
      else unbegun.push({ group: split.group, state: splitOff(state, split) });
      state = afterSplit(state, split);
    }
    await writer.flush();
    const { term, index } = start.entries.findLast((entry) => entry.index > start.index) ?? start;
    const common = {
      survivor,
      last: { group, term, index },
      uncommittedCount,
      isAmnesiac: log.hardState.vote === FORGOTTEN,
      isQuarantined: survivor.quarantined.has(group),
    };
    const voters = this.#votersOf(group, start);
    this.replicas.push({ ...common, group, slots: this.#slotsOf(group, state), state, voters, outcomes });
    for (const child of unbegun) {
      const slots = this.#slotsOf(child.group, child.state);
      this.replicas.push({ ...common, ...child, slots, voters: null, outcomes: new LoggedOutcomes(child.group) });
    }
  }

  #votersOf(group: GroupId, start: Start): Replayed['voters'] {
    const inData = this.#survivor.data.recovered.get(group);
    const known = inData !== undefined && inData.index > start.index ? inData : start;
    const isChanged = start.entries.some(({ type, index }) => type === ENTRY_TYPES.confChange && index > known.index);
    if (isChanged || known.index === 0) return null;
    const { voters, votersOutgoing } = decodePartitionState(known.state).confState;
    return votersOutgoing.length === 0 ? voters : null;
  }
}

/**
 * Slots of later groups that have a checkpoint of their own. Their logs would not repair what an earlier group
 * overwrites.
 */
function slotsPastSplits(group: GroupId, logs: Logs): readonly SlotSpan[] {
  return [...logs].flatMap(([other, { checkpoint }]) =>
    other > group && checkpoint.index > SPLIT_OFF_AT.index ? (decodePartitionState(checkpoint.state).slots ?? []) : [],
  );
}

async function install(store: KeyValueStore, slots: SlotSpan, staged: StagedSnapshot): Promise<void> {
  await store.clear(partitionRange(slots));
  const writer = new RecordBatches(store);
  for (let part = 0; part < staged.end.chunkCount; part++) await writer.add(await staged.read(part));
  await writer.flush();
}

/** Writes only the newest version of each record: a recovery reads no others. */
class RecordBatches {
  readonly #store: KeyValueStore;
  #changes: Pick<RecordChange, 'key' | 'sealed'>[] = [];
  #bytes = 0;

  constructor(store: KeyValueStore) {
    this.#store = store;
  }

  async add(changes: readonly Pick<RecordChange, 'key' | 'sealed'>[]): Promise<void> {
    for (const change of changes) {
      this.#changes.push(change);
      this.#bytes += change.key.length + (change.sealed?.length ?? 0);
      if (this.#bytes >= BATCH_BYTES) await this.flush();
    }
  }

  async flush(): Promise<void> {
    if (this.#changes.length === 0) return;
    const batch = this.#store.batch();
    for (const { key, sealed } of this.#changes) {
      if (sealed === null) batch.delete(key);
      else batch.put(key, sealed);
    }
    this.#changes = [];
    this.#bytes = 0;
    await writeBatch(batch);
  }
}
