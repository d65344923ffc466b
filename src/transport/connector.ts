/** Turns connections into authenticated channels, and owns them until then. */
import type { NodeId } from '../base/ids.ts';
import type { Clock, Connection, Network, Random, Timers } from '../base/platform.ts';
import { Channel, type ChannelVersion } from './channel.ts';
import { type Hello, type Identity, PURPOSES, type Purpose } from './handshake.ts';
import { HandshakeRefused, REFUSALS } from './refusals.ts';

export interface Peer {
  readonly node: NodeId;
  readonly name: string;
  readonly host: string;
  readonly port: number;
  /** The node may have moved there. Trying it is safe, because the handshake proves which node has answered. */
  readonly otherAddress?: { readonly host: string; readonly port: number } | undefined;
}

export interface LinkVersion extends ChannelVersion {
  /** Runs between the handshake of a link and its use. Rejects if the builds of the two nodes do not fit. */
  greet(channel: Channel, node: NodeId): Promise<void>;
}

export interface ConnectorOptions {
  readonly platform: {
    readonly clock: Clock;
    readonly timers: Timers;
    readonly random: Random;
    readonly network: Network;
  };
  readonly identity: Identity;
  readonly secret: string;
  readonly version?: LinkVersion;
}

export interface Acceptor {
  /** May throw a refusal. */
  admit(hello: Hello): void;
  isMember(node: NodeId): boolean;
  accepted(channel: Channel, hello: Hello): void;
  refused(declaredNode: NodeId, error: unknown): void;
}

export class Connector {
  readonly #options: ConnectorOptions;
  readonly #handshaking = new Set<Channel>();
  #isClosed = false;

  constructor(options: ConnectorOptions) {
    this.#options = options;
  }

  close(): void {
    this.#isClosed = true;
    for (const channel of this.#handshaking) channel.close();
  }

  async dial(peer: Peer, purpose: Purpose): Promise<Channel> {
    const { otherAddress } = peer;
    try {
      return await this.#dialAt(peer, purpose);
    } catch (error) {
      if (otherAddress === undefined || this.#isClosed) throw error;
      // If both fail, a refusal tells more than a missing answer.
      return this.#dialAt({ ...peer, ...otherAddress }, purpose).catch((second: unknown) => {
        throw second instanceof HandshakeRefused ? second : error;
      });
    }
  }

  async #dialAt(peer: Peer, purpose: Purpose): Promise<Channel> {
    const { network } = this.#options.platform;
    const connection = await network.connect({ host: peer.host, port: peer.port, timeoutMs: 2_000 });
    const channel = this.#channel(connection);
    this.#handshaking.add(channel);
    try {
      await channel.dial(purpose, { node: peer.node });
      if (purpose === PURPOSES.link) await this.#options.version?.greet(channel, peer.node);
    } finally {
      this.#handshaking.delete(channel);
    }
    return channel;
  }

  accept(connection: Connection, acceptor: Acceptor): void {
    if (this.#isClosed) {
      connection.destroy();
      return;
    }
    const channel = this.#channel(connection);
    this.#handshaking.add(channel);
    channel
      .accept((hello) => acceptor.admit(hello))
      .then(async (hello) => {
        if (hello.purpose === PURPOSES.link && acceptor.isMember(hello.node))
          await this.#options.version?.greet(channel, hello.node);
        return hello;
      })
      .then(
        (hello) => acceptor.accepted(channel, hello),
        (error: unknown) => {
          // A starting member reads the greeting and hangs up.
          const hasHungUp =
            channel.peer !== null && !(error instanceof HandshakeRefused && error.refusal !== REFUSALS.other);
          if (!hasHungUp) acceptor.refused(channel.declaredNode, error);
        },
      )
      .finally(() => this.#handshaking.delete(channel));
  }

  #channel(connection: Connection): Channel {
    const { platform, identity, secret, version } = this.#options;
    return new Channel({
      connection,
      identity,
      secret,
      version,
      clock: platform.clock,
      timers: platform.timers,
      random: platform.random,
    });
  }
}
