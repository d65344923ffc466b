/** Creates the components that all others use: the engine that drives the replicas, and the links to other nodes. */
import { METADATA_GROUP } from '../../base/ids.ts';
import { Engine } from '../../partition/replica/engine.ts';
import { StorageClass } from '../../partition/replica/storage-class.ts';
import { Transport, type TransportEvents } from '../../transport/transport.ts';
import { ClusterVersion } from '../members/versions/cluster-version.ts';
import type { Members } from '../members/members.ts';
import { WorkProgress } from '../members/work-progress.ts';
import { Messenger } from '../messenger.ts';
import { RouteTable } from '../requests/route-table.ts';
import type { LiveTopology } from '../topology.ts';
import type { ClusterNodeOptions } from './node-options.ts';
import { FinalizeConsent } from '../members/versions/finalize-consent.ts';
import { ClusterOrder, type ClusterOrderHost } from '../order/cluster-order.ts';
import { LoadProbes } from '../members/health/load-probes.ts';
import type { Peer } from '../../transport/connector.ts';

export type CoreComponents = ReturnType<typeof createCoreComponents>;

interface CoreCallbacks extends Pick<Required<TransportEvents>, 'snapshotConnection' | 'joinConnection' | 'removed'> {
  readonly beforeTick: () => void;
  readonly askLeaders: ClusterOrderHost['askLeaders'];
  readonly changeMembers: Members['change'];
}

export function createCoreComponents(options: ClusterNodeOptions, callbacks: CoreCallbacks) {
  const { platform, log, topology, settings } = options;
  const { clock } = platform;
  const { values } = settings;
  const durable = new StorageClass({
    ...options,
    files: platform.disk,
    history: settings,
    awaitsSettings: true,
    checkpointIntervalMs: values['checkpoint-interval'],
    wakeAt: (atMs) => engine.wakeAt(atMs),
  });
  const engine: Engine = new Engine({
    platform,
    durable,
    tickMs: values['heartbeat-interval'],
    events: {
      flushMessages: () => messenger.sendAtOnce(beginRound),
      progressed: (group) => progress.noteProgress(group),
      beforeTick: () => {
        callbacks.beforeTick();
        order.tick();
        if (engine.ticking.size > 0 || !options.logBudget.isUnused) options.logBudget.recount(replicas.values());
      },
    },
  });
  const routes = new RouteTable(topology);
  const { replicas } = engine;
  const version: ClusterVersion = new ClusterVersion(options.version, {
    ...options,
    transport: () => transport,
    consent: () => consent,
    mayDecide: () => replicas.get(METADATA_GROUP)?.isServing === true && routes.mayStoreList,
    changeMembers: callbacks.changeMembers,
  });
  const transport: Transport = new Transport({
    platform,
    version,
    identity: options.identity,
    secret: values['cluster-secret'],
    listen: options.listen,
    peers: peersOf(topology),
    isOpen: options.mayGrow,
    isRemoved: (id) => topology.isRemoved(id),
    log,
    events: {
      message: (from, kind, payload, isOwned) => messenger.received(from, kind, payload, isOwned),
      progressed: (node) => progress.linkProgressed(node),
      linkUp: (from) => {
        messenger.linkUp(from);
        version.disconnectIfOutdated(from);
      },
      linkDown: (from) => messenger.linkDown(from),
      snapshotConnection: (from, channel) => callbacks.snapshotConnection(from, channel),
      removed: () => callbacks.removed(),
      joinConnection: (channel) => callbacks.joinConnection(channel),
    },
  });
  const messenger = new Messenger(platform, transport);
  const consent: FinalizeConsent = new FinalizeConsent({
    messenger,
    topology,
    isAutomatic: values['finalize-upgrades'],
    isFirstStart: options.version.stored === null,
  });
  const progress = new WorkProgress({ clock, topology, transport, messenger, engine, routes });
  const order: ClusterOrder = new ClusterOrder({
    messenger,
    topology,
    isActive: () =>
      settings.values['version-retention'] > 0 && topology.groups.length > 1 && version.has('revisionOrder'),
    metadata: () => replicas.get(METADATA_GROUP)?.core,
    askLeaders: callbacks.askLeaders,
  });
  const beginRound = (): void => order.beginRound();
  const load = new LoadProbes({ messenger, syncs: engine.syncs, pace: options.pace, routes: routes.byGroup, progress });
  return { engine, routes, version, transport, messenger, progress, order, load };
}

export function peersOf(topology: LiveTopology): readonly Peer[] {
  return topology.nodes.map((member) => ({
    ...member,
    node: member.id,
    otherAddress: topology.otherAddressOf(member),
  }));
}
