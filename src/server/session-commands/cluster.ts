/** CLUSTER, in the terms of Redis Cluster (cluster-view.ts explains how partitions map to them). */
import { createHash } from 'node:crypto';
import { slotOfKey } from '../../base/slots.ts';
import type { NodeDescription } from '../../cluster/status.ts';
import { text } from '../../commands/framework/grammar.ts';
import { cString, fail, genericError } from '../../resp/errors.ts';
import { ErrorReply, MapReply, OK, VerbatimReply } from '../../resp/reply.ts';
import type { Reply } from '../../resp/reply.ts';
import { textAt } from '../arguments.ts';
import { ClusterView, endpointOf, clusterHealth, isPresent } from '../cluster-view.ts';
import { isClusterMode } from '../mode.ts';
import { sessionCommand, type SessionCommand, type SessionCommandSpec } from '../session/session-command.ts';
import { sessionContainer } from '../session/session-container.ts';
import type { Session } from '../session/session.ts';
import { clusterScan, slotKeyCommands } from './cluster-keys.ts';
import { refusedClusterCommands } from './cluster-refused.ts';
import { helpCommand } from './help.ts';

const CLUSTER_DISABLED = new ErrorReply('ERR This instance has cluster support disabled');

/** A node in CLUSTER SLOTS: its preferred endpoint, and its other addresses. */
function slotsNode(session: Session, node: NodeDescription): Reply {
  const preferred = session.context.settings.values['cluster-preferred-endpoint-type'];
  const others: (readonly [Reply, Reply])[] = [];
  if (preferred !== 'ip') others.push(['ip', node.clientHost]);
  if (preferred !== 'hostname' && node.clientHostname !== '') others.push(['hostname', node.clientHostname]);
  return [endpointOf(session, node), node.clientPort, node.hexId, new MapReply(others)];
}

const CLUSTER = { group: 'cluster', since: '3.0.0' } as const;

/** Redis leaves out replicas that have failed, and clients read from all that are named. */
const slots = sessionCommand({
  ...CLUSTER,
  name: 'CLUSTER|SLOTS',
  summary: 'Shows which nodes serve which slots.',
  complexity: 'O(N) where N is the total number of Cluster nodes',
  flags: ['loading', 'stale'],
  args: [],
  run: (session) => {
    const view = new ClusterView(session);
    return view.ranges.map(({ firstSlot, lastSlot, master }) => [
      firstSlot,
      lastSlot,
      ...[master, ...view.replicasOf(master).filter(isPresent)].map((node) => slotsNode(session, node)),
    ]);
  },
});

const shards = sessionCommand({
  ...CLUSTER,
  name: 'CLUSTER|SHARDS',
  since: '7.0.0',
  summary: 'Shows which nodes serve which slots, with their health.',
  complexity: 'O(N) where N is the total number of cluster nodes',
  flags: ['loading', 'stale'],
  args: [],
  run: (session) => {
    const view = new ClusterView(session);
    return view.masters.map((master) => {
      const own = view.ranges.filter((range) => range.master === master);
      return new MapReply([
        ['slots', own.flatMap(({ firstSlot, lastSlot }) => [firstSlot, lastSlot])],
        ['nodes', [master, ...view.replicasOf(master)].map((node) => shardNode(session, node, node === master))],
      ]);
    });
  },
});

function shardNode(session: Session, node: NodeDescription, isMaster: boolean): Reply {
  return new MapReply([
    ['id', node.hexId],
    ...shardPorts(session, node),
    ['ip', node.clientHost],
    ['endpoint', endpointOf(session, node)],
    ...(node.clientHostname === '' ? [] : [['hostname', node.clientHostname] as const]),
    ['role', isMaster ? 'master' : 'replica'],
    ['replication-offset', 0],
    ['health', isPresent(node) ? 'online' : 'fail'],
  ]);
}

/** Redis names both ports here, whichever the client uses. */
function shardPorts({ context }: Session, { id }: NodeDescription): (readonly [string, number])[] {
  const { clientPort = 0, clientTlsPort = 0 } = context.cluster.nodes().find((node) => node.id === id) ?? {};
  if (clientTlsPort === 0) return [['port', clientPort]];
  return [...(clientPort === 0 ? [] : [['port', clientPort] as const]), ['tls-port', clientTlsPort]];
}

const nodes = sessionCommand({
  ...CLUSTER,
  name: 'CLUSTER|NODES',
  summary: 'Describes the nodes as lines of text.',
  complexity: 'O(N) where N is the total number of Cluster nodes',
  flags: ['stale'],
  args: [],
  run: (session) => {
    const view = new ClusterView(session);
    return new VerbatimReply('txt', view.nodes.map((node) => `${view.nodeLine(node)}\n`).join(''));
  },
});

const info = sessionCommand({
  ...CLUSTER,
  name: 'CLUSTER|INFO',
  summary: 'Summarizes the state of the cluster.',
  complexity: 'O(1)',
  flags: ['stale'],
  args: [],
  run: ({ context: { cluster } }) => {
    const health = clusterHealth(cluster);
    const lines = [
      `cluster_state:${health.slotsUnserved === 0 ? 'ok' : 'fail'}`,
      `cluster_slots_assigned:${health.slotsServed + health.slotsUnserved}`,
      `cluster_slots_ok:${health.slotsServed}`,
      'cluster_slots_pfail:0',
      `cluster_slots_fail:${health.slotsUnserved}`,
      `cluster_known_nodes:${cluster.nodes().length}`,
      `cluster_size:${health.leaders}`,
      `cluster_current_epoch:${health.epoch}`,
      `cluster_my_epoch:${health.epoch}`,
      'cluster_stats_messages_sent:0',
      'cluster_stats_messages_received:0',
      'total_cluster_links_buffer_limit_exceeded:0',
    ];
    return new VerbatimReply('txt', `${lines.join('\r\n')}\r\n`);
  },
});

const keySlot = sessionCommand({
  ...CLUSTER,
  name: 'CLUSTER|KEYSLOT',
  summary: 'Returns the slot of a key.',
  complexity: 'O(N) where N is the number of bytes in the key',
  flags: ['stale'],
  args: [text('key')],
  run: (_session, argv) => slotOfKey(textAt(argv, 2)),
});

const myId = sessionCommand({
  ...CLUSTER,
  name: 'CLUSTER|MYID',
  summary: 'Returns the id of this node.',
  complexity: 'O(1)',
  flags: ['stale'],
  args: [],
  run: ({ context }) => context.cluster.self.hexId,
});

const myShardId = sessionCommand({
  ...CLUSTER,
  name: 'CLUSTER|MYSHARDID',
  since: '7.2.0',
  summary: 'Returns the id of the shard that this node belongs to.',
  complexity: 'O(1)',
  flags: ['stale'],
  args: [],
  run: (session) => {
    const view = new ClusterView(session);
    const master = view.nodes.filter((node) => node.isSelf).map((self) => view.masterOf(self).hexId);
    return createHash('sha1')
      .update(`${session.context.cluster.clusterId}/${master.join('')}`)
      .digest('hex');
  },
});

/** Unknown fields of a link (its age, its buffers) are 0. */
const links = sessionCommand({
  ...CLUSTER,
  name: 'CLUSTER|LINKS',
  since: '7.0.0',
  summary: 'Describes the connections to the other nodes.',
  complexity: 'O(N) where N is the total number of Cluster nodes',
  flags: ['stale'],
  args: [],
  run: ({ context: { cluster } }) =>
    cluster
      .nodes()
      .filter((node) => !node.isSelf && node.isConnected)
      .map(
        (node) =>
          new MapReply([
            ['direction', 'to'],
            ['node', node.hexId],
            ['create-time', 0],
            ['events', 'rw'],
            ['send-buffer-allocated', 0],
            ['send-buffer-used', 0],
          ]),
      ),
});

const REPLICAS: Omit<SessionCommandSpec, 'name' | 'summary'> = {
  ...CLUSTER,
  complexity: 'O(1)',
  flags: ['admin', 'stale'],
  args: [text('node-id')],
  run: (session, argv) => {
    const view = new ClusterView(session);
    const master = mustFindNode(view.nodes, textAt(argv, 2));
    if (view.masterOf(master) !== master) return fail(genericError('The specified node is not a master'));
    return view.replicasOf(master).map((node) => view.nodeLine(node));
  },
};

function mustFindNode(all: readonly NodeDescription[], hexId: string): NodeDescription {
  return all.find((node) => node.hexId === hexId) ?? fail(genericError(`Unknown node ${cString(hexId)}`));
}

const replicas = sessionCommand({
  ...REPLICAS,
  name: 'CLUSTER|REPLICAS',
  since: '5.0.0',
  summary: 'Describes the replicas of a node.',
});

const slaves = sessionCommand({ ...REPLICAS, name: 'CLUSTER|SLAVES', summary: 'The old name of CLUSTER REPLICAS.' });

const countFailureReports = sessionCommand({
  ...CLUSTER,
  name: 'CLUSTER|COUNT-FAILURE-REPORTS',
  summary: 'Returns 0: nodes do not collect reports about each other.',
  complexity: 'O(N) where N is the number of failure reports',
  flags: ['admin', 'stale'],
  args: [text('node-id')],
  run: ({ context }, argv) => {
    mustFindNode(context.cluster.nodes(), textAt(argv, 2));
    return 0;
  },
});

/** Nothing to save: every map that a node knows is durable. */
const saveConfig = sessionCommand({
  ...CLUSTER,
  name: 'CLUSTER|SAVECONFIG',
  summary: "Does nothing: the cluster's settings are always on disk.",
  complexity: 'O(1)',
  flags: ['admin', 'stale'],
  args: [],
  run: () => OK,
});

const help = helpCommand('CLUSTER', { group: 'cluster', since: '5.0.0' });

/**
 * Refuses the command on a single node without cluster mode, as Redis does. Several nodes accept it in any mode, since
 * clients that read the cluster's map send it.
 */
function mustBeCluster(session: Session): void {
  if (!isClusterMode(session) && session.context.cluster.nodes().length === 1) fail(CLUSTER_DISABLED);
}

/** Any node serves any key, so nothing changes but what CLIENT LIST shows. */
function readMode(name: string, isReadOnly: boolean, summary: string): SessionCommand {
  return sessionCommand({
    ...CLUSTER,
    name,
    summary,
    complexity: 'O(1)',
    flags: ['loading', 'stale', 'fast'],
    categories: ['connection'],
    args: [],
    run: (session) => {
      mustBeCluster(session);
      session.isReadOnly = isReadOnly;
      return OK;
    },
  });
}

const asking = sessionCommand({
  ...CLUSTER,
  name: 'ASKING',
  summary: 'Accepted for cluster clients; it changes nothing.',
  complexity: 'O(1)',
  flags: ['fast'],
  categories: ['connection'],
  args: [],
  run: (session) => {
    mustBeCluster(session);
    return OK;
  },
});

export const clusterCommands = [
  asking,
  clusterScan,
  readMode('READONLY', true, 'Accepted for cluster clients; every node always reads the latest write.'),
  readMode('READWRITE', false, 'Accepted for cluster clients; undoes READONLY.'),
  sessionContainer({ ...CLUSTER, name: 'CLUSTER', summary: 'Commands about the nodes and slots of the cluster.' }, [
    countFailureReports,
    ...refusedClusterCommands,
    help,
    info,
    keySlot,
    links,
    myId,
    myShardId,
    nodes,
    replicas,
    saveConfig,
    shards,
    slaves,
    ...slotKeyCommands,
    slots,
  ]),
] as const;
