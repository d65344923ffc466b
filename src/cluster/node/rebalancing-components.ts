/** Creates the components of a node that change the topology of the cluster (rebalancing/). */
import type { GroupId, NodeId } from '../../base/ids.ts';
import { ErrorReply, ReplyError } from '../../resp/reply.ts';
import type { Engine } from '../../partition/replica/engine.ts';
import type { Members } from '../members/members.ts';
import type { Messenger } from '../messenger.ts';
import { confirmSpec, mergeFactsOf, mergeFactsSpec } from '../metadata/internal-specs.ts';
import type { ClusterMetadata } from '../metadata/cluster-metadata.ts';
import type { Transactions } from '../requests/transactions/transactions.ts';
import type { GroupCalls } from '../requests/group-calls.ts';
import type { RouteTable } from '../requests/route-table.ts';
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
import type { ClusterNodeOptions } from './node-options.ts';

interface OtherComponents {
  readonly order: { readonly isActive: boolean };
  readonly engine: Engine;
  readonly ephemeral: { needs(node: NodeId): boolean };
  readonly health: { isSick(node: NodeId): boolean };
  readonly leaderships: { isFit(node: NodeId): boolean };
  readonly messenger: Messenger;
  readonly routes: RouteTable;
  readonly calls: GroupCalls;
  readonly members: Members;
  readonly metadata: ClusterMetadata;
  readonly transactions: Transactions;
}

export class RebalancingComponents {
  readonly reconciler: ReplicaReconciler;
  readonly splits: Splits;
  readonly splitDefaults: SplitDefaults;
  readonly merges: Merges;
  readonly loadMetrics: LoadMetrics;
  readonly balancer: Balancer;
  readonly operations: Operations;

  constructor(
    { platform, topology, log, data, settings, dataDirectory, space }: ClusterNodeOptions,
    components: OtherComponents,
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
    this.reconciler = new ReplicaReconciler({
      ...host,
      holdsEphemeral: (node) => components.ephemeral.needs(node),
      mustKeepMembers: () => components.order.isActive && topology.groups.some((group) => host.leaderOf(group) === 0),
      termOf: (group) => routes.route(group).term,
      read: async (group) => {
        const reply = await components.calls.call(group, confirmSpec, []);
        if (reply instanceof ErrorReply) throw new ReplyError(reply);
      },
    });
    const areAllUp = (): boolean => topology.others.every(isUp);
    this.splits = new Splits({ ...host, areAllUp });
    this.splitDefaults = new SplitDefaults({ ...host, disk: platform.disk, dataDirectory, settings });
    this.merges = new Merges({
      ...host,
      stageOf,
      stages: new MergeStages({ node: topology.self.id, clock: platform.clock, messenger }),
      carryOutDecisions: (replica) => components.transactions.abandoned.carryOutDecisions(replica),
    });
    const factsOf = (group: GroupId) => components.calls.call(group, mergeFactsSpec, []).then(mergeFactsOf);
    const merge = (pair: readonly [GroupId, GroupId]) => requestMerge({ ...host, areAllUp, factsOf }, pair);
    const relations = new KeyRelations({ ...host, settings, text: components.metadata.relations });
    const postponed = new PostponedSplits({ ...host, messenger, space });
    this.loadMetrics = new LoadMetrics({
      ...host,
      settings,
      data,
      messenger,
      splits: this.splits,
      coordinatedKeys: components.transactions.host.stats.relatedKeys,
      relations,
      postponed,
    });
    this.balancer = new Balancer({ ...host, settings, loads: this.loadMetrics, splits: this.splits, postponed, merge });
    this.operations = new Operations({
      ...host,
      loads: this.loadMetrics,
      splits: this.splits,
      merge,
      balancer: this.balancer,
    });
  }
}
