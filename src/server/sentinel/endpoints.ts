/** The addresses that Sentinel replies, ROLE and INFO give a client for a node. */
import type { NodeDescription } from '../../cluster/status.ts';
import { isLoopback } from '../addresses.ts';
import { type AddressedClient, nodeAddressFor } from '../node-address.ts';

export interface Endpoint {
  readonly host: string;
  /** 0 = the node has no port for this kind of client, or has not announced it yet. */
  readonly port: number;
}

/** The port on which the node is always a master, and covers all keys. The cluster map may show another one. */
export function mainEndpoint(client: AddressedClient, node: NodeDescription): Endpoint {
  const { host, port } = nodeAddressFor(client, node);
  const status = client.context.cluster.discovery.statusOf(node.id);
  if (status === undefined) return { host, port };
  return { host, port: client.connection.tls === undefined ? status.port : status.tlsPort };
}

/** The role port if the client can use it, because some clients refuse a replica that calls itself a master. */
export function replicaEndpoint(client: AddressedClient, node: NodeDescription): Endpoint {
  const main = mainEndpoint(client, node);
  const status = client.context.cluster.discovery.statusOf(node.id);
  if (status === undefined || status.rolePort === 0) return main;
  const isSameTransport = (status.tlsPort !== 0) === (client.connection.tls !== undefined);
  const isReachable = !status.isRolePortLocal || isLoopback(main.host);
  return isSameTransport && isReachable ? { host: main.host, port: status.rolePort } : main;
}
