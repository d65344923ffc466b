/**
 * This folder connects the publishers and subscribers of all nodes. `ClusterPubSub` is its entry point: node/ creates
 * it, and the server uses it through cluster/api.ts. The server of each node knows the subscriptions of its clients.
 */
import { KahunaError } from '../../base/errors.ts';
import {
  type Announcement,
  type Broadcast,
  isScriptReads,
  type Publication,
} from '../../commands/framework/publication.ts';
import { hasPublications, splitPublications } from '../../partition/records/publications.ts';
import type { Reply } from '../../resp/reply.ts';
import type { Publisher, PubSub, Subscribed, Subscribers } from '../api.ts';
import { UNREADABLE } from '../requests/decoded-reply.ts';
import { MessageBus, type MessageBusHost } from './message-bus.ts';
import { SubscriptionQueries } from './subscription-queries.ts';

export class ClusterPubSub implements PubSub {
  onScriptReads: PubSub['onScriptReads'] = () => undefined;
  readonly #bus: MessageBus;
  readonly #queries: SubscriptionQueries;

  constructor(host: MessageBusHost) {
    this.#bus = new MessageBus(host);
    this.#queries = new SubscriptionQueries(host.messenger);
  }

  attach(subscribers: Subscribers): void {
    this.#bus.attach(subscribers);
    this.#queries.attach(subscribers);
  }

  get dropped(): number {
    return this.#bus.dropped;
  }

  publish(publication: Publication, publisher: Publisher): void {
    this.#bus.publish(publication, publisher);
  }

  /** Publishes the messages of a committed transaction or script, and events. Reads stay on this node. */
  publishAll(publications: readonly Announcement[]): void {
    const broadcasts: Broadcast[] = [];
    for (const one of publications) {
      if (isScriptReads(one)) this.onScriptReads(one);
      else broadcasts.push(one);
    }
    if (broadcasts.length > 0) this.#bus.publishAll(broadcasts);
  }

  wantEvents(bits: number): Promise<void> {
    return this.#bus.wantEvents(bits);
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

  names(of: Subscribed): Promise<ReadonlySet<string>> {
    return this.#queries.names(of);
  }

  counts(of: Subscribed, names: readonly string[]): Promise<readonly number[]> {
    return this.#queries.counts(of, names);
  }

  close(): void {
    this.#bus.close();
    this.#queries.close();
  }
}
