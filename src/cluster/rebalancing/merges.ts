/**
 * Merges two neighbouring partitions into a new group. The list of members names the merge (merge-request.ts), and
 * wants both on the same nodes (replica-reconciler.ts). Then:
 *
 * 1. One node takes both leaderships. When each replica is fit, it freezes both partitions
 *    (partition/replica/freezing.ts).
 * 2. Each node prepares the new group on its disk (node/merge-in.ts), and says so.
 * 3. When all have, that node writes into the list that the merge has happened. This is the decision.
 * 4. Each node that reads it replaces the two replicas by the new one. Requests to them are sent again, to the new
 *    group.
 *
 * If the decision does not come soon, any of the nodes abandons the attempt in the list, and the frozen partitions
 * serve again. Both are changes by compare-and-swap, so only one of them happens.
 *
 * Time. Leases are stored in the time of their partition, and the two clocks differ a little. The new group continues
 * with the clock that is behind, so no lease expires early. The decision waits until that clock has reached the last
 * time of the other, so time never goes backwards.
 *
 * Rejected: one partition takes the slots of the other by an entry in its own log. Each replica that applies the entry,
 * also again after a power cut, would need the other's records as of one index, and snapshots would reach into the
 * slots of other replicas. Here no group ever gains slots.
 */
import { type GroupId, METADATA_GROUP, type NodeId } from '../../base/ids.ts';
import type { Logger } from '../../base/log.ts';
import { sleep } from '../../base/pause.ts';
import type { Clock } from '../../base/platform.ts';
import { type FreezingHost, freezePartitions } from '../../partition/replica/freezing.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { membersOf } from '../../raft/membership.ts';
import type { Members } from '../members/members.ts';
import { areTogether, areWantedTogether, withMerge, withNextAttempt, withoutMerging } from '../metadata/merge-list.ts';
import { type IsUp, wantedOf } from '../metadata/placement.ts';
import type { ListedMerge, LiveTopology, MemberList } from '../topology.ts';
import { SingleBackgroundTask } from '../single-background-task.ts';
import { electFirstLeader } from './first-election.ts';
import { MERGE_STAGES, type MergeStage, type MergeStages } from './merge-stages.ts';

/** Time between two checks while a merge is under way, in ms. */
const LOOK_MS = 50;
/** An attempt is abandoned when a partition has been frozen for this time, in ms. */
const FROZEN_MAX_MS = 2_000;
/** Attempts after which the merge is given up: clients wait during each. */
const ATTEMPTS_MAX = 10;
/** Time between two attempts to freeze the partitions, or to hand over their leadership, in ms. */
const AGAIN_MS = 1_000;

export interface MergesHost extends FreezingHost {
  readonly topology: LiveTopology;
  readonly clock: Clock;
  readonly log: Logger;
  readonly members: Pick<Members, 'change' | 'tell'>;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly stages: MergeStages;
  readonly isUp: IsUp;
  /** See Leaderships.isFit. */
  readonly isFit: (node: NodeId) => boolean;
  readonly leaderOf: (group: GroupId) => NodeId;
  /** This node's progress. */
  readonly stageOf: (merge: ListedMerge) => MergeStage;
}

type Pair = readonly [Replica, Replica];

export class Merges {
  readonly #host: MergesHost;
  readonly #deciding = new SingleBackgroundTask();
  readonly #abandoning = new SingleBackgroundTask();
  #isFreezing = false;
  #againMs = 0;
  /** The last attempt for which this node has frozen the partitions. */
  #drivenTo: GroupId = 0;
  /** The last attempt for which a replica here was frozen, and since when (monotonic ms). */
  #frozen = { to: 0, sinceMs: 0 };
  /** How often open transactions have kept this node from freezing the partitions for an attempt. */
  #undrained = { to: 0, count: 0 };

  constructor(host: MergesHost) {
    this.#host = host;
    host.stages.onReport = () => this.#goOn();
  }

  /** Does this node's due work. Returns the time until the next check, in ms. */
  look(): number {
    const { topology, stages, stageOf, leaderOf } = this.#host;
    const { list, self } = topology;
    const { merging } = list;
    if (merging === undefined) return Number.POSITIVE_INFINITY;
    if (!areWantedTogether(list, merging) && leaderOf(METADATA_GROUP) === self.id)
      this.#giveUp(merging, 'their replicas have been sent to different nodes');
    this.#limitFreeze(merging);
    const nodes = wantedOf(list, merging.left);
    if (!areTogether(list, merging) || !nodes.includes(self.id)) return Number.POSITIVE_INFINITY;
    stages.tell(nodes, merging.to, stageOf(merging));
    this.#goOn();
    return LOOK_MS;
  }

  /**
   * The partitions in the list have changed. If this node has merged them, requests wait until the other nodes know it,
   * too.
   */
  listChanged(): void {
    const { topology, members } = this.#host;
    if (topology.list.merges?.at(-1)?.to !== this.#drivenTo) return;
    for (const node of topology.others) members.tell(node);
  }

  /** This node has replaced two replicas by one of this group. */
  opened(group: GroupId): void {
    const { topology, log } = this.#host;
    log.info('merged two replicas', { group });
    if (this.#leaderAmong(topology.replicasOf(group)) === topology.self.id) electFirstLeader(this.#host, group);
  }

  #goOn(): void {
    const { topology, replicas, stages, clock } = this.#host;
    const { list } = topology;
    const { merging } = list;
    if (merging === undefined || !areTogether(list, merging)) return;
    const [left, right] = [replicas.get(merging.left), replicas.get(merging.right)];
    if (left === undefined || right === undefined) return;
    const nodes = wantedOf(list, merging.left);
    if (this.#drivenTo === merging.to && stages.areAllAt(nodes, merging.to, MERGE_STAGES.prepared)) {
      this.#decide([left, right], merging);
    } else if (stages.areAllAt(nodes, merging.to, MERGE_STAGES.fit) && clock.monotonicMs() >= this.#againMs) {
      if (left.isServing && right.isServing) this.#freeze([left, right], merging);
      else this.#handOver([left, right], this.#leaderAmong(nodes));
    }
  }

  #leaderAmong(nodes: readonly NodeId[]): NodeId {
    return nodes.find(this.#host.isFit) ?? nodes[0] ?? 0;
  }

  #handOver(pair: Pair, leader: NodeId): void {
    const led = pair.find(({ isServing, node }) => isServing && node !== leader);
    if (led === undefined) return;
    this.#againMs = this.#host.clock.monotonicMs() + AGAIN_MS;
    led.leadership.transfer(leader);
  }

  #freeze(pair: Pair, merging: ListedMerge): void {
    if (this.#isFreezing) return;
    this.#isFreezing = true;
    const { clock, log } = this.#host;
    void freezePartitions(pair, merging.to, this.#host).then((outcome) => {
      this.#isFreezing = false;
      this.#againMs = clock.monotonicMs() + AGAIN_MS;
      if (outcome === 'frozen') {
        this.#drivenTo = merging.to;
        log.info('freezes two partitions to merge them', { ...merging });
      } else if (outcome === 'undrained') {
        if (this.#undrained.to !== merging.to) this.#undrained = { to: merging.to, count: 0 };
        if (++this.#undrained.count >= ATTEMPTS_MAX) this.#giveUp(merging, 'a transaction in them stays open');
      } else if (outcome !== 'later') this.#giveUp(merging, outcome.obstacle);
    });
  }

  /** All nodes have prepared. */
  #decide(pair: Pair, merging: ListedMerge): void {
    const { members, timers, log } = this.#host;
    const behindMs = clocksBehindMs(pair);
    const isReady = (list: MemberList): boolean =>
      list.merging?.to === merging.to &&
      areTogether(list, merging) &&
      pair.every((replica) => hasMembers(replica, wantedOf(list, merging.left)));
    this.#deciding.run(async () => {
      if (behindMs > 0) await sleep({ timers }, behindMs);
      await members.change((list) => (isReady(list) ? withMerge(list) : null));
      if (this.#host.topology.list.merges?.at(-1)?.to === merging.to) log.info('merged two partitions', { ...merging });
    });
  }

  /** Abandons the attempt if a replica here is frozen, and the decision is not going to come soon. */
  #limitFreeze(merging: ListedMerge): void {
    const { topology, replicas, clock, isUp, members, log } = this.#host;
    const { left, right, to } = merging;
    if (![left, right].some((group) => replicas.get(group)?.appliedState.frozen?.into === to)) return;
    const nowMs = clock.monotonicMs();
    if (this.#frozen.to !== to) this.#frozen = { to, sinceMs: nowMs };
    this.#againMs = nowMs + AGAIN_MS;
    const mayCome = areTogether(topology.list, merging) && wantedOf(topology.list, left).every(isUp);
    if (mayCome && nowMs - this.#frozen.sinceMs < FROZEN_MAX_MS) return;
    if ((topology.list.merging?.attempt ?? 0) >= ATTEMPTS_MAX) {
      this.#giveUp(merging, `${ATTEMPTS_MAX} attempts were interrupted, or took too long`);
      return;
    }
    this.#abandoning.run(() => {
      log.info('abandons an attempt to merge two partitions', { ...merging });
      return members.change((list) => (list.merging?.to === to ? withNextAttempt(list) : null));
    });
  }

  #giveUp({ left, right, to }: ListedMerge, reason: string): void {
    const { members, log } = this.#host;
    this.#abandoning.run(() => {
      log.warn('gives up merging two partitions', { left, right, reason });
      return members.change((list) => (list.merging?.to === to ? withoutMerging(list) : null));
    });
  }
}

/** Time until both clocks have reached the last time of both partitions, in ms. */
function clocksBehindMs(pair: Pair): number {
  const lastMs = Math.max(...pair.map(({ appliedState }) => appliedState.timeMs));
  return Math.ceil(lastMs - Math.min(...pair.map(({ time }) => time.estimateMs)));
}

function hasMembers({ appliedState: { confState } }: Replica, nodes: readonly NodeId[]): boolean {
  return membersOf(confState).length === nodes.length && nodes.every((node) => confState.voters.includes(node));
}
