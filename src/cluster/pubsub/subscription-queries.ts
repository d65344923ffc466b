/**
 * PUBSUB: the subscriptions at all nodes. A node that is not connected, or does not answer in time, counts as having
 * none.
 */
import type { NodeId } from '../../base/ids.ts';
import * as s from '../../base/schema.ts';
import type { Subscribed, Subscribers } from '../api.ts';
import { defineMessage } from '../message-table.ts';
import type { Messenger } from '../messenger.ts';
import { type CallOutcome, PeerCalls } from '../peer-calls.ts';

const NAMES = s.list(s.latin1);

/** Asks for the numbers of subscribers of these names; without names, for all names that have subscribers. */
const QUERY = defineMessage({
  name: 'subscriptionQuery',
  kind: 46,
  since: 3,
  schema: s.struct({
    id: s.u64,
    of: s.enumeration(['channels', 'patterns', 'shardChannels']),
    names: s.nullable(NAMES),
  }),
});

/** The content is NAMES, or the numbers in the order of the query, as varints. */
const ANSWER = defineMessage({
  name: 'subscriptionAnswer',
  kind: 47,
  since: 3,
  schema: s.struct({ id: s.u64, content: s.rest }),
});

/** Time for the other nodes to answer, in ms. */
const ANSWER_MS = 2_000;

type Answer = s.Infer<typeof ANSWER.schema>;

export class SubscriptionQueries {
  readonly #messenger: Messenger;
  readonly #calls: PeerCalls<Answer>;
  #subscribers: Pick<Subscribers, 'names' | 'counts'> = {
    names: () => [],
    counts: (_, names) => names.map(() => 0),
  };

  constructor(messenger: Messenger) {
    this.#messenger = messenger;
    this.#calls = new PeerCalls(messenger, ANSWER);
    messenger.on(QUERY, (from, { id, of, names }) => {
      const content =
        names === null
          ? s.encode(NAMES, [...this.#subscribers.names(of)])
          : s.encode(countsOf(names), this.#subscribers.counts(of, names));
      messenger.send(from, ANSWER, { id, content });
    });
  }

  attach(subscribers: Subscribers): void {
    this.#subscribers = subscribers;
  }

  /** Everything that someone has subscribed to, each name once. */
  async names(of: Subscribed): Promise<ReadonlySet<string>> {
    const all = new Set(this.#subscribers.names(of));
    for (const names of await this.#ask(of, null, NAMES)) for (const name of names) all.add(name);
    return all;
  }

  async counts(of: Subscribed, names: readonly string[]): Promise<readonly number[]> {
    const own = this.#subscribers.counts(of, names);
    const others = names.length === 0 ? [] : await this.#ask(of, names, countsOf(names));
    return own.map((count, i) => others.reduce((sum, counts) => sum + (counts[i] ?? 0), count));
  }

  /** The contents of the answers that arrive in time. */
  async #ask<T>(of: Subscribed, names: readonly string[] | null, content: s.Schema<T>): Promise<readonly T[]> {
    const query = { id: this.#calls.nextId(), of, names };
    const contents: T[] = [];
    const askOne = (node: NodeId): Promise<void> =>
      new Promise((resolve) => {
        const done = (answer: CallOutcome<Answer>): void => {
          // First, because decoding may throw. The awaiting code runs only after this function.
          resolve();
          if (typeof answer !== 'string') contents.push(s.decode(content, answer.content));
        };
        if (!this.#calls.start(node, QUERY, query, { timeoutMs: ANSWER_MS, done })) resolve();
      });
    await Promise.all(this.#messenger.connected.map(askOne));
    return contents;
  }

  close(): void {
    this.#calls.abort();
  }
}

function countsOf(names: readonly string[]): s.Schema<readonly number[]> {
  return s.list(s.varint, s.constant(names.length));
}
