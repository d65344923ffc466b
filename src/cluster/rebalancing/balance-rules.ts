/**
 * The rules of the balancer, as a pure function from the list of members and the measurements to the next step. The
 * first rule that finds a step wins: repair, zones, splits, merges, data, leaders.
 *
 * Why it converges: a replica or a leadership of weight w goes to another node only if that one carries over 1.5 w
 * less. So each step lowers the sum of the squares of what the nodes carry, and the measurements must change by more
 * than w before the step back is due. No rule worsens a measure that an earlier rule optimizes.
 */
import type { GroupId, NodeId, Slot } from '../../base/ids.ts';
import { PARTITIONS_MAX, withLeader } from '../metadata/member-list.ts';
import {
  activeNodes,
  areHoldersUp,
  isMoving,
  type IsUp,
  type Move,
  nameOf,
  neighboursOf,
  partitionsOf,
  wantedOf,
  withMove,
  withReplicas,
} from '../metadata/placement.ts';
import { isMajority, type MemberList } from '../topology.ts';
import type { Load } from './load-metrics.ts';
import { firstByRank, type ZoneRank } from '../leader-zones.ts';
import { mustExist } from '../../base/assert.ts';

const MB = 1024 * 1024;
/**
 * The weight of an empty replica in bytes, and of an idle leadership in requests per second: small ones are spread by
 * their number.
 */
const REPLICA_BYTES = 64 * MB;
const LEADER_REQUESTS = 1_000;
/**
 * Two nodes are uneven if they differ by this multiple of the weight that would move, plus this fraction of what the
 * fuller one has.
 */
const GAP_WEIGHTS = 1.5;
const GAP_SHARE = 0.1;
/** With more partitions for each node, another one does not spread requests better. */
const BUSY_PARTITIONS_PER_NODE = 4;

export interface Situation {
  readonly list: MemberList;
  readonly isUp: IsUp;
  readonly rankOf: ZoneRank;
  /** The node has been down for longer than the grace period. */
  readonly isLost: (node: NodeId) => boolean;
  readonly loads: ReadonlyMap<GroupId, Load>;
  /** The partition was moved a short while ago. */
  readonly isResting: (partition: GroupId) => boolean;
  /** The partition has been reported as too busy for several consecutive rounds. */
  readonly isLongBusy: (partition: GroupId) => boolean;
  /** Two neighbours that have long been small and cold (cold-pairs.ts), the larger one first. */
  readonly coldPair?: readonly [GroupId, GroupId] | undefined;
}

export type BalanceStep = { readonly reason: string } & (
  | ({ readonly kind: 'move' | 'transfer' } & Move)
  | { readonly kind: 'split'; readonly partition: GroupId; readonly at: Slot }
  | { readonly kind: 'merge'; readonly partition: GroupId; readonly other: GroupId }
);

/** The step that gives a replica of a lost node to another one; null if there is none. */
export function nextRepair(situation: Situation): BalanceStep | null {
  const { list, isUp, isLost } = situation;
  for (const partition of partitionsOf(list)) {
    const wanted = wantedOf(list, partition);
    const from = wanted.find(isLost);
    // Without a majority the group cannot change its members. One that moves may have its majority among the old
    // replicas.
    if (from === undefined || (!isMoving(list, partition) && !isMajority(wanted, isUp))) continue;
    const to = bestPlacement(situation, { partition, from });
    if (to !== undefined)
      return {
        kind: 'move',
        partition,
        from,
        to,
        reason: `${nameOf(list, from)} is away for longer than repair-after`,
      };
  }
  return null;
}

/** The step that makes the cluster more even; null if there is none. */
export function nextImprovement(situation: Situation): BalanceStep | null {
  return (
    spreadZones(situation) ??
    nextSplitBySize(situation) ??
    splitByLoad(situation) ??
    mergeTwo(situation) ??
    spreadData(situation) ??
    spreadLeaders(situation)
  );
}

/** The list after a move or a transfer. */
export function withStep(list: MemberList, step: Exclude<BalanceStep, { kind: 'split' | 'merge' }>): MemberList {
  return step.kind === 'move' ? withMove(list, step) : withLeader(list, step.partition, step.to);
}

/** In the syntax of KAHUNA.CLUSTER. */
export function actionOf(list: MemberList, step: BalanceStep): string {
  if (step.kind === 'split') return `SPLIT ${step.partition} ${step.at}`;
  if (step.kind === 'merge') return `MERGE ${step.partition} ${step.other}`;
  if (step.kind === 'transfer') return `TRANSFER ${step.partition} ${nameOf(list, step.to)}`;
  return `MOVE ${step.partition} FROM ${nameOf(list, step.from)} TO ${nameOf(list, step.to)}`;
}

/** The list after all steps of `spreadZones`. */
export function withSpreadZones(situation: Situation): MemberList {
  let { list } = situation;
  for (const partition of movable(situation)) {
    const next = (): BalanceStep | null => spreadZones({ ...situation, list }, [partition]);
    for (let step = next(); step?.kind === 'move'; step = next()) {
      const wanted = wantedOf(list, partition);
      list = { ...list, replicas: list.replicas.with(partition - 1, wanted.with(wanted.indexOf(step.from), step.to)) };
    }
  }
  return withReplicas(situation.list, list.replicas);
}

/** The step that spreads a partition over more zones, or brings it into a preferred one; null if there is none. */
function spreadZones(situation: Situation, partitions = movable(situation)): BalanceStep | null {
  const { list, rankOf } = situation;
  const bestRank = Math.min(...activeNodes(list).map(rankOf));
  for (const partition of partitions) {
    const wanted = wantedOf(list, partition);
    const lacksBestZone = wanted.every((id) => rankOf(id) > bestRank);
    // The replica that leads comes last.
    for (const from of wanted.toSorted((a, b) => rankOf(a) - rankOf(b)).reverse()) {
      const isCrowded = neighboursOf(list, from, wanted) > 0;
      const isBetter = (to: NodeId): boolean => zoneCost(situation, { partition, from, to }) < 0;
      if (!(isCrowded || lacksBestZone) || !freeNodes(situation, partition).some(isBetter)) continue;
      const to = mustExist(bestPlacement(situation, { partition, from }), 'a better node is free');
      const reason = isCrowded
        ? `${nameOf(list, from)} shares its zone with another replica`
        : `leader-zones prefers the zone of ${nameOf(list, to)}`;
      return { kind: 'move', partition, from, to, reason };
    }
  }
  return null;
}

/** The partitions that can be split now, the largest first. */
function splittable({ list, loads, isUp }: Situation): readonly (readonly [GroupId, Load])[] {
  if (partitionsOf(list).length >= PARTITIONS_MAX || list.splitting !== undefined || list.merging !== undefined)
    return [];
  return [...loads]
    .filter(([partition]) => !isMoving(list, partition) && areHoldersUp(list, [partition], isUp))
    .sort(([, a], [, b]) => b.bytes - a.bytes);
}

/** It does not wait for other partitions or nodes, because the partition keeps growing. */
export function nextSplitBySize(situation: Situation): BalanceStep | null {
  const [partition, load] = splittable(situation).find(([, { sizeSlot }]) => sizeSlot !== 0) ?? [];
  if (partition === undefined || load === undefined) return null;
  return { kind: 'split', partition, at: load.sizeSlot, reason: `${megabytes(load.bytes)} are more than split-size` };
}

function splitByLoad(situation: Situation): BalanceStep | null {
  const { list, isLongBusy } = situation;
  if (partitionsOf(list).length >= activeNodes(list).length * BUSY_PARTITIONS_PER_NODE) return null;
  for (const [partition, { requestsPerSecond, requestSlot }] of splittable(situation)) {
    // It is of use only if a half may move afterwards.
    if (list.pinned?.includes(partition) === true) continue;
    if (requestSlot !== 0 && isLongBusy(partition) && mayShed(situation, partition)) {
      const reason = `${requestsPerSecond} requests a second are more than split-load`;
      return { kind: 'split', partition, at: requestSlot, reason };
    }
  }
  return null;
}

/** True if another node has so few requests that it should get half of the partition's. */
function mayShed(situation: Situation, partition: GroupId): boolean {
  const burden = requestsOf(situation);
  const [leader = 0] = burden.measure.bearersOf(partition);
  const gapMin = (GAP_WEIGHTS * burden.measure.amountOf(partition)) / 2;
  const { list, rankOf } = situation;
  const peers = activeNodes(list).filter((node) => rankOf(node) <= rankOf(leader));
  return peers.some((node) => burden.amountAt(leader) - burden.amountAt(node) > gapMin);
}

function mergeTwo({ list, coldPair, isUp }: Situation): BalanceStep | null {
  if (coldPair === undefined || !areHoldersUp(list, coldPair, isUp)) return null;
  const [partition, other] = coldPair;
  return { kind: 'merge', partition, other, reason: 'together they have less than merge-size, and few requests' };
}

function spreadData(situation: Situation): BalanceStep | null {
  const { list } = situation;
  const burden = dataOf(situation);
  const move = bestMove(situation, burden, {
    targetsOf: (partition) => freeNodes(situation, partition),
    isAllowed: (one) => zoneCost(situation, one) <= 0,
  });
  if (move === null) return null;
  const told = (node: NodeId): string =>
    `${nameOf(list, node)} has ${burden.countAt(node)} (${megabytes(burden.amountAt(node))})`;
  return { kind: 'move', ...move, reason: `replicas: ${told(move.from)}, ${told(move.to)}` };
}

function spreadLeaders(situation: Situation): BalanceStep | null {
  const { list, isUp, rankOf } = situation;
  const burden = requestsOf(situation);
  const move = bestMove(situation, burden, {
    targetsOf: (partition) => wantedOf(list, partition),
    isAllowed: ({ from, to }) => isUp(to) && rankOf(to) === rankOf(from),
  });
  if (move === null) return null;
  const told = (node: NodeId): string =>
    `${nameOf(list, node)} has ${burden.countAt(node)} (${burden.amountAt(node)} requests a second)`;
  return { kind: 'transfer', ...move, reason: `leaderships: ${told(move.from)}, ${told(move.to)}` };
}

interface Measure {
  /** Added to the amount of each partition. */
  readonly least: number;
  readonly amountOf: (partition: GroupId) => number;
  readonly bearersOf: (partition: GroupId) => readonly NodeId[];
}

/** The sums of a measure, by node. */
class Burden {
  readonly measure: Measure;
  readonly #counts = new Map<NodeId, number>();
  readonly #amounts = new Map<NodeId, number>();

  constructor(list: MemberList, measure: Measure) {
    this.measure = measure;
    for (const partition of partitionsOf(list)) {
      for (const node of measure.bearersOf(partition)) {
        this.#counts.set(node, this.countAt(node) + 1);
        this.#amounts.set(node, this.amountAt(node) + measure.amountOf(partition));
      }
    }
  }

  countAt(node: NodeId): number {
    return this.#counts.get(node) ?? 0;
  }

  amountAt(node: NodeId): number {
    return this.#amounts.get(node) ?? 0;
  }

  weightAt(node: NodeId): number {
    return this.amountAt(node) + this.countAt(node) * this.measure.least;
  }

  /** By how much the move evens the two nodes; 0 if they are even enough. */
  gainOf({ partition, from, to }: Move): number {
    const weight = this.measure.amountOf(partition) + this.measure.least;
    const gap = this.weightAt(from) - this.weightAt(to);
    return gap > GAP_WEIGHTS * weight + GAP_SHARE * this.amountAt(from) ? weight * (gap - weight) : 0;
  }
}

function dataOf({ list, loads }: Situation): Burden {
  return new Burden(list, {
    least: REPLICA_BYTES,
    amountOf: (partition) => loads.get(partition)?.bytes ?? 0,
    bearersOf: (partition) => wantedOf(list, partition),
  });
}

function requestsOf({ list, loads, rankOf }: Situation): Burden {
  return new Burden(list, {
    least: LEADER_REQUESTS,
    amountOf: (partition) => loads.get(partition)?.requestsPerSecond ?? 0,
    bearersOf: (partition) => [firstByRank(wantedOf(list, partition), rankOf)],
  });
}

interface Choices {
  readonly targetsOf: (partition: GroupId) => readonly NodeId[];
  readonly isAllowed: (move: Move) => boolean;
}

function bestMove(situation: Situation, burden: Burden, { targetsOf, isAllowed }: Choices): Move | null {
  let best: Move | null = null;
  let bestGain = 0;
  for (const partition of movable(situation)) {
    const targets = targetsOf(partition);
    for (const from of burden.measure.bearersOf(partition)) {
      for (const to of targets) {
        const move = { partition, from, to };
        const gain = burden.gainOf(move);
        if (gain > bestGain && isAllowed(move)) [best, bestGain] = [move, gain];
      }
    }
  }
  return best;
}

/** The node for a replica that must leave its own: in the emptiest zone, then with the least data. */
function bestPlacement(situation: Situation, leaving: Omit<Move, 'to'>): NodeId | undefined {
  const free = freeNodes(situation, leaving.partition);
  if (free.length < 2) return free[0];
  const data = dataOf(situation);
  const costAt = (to: NodeId): number => zoneCost(situation, { ...leaving, to });
  return free.toSorted((a, b) => costAt(a) - costAt(b) || data.weightAt(a) - data.weightAt(b))[0];
}

/**
 * The number of same-zone replica pairs that the move adds. A better or worse zone for the leader counts as half a pair,
 * because surviving the loss of a zone matters more.
 */
function zoneCost({ list, rankOf }: Situation, { partition, from, to }: Move): number {
  const others = wantedOf(list, partition).filter((id) => id !== from);
  const rankWith = (node: NodeId): number => Math.min(rankOf(node), ...others.map(rankOf));
  const pairs = neighboursOf(list, to, others) - neighboursOf(list, from, others);
  return pairs + Math.sign(rankWith(to) - rankWith(from)) / 2;
}

function freeNodes({ list, isUp }: Situation, partition: GroupId): readonly NodeId[] {
  return activeNodes(list).filter((id) => isUp(id) && !wantedOf(list, partition).includes(id));
}

function movable({ list, isResting, isUp }: Situation): readonly GroupId[] {
  const pinned = new Set(list.pinned);
  return partitionsOf(list).filter((id) => !pinned.has(id) && !isResting(id) && wantedOf(list, id).every(isUp));
}

function megabytes(bytes: number): string {
  return `${Math.round(bytes / MB)} MB`;
}
