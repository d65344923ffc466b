/**
 * Merges in the list of members (rebalancing/merges.ts). Each attempt reserves the number of its new group, and no
 * number is used again. A number without replicas is that of a partition that was merged, or of an attempt.
 *
 * The list keeps each number, split and merge: a node that was down uses them to find out what became of its replicas.
 * So merges stop at NUMBERS_MAX. Splits remain possible, and without merges PARTITIONS_MAX bounds them.
 */
import type { GroupId } from '../../base/ids.ts';
import { areSameNodes, type ListedMerge, type MemberList } from '../topology.ts';
import { isMoving, wantedOf, withReplicas } from './placement.ts';

/** A list with this many numbers takes about 400 KB, and each change rewrites all of it. */
export const NUMBERS_MAX = 10_000;

/** False if no further attempt to merge may take a number. */
export function hasNumbersToMerge({ replicas }: MemberList): boolean {
  return replicas.length < NUMBERS_MAX;
}

/**
 * planned: the current attempt to merge will create this group. abandoned: an earlier attempt would have created it.
 * merged: another group has its slots. unlisted: the metadata group, or one that is newer than the list.
 */
export type Standing = 'partition' | 'planned' | 'abandoned' | 'merged' | 'unlisted';

export function standingOf(list: MemberList, group: GroupId): Standing {
  const wanted = list.replicas[group - 1];
  if (wanted === undefined) return 'unlisted';
  if (wanted.length > 0) return 'partition';
  if (list.merging?.to === group) return 'planned';
  return mergeOf(list, group) === undefined ? 'abandoned' : 'merged';
}

/** The merge that has ended a partition. */
export function mergeOf({ merges = [] }: MemberList, group: GroupId): ListedMerge | undefined {
  return merges.find(({ left, right }) => left === group || right === group);
}

/** The group that answers for a partition after all merges: the partition itself, unless it was merged. */
export function successorOf({ merges = [] }: MemberList, group: GroupId): GroupId {
  return merges.reduce((last, { left, right, to }) => (left === last || right === last ? to : last), group);
}

/** The list that wants two partitions merged, on the nodes of `staying`, which is one of them. */
export function withMerging(list: MemberList, pair: Omit<ListedMerge, 'to'>, staying: GroupId): MemberList {
  const moving = staying === pair.left ? pair.right : pair.left;
  return withAttempt(withReplicas(list, list.replicas.with(moving - 1, wantedOf(list, staying))), pair, 1);
}

/** The list in which the current attempt is abandoned, and replaced by a new one if a number is left. */
export function withNextAttempt(list: MemberList): MemberList {
  const { merging } = list;
  if (merging === undefined || !hasNumbersToMerge(list)) return withoutMerging(list);
  return withAttempt(list, merging, merging.attempt + 1);
}

function withAttempt(list: MemberList, { left, right }: Omit<ListedMerge, 'to'>, attempt: number): MemberList {
  const replicas = [...list.replicas, []];
  const merging = { left, right, to: replicas.length, attempt };
  return { ...list, replicas, merging, reservedCount: (list.reservedCount ?? 0) + 1 };
}

export function withoutMerging(list: MemberList): MemberList {
  return { ...list, merging: undefined };
}

/** True if both partitions should be on the same nodes. */
export function areWantedTogether(list: MemberList, { left, right }: ListedMerge): boolean {
  return areSameNodes(wantedOf(list, left), wantedOf(list, right));
}

/** True if they are there, too. */
export function areTogether(list: MemberList, merge: ListedMerge): boolean {
  return areWantedTogether(list, merge) && !isMoving(list, merge.left) && !isMoving(list, merge.right);
}

/** The list in which the merge that was wanted has happened. */
export function withMerge(list: MemberList): MemberList {
  if (list.merging === undefined) return list;
  const { left, right, to } = list.merging;
  const isPart = (id: GroupId): boolean => id === left || id === right;
  const replicas = list.replicas.map((ids, i) => (isPart(i + 1) ? [] : ids)).with(to - 1, wantedOf(list, left));
  const factors = Object.entries(list.factors ?? {}).map(
    ([id, factor]) => [isPart(Number(id)) ? to : id, factor] as const,
  );
  return {
    ...withoutMerging(list),
    replicas,
    merges: [...(list.merges ?? []), { left, right, to }],
    factors: Object.fromEntries(factors),
    pinned: [...new Set(list.pinned?.map((id) => (isPart(id) ? to : id)))],
  };
}
