/** Creates the components of a node that change the topology of the cluster (rebalancing/). */
import type { GroupId, NodeId } from '../../base/ids.ts';
import { mustSucceed } from '../internal-replies.ts';
import type { Members } from '../members/members.ts';
import { confirmSpec, mergeFactsOf, mergeFactsSpec } from '../metadata/internal-specs.ts';
import { Balancer } from '../rebalancing/balancer.ts';
import { KeyRelations } from '../rebalancing/key-relations.ts';
import { LoadMetrics } from '../rebalancing/load-metrics.ts';
import { requestMerge } from '../rebalancing/merge-request.ts';
import { MergeStages } from '../rebalancing/merge-stages.ts';
import { Merges, type MergesHost } from '../rebalancing/merges.ts';
import { Operations } from '../rebalancing/operations.ts';
import { PostponedSplits } from '../rebalancing/postponed-splits.ts';
import { ReplicaReconciler } from '../rebalancing/replica-reconciler.ts';
import { SplitDefaults } from '../rebalancing/split-defaults.ts';
import { Splits } from '../rebalancing/splits.ts';
import type { CoreComponents } from './core-components.ts';
import type { ClusterNodeOptions } from './node-options.ts';
import type { RequestComponents } from './request-components.ts';
import type { StatusComponents } from './status-components.ts';

export type RebalancingComponents = ReturnType<typeof createRebalancingComponents>;

interface RebalancingInputs extends CoreComponents, StatusComponents, RequestComponents {
  readonly ephemeral: { needs(node: NodeId): boolean };
  readonly members: Members;
}

export function createRebalancingComponents(
  { platform, topology, log, data, settings, dataDirectory, space }: ClusterNodeOptions,
  components: RebalancingInputs,
  stageOf: MergesHost['stageOf'],
) {
  const { messenger, routes } = components;
  const isUp = (node: NodeId): boolean => node === topology.self.id || messenger.isUp(node);
  const host = {
    clock: platform.clock,
    timers: platform.timers,
    log,
    topology,
    routes,
    isUp,
    isFit: (node: NodeId) => components.leaderships.isFit(node),
    isSick: (node: NodeId) => components.health.isSick(node),
    members: components.members,
    text: components.metadata.members,
    replicas: components.engine.durable.replicas,
    leaderOf: (group: GroupId) => routes.route(group).leader,
  };
  const reconciler = new ReplicaReconciler({
    ...host,
    holdsEphemeral: (node) => components.ephemeral.needs(node),
    mustKeepMembers: () => components.order.isActive && topology.groups.some((group) => host.leaderOf(group) === 0),
    termOf: (group) => routes.route(group).term,
    read: async (group) => {
      mustSucceed(await components.calls.call(group, confirmSpec, []));
    },
  });
  const splits = new Splits(host);
  const splitDefaults = new SplitDefaults({ ...host, disk: platform.disk, dataDirectory, settings });
  const merges = new Merges({
    ...host,
    stageOf,
    stages: new MergeStages({ node: topology.self.id, clock: platform.clock, messenger }),
    carryOutDecisions: (replica) => components.transactions.abandoned.carryOutDecisions(replica),
  });
  const factsOf = (group: GroupId) => components.calls.call(group, mergeFactsSpec, []).then(mergeFactsOf);
  const merge = (pair: readonly [GroupId, GroupId]) => requestMerge({ ...host, factsOf }, pair);
  const relations = new KeyRelations({ ...host, settings, text: components.metadata.relations });
  const postponed = new PostponedSplits({ ...host, messenger, space });
  const loadMetrics = new LoadMetrics({
    ...host,
    settings,
    data,
    messenger,
    splits,
    coordinatedKeys: components.transactions.host.stats.relatedKeys,
    relations,
    postponed,
  });
  const balancer = new Balancer({ ...host, settings, loads: loadMetrics, splits, postponed, merge });
  const operations = new Operations({ ...host, loads: loadMetrics, splits, merge, balancer });
  return { reconciler, splits, splitDefaults, merges, loadMetrics, balancer, operations };
}
