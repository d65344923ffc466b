/** The order in which the components of a node start, do their periodic work, and close. */
import { createNodeComponents, type NodeComponents } from './node-components.ts';
import type { ClusterNodeOptions } from './node-options.ts';

/** Longest time between two runs of the node's periodic work (preferred leaders, quarantine, first start), in ms. */
const PERIODIC_MS = 500;

export class NodeLifecycle {
  readonly components: NodeComponents;
  readonly #options: ClusterNodeOptions;

  constructor(options: ClusterNodeOptions) {
    this.#options = options;
    this.components = createNodeComponents(options, () => this.#runDue());
    options.space.pendingBytes = () => this.components.engine.unappliedBytes;
  }

  async start(): Promise<void> {
    const { components } = this;
    await components.quarantine.load();
    await components.timeLag.load();
    const { topology, raftLog, data, platform } = this.#options;
    const { splitDefaults } = components.rebalancing;
    // A single node has nobody to ask whether its cluster is new.
    const isCreated = topology.isFirst && topology.nodes.length === 1 && raftLog.recovered.size === 0;
    if (isCreated) data.beginHistory(platform.clock.wallMs());
    await (isCreated ? splitDefaults.clusterCreated() : splitDefaults.load());
    await components.replicas.openAll();
    await components.transport.start();
    components.version.start();
    components.engine.start();
    this.#options.space.onChange = () => {
      components.engine.durable.spaceChanged();
      components.diskRelief.look();
      components.leaderships.moveAwayIfUnfit();
    };
    void components.sharedSettings.whenCurrent.then(() => components.engine.durable.collector.settingsConfirmed());
    components.scrub.start();
    components.metadata.start();
    this.#runDue();
  }

  /** Does the node's own due work; the engine does that of the replicas. */
  #runDue(): void {
    const { components } = this;
    const { rebalancing, ephemeral } = components;
    const nextMs = components.router.runDue();
    components.bootstrap.tick();
    components.version.tick();
    components.sharedSettings.look();
    components.quarantine.tick();
    components.diskRelief.look();
    components.snapshotSender.keepForAbsent(components.engine.durable.replicas.values());
    components.lags.look();
    components.colocation.tick();
    components.leaderships.moveAwayIfUnfit();
    components.leaderships.moveToPreferred();
    components.clockCheck.compare();
    components.timeLag.update();
    components.holds.runDue();
    components.replicas.look();
    rebalancing.splitDefaults.tick();
    rebalancing.loadMetrics.tick();
    rebalancing.balancer.tick();
    rebalancing.splits.look();
    const againMs = Math.min(PERIODIC_MS, rebalancing.reconciler.look(), rebalancing.merges.look(), ephemeral.look());
    components.alarm.at(Math.min(nextMs, this.#options.platform.clock.monotonicMs() + againMs));
  }

  async close(): Promise<void> {
    const { components } = this;
    components.alarm.close();
    components.dataBound.close();
    components.sharedSettings.close();
    components.metadata.close();
    components.replicaWait.close();
    components.pubsub.close();
    components.reports.close();
    components.peerClients.close();
    components.feed.close();
    components.changes.close();
    components.transactions.close();
    components.snapshotSender.close();
    await Promise.all([
      components.snapshotInstaller.close(),
      components.replicas.close(),
      components.ephemeral.close(),
    ]);
    await Promise.all([components.scrub.close(), components.engine.close()]);
    await components.quarantine.close();
    await components.timeLag.close();
    await components.rebalancing.splitDefaults.close();
    await components.members.close();
    await components.version.close();
    await components.transport.close();
  }
}
