/**
 * The descriptions of the master, the replicas and the other sentinels, with the fields of Redis Sentinel in its order.
 * Fields about its pings and its configuration have no counterpart, and hold the values of an idle sentinel.
 */
import { withPort } from '../../base/host-port.ts';
import type { NodeDescription } from '../../cluster/status.ts';
import { MapReply } from '../../resp/reply.ts';
import type { AddressedClient } from '../node-address.ts';
import { type Endpoint, mainEndpoint, replicaEndpoint } from './endpoints.ts';
import { quorumOf } from './master-choice.ts';
import type { SentinelView } from './sentinel.ts';

type Fields = readonly (readonly [name: string, value: string | number])[];

interface Instance {
  readonly name: string;
  readonly node: NodeDescription;
  readonly endpoint: Endpoint;
  readonly role: 'master' | 'slave' | 'sentinel';
  readonly isUp: boolean;
  /** It is up, but the client would refuse it. */
  readonly isUnusable?: boolean;
}

export function describeMaster(client: AddressedClient, view: SentinelView): MapReply {
  const { cluster, settings } = client.context;
  const node = view.named;
  const endpoint = mainEndpoint(client, node);
  const name = settings.values['sentinel-master-name'];
  const isUp = view.master !== null && endpoint.port !== 0;
  return describe(client, view, { name, node, endpoint, role: 'master', isUp }, [
    ...roleFields('master'),
    ['config-epoch', view.isAppointed ? cluster.discovery.appointment.epoch : (view.partition?.term ?? 0)],
    ['num-slaves', replicasOf(client, view).length],
    ['num-other-sentinels', otherSentinels(client).length],
    ['quorum', quorumOf(view.nodes).quorum],
    ['failover-timeout', 180_000],
    ['parallel-syncs', 1],
  ]);
}

/**
 * Without a role port, a replica calls itself a master. Predis then fails, but it uses the master if all replicas have
 * the flag `disconnected`. redis-py, which sends the same subcommand and checks no role, ignores that flag.
 */
export function describeReplicas(
  client: AddressedClient,
  view: SentinelView,
  mayCheckRole: boolean,
): readonly MapReply[] {
  const master = mainEndpoint(client, view.named);
  return replicasOf(client, view).map((node) => {
    const endpoint = replicaEndpoint(client, node);
    const isUp = view.healthy.has(node.id);
    const isUnusable = mayCheckRole && endpoint.port === mainEndpoint(client, node).port;
    const name = withPort(endpoint.host, endpoint.port);
    return describe(client, view, { name, node, endpoint, role: 'slave', isUp, isUnusable }, [
      ...roleFields('slave'),
      ['master-link-down-time', 0],
      ['master-link-status', isUp ? 'ok' : 'err'],
      ['master-host', master.host],
      ['master-port', master.port],
      ['slave-priority', 100],
      ['slave-repl-offset', 0],
      ['replica-announced', 1],
    ]);
  });
}

export function describeSentinels(client: AddressedClient, view: SentinelView): readonly MapReply[] {
  return otherSentinels(client).map((node) => {
    const endpoint = mainEndpoint(client, node);
    const isUp = node.isConnected && client.context.cluster.discovery.statusOf(node.id)?.isAccepting === true;
    return describe(client, view, { name: node.hexId, node, endpoint, role: 'sentinel', isUp }, [
      ['last-hello-message', 0],
      ['voted-leader', '?'],
      ['voted-leader-epoch', 0],
    ]);
  });
}

/** Every node serves reads. A node that is cut off lists none, which makes clients ask the next sentinel. */
function replicasOf(client: AddressedClient, { nodes, named, isCutOff }: SentinelView): readonly NodeDescription[] {
  if (isCutOff) return [];
  return nodes.filter((node) => node.id !== named.id && mainEndpoint(client, node).port !== 0);
}

/** A node has no status until it has been connected. */
function otherSentinels(client: AddressedClient): readonly NodeDescription[] {
  const { cluster } = client.context;
  return cluster
    .nodes()
    .filter((node) => !node.isSelf && cluster.discovery.statusOf(node.id) !== undefined)
    .filter((node) => mainEndpoint(client, node).port !== 0);
}

function roleFields(role: 'master' | 'slave'): Fields {
  return [
    ['info-refresh', 0],
    ['role-reported', role],
    ['role-reported-time', 0],
  ];
}

function describe(client: AddressedClient, view: SentinelView, instance: Instance, more: Fields): MapReply {
  const { name, node, endpoint, role, isUp, isUnusable = false } = instance;
  // Some clients look for only one of the two flags, and rueidis only for `s-down-time`.
  const flags = [...(isUp ? [] : ['s_down']), role, ...(isUp && !isUnusable ? [] : ['disconnected'])];
  const downFields: Fields = isUp ? [] : [['s-down-time', view.downMs(node.id)]];
  const fields: Fields = [
    ['name', name],
    ['ip', endpoint.host],
    ['port', endpoint.port],
    ['runid', node.hexId],
    ['flags', flags.join()],
    ['link-pending-commands', 0],
    ['link-refcount', 1],
    ['last-ping-sent', 0],
    ['last-ok-ping-reply', 0],
    ['last-ping-reply', 0],
    ...downFields,
    ['down-after-milliseconds', client.context.settings.values['election-timeout']],
    ...more,
  ];
  return new MapReply(fields.map(([field, value]) => [field, String(value)]));
}
