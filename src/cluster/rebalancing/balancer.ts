/**
 * The balancer. In each round every node reports its loads, and the leader of the metadata group takes the next steps
 * of balance-rules.ts: the repairs that are due, or else one improvement. While anything else changes, that can only be
 * a split by size.
 */
import { type GroupId, METADATA_GROUP, type NodeId } from '../../base/ids.ts';
import type { Logger } from '../../base/log.ts';
import type { Clock } from '../../base/platform.ts';
import type { CurrentSettings } from '../../config/live.ts';
import type { Members } from '../members/members.ts';
import { withZone } from '../metadata/member-list.ts';
import { activeNodes, isMoving, type IsUp, nameOf } from '../metadata/placement.ts';
import type { BalancePlan } from '../rebalancing-api.ts';
import type { LiveTopology, MemberList } from '../topology.ts';
import {
  actionOf,
  type BalanceStep,
  nextImprovement,
  nextRepair,
  nextSplitBySize,
  type Situation,
  withSpreadZones,
  withStep,
} from './balance-rules.ts';
import { ColdPairs } from './cold-pairs.ts';
import { SingleBackgroundTask } from '../single-background-task.ts';
import type { Load, LoadMetrics } from './load-metrics.ts';
import type { PostponedSplits } from './postponed-splits.ts';
import type { Splits } from './splits.ts';
import { zoneRanks } from '../leader-zones.ts';

/** Steps that a plan shows, and repairs that one round begins. */
const STEPS_MAX = 16;
/** Rounds for which a partition stays where a step has put it, however the load changes. */
const RESTING_ROUNDS = 30;
/** Rounds for which a partition must be too busy before it is split, so that a short burst does not split it. */
const BUSY_ROUNDS = 6;

export interface BalancerHost {
  readonly clock: Clock;
  readonly log: Logger;
  readonly settings: CurrentSettings;
  readonly topology: LiveTopology;
  readonly loads: Pick<LoadMetrics, 'of' | 'report'>;
  readonly members: Pick<Members, 'change'>;
  readonly splits: Pick<Splits, 'begin'>;
  readonly postponed: Pick<PostponedSplits, 'all'>;
  /** See requestMerge. */
  readonly merge: (pair: readonly [GroupId, GroupId]) => Promise<void>;
  readonly routes: { readonly mayStoreList: boolean };
  readonly isUp: IsUp;
  readonly isSick: (node: NodeId) => boolean;
  readonly leaderOf: (group: GroupId) => NodeId;
}

export class Balancer {
  readonly #host: BalancerHost;
  /** Monotonic ms since which each node that is down has been unreachable. */
  #awaySinceMs: ReadonlyMap<NodeId, number> = new Map();
  /** Monotonic ms of the last step, by partition. */
  readonly #steppedMs = new Map<GroupId, number>();
  /** By partition, the consecutive rounds in which its leader has proposed a split because of its requests. */
  #busyRounds: ReadonlyMap<GroupId, number> = new Map();
  #roundMs: number;
  /** This process has created the cluster, and has not stored its first zone yet. */
  #isBootstrapping = false;
  readonly #coldPairs: ColdPairs;
  readonly #task = new SingleBackgroundTask();

  constructor(host: BalancerHost) {
    this.#host = host;
    this.#coldPairs = new ColdPairs(host);
    this.#roundMs = host.clock.monotonicMs();
  }

  /** Begins a round if one is due. */
  tick(): void {
    const { clock, settings, topology, isUp, members, routes } = this.#host;
    const nowMs = clock.monotonicMs();
    const away = topology.others.filter((node) => !isUp(node));
    this.#awaySinceMs = new Map(away.map((node) => [node, this.#awaySinceMs.get(node) ?? nowMs]));
    if (topology.self.zone === settings.values.zone) this.#isBootstrapping = false;
    if (topology.self.zone !== settings.values.zone && routes.mayStoreList) {
      this.#task.run(() => members.change((list) => this.#withOwnZone(list)));
    } else if (topology.withOwnAddress() !== null) {
      this.#task.run(() => members.change(() => topology.withOwnAddress()));
    } else if (
      settings.values['balance-interval'] > 0 &&
      nowMs - this.#roundMs >= settings.values['balance-interval']
    ) {
      this.#roundMs = nowMs;
      this.#task.run(() => this.#round());
    }
  }

  clusterCreated(): void {
    this.#isBootstrapping = true;
  }

  /** The last initial member to name its zone spreads all partitions at once, while they are cheap to move. */
  #withOwnZone(before: MemberList): MemberList | null {
    const { topology, settings } = this.#host;
    const list = withZone(before, topology.self.id, settings.values.zone);
    if (list === null || !this.#isBootstrapping || list.nodes.some(({ zone }) => zone === undefined)) return list;
    return withSpreadZones({ ...this.#situation(list), isUp: () => true });
  }

  plan(): BalancePlan {
    const { list } = this.#host.topology;
    const steps = this.#steps((situation) => nextRepair(situation) ?? nextImprovement(situation), STEPS_MAX);
    return {
      state: this.#stopped() ?? this.#waiting() ?? (steps.length === 0 ? 'balanced' : 'working'),
      steps: steps.map((step) => ({ action: actionOf(list, step), reason: step.reason })),
      postponed: this.#host.postponed.all.filter(
        ({ partition, setting }) => setting === 'split-size' || list.pinned?.includes(partition) !== true,
      ),
    };
  }

  async #round(): Promise<void> {
    const { loads, leaderOf, topology } = this.#host;
    await loads.report();
    this.#coldPairs.countRound();
    const busy = topology.partitions.filter((partition) => (loads.of(partition)?.requestSlot ?? 0) !== 0);
    this.#busyRounds = new Map(busy.map(({ id }) => [id, (this.#busyRounds.get(id) ?? 0) + 1]));
    if (leaderOf(METADATA_GROUP) !== topology.self.id || this.#stopped() !== null) return;
    const repairs = this.#steps(nextRepair, STEPS_MAX);
    if (repairs.length > 0) await this.#take(repairs);
    else await this.#take(this.#steps(this.#waiting() === null ? nextImprovement : nextSplitBySize, 1));
  }

  async #take(steps: readonly BalanceStep[]): Promise<void> {
    const { topology, members, splits, clock, log } = this.#host;
    const { list } = topology;
    let next = list;
    for (const step of steps) {
      log.info('the balancer takes a step', { action: actionOf(list, step), reason: step.reason });
      if (step.kind === 'split') {
        // A split changes the load of the nodes, so all partitions are observed again.
        this.#busyRounds = new Map();
        return splits.begin(step.partition, step.at);
      }
      if (step.kind === 'merge') {
        this.#coldPairs.beginAgain(step.partition);
        return this.#host.merge([step.partition, step.other]);
      }
      this.#steppedMs.set(step.partition, clock.monotonicMs());
      next = withStep(next, step);
    }
    // The steps were chosen for this list. If another one comes first, the next round decides again.
    if (next !== list) await members.change((present) => (present === list ? next : null));
  }

  /**
   * The steps that follow from each other. A split or a merge is the last one, because its result must be measured
   * first.
   */
  #steps(rule: (situation: Situation) => BalanceStep | null, countMax: number): readonly BalanceStep[] {
    const steps: BalanceStep[] = [];
    for (let { list } = this.#host.topology; steps.length < countMax;) {
      const step = rule(this.#situation(list));
      if (step === null) break;
      steps.push(step);
      if (step.kind === 'split' || step.kind === 'merge') break;
      list = withStep(list, step);
    }
    return steps;
  }

  #situation(list: MemberList): Situation {
    const { topology, clock, settings, isUp } = this.#host;
    const loads = new Map<GroupId, Load>();
    for (const partition of topology.partitions) {
      const load = this.#host.loads.of(partition);
      if (load !== undefined) loads.set(partition.id, load);
    }
    const restedMs = clock.monotonicMs() - RESTING_ROUNDS * settings.values['balance-interval'];
    const isResting = (partition: GroupId): boolean => (this.#steppedMs.get(partition) ?? restedMs) > restedMs;
    const isLongBusy = (partition: GroupId): boolean => (this.#busyRounds.get(partition) ?? 0) >= BUSY_ROUNDS;
    const isLost = (node: NodeId): boolean => this.#isLost(node);
    const rankOf = zoneRanks(settings.values['leader-zones'], list.nodes);
    return { list, loads, isUp, rankOf, isLost, isResting, isLongBusy, coldPair: this.#coldPairs.due };
  }

  #isLost(node: NodeId): boolean {
    const { clock, settings } = this.#host;
    const sinceMs = this.#awaySinceMs.get(node);
    const graceMs = settings.values['repair-after'];
    return sinceMs !== undefined && graceMs > 0 && clock.monotonicMs() - sinceMs >= graceMs;
  }

  /** Why no step at all is taken; null if some may be. */
  #stopped(): string | null {
    const { topology, settings } = this.#host;
    if (topology.list.isPaused === true) return 'paused';
    return settings.values['balance-interval'] === 0 ? 'off: balance-interval is 0' : null;
  }

  /** Why only repairs and splits by size are made now; null if other steps are, too. */
  #waiting(): string | null {
    const { topology, isUp, loads, leaderOf } = this.#host;
    const { list } = topology;
    const away = activeNodes(list).find((node) => !isUp(node) && !this.#isLost(node));
    if (away !== undefined) return `waiting: ${nameOf(list, away)} is away`;
    const sick = activeNodes(list).find(this.#host.isSick);
    if (sick !== undefined) return `waiting: ${nameOf(list, sick)} is sick`;
    if (list.splitting !== undefined) return `waiting: partition ${list.splitting.from} is being split`;
    if (list.merging !== undefined)
      return `waiting: partitions ${list.merging.left} and ${list.merging.right} are being merged`;
    for (const partition of topology.partitions) {
      if (isMoving(list, partition.id)) return `waiting: partition ${partition.id} is moving`;
      if (leaderOf(partition.id) === 0) return `waiting: partition ${partition.id} has no leader`;
      if (loads.of(partition) === undefined) return `waiting: partition ${partition.id} was not measured yet`;
    }
    return null;
  }
}
