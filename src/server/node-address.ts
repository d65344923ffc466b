/**
 * The address at which a client reaches a node. All nodes must give a client the same answer: cluster clients identify
 * nodes by address, and close their connection to every address that a new map lacks. So a node names itself as the
 * others name it, by its address in the list of members. A host name is passed on unresolved, because certificates
 * contain the name, and the address behind it may change.
 */
import type { Connection } from '../base/platform.ts';
import type { NodeDescription } from '../cluster/status.ts';
import { hostOf, isHostName, isLoopback, isWildcard } from './addresses.ts';
import type { ServerContext } from './context.ts';

export interface AddressedClient {
  readonly context: ServerContext;
  readonly connection: Pick<Connection, 'localAddress' | 'tls'>;
}

export interface NodeAddress {
  /** Where the client should connect: `ip`, or the host name if `cluster-preferred-endpoint-type` asks for it. */
  readonly host: string;
  /** What Redis calls the IP address. As there, it may be a host name. */
  readonly ip: string;
  /** Speaks TLS if the client does. 0 = the node has no such port, or has not announced it yet. */
  readonly port: number;
}

export function nodeAddressFor(client: AddressedClient, node: NodeDescription): NodeAddress {
  const ip = ipFor(client, node);
  const prefersName = client.context.settings.values['cluster-preferred-endpoint-type'] === 'hostname';
  return {
    host: prefersName && node.clientHostname !== '' ? node.clientHostname : ip,
    ip,
    port: client.connection.tls === undefined ? node.clientPort : (node.clientTlsPort ?? 0),
  };
}

function ipFor({ context, connection }: AddressedClient, { clientHost, isAnnounced }: NodeDescription): string {
  const here = hostOf(connection.localAddress);
  if (isAnnounced || here === '?') return clientHost;
  // Such a member is on this machine, which a remote client reaches at the address that it has connected to.
  if (isWildcard(clientHost) || (isLoopback(clientHost) && !isLoopback(here))) return here;
  // A single node has no other to agree with, and its address as a member is usually only a default.
  return !isHostName(clientHost) && context.cluster.nodes().length === 1 ? here : clientHost;
}
