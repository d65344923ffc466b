/**
 * This folder connects the publishers and subscribers of all nodes. `MessageBus` is its entry point: node/ creates it,
 * and the server uses it through cluster/api.ts. The server of each node knows the subscriptions of its clients.
 *
 * The node of the publisher sends each message to every connected node, which hands it to its subscribers and answers
 * how many there were. Messages to a node share an ordered stream, so they keep their order. A message is sent once and
 * never repeated: nodes that are not connected miss it, as in Redis.
 *
 * PUBLISH waits for the answers, but for none longer than ANSWER_MS. A node that was late is not waited for until it
 * has consumed its outstanding messages within that time, so a frozen or slow node delays each publisher once.
 *
 * Bound: if a node consumes its messages too slowly and more than UNTAKEN_BYTES_MAX are outstanding, PUBLISH is
 * refused. Messages of transactions and scripts cannot be refused after the commit; they may take up twice as much,
 * then that node misses them.
 */
import { KahunaError } from '../../base/errors.ts';
import type { NodeId } from '../../base/ids.ts';
import type { Logger } from '../../base/log.ts';
import * as s from '../../base/schema.ts';
import { KEYEVENT, KEYSPACE, type KeyEvent } from '../../commands/framework/key-events.ts';
import {
  type Announcement,
  type Broadcast,
  isKeyEvent,
  isScriptReads,
  type Publication,
} from '../../commands/framework/publication.ts';
import type { EventDemand } from '../../partition/evaluate/event-demand.ts';
import {
  hasPublications,
  readAnnouncement,
  splitPublications,
  writeAnnouncement,
} from '../../partition/records/publications.ts';
import { tryAgain } from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import type { Publisher, PubSub, Subscribed, Subscribers } from '../api.ts';
import { PUBLICATION_STREAM } from '../message-streams.ts';
import { defineMessage } from '../message-table.ts';
import type { Messenger } from '../messenger.ts';
import { type Caller, type CallOutcome, PeerCalls } from '../peer-calls.ts';
import { UNREADABLE } from '../requests/decoded-reply.ts';
import { SubscriptionQueries } from './subscription-queries.ts';

/** In all three messages, the id is 0 if nobody waits for the answer. */
const PUBLICATION = defineMessage({
  name: 'publication',
  kind: 44,
  since: 3,
  stream: () => PUBLICATION_STREAM,
  schema: s.struct({ id: s.u64, publication: { write: writeAnnouncement, read: readAnnouncement } }),
});

/** The bits of the sender's `notify-keyspace-events`. */
const EVENT_DEMAND = defineMessage({
  name: 'eventDemand',
  kind: 52,
  since: 3,
  stream: () => PUBLICATION_STREAM,
  schema: s.struct({ id: s.u64, bits: s.u32 }),
});

/** The answer to both. `bytes` were consumed, and no longer count as outstanding. */
const TAKEN = defineMessage({
  name: 'publicationTaken',
  kind: 45,
  since: 3,
  schema: s.struct({ id: s.u64, receivers: s.u32, bytes: s.u32 }),
});
type Taken = s.Infer<typeof TAKEN.schema>;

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
  readonly messenger: Messenger;
  readonly log: Logger;
  readonly node: NodeId;
  readonly eventDemand: EventDemand;
}

interface Peer {
  readonly node: NodeId;
  /** False before the node's first answer, and after a late one: publishers do not wait for it then. */
  isAnswering: boolean;
  untakenBytes: number;
  /** It counts as answering again if it consumes these bytes by this monotonic time. */
  trial: { bytes: number; readonly byMs: number };
}

export class MessageBus implements PubSub {
  onScriptReads: PubSub['onScriptReads'] = () => undefined;
  readonly #host: MessageBusHost;
  readonly #queries: SubscriptionQueries;
  readonly #calls: PeerCalls<Taken>;
  /** The connected nodes. */
  #peers: readonly Peer[] = [];
  #subscribers: Pick<Subscribers, 'deliver'> = { deliver: () => 0 };
  /** Messages for later ticks, in order. */
  #backlog: (readonly Broadcast[])[] = [];
  #isGoingOn = false;
  #isClosed = false;
  /** Messages that a slow node has missed. */
  dropped = 0;

  constructor(host: MessageBusHost) {
    this.#host = host;
    const { messenger, eventDemand, node: self } = host;
    this.#calls = new PeerCalls(messenger, TAKEN, (from, { bytes }) => this.#taken(from, bytes));
    messenger.onPayload(PUBLICATION, (from, payload, isOwned) => this.received(from, payload, isOwned));
    messenger.on(EVENT_DEMAND, (from, { id, bits }) => {
      eventDemand.told(from, bits);
      messenger.send(from, TAKEN, { id, receivers: 0, bytes: 0 });
    });
    messenger.onLinkUp((node) => {
      this.#peers = [...this.#peers, { node, isAnswering: false, untakenBytes: 0, trial: { bytes: 0, byMs: 0 } }];
      messenger.send(node, TAKEN, { id: 0, receivers: 0, bytes: 0 });
      messenger.send(node, EVENT_DEMAND, { id: 0, bits: eventDemand.bitsOf(self) });
    });
    messenger.onLinkDown((node) => {
      this.#peers = this.#peers.filter((peer) => peer.node !== node);
    });
    this.#queries = new SubscriptionQueries(messenger);
  }

  /** The server of this node has begun to accept subscribers. */
  attach(subscribers: Subscribers): void {
    this.#subscribers = subscribers;
    this.#queries.attach(subscribers);
  }

  names(of: Subscribed): Promise<ReadonlySet<string>> {
    return this.#queries.names(of);
  }

  counts(of: Subscribed, names: readonly string[]): Promise<readonly number[]> {
    return this.#queries.counts(of, names);
  }

  publish(publication: Publication, publisher: Publisher, isCommitted = false): void {
    if (this.#backlog.length > 0) this.#catchUp();
    if (this.#peers.length === 0) {
      publisher.complete(this.#subscribers.deliver(publication));
      return;
    }
    if (!isCommitted && this.#peers.some(({ untakenBytes }) => untakenBytes > UNTAKEN_BYTES_MAX)) {
      publisher.complete(SLOW_NODE);
      return;
    }
    let missing = 0;
    let receivers = 0;
    const done = (answer: CallOutcome<Taken>, node: NodeId): void => {
      if (answer === 'late') this.#giveUp(node);
      else if (answer !== 'lost') receivers += answer.receivers;
      if (--missing === 0) publisher.complete(receivers);
    };
    const sent = { id: this.#calls.nextId(), publication };
    const caller = { timeoutMs: ANSWER_MS, done };
    for (const peer of this.#peers) if (this.#send(peer, sent, caller)) missing++;
    receivers = this.#subscribers.deliver(publication);
    if (missing === 0) publisher.complete(receivers);
  }

  /** Publishes the messages that the answer to a request carries, and returns the answer itself. */
  released(reply: Reply): Reply {
    if (!hasPublications(reply)) return reply;
    try {
      const { publications, reply: inner } = splitPublications(reply);
      this.publishAll(publications);
      return inner;
    } catch (error) {
      if (error instanceof KahunaError) return UNREADABLE;
      throw error;
    }
  }

  /**
   * Publishes the messages of a committed transaction or script, and events. Reads stay on this node. A very large
   * batch is spread over several ticks of the event loop, and later messages queue behind it.
   */
  publishAll(announcements: readonly Announcement[]): void {
    const publications: Broadcast[] = [];
    for (const one of announcements) {
      if (isScriptReads(one)) this.onScriptReads(one);
      else publications.push(one);
    }
    if (publications.length === 0) return;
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
    this.#host.messenger.platform.timers.after(0, () => {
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

  /** The setting belongs to the cluster, so a peer has this node's value even before it has said so. */
  #mayWant(peer: NodeId, { eventClass }: KeyEvent): boolean {
    const { eventDemand, node } = this.#host;
    return eventDemand.isWantedBy(node, eventClass) || eventDemand.isWantedBy(peer, eventClass);
  }

  #publishNow(publications: readonly Broadcast[]): void {
    for (const publication of publications) {
      for (const peer of this.#peers) {
        if (isKeyEvent(publication) && !this.#mayWant(peer.node, publication)) continue;
        this.#send(peer, { id: 0, publication }, null);
      }
      this.#deliver(publication);
    }
  }

  /** Returns the number of receivers. Each node delivers only the events that its own setting enables. */
  #deliver(publication: Broadcast): number {
    if (!isKeyEvent(publication)) return this.#subscribers.deliver(publication);
    const { eventDemand, node } = this.#host;
    if (!eventDemand.isWantedBy(node, publication.eventClass)) return 0;
    for (const message of messagesOf(publication, eventDemand.bitsOf(node)))
      this.#subscribers.deliver(message, publication.key);
    return 0;
  }

  /**
   * The setting of this node has these bits. Resolves when all connected nodes know that: from then on, they send the
   * events for its subscribers.
   */
  async wantEvents(bits: number): Promise<void> {
    const { eventDemand, node: self } = this.#host;
    eventDemand.told(self, bits);
    const demand = { id: this.#calls.nextId(), bits };
    await Promise.all(this.#peers.map(({ node }) => this.#calls.call(node, EVENT_DEMAND, demand, ANSWER_MS)));
  }

  /** Returns true if the caller will get the outcome. */
  #send(peer: Peer, sent: s.Infer<typeof PUBLICATION.schema>, caller: Caller<Taken> | null): boolean {
    if (peer.untakenBytes > 2 * UNTAKEN_BYTES_MAX) {
      if (this.dropped++ === 0) this.#host.log.warn('a slow node misses published messages', { node: peer.node });
      return false;
    }
    const isAwaited = caller !== null && peer.isAnswering;
    const isSent = isAwaited
      ? this.#calls.start(peer.node, PUBLICATION, sent, caller)
      : this.#host.messenger.send(peer.node, PUBLICATION, sent);
    if (isSent) peer.untakenBytes += sizeOf(sent.publication);
    return isSent && isAwaited;
  }

  /** The payload is valid during the call only, unless `isOwned`. */
  received(from: NodeId, payload: Buffer, isOwned: boolean): void {
    const { id, publication } = s.decode(PUBLICATION.schema, isOwned ? payload : Buffer.from(payload));
    this.#host.messenger.send(from, TAKEN, { id, receivers: this.#deliver(publication), bytes: sizeOf(publication) });
  }

  #taken(from: NodeId, bytes: number): void {
    const peer = this.#peerOf(from);
    if (peer === undefined) return;
    peer.untakenBytes = Math.max(0, peer.untakenBytes - bytes);
    if (peer.isAnswering) return;
    const nowMs = this.#host.messenger.platform.clock.monotonicMs();
    if (nowMs < peer.trial.byMs) peer.trial.bytes -= bytes;
    else peer.trial = { bytes: peer.untakenBytes, byMs: nowMs + ANSWER_MS };
    peer.isAnswering = peer.trial.bytes <= 0;
  }

  /** Publishers do not wait for this node until it keeps up. */
  #giveUp(node: NodeId): void {
    const peer = this.#peerOf(node);
    if (peer !== undefined) peer.isAnswering = false;
    this.#calls.abort((to) => to === node);
  }

  #peerOf(node: NodeId): Peer | undefined {
    return this.#peers.find((peer) => peer.node === node);
  }

  close(): void {
    this.#isClosed = true;
    for (const { node } of this.#peers) this.#giveUp(node);
    this.#queries.close();
  }
}

const SLOW_NODE = tryAgain('a node takes its messages too slowly; nothing was published');

function sizeOf(announcement: Broadcast): number {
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
