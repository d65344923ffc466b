/** Checks a request to merge two partitions, and writes it into the list of members. merges.ts carries it out. */
import type { GroupId } from '../../base/ids.ts';
import type { Clock } from '../../base/platform.ts';
import { type MergeFacts, obstacleTo } from '../../partition/replica/freezing.ts';
import type { Members } from '../members/members.ts';
import { hasNumbersToMerge, NUMBERS_MAX, withMerging } from '../metadata/merge-list.ts';
import { areHoldersUp, factorOf, isMoving, type IsUp } from '../metadata/placement.ts';
import type { ListedMerge, LiveTopology } from '../topology.ts';
import { postpone, refuse } from './refusals.ts';

export interface MergeRequestHost {
  readonly clock: Clock;
  readonly topology: LiveTopology;
  readonly members: Pick<Members, 'change'>;
  readonly isUp: IsUp;
  /** Asks the leader. Rejects with ReplyError. */
  readonly factsOf: (group: GroupId) => Promise<MergeFacts>;
}

/** Resolves when the merge is decided. `other` moves to the nodes of `staying`. Rejects with ReplyError. */
export async function requestMerge(
  host: MergeRequestHost,
  [staying, other]: readonly [GroupId, GroupId],
): Promise<void> {
  const { clock, topology, members, isUp, factsOf } = host;
  if (!areHoldersUp(topology.list, [staying, other], isUp)) postpone('a member is away');
  mustBePair(topology, [staying, other]);
  const askedMs = clock.monotonicMs();
  const facts = await Promise.all([factsOf(staying), factsOf(other)]);
  const obstacle = obstacleTo(...facts, clock.monotonicMs() - askedMs);
  if (obstacle !== null) refuse(`partitions ${staying} and ${other} cannot be merged: ${obstacle}`);
  await members.change((list) => withMerging(list, mustBePair(topology, [staying, other]), staying));
}

/** The two partitions in the order of their slots, if the list allows merging them now. */
function mustBePair({ partitions, list }: LiveTopology, ids: readonly [GroupId, GroupId]): Omit<ListedMerge, 'to'> {
  const missing = ids.find((one) => !partitions.some(({ id }) => id === one));
  if (missing !== undefined) refuse(`there is no partition ${missing}`);
  const [left, right] = partitions.filter(({ id }) => ids.includes(id));
  if (left === undefined || right === undefined) refuse('a partition cannot be merged with itself');
  const named = `partitions ${left.id} and ${right.id}`;
  if (left.lastSlot + 1 !== right.firstSlot)
    refuse(`${named} are no neighbours: slots ${left.lastSlot + 1} to ${right.firstSlot - 1} lie between them`);
  if (factorOf(list, left.id) !== factorOf(list, right.id))
    refuse(`${named} have different replication factors; set the same with KAHUNA.CLUSTER REPLICATION`);
  if (!hasNumbersToMerge(list)) refuse(`no merge is possible after ${NUMBERS_MAX} numbers of partitions were used`);
  const { merging, splitting } = list;
  if (merging !== undefined) postpone(`partitions ${merging.left} and ${merging.right} are being merged`);
  if (splitting !== undefined) postpone(`partition ${splitting.from} is being split`);
  const moving = ids.find((id) => isMoving(list, id));
  if (moving !== undefined) postpone(`partition ${moving} is moving`);
  return { left: left.id, right: right.id };
}
