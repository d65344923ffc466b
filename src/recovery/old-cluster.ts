/**
 * What the survivors reveal about the cluster that they come from: that it is one cluster, and how it divided the
 * slots.
 *
 * A cluster id follows from the names of the first members, so two clusters with equal settings have the same one.
 * Their logs tell them apart: within one cluster, entries with the same index and term are equal.
 *
 * Nodes store the list of members only after its first change. Until then the number of partitions is only in their
 * settings, and a survivor may lack the last partitions. The number is then found by elimination.
 */
import { crc32 } from '../base/checksum.ts';
import { KahunaError } from '../base/errors.ts';
import { type GroupId, METADATA_GROUP, type NodeId, SLOT_COUNT } from '../base/ids.ts';
import type { Timers } from '../base/platform.ts';
import { decodeMembers, PARTITIONS_MAX } from '../cluster/metadata/member-list.ts';
import { memberSpecs } from '../cluster/metadata/shared-text.ts';
import { firstMembers, type MemberList, spansOf } from '../cluster/topology.ts';
import { decodeEntry } from '../partition/records/entry-format.ts';
import { decodePartitionState } from '../partition/records/partition-state.ts';
import { hasSlot, type SlotSpan } from '../partition/records/slot-spans.ts';
import { ENTRY_TYPES } from '../raft/types.ts';
import { readEntries } from '../storage/data/key-value-store.ts';
import { slotOfRecord, slotRange } from '../storage/data/keys.ts';
import type { LogEntry } from '../storage/log/types.ts';
import { readSharedText } from './readers.ts';
import { Replay } from './replay.ts';
import type { Logs, Survivor } from './survivor.ts';

/**
 * Entries at each end of a log that are compared with the logs of others. If two logs overlap, an end of one lies in
 * both.
 */
const SAMPLE_ENTRIES = 64;

/** The summary that is kept of a survivor's logs while those of the others are read. */
export interface Outline {
  readonly survivor: Survivor;
  /** Null if the list has never changed. */
  readonly members: MemberList | null;
  readonly groups: ReadonlyMap<GroupId, GroupOutline>;
}

interface GroupOutline {
  readonly sample: readonly (Pick<LogEntry, 'index' | 'term'> & { readonly checksum: number })[];
  /** Slots of the records in the sample. */
  readonly slots: ReadonlySet<number>;
  /** 0 if it is not known. */
  readonly voterCount: number;
}

export async function outlineOf(survivor: Survivor, logs: Logs, timers: Timers): Promise<Outline> {
  const groups = new Map<GroupId, GroupOutline>();
  for (const [group, { entries, checkpoint }] of logs) {
    const ends = [...entries.slice(0, SAMPLE_ENTRIES), ...entries.slice(SAMPLE_ENTRIES).slice(-SAMPLE_ENTRIES)];
    const slots = new Set<number>();
    for (const { type, data } of ends) {
      if (type !== ENTRY_TYPES.normal || data.length === 0) continue;
      for (const { key } of decodeEntry(data).records) slots.add(slotOfRecord(key));
    }
    const state = [checkpoint.state, survivor.data.recovered.get(group)?.state].find((bytes) => bytes?.length);
    groups.set(group, {
      sample: ends.map(({ index, term, data }) => ({ index, term, checksum: crc32(data) })),
      slots,
      voterCount: state === undefined ? 0 : decodePartitionState(state).confState.voters.length,
    });
  }
  return { survivor, groups, members: survivor.members ?? (await loggedMembers(survivor, logs, timers)) };
}

/** A node writes its file only after the metadata group has changed the list, and may have stopped in between. */
async function loggedMembers(survivor: Survivor, logs: Logs, timers: Timers): Promise<MemberList | null> {
  const replay = new Replay(survivor, () => undefined);
  await replay.run(new Map([...logs].filter(([group]) => group === METADATA_GROUP)));
  const { text, revision } = readSharedText(replay.replicas[0] ?? null, memberSpecs, timers);
  return revision === 0 ? null : { ...decodeMembers(text), epoch: revision };
}

export function differentClusters(one: string, other: string, why: string): KahunaError {
  return new KahunaError('RECOVERY', `${one} and ${other} belong to different clusters: ${why}`);
}

export function mustShareHistory(survivor: Survivor, logs: Logs, other: Outline): void {
  for (const [group, { entries, compacted }] of logs) {
    for (const { index, term, checksum } of other.groups.get(group)?.sample ?? []) {
      const entry = entries[index - compacted.index - 1];
      if (entry?.term === term && crc32(entry.data) !== checksum)
        throw differentClusters(survivor.name, other.survivor.name, 'their logs contradict each other');
    }
  }
}

/**
 * The newest list that a survivor has stored, or else the first one. `partitions`: what the operator says, if anything.
 */
export async function membersOf(outlines: readonly Outline[], partitions: number | undefined): Promise<MemberList> {
  const stored = outlines.flatMap((outline) => outline.members ?? []);
  const [newest] = stored.sort((a, b) => (b.epoch ?? 0) - (a.epoch ?? 0));
  if (newest !== undefined) return newest;
  const all = outlines.flatMap(({ groups }) => [...groups]);
  const votersOf = (isMetadata: boolean): number =>
    Math.max(1, ...all.map(([id, { voterCount }]) => ((id === METADATA_GROUP) === isMetadata ? voterCount : 0)));
  const members = Array.from({ length: votersOf(true) }, (_, i) => ({ name: `${i}`, host: '', port: 0 }));
  const listOf = (count: number): MemberList =>
    firstMembers({ members, partitions: count, replicationFactor: votersOf(false) });
  if (partitions !== undefined) {
    if (await explainsRecords(listOf(partitions), outlines)) return listOf(partitions);
    throw new KahunaError('RECOVERY', `the directories do not fit a cluster of ${partitions} partitions`);
  }
  const fitting: MemberList[] = [];
  for (let count = Math.max(1, ...all.map(([id]) => id)); count <= PARTITIONS_MAX; count++) {
    const list = listOf(count);
    // With this many or more, a survivor would have a replica that it does not have.
    if (outlines.some(({ survivor, groups }) => isHolder(list, count, survivor.identity.nodeId) && !groups.has(count)))
      break;
    if (await explainsRecords(list, outlines)) fitting.push(list);
  }
  const [only] = fitting;
  if (only !== undefined && fitting.length === 1 && all.some(([, { voterCount }]) => voterCount > 0)) return only;
  throw new KahunaError(
    'RECOVERY',
    'the directories do not tell how many partitions the cluster had: give its setting "partitions" as --old-partitions',
  );
}

function isHolder({ replicas }: MemberList, group: GroupId, node: NodeId): boolean {
  return replicas[group - 1]?.includes(node) === true;
}

/** True if each log has records only of its own slots, and each store only of the partitions that have a log there. */
async function explainsRecords(list: MemberList, outlines: readonly Outline[]): Promise<boolean> {
  const spans = spansOf(list);
  for (const { survivor, groups } of outlines) {
    for (const [group, { slots }] of groups) {
      if (group === METADATA_GROUP) continue;
      const span = spans[group - 1];
      if (span === undefined || [...slots].some((slot) => slot < SLOT_COUNT && !hasSlot(span, slot))) return false;
    }
    for (const [i, span] of spans.entries())
      if (span !== undefined && !groups.has(i + 1) && (await hasRecords(survivor, span))) return false;
  }
  return true;
}

async function hasRecords({ store }: Survivor, { first, last }: SlotSpan): Promise<boolean> {
  return (await readEntries(store, { ...slotRange(first, last), keysOnly: true }, 1)).length > 0;
}
