/**
 * The role of this node in ROLE, HELLO and INFO. Every node takes writes, so on its ordinary ports it is a master. On
 * `role-port` it has the role that Sentinel gives it, for clients that insist on one master, or on a replica.
 */
import type { NodeDescription } from '../../cluster/status.ts';
import type { Reply } from '../../resp/reply.ts';
import type { AddressedClient } from '../node-address.ts';
import { type Endpoint, mainEndpoint, replicaEndpoint } from './endpoints.ts';
import type { Sentinel } from './sentinel.ts';

export type Role =
  | { readonly name: 'master'; readonly replicas: readonly Endpoint[] }
  | { readonly name: 'slave'; readonly master: Endpoint; readonly isLinkUp: boolean };

export interface RoleAsker extends AddressedClient {
  readonly isOnRolePort: boolean;
}

export function roleFor(client: RoleAsker, sentinel: Sentinel): Role {
  if (client.isOnRolePort) {
    const { named, healthy } = sentinel.view();
    const isLinkUp = healthy.has(named.id);
    if (!named.isSelf || !isLinkUp) return { name: 'slave', master: mainEndpoint(client, named), isLinkUp };
  }
  return { name: 'master', replicas: connectedReplicas(client).map((node) => replicaEndpoint(client, node)) };
}

/**
 * As many other nodes as the least replicated partition has connected replicas besides its leader. Some clients pass
 * this number to WAIT, so every write must be able to reach it.
 */
function connectedReplicas({ context: { cluster } }: AddressedClient): readonly NodeDescription[] {
  const connected = cluster.nodes().filter((node) => node.isConnected);
  const holders = cluster.partitions().map(({ replicas }) => connected.filter(({ id }) => replicas.includes(id)));
  const fewest = holders.reduce((least, nodes) => (nodes.length < least.length ? nodes : least), connected);
  return fewest.filter((node) => !node.isSelf).slice(0, Math.max(0, fewest.length - 1));
}

/** Partitions have separate logs, so there is no replication offset; it is always 0. */
export function roleReply(role: Role): Reply {
  if (role.name === 'master') return ['master', 0, role.replicas.map(({ host, port }) => [host, String(port), '0'])];
  return ['slave', role.master.host, role.master.port, role.isLinkUp ? 'connected' : 'connect', 0];
}

/** The first fields of INFO replication. */
export function roleInfo(role: Role): readonly (readonly [name: string, value: string | number])[] {
  if (role.name === 'master') {
    return [
      ['role', 'master'],
      ['connected_slaves', role.replicas.length],
      ...role.replicas.map(
        ({ host, port }, i) => [`slave${i}`, `ip=${host},port=${port},state=online,offset=0,lag=0`] as const,
      ),
    ];
  }
  return [
    ['role', 'slave'],
    ['master_host', role.master.host],
    ['master_port', role.master.port],
    ['master_link_status', role.isLinkUp ? 'up' : 'down'],
    ['master_last_io_seconds_ago', role.isLinkUp ? 0 : -1],
    ['master_sync_in_progress', 0],
    ['slave_read_repl_offset', 0],
    ['slave_repl_offset', 0],
    ['slave_priority', 100],
    ['slave_read_only', 0],
    ['replica_announced', 1],
    ['connected_slaves', 0],
  ];
}
