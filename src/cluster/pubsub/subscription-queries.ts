/**
 * PUBSUB: the subscriptions at all nodes. A node that is not connected, or does not answer in time, counts as having
 * none.
 */
import { ByteReader } from '../../base/bytes.ts';
import type { NodeId } from '../../base/ids.ts';
import type { TimerHandle, Timers } from '../../base/platform.ts';
import type { Transport } from '../../transport/transport.ts';
import type { Subscribed, Subscribers } from '../api.ts';
import { MESSAGE_KINDS } from '../message-kinds.ts';
import { readNames, readQuery, writeNames, writeQuery } from './pubsub-codec.ts';

/** Time for the other nodes to answer, in ms. */
const ANSWER_MS = 2_000;

export interface SubscriptionQueriesHost {
  readonly timers: Timers;
  readonly transport: Pick<Transport, 'begin' | 'end'>;
  /** The other nodes. */
  readonly nodes: readonly NodeId[];
  wake(): void;
}

interface Query {
  readonly missing: Set<NodeId>;
  readonly take: (reader: ByteReader) => void;
  readonly resolve: () => void;
  readonly timer: TimerHandle;
}

export class SubscriptionQueries {
  readonly #host: SubscriptionQueriesHost;
  readonly #queries = new Map<number, Query>();
  #lastNumber = 0;
  #subscribers: Pick<Subscribers, 'names' | 'counts'> = {
    names: () => [],
    counts: (_, names) => names.map(() => 0),
  };

  constructor(host: SubscriptionQueriesHost) {
    this.#host = host;
  }

  attach(subscribers: Subscribers): void {
    this.#subscribers = subscribers;
  }

  /** Everything that someone has subscribed to, each name once. */
  async names(of: Subscribed): Promise<ReadonlySet<string>> {
    const all = new Set(this.#subscribers.names(of));
    await this.#ask(of, null, (reader) => {
      for (const name of readNames(reader)) all.add(name);
    });
    return all;
  }

  async counts(of: Subscribed, names: readonly string[]): Promise<readonly number[]> {
    const sums = [...this.#subscribers.counts(of, names)];
    if (names.length === 0) return sums;
    await this.#ask(of, names, (reader) => {
      for (let i = 0; i < sums.length; i++) sums[i] = (sums[i] ?? 0) + reader.varint();
    });
    return sums;
  }

  #ask(of: Subscribed, names: readonly string[] | null, take: Query['take']): Promise<void> {
    return new Promise((resolve) => {
      const number = ++this.#lastNumber;
      const missing = new Set<NodeId>();
      const { transport } = this.#host;
      for (const node of this.#host.nodes) {
        const writer = transport.begin(node, MESSAGE_KINDS.subscriptionQuery, false);
        if (writer === null) continue;
        writeQuery(writer, { number, of, names });
        transport.end(node);
        missing.add(node);
      }
      if (missing.size === 0) {
        resolve();
        return;
      }
      this.#host.wake();
      const timer = this.#host.timers.after(ANSWER_MS, () => {
        this.#end(number);
      });
      this.#queries.set(number, { missing, take, resolve, timer });
    });
  }

  queried(from: NodeId, payload: Buffer): void {
    const { number, of, names } = readQuery(payload);
    const { transport } = this.#host;
    const writer = transport.begin(from, MESSAGE_KINDS.subscriptionAnswer, false);
    if (writer === null) return;
    writer.u64(number);
    if (names === null) writeNames(writer, [...this.#subscribers.names(of)]);
    else for (const count of this.#subscribers.counts(of, names)) writer.varint(count);
    transport.end(from);
    this.#host.wake();
  }

  answered(from: NodeId, payload: Buffer): void {
    const reader = new ByteReader(payload);
    const number = reader.u64();
    const query = this.#queries.get(number);
    if (query?.missing.delete(from) !== true) return;
    query.take(reader);
    reader.expectEnd();
    if (query.missing.size === 0) this.#end(number);
  }

  linkDown(node: NodeId): void {
    for (const [number, { missing }] of this.#queries) {
      if (missing.delete(node) && missing.size === 0) this.#end(number);
    }
  }

  #end(number: number): void {
    const query = this.#queries.get(number);
    this.#queries.delete(number);
    query?.timer.cancel();
    query?.resolve();
  }

  close(): void {
    for (const number of [...this.#queries.keys()]) this.#end(number);
  }
}
