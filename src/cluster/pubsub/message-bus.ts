/**
 * Delivers published messages to the subscribers of all nodes.
 *
 * The node of the publisher sends each message to every connected node, which hands it to its subscribers and answers
 * how many there were. Messages to a node share an ordered stream, so they keep their order. A message is sent once and
 * never repeated: nodes that are not connected miss it, as in Redis.
 *
 * PUBLISH waits for the answers, but for none longer than ANSWER_MS. A node that was late is not waited for until it
 * answers again, so a frozen node delays each publisher once.
 *
 * Bound: if a node consumes its messages too slowly and more than UNTAKEN_BYTES_MAX are outstanding, PUBLISH is
 * refused. Messages of transactions and scripts cannot be refused after the commit; they may take up twice as much,
 * then that node misses them.
 */
import type { NodeId } from '../../base/ids.ts';
import type { Logger } from '../../base/log.ts';
import { NumberMap } from '../../base/number-map.ts';
import type { Clock, TimerHandle, Timers } from '../../base/platform.ts';
import { KEYEVENT, KEYSPACE, type KeyEvent } from '../../commands/framework/key-events.ts';
import { type Announcement, isKeyEvent, type Publication } from '../../commands/framework/publication.ts';
import type { EventDemand } from '../../partition/evaluate/event-demand.ts';
import { tryAgain } from '../../resp/errors.ts';
import type { Transport } from '../../transport/transport.ts';
import type { Publisher, Subscribers } from '../api.ts';
import { PUBLICATION_STREAM } from '../message-streams.ts';
import { MESSAGE_KINDS } from '../message-kinds.ts';
import {
  readDemand,
  readNumbered,
  readTaken,
  type Taken,
  writeDemand,
  writeNumbered,
  writeTaken,
} from './pubsub-codec.ts';

/** Longest wait of PUBLISH for the answer of a node, in ms. */
export const ANSWER_MS = 2_000;
/** Messages on their way to one node, in bytes. */
export const UNTAKEN_BYTES_MAX = 64 * 1024 * 1024;
/** Messages of transactions sent per tick, and the longest backlog in ticks: beyond that, all are sent at once. */
export const SENT_PER_TICK = 5_000;
const BACKLOG_TICKS_MAX = 1_000;
/** Memory of a message besides its bytes. */
const MESSAGE_BYTES = 128;

export interface MessageBusHost {
  readonly platform: { readonly clock: Clock; readonly timers: Timers };
  readonly transport: Pick<Transport, 'begin' | 'end'>;
  readonly log: Logger;
  readonly node: NodeId;
  /** The other nodes. */
  readonly nodes: readonly NodeId[];
  readonly eventDemand: EventDemand;
  /** Messages were written, and must be sent at the end of the tick. */
  wake(): void;
}

/** A PUBLISH that waits for answers. */
interface Waiting {
  readonly sinceMs: number;
  missing: number;
  receivers: number;
  readonly publisher: Publisher;
}

interface Peer {
  readonly node: NodeId;
  /** True once the node has announced that it answers; a node of an older version does not. */
  isAnswering: boolean;
  untakenBytes: number;
  /** By number of the message. */
  waiting: NumberMap<Waiting>;
}

export class MessageBus {
  readonly #host: MessageBusHost;
  #peers: readonly Peer[] = [];
  #subscribers: Pick<Subscribers, 'deliver'> = { deliver: () => 0 };
  #lastNumber = 0;
  /** Messages for later ticks, in order. */
  #backlog: (readonly Announcement[])[] = [];
  #isGoingOn = false;
  #timer: TimerHandle | null = null;
  #isClosed = false;
  /** Messages that a slow node has missed. */
  dropped = 0;

  constructor(host: MessageBusHost) {
    this.#host = host;
    this.nodesChanged();
  }

  /** Follows the list of the other nodes. */
  nodesChanged(): void {
    const { nodes } = this.#host;
    for (const peer of this.#peers) if (!nodes.includes(peer.node)) this.#giveUp(peer);
    this.#peers = nodes.map(
      (node) =>
        this.#peers.find((peer) => peer.node === node) ?? {
          node,
          isAnswering: false,
          untakenBytes: 0,
          waiting: new NumberMap(),
        },
    );
  }

  /** The server of this node has begun to accept subscribers. */
  attach(subscribers: Subscribers): void {
    this.#subscribers = subscribers;
  }

  publish(publication: Publication, publisher: Publisher): void {
    if (this.#backlog.length > 0) this.#catchUp();
    if (this.#peers.length === 0) {
      publisher.complete(this.#subscribers.deliver(publication));
      return;
    }
    if (this.#peers.some(({ untakenBytes }) => untakenBytes > UNTAKEN_BYTES_MAX)) {
      publisher.complete(SLOW_NODE);
      return;
    }
    const sinceMs = this.#host.platform.clock.monotonicMs();
    const waiting: Waiting = { sinceMs, missing: 0, receivers: 0, publisher };
    const number = ++this.#lastNumber;
    for (const peer of this.#peers) {
      if (!this.#send(peer, number, publication) || !peer.isAnswering) continue;
      waiting.missing++;
      peer.waiting.set(number, waiting);
    }
    waiting.receivers = this.#subscribers.deliver(publication);
    if (waiting.missing === 0) publisher.complete(waiting.receivers);
    else this.#watch(ANSWER_MS);
  }

  /**
   * Publishes the messages of a committed transaction or script, and events. A very large batch is spread over several
   * ticks of the event loop, and later messages queue behind it.
   */
  publishAll(publications: readonly Announcement[]): void {
    if (this.#backlog.length === 0 && publications.length <= SENT_PER_TICK) {
      this.#publishNow(publications);
      return;
    }
    for (let at = 0; at < publications.length; at += SENT_PER_TICK) {
      this.#backlog.push(publications.slice(at, at + SENT_PER_TICK));
    }
    if (this.#backlog.length > BACKLOG_TICKS_MAX) this.#catchUp();
    else this.#goOnLater();
  }

  #goOnLater(): void {
    if (this.#isGoingOn || this.#isClosed) return;
    this.#isGoingOn = true;
    this.#host.platform.timers.after(0, () => {
      this.#isGoingOn = false;
      this.#publishNow(this.#backlog.shift() ?? []);
      if (this.#backlog.length > 0) this.#goOnLater();
    });
  }

  /** Publishes the backlog. */
  #catchUp(): void {
    const waiting = this.#backlog;
    this.#backlog = [];
    for (const publications of waiting) this.#publishNow(publications);
  }

  #publishNow(publications: readonly Announcement[]): void {
    const { eventDemand } = this.#host;
    for (const publication of publications) {
      for (const peer of this.#peers) {
        if (isKeyEvent(publication) && !eventDemand.isWantedBy(peer.node, publication.eventClass)) continue;
        if (peer.untakenBytes <= 2 * UNTAKEN_BYTES_MAX) this.#send(peer, 0, publication);
        else this.#drop(peer);
      }
      this.#deliver(publication);
    }
  }

  /** Returns the number of receivers. Each node delivers only the events that its own setting enables. */
  #deliver(publication: Announcement): number {
    if (!isKeyEvent(publication)) return this.#subscribers.deliver(publication);
    const { eventDemand, node } = this.#host;
    if (!eventDemand.isWantedBy(node, publication.eventClass)) return 0;
    for (const message of messagesOf(publication, eventDemand.bitsOf(node))) this.#subscribers.deliver(message);
    return 0;
  }

  /**
   * The setting of this node has these bits. Resolves when all connected nodes know that: from then on, they send the
   * events for its subscribers.
   */
  wantEvents(bits: number): Promise<void> {
    const { eventDemand, node, platform } = this.#host;
    eventDemand.told(node, bits);
    return new Promise((resolve) => {
      const publisher = { complete: () => resolve() };
      const waiting: Waiting = { sinceMs: platform.clock.monotonicMs(), missing: 1, receivers: 0, publisher };
      const number = ++this.#lastNumber;
      for (const peer of this.#peers) {
        if (!this.#sendDemand(peer.node, number) || !eventDemand.takesEvents(peer.node)) continue;
        waiting.missing++;
        peer.waiting.set(number, waiting);
      }
      if (waiting.missing > 1) this.#watch(ANSWER_MS);
      this.#heard(waiting);
    });
  }

  #sendDemand(to: NodeId, number: number): boolean {
    const { transport, eventDemand, node } = this.#host;
    const writer = transport.begin(to, MESSAGE_KINDS.eventDemand, false, PUBLICATION_STREAM);
    if (writer === null) return false;
    writeDemand(writer, { number, bits: eventDemand.bitsOf(node) });
    transport.end(to);
    this.#host.wake();
    return true;
  }

  demanded(from: NodeId, payload: Buffer): void {
    const { number, bits } = readDemand(payload);
    this.#host.eventDemand.told(from, bits);
    this.#answer(from, { number, receivers: 0, bytes: 0 });
  }

  #drop({ node }: Peer): void {
    if (this.dropped++ === 0) this.#host.log.warn('a slow node misses published messages', { node });
  }

  /** False if the node is not connected. */
  #send(peer: Peer, number: number, publication: Announcement): boolean {
    const { transport } = this.#host;
    const writer = transport.begin(peer.node, MESSAGE_KINDS.publication, false, PUBLICATION_STREAM);
    if (writer === null) return false;
    writeNumbered(writer, { number, publication });
    transport.end(peer.node);
    peer.untakenBytes += sizeOf(publication);
    this.#host.wake();
    return true;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Messages of other nodes

  /** The payload is valid during the call only, unless `isOwned`. */
  received(from: NodeId, payload: Buffer, isOwned = false): void {
    const { number, publication } = readNumbered(isOwned ? payload : Buffer.from(payload));
    this.#answer(from, { number, receivers: this.#deliver(publication), bytes: sizeOf(publication) });
  }

  #answer(to: NodeId, taken: Taken): void {
    const { transport } = this.#host;
    const writer = transport.begin(to, MESSAGE_KINDS.publicationTaken, false);
    if (writer === null) return;
    writeTaken(writer, taken);
    transport.end(to);
    this.#host.wake();
  }

  answered(from: NodeId, payload: Buffer): void {
    const { number, receivers, bytes } = readTaken(payload);
    const peer = this.#peers.find(({ node }) => node === from);
    if (peer === undefined) return;
    peer.isAnswering = true;
    peer.untakenBytes = Math.max(0, peer.untakenBytes - bytes);
    const waiting = peer.waiting.get(number);
    if (waiting === undefined) return;
    peer.waiting.delete(number);
    waiting.receivers += receivers;
    this.#heard(waiting);
  }

  linkUp(node: NodeId): void {
    this.#answer(node, { number: 0, receivers: 0, bytes: 0 });
    this.#sendDemand(node, 0);
  }

  linkDown(node: NodeId): void {
    for (const peer of this.#peers) {
      if (peer.node !== node) continue;
      peer.untakenBytes = 0;
      this.#giveUp(peer);
    }
  }

  // -------------------------------------------------------------------------------------------------------------
  // Waiting

  #heard(waiting: Waiting): void {
    if (--waiting.missing === 0) waiting.publisher.complete(waiting.receivers);
  }

  /** Publishers do not wait for this node until it answers. */
  #giveUp(peer: Peer): void {
    peer.isAnswering = false;
    const missed = peer.waiting;
    peer.waiting = new NumberMap();
    for (const waiting of missed.values()) this.#heard(waiting);
  }

  #watch(afterMs: number): void {
    if (this.#timer !== null || this.#isClosed) return;
    this.#timer = this.#host.platform.timers.after(afterMs, () => {
      this.#timer = null;
      this.#endLate();
    });
  }

  #endLate(): void {
    const nowMs = this.#host.platform.clock.monotonicMs();
    let nextMs = Number.POSITIVE_INFINITY;
    for (const peer of this.#peers) {
      let dueMs = Number.POSITIVE_INFINITY;
      for (const { sinceMs } of peer.waiting.values()) dueMs = Math.min(dueMs, sinceMs + ANSWER_MS);
      if (dueMs <= nowMs) this.#giveUp(peer);
      else nextMs = Math.min(nextMs, dueMs);
    }
    if (nextMs !== Number.POSITIVE_INFINITY) this.#watch(nextMs - nowMs);
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    for (const peer of this.#peers) this.#giveUp(peer);
  }
}

const SLOW_NODE = tryAgain('a node takes its messages too slowly; nothing was published');

function sizeOf(announcement: Announcement): number {
  if (isKeyEvent(announcement)) return announcement.key.length + MESSAGE_BYTES;
  return announcement.channel.length + announcement.payload.length + MESSAGE_BYTES;
}

/** The messages of an event, in Redis's order (notify.c). */
function* messagesOf({ database, name, key }: KeyEvent, bits: number): Generator<Publication> {
  if ((bits & KEYSPACE) !== 0) yield message(`__keyspace@${database}__:${key}`, name);
  if ((bits & KEYEVENT) !== 0) yield message(`__keyevent@${database}__:${name}`, key);
}

function message(channel: string, payload: string): Publication {
  return { channel: Buffer.from(channel, 'latin1'), payload: Buffer.from(payload, 'latin1'), isSharded: false };
}
