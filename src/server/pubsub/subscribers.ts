/** The subscribers of this node, by what they have subscribed to. (Hot path: `deliver` runs once per message.) */
import { latin1Of } from '../../base/latin1.ts';
import type { Subscribed, Subscribers } from '../../cluster/api.ts';
import type { Publication } from '../../commands/framework/publication.ts';
import { encodeReply } from '../../resp/encode.ts';
import { fail, genericError } from '../../resp/errors.ts';
import { EncodedReply, type Protocol, PushReply, type Reply } from '../../resp/reply.ts';
import { PATTERNS_ALIKE_MAX, SUBSCRIPTIONS_MAX } from '../limits.ts';
import { PatternIndex } from './pattern-index.ts';
import { Subscriptions } from './subscriptions.ts';

/** A client, as its subscriptions use it. */
export interface Receiver {
  readonly protocol: Protocol;
  readonly isClosed: boolean;
  readonly subscriptions: Subscriptions | null;
  /** Null: it has none. */
  setSubscriptions(subscriptions: Subscriptions | null): void;
  push(message: Reply): void;
  /** False if the client gets the keyspace events of this key from another node. */
  hearsEventsOf(key: string): boolean;
}

export class SubscriberRegistry implements Subscribers {
  /** Only the node itself publishes on this channel; messages of clients reach nobody. */
  reservedChannel: string | null = null;
  readonly #channels = new Map<string, Set<Receiver>>();
  readonly #shardChannels = new Map<string, Set<Receiver>>();
  readonly #patterns = new PatternIndex<Receiver>();

  /** The number of names that someone has subscribed to. */
  countOf(of: Subscribed): number {
    return of === 'patterns' ? this.#patterns.size : this.#named(of).size;
  }

  #named(of: Exclude<Subscribed, 'patterns'>): Map<string, Set<Receiver>> {
    return of === 'channels' ? this.#channels : this.#shardChannels;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Subscribing

  /** Throws ReplyError if the client cannot subscribe to all of these names; nothing has changed then. */
  mustTake(client: Receiver, of: Subscribed, names: readonly string[]): void {
    const own = client.subscriptions;
    if ((own?.count ?? 0) + names.length > SUBSCRIPTIONS_MAX) return fail(TOO_MANY_SUBSCRIPTIONS);
    if (of !== 'patterns') return;
    for (const name of names) {
      const isNew = this.#patterns.get(name) === undefined;
      if (isNew && this.#patterns.countLike(name) + names.length > PATTERNS_ALIKE_MAX) return fail(TOO_MANY_PATTERNS);
    }
  }

  add(client: Receiver, of: Subscribed, name: string): void {
    // An EXEC may outlive its connection, and `leave` is not called again.
    if (client.isClosed) return;
    if (client.subscriptions === null) client.setSubscriptions(new Subscriptions());
    if (client.subscriptions?.add(of, name) !== true) return;
    if (of === 'patterns') {
      this.#patterns.add(name, client);
      return;
    }
    const receivers = this.#named(of).get(name);
    if (receivers === undefined) this.#named(of).set(name, new Set([client]));
    else receivers.add(client);
  }

  delete(client: Receiver, of: Subscribed, name: string): void {
    const { subscriptions } = client;
    if (subscriptions?.delete(of, name) !== true) return;
    if (subscriptions.count === 0) client.setSubscriptions(null);
    if (of === 'patterns') {
      this.#patterns.delete(name, client);
      return;
    }
    const receivers = this.#named(of).get(name);
    receivers?.delete(client);
    if (receivers?.size === 0) this.#named(of).delete(name);
  }

  /** The client is gone, or was reset. */
  leave(client: Receiver): void {
    const { subscriptions } = client;
    if (subscriptions === null) return;
    for (const kind of ['channels', 'patterns', 'shardChannels'] as const) {
      for (const name of subscriptions[kind]) this.delete(client, kind, name);
    }
  }

  // -------------------------------------------------------------------------------------------------------------
  // Messages

  deliver({ channel, payload, isSharded }: Publication, key?: string): number {
    const name = latin1Of(channel);
    if (name === this.reservedChannel) return 0;
    const receivers = (isSharded ? this.#shardChannels : this.#channels).get(name);
    let count = 0;
    if (receivers !== undefined) {
      count = receivers.size;
      pushTo(receivers, new PushReply([isSharded ? 'smessage' : 'message', channel, payload]), key);
    }
    if (isSharded || this.#patterns.size === 0) return count;
    for (const pattern of this.#patterns.matching(name)) {
      count += pattern.receivers.size;
      pushTo(pattern.receivers, new PushReply(['pmessage', pattern.text, channel, payload]), key);
    }
    return count;
  }

  /** How many would get a message of this channel now. */
  countFor({ channel, isSharded }: Publication): number {
    const name = latin1Of(channel);
    if (name === this.reservedChannel) return 0;
    let count = (isSharded ? this.#shardChannels : this.#channels).get(name)?.size ?? 0;
    if (!isSharded) for (const { receivers } of this.#patterns.matching(name)) count += receivers.size;
    return count;
  }

  names(of: Subscribed): Iterable<string> {
    return of === 'patterns' ? this.#patterns.texts() : this.#named(of).keys();
  }

  counts(of: Subscribed, names: readonly string[]): readonly number[] {
    if (of === 'patterns') return names.map((name) => this.#patterns.get(name)?.receivers.size ?? 0);
    const receivers = this.#named(of);
    return names.map((name) => receivers.get(name)?.size ?? 0);
  }
}

const TOO_MANY_SUBSCRIPTIONS = genericError(`too many subscriptions (at most ${SUBSCRIPTIONS_MAX} for a connection)`);
const TOO_MANY_PATTERNS = genericError(`too many patterns begin alike (at most ${PATTERNS_ALIKE_MAX} on a node)`);

/** For many clients, the message is encoded once for each protocol. */
function pushTo(receivers: ReadonlySet<Receiver>, message: PushReply, key: string | undefined): void {
  const encoded: Partial<Record<Protocol, EncodedReply>> = {};
  for (const receiver of receivers) {
    if (key !== undefined && !receiver.hearsEventsOf(key)) continue;
    const { protocol } = receiver;
    if (receivers.size === 1) receiver.push(message);
    else receiver.push((encoded[protocol] ??= new EncodedReply(encodeReply(message, protocol))));
  }
}
