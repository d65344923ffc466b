/**
 * All connections of a node to its peers: one link per pair, made by the node with the smaller number and kept up as
 * long as the node runs; and separate connections for snapshots.
 *
 * A link carries messages that may be lost (Raft resends them), and messages that their owner resends after `linkDown`
 * (forwarded requests). If a peer connects again, the new link replaces the old one at once: nothing is read from the
 * old one afterwards.
 */
import { messageOf } from '../base/errors.ts';
import type { ByteWriter } from '../base/bytes.ts';
import type { NodeId } from '../base/ids.ts';
import type { Logger } from '../base/log.ts';
import type { Connection, Listener, TimerHandle } from '../base/platform.ts';
import type { Channel, ChannelEvents } from './channel.ts';
import { KEEP_ALIVE_KIND } from './frames.ts';
import { type Hello, PURPOSES, type Purpose } from './handshake.ts';
import {
  BACKLOG_BYTES_MAX,
  HELD_MS,
  INQUIRY_MS,
  KEEP_ALIVE_MS,
  RECONNECT_MAX_MS,
  RECONNECT_MIN_MS,
  SILENCE_MAX_MS,
  UNREACHABLE_MS,
} from './limits.ts';
import { HandshakeRefused, RareWarnings, REFUSALS, refused } from './refusals.ts';
import { Connector, type ConnectorOptions, type Peer } from './connector.ts';

export interface TransportEvents {
  /** The payload is valid during the call only, unless `isOwned`: then it belongs to the receiver. */
  message(from: NodeId, kind: number, payload: Buffer, isOwned: boolean): void;
  /** Pieces of a long message have arrived on either side. */
  progressed?(node: NodeId): void;
  linkUp(node: NodeId): void;
  linkDown(node: NodeId): void;
  /** A peer opened a connection for a snapshot; the receiver attaches to it in this call. */
  snapshotConnection(from: NodeId, channel: Channel): void;
  /** Another member says that this node was removed from the cluster. */
  removed?(): void;
  /** A node that knows the secret wants to become a member; the receiver attaches to the connection in this call. */
  joinConnection?(channel: Channel): void;
}

export interface TransportOptions extends ConnectorOptions {
  readonly listen: { readonly host: string; readonly port: number };
  readonly peers: readonly Peer[];
  /** The node was a member, but has been removed. */
  readonly isRemoved?: (node: NodeId) => boolean;
  /** Opens the port even if there are no peers yet. */
  readonly isOpen?: boolean;
  readonly log: Logger;
  readonly events: TransportEvents;
}

interface Link {
  peer: Peer;
  channel: Channel | null;
  lastHeardMs: number;
  lastSentMs: number;
  /** True if a message that must not wait was written since the last frame. */
  isUrgent: boolean;
  /** Time at which a piece of a long message last arrived, in either direction. */
  lastProgressMs: number;
  reconnectMs: number;
  /** Monotonic ms from which a failed attempt is worth a warning; Infinity once it was logged. */
  warnAtMs: number;
  timer: TimerHandle | null;
}

export class Transport {
  readonly #options: TransportOptions;
  readonly #links = new Map<NodeId, Link>();
  readonly #connector: Connector;
  #listener: Listener | null = null;
  #keepAlive: TimerHandle | null = null;
  /** Set while messages wait for later ones. */
  #holding: TimerHandle | null = null;
  readonly #warnings: RareWarnings;
  #isClosed = false;

  constructor(options: TransportOptions) {
    this.#options = options;
    this.#connector = new Connector(options);
    this.#warnings = new RareWarnings(options.log, options.platform.clock);
    this.setPeers(options.peers);
  }

  /** Follows the list of members, with or without this node: connects to new ones, and ends the links to others. */
  setPeers(peers: readonly Peer[]): void {
    for (const peer of peers) {
      const present = this.#links.get(peer.node);
      if (present !== undefined) present.peer = peer;
      else if (peer.node !== this.#options.identity.node) this.#add(peer);
    }
    for (const [node, link] of this.#links) {
      if (peers.some((peer) => peer.node === node)) continue;
      const { channel } = link;
      link.timer?.cancel();
      link.channel = null;
      this.#links.delete(node);
      if (channel === null) continue;
      this.#options.log.info('link down', { node, error: 'it is no member any more' });
      channel.close();
      this.#options.events.linkDown(node);
    }
  }

  #add(peer: Peer): void {
    const link: Link = {
      peer,
      channel: null,
      lastHeardMs: 0,
      lastSentMs: 0,
      isUrgent: false,
      lastProgressMs: Number.NEGATIVE_INFINITY,
      reconnectMs: RECONNECT_MIN_MS,
      warnAtMs: Number.POSITIVE_INFINITY,
      timer: null,
    };
    this.#links.set(peer.node, link);
    if (this.#listener !== null) this.#beginDialing(link);
  }

  async start(): Promise<void> {
    // A single node needs no port for other nodes.
    if (this.#links.size === 0 && this.#options.isOpen !== true) return;
    const { network } = this.#options.platform;
    this.#listener = await network.listen(this.#options.listen, (connection) => {
      this.#accept(connection);
    });
    for (const link of this.#links.values()) this.#beginDialing(link);
    this.#watch();
  }

  get port(): number {
    return this.#listener?.port ?? this.#options.listen.port;
  }

  isUp(node: NodeId): boolean {
    return this.#links.get(node)?.channel !== null && this.#links.has(node);
  }

  /** Time since the last data from the node on its present link, in ms; Infinity if there was never a link. */
  silenceMs(node: NodeId): number {
    const link = this.#links.get(node);
    if (link === undefined || link.lastHeardMs === 0) return Number.POSITIVE_INFINITY;
    return this.#options.platform.clock.monotonicMs() - link.lastHeardMs;
  }

  get upCount(): number {
    let count = 0;
    for (const link of this.#links.values()) if (link.channel !== null) count++;
    return count;
  }

  /** Monotonic ms at which a piece of a long message last arrived on either side; -Infinity if none did. */
  lastProgressMs(node: NodeId): number {
    return this.#links.get(node)?.lastProgressMs ?? Number.NEGATIVE_INFINITY;
  }

  /** A long message of this stream is being sent to the node. */
  isBusy(to: NodeId, stream: number): boolean {
    return this.#links.get(to)?.channel?.isBusy(stream) === true;
  }

  /**
   * Starts a message to a node; null if there is no link, or if the link is congested and the message may be lost.
   * Write the payload, then call `end`. Messages of one stream arrive in order; a long one of stream 0 may be overtaken
   * by any other.
   */
  begin(to: NodeId, kind: number, mayBeLost: boolean, stream = 0): ByteWriter | null {
    const channel = this.#links.get(to)?.channel ?? null;
    if (channel === null) return null;
    if (mayBeLost && channel.bufferedBytes > BACKLOG_BYTES_MAX) return null;
    return channel.begin(kind, stream, mayBeLost);
  }

  /** `mayWait`: the message may wait for later ones, until HELD_MS after the link's last frame. */
  end(to: NodeId, mayWait = false): void {
    const link = this.#links.get(to);
    if (link === undefined) return;
    link.channel?.end();
    if (!mayWait) link.isUrgent = true;
  }

  /** Sends the messages of this tick, one frame per peer. A frame whose messages may all wait is sent later. */
  flush(): void {
    this.#flush(HELD_MS);
  }

  #flush(heldMs: number): void {
    const { clock, timers } = this.#options.platform;
    for (const link of this.#links.values()) {
      if (link.channel?.hasMessages !== true) continue;
      const nowMs = clock.monotonicMs();
      if (!link.isUrgent && nowMs - link.lastSentMs < heldMs) {
        this.#holding ??= timers.after(link.lastSentMs + heldMs - nowMs, this.#endHolding);
        continue;
      }
      link.channel.flush();
      link.isUrgent = false;
      link.lastSentMs = nowMs;
    }
  }

  readonly #endHolding = (): void => {
    this.#holding = null;
    this.#flush(0);
  };

  /** Ends the present link to a node, if there is one. It is made again like any lost link. */
  disconnect(node: NodeId, reason: Error): void {
    this.#links.get(node)?.channel?.abandon(reason);
  }

  /** Opens a separate connection to a peer. The caller attaches to it and closes it. */
  async openSnapshotConnection(to: NodeId, purpose: Purpose = PURPOSES.snapshot): Promise<Channel> {
    const link = this.#links.get(to);
    if (link === undefined) throw new Error(`node ${to} is no peer of this node`);
    return await this.#connector.dial(link.peer, purpose);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#keepAlive?.cancel();
    this.#holding?.cancel();
    for (const link of this.#links.values()) {
      link.timer?.cancel();
      link.channel?.close();
    }
    this.#connector.close();
    await this.#listener?.close();
  }

  // -------------------------------------------------------------------------------------------------------------
  // Making links

  #beginDialing(link: Link): void {
    this.#awaitLink(link);
    this.#maybeDial(link);
  }

  /** The link is down from now on; if it stays down, the reason is logged once. */
  #awaitLink(link: Link): void {
    link.warnAtMs = this.#options.platform.clock.monotonicMs() + UNREACHABLE_MS;
  }

  #maybeDial(link: Link): void {
    if (this.#isClosed || link.channel !== null || !this.#isPresent(link)) return;
    if (this.#options.identity.node > link.peer.node) {
      this.#inquireLater(link);
      return;
    }
    this.#connector.dial(link.peer, PURPOSES.link).then(
      (channel) => {
        link.reconnectMs = RECONNECT_MIN_MS;
        this.#up(link, channel);
      },
      (error: unknown) => {
        this.#notReached(link, error);
        this.#dialLater(link);
      },
    );
  }

  /** The node is still a member. */
  #isPresent(link: Link): boolean {
    return this.#links.get(link.peer.node) === link;
  }

  /** A node that cannot be reached may start later. A refusal has a reason that an operator must fix. */
  #notReached(link: Link, error: unknown): void {
    const { peer } = link;
    if (error instanceof HandshakeRefused && error.refusal === REFUSALS.removed && error.isTold) {
      this.#options.events.removed?.();
    }
    if (error instanceof HandshakeRefused && error.refusal !== REFUSALS.other) {
      this.#tellRefusal(peer, error, `${peer.host}:${peer.port}`);
      return;
    }
    const { log, platform } = this.#options;
    const fields = { node: peer.node, name: peer.name, address: `${peer.host}:${peer.port}`, reason: messageOf(error) };
    const isDown = link.channel === null && !this.#isClosed && this.#isPresent(link);
    if (isDown && platform.clock.monotonicMs() >= link.warnAtMs) {
      link.warnAtMs = Number.POSITIVE_INFINITY;
      log.warn('a member of the cluster cannot be reached', fields);
    } else {
      log.debug('a node could not be reached', fields);
    }
  }

  #tellRefusal({ node, name }: Peer, { refusal, message }: HandshakeRefused, address: string): void {
    // After a power failure, a restarted node is refused as a duplicate until its old link is found to be dead. So wait
    // for that before logging.
    const graceMs = refusal === REFUSALS.taken ? SILENCE_MAX_MS + KEEP_ALIVE_MS : 0;
    const fields = { node, name, address, reason: message };
    this.#warnings.warn(`${node} ${refusal}`, 'a member of the cluster cannot be connected', fields, graceMs);
  }

  /**
   * The other node should make the link. If it does not, ask it for the reason: this node may have the same node-id as
   * another one.
   */
  #inquireLater(link: Link): void {
    link.timer?.cancel();
    link.timer = this.#options.platform.timers.after(INQUIRY_MS, () => {
      if (this.#isClosed || link.channel !== null) return;
      this.#connector
        .dial(link.peer, PURPOSES.inquiry)
        .then(
          (channel) => {
            channel.close();
          },
          (error: unknown) => {
            this.#notReached(link, error);
          },
        )
        .finally(() => {
          this.#maybeDial(link);
        });
    });
  }

  #dialLater(link: Link): void {
    if (this.#isClosed || !this.#isPresent(link)) return;
    link.timer?.cancel();
    const jitter = 0.5 + this.#options.platform.random.float();
    link.timer = this.#options.platform.timers.after(link.reconnectMs * jitter, () => {
      this.#maybeDial(link);
    });
    link.reconnectMs = Math.min(RECONNECT_MAX_MS, link.reconnectMs * 2);
  }

  #accept(connection: Connection): void {
    this.#connector.accept(connection, {
      admit: (hello) => this.#mustBeOnly(hello),
      isMember: (node) => this.#links.has(node),
      accepted: (channel, hello) => this.#accepted(channel, hello),
      refused: (node, error) => this.#refusedHere(node, connection.remoteAddress, error),
    });
  }

  #accepted(channel: Channel, hello: Hello): void {
    const link = this.#links.get(hello.node);
    if (hello.purpose === PURPOSES.join && this.#options.events.joinConnection !== undefined) {
      this.#options.events.joinConnection(channel);
    } else if (this.#isClosed || link === undefined) {
      this.#options.log.warn('a node that is no member tried to connect', { node: hello.node });
      channel.close();
    } else if (hello.purpose === PURPOSES.inquiry) {
      channel.close();
    } else if (hello.purpose === PURPOSES.snapshot || hello.purpose === PURPOSES.ephemeralSnapshot) {
      this.#options.events.snapshotConnection(hello.node, channel);
    } else {
      this.#up(link, channel);
    }
  }

  /**
   * Refuses a second process with the node-id of a connected node: it would take over the links and vote in its place.
   */
  #mustBeOnly({ node, bootEpoch }: Hello): void {
    if (node !== 0 && this.#options.isRemoved?.(node) === true) throw refused('it was removed', REFUSALS.removed);
    const connected = this.#links.get(node)?.channel?.peer ?? null;
    if (connected !== null && connected.bootEpoch !== bootEpoch) throw refused('it is connected', REFUSALS.taken);
  }

  #refusedHere(declaredNode: NodeId, remoteAddress: string, error: unknown): void {
    const peer = this.#links.get(declaredNode)?.peer;
    const refusal = error instanceof HandshakeRefused ? error.refusal : REFUSALS.other;
    // In another cluster, the same number belongs to another node.
    const isMember = peer !== undefined && refusal !== REFUSALS.other && refusal !== REFUSALS.cluster;
    if (isMember && error instanceof HandshakeRefused) {
      this.#tellRefusal(peer, error, remoteAddress);
      return;
    }
    const fields = { remoteAddress, error: messageOf(error) };
    this.#warnings.warn(`stranger ${refusal}`, 'a connection to the cluster port was refused', fields);
  }

  #up(link: Link, channel: Channel): void {
    const older = link.channel;
    if (older !== null) {
      link.channel = null;
      this.#awaitLink(link);
      older.close();
      this.#options.events.linkDown(link.peer.node);
    }
    if (this.#isClosed || channel.isClosed || !this.#isPresent(link)) {
      channel.close();
      this.#dialLater(link);
      return;
    }
    const now = this.#options.platform.clock.monotonicMs();
    link.channel = channel;
    link.lastHeardMs = now;
    link.lastSentMs = now;
    const events: ChannelEvents = {
      heard: () => {
        const nowMs = this.#options.platform.clock.monotonicMs();
        // After a long pause of this process, the data may be as old as the pause. The link will be closed.
        if (link.channel === channel && nowMs - link.lastHeardMs <= SILENCE_MAX_MS) link.lastHeardMs = nowMs;
      },
      message: (kind, payload, isOwned) => {
        if (link.channel !== channel) return;
        this.#options.events.message(link.peer.node, kind, payload, isOwned);
      },
      progressed: () => {
        if (link.channel !== channel) return;
        link.lastProgressMs = this.#options.platform.clock.monotonicMs();
        this.#options.events.progressed?.(link.peer.node);
      },
      closed: (error) => {
        if (link.channel !== channel) return;
        link.channel = null;
        this.#awaitLink(link);
        this.#options.log.info('link down', { node: link.peer.node, error: error?.message });
        this.#options.events.linkDown(link.peer.node);
        this.#dialLater(link);
      },
    };
    channel.attach(events, () => {
      this.#warnings.forget(`${link.peer.node} `);
      this.#options.log.info('link up', { node: link.peer.node });
      this.#options.events.linkUp(link.peer.node);
    });
  }

  /** Sends keep-alive messages on idle links, and closes links without incoming data. */
  #watch(): void {
    this.#keepAlive = this.#options.platform.timers.after(KEEP_ALIVE_MS / 2, () => {
      if (this.#isClosed) return;
      const now = this.#options.platform.clock.monotonicMs();
      for (const link of this.#links.values()) {
        const { channel } = link;
        if (channel === null) continue;
        if (now - link.lastHeardMs > SILENCE_MAX_MS) {
          channel.abandon(new Error(`nothing was heard for ${SILENCE_MAX_MS} ms`));
        } else if (now - link.lastSentMs > KEEP_ALIVE_MS / 2) {
          channel.begin(KEEP_ALIVE_KIND);
          channel.end();
          channel.flush();
          link.lastSentMs = now;
        }
      }
      this.#watch();
    });
  }
}
