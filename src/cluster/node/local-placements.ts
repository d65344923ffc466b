/**
 * The groups that have a replica on this node, according to the list of members and the disk. After a split the two may
 * differ for a while: the list learns of it when the entry was applied somewhere, and a node that was down applies it
 * later. A partition that was merged keeps its placement for as long as its log is here.
 */
import { type GroupId, METADATA_GROUP, type NodeId } from '../../base/ids.ts';
import { decodePartitionState } from '../../partition/records/partition-state.ts';
import type { SlotSpan } from '../../partition/records/slot-spans.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import type { DataStore } from '../../storage/data/types.ts';
import type { RecoveredGroup } from '../../storage/log/types.ts';
import { standingOf } from '../metadata/merge-list.ts';
import { holdersOf } from '../metadata/placement.ts';
import { type LiveTopology, type MemberList, spansOf } from '../topology.ts';

export interface LocalPlacement {
  readonly id: GroupId;
  /** The slots that the group has now, as far as is known. */
  readonly slots: SlotSpan;
  /** Other nodes have replicas. */
  readonly hasOthers: boolean;
}

export interface LocalPlacementsHost {
  readonly node: NodeId;
  readonly topology: LiveTopology;
  readonly data: Pick<DataStore, 'recovered'>;
  /** Groups whose log was on the disk, and those that have begun since. */
  readonly logs: ReadonlyMap<GroupId, RecoveredGroup>;
}

/** Older groups first: a new group comes after the partitions that had its slots. */
export function localPlacements({ node, topology, data, logs }: LocalPlacementsHost): readonly LocalPlacement[] {
  const placements = new Map<GroupId, LocalPlacement>();
  for (const { id, firstSlot, lastSlot } of [topology.metadata, ...topology.partitions]) {
    const holders = id === METADATA_GROUP ? topology.nodes.map((one) => one.id) : holdersOf(topology.list, id);
    if (!holders.includes(node) && !logs.has(id)) continue;
    placements.set(id, {
      id,
      slots: { first: firstSlot, last: lastSlot },
      hasOthers: holders.some((one) => one !== node),
    });
  }
  for (const [id, { checkpoint }] of logs) {
    const standing = standingOf(topology.list, id);
    if (standing === 'planned' || standing === 'abandoned') continue;
    const last = standing === 'merged' ? spansOf(topology.list)[id - 1] : undefined;
    if (last !== undefined) placements.set(id, { id, slots: last, hasOthers: true });
    const inData = data.recovered.get(id)?.state ?? NOTHING;
    const stored = inData.length > 0 ? inData : checkpoint.state;
    const state = stored.length === 0 ? null : decodePartitionState(stored);
    if (state === null || state.slots === null || id === METADATA_GROUP) continue;
    const hasOthers = state.confState.voters.length > 1;
    placements.set(id, { id, slots: state.slots, hasOthers: placements.get(id)?.hasOthers ?? hasOthers });
  }
  return [...placements.values()].sort((a, b) => a.id - b.id);
}

/** True from the entry that freezes a partition for a merge, until the list says that the attempt was abandoned. */
export function isFrozen({ appliedState: { frozen } }: Replica, list: MemberList): boolean {
  return frozen !== null && standingOf(list, frozen.into) !== 'abandoned';
}

const NOTHING = new Uint8Array(0);
