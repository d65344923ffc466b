/**
 * This folder handles the relations between nodes: membership, leaderships, clocks, and replicas that are new or
 * damaged. `Peers` exchanges the client addresses and boot epochs of the nodes. node/ creates these components;
 * snapshots/ uses `KeepAlive`.
 */
import type { NodeId } from '../../base/ids.ts';
import * as s from '../../base/schema.ts';
import { defineMessage } from '../message-table.ts';
import type { Messenger } from '../messenger.ts';

export const ADDRESS = defineMessage({
  name: 'address',
  kind: 23,
  since: 3,
  schema: s.struct({ bootEpoch: s.u64, port: s.u32, host: s.utf8, hostname: s.utf8 }),
});

/** Follows the address if the sender has a port for clients that speak TLS. */
export const TLS_PORT = defineMessage({ name: 'tlsPort', kind: 62, since: 3, schema: s.u32 });

/** The address at which clients reach a node. */
export interface ClientAddress {
  /** Empty = the address at which the other nodes reach it. */
  readonly host: string;
  /** 0 = none, or not known yet. */
  readonly port: number;
  /** Absent or 0 = none. */
  readonly tlsPort?: number;
  /** Empty = none. */
  readonly hostname: string;
}

const UNKNOWN: ClientAddress = { host: '', port: 0, hostname: '' };

export interface PeersHost {
  readonly messenger: Messenger;
  /** This node. */
  readonly node: NodeId;
  readonly bootEpoch: number;
}

export class Peers {
  readonly #host: PeersHost;
  readonly #bootEpochs = new Map<NodeId, number>();
  readonly #addresses = new Map<NodeId, ClientAddress>();

  constructor(host: PeersHost) {
    this.#host = host;
    const { messenger } = host;
    messenger.on(ADDRESS, (from, { bootEpoch, ...address }) => {
      this.#bootEpochs.set(from, bootEpoch);
      this.#addresses.set(from, address);
    });
    messenger.on(TLS_PORT, (from, tlsPort) => this.#addresses.set(from, { ...this.addressOf(from), tlsPort }));
    messenger.onLinkUp((node) => this.#sendAddress(node));
  }

  /** Tells the other nodes how clients reach this one. */
  announce(address: ClientAddress): void {
    this.#addresses.set(this.#host.node, address);
    for (const node of this.#host.messenger.connected) this.#sendAddress(node);
  }

  /** The address at which clients reach a node; unknown fields are empty. */
  addressOf(node: NodeId): ClientAddress {
    return this.#addresses.get(node) ?? UNKNOWN;
  }

  /** Boot epoch of a connected node; 0 if it is unknown. */
  bootEpochOf(node: NodeId): number {
    return this.#bootEpochs.get(node) ?? 0;
  }

  #sendAddress(to: NodeId): void {
    const { messenger, bootEpoch, node } = this.#host;
    const { tlsPort = 0, ...address } = this.addressOf(node);
    messenger.send(to, ADDRESS, { bootEpoch, ...address });
    if (tlsPort !== 0) messenger.send(to, TLS_PORT, tlsPort);
  }
}
