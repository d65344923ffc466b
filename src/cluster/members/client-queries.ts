/** Carries the commands about clients, and redirected invalidations, to the nodes of those clients. */
import type { NodeId } from '../../base/ids.ts';
import * as s from '../../base/schema.ts';
import type { ClientAnswer, ClientQuery, LocalClients, PeerClients } from '../api.ts';
import { defineMessage } from '../message-table.ts';
import type { Messenger } from '../messenger.ts';
import { PeerCalls } from '../peer-calls.ts';

const QUERY = defineMessage({
  name: 'clientQuery',
  kind: 113,
  since: 5,
  schema: s.struct({
    id: s.u32,
    verb: s.enumeration(['list', 'kill', 'unblock', 'redirect', 'release']),
    words: s.list(s.latin1),
  }),
});

const ANSWER = defineMessage({
  name: 'clientAnswer',
  kind: 114,
  since: 5,
  schema: s.struct({ id: s.u32, count: s.u32, text: s.latin1 }),
});

const INVALIDATION = defineMessage({
  name: 'invalidation',
  kind: 115,
  since: 5,
  schema: s.struct({ client: s.u64, keys: s.nullable(s.list(s.latin1)) }),
});

/** The answer to an invalidation that has no receiver. It names the client. */
const TARGET_LOST = defineMessage({ name: 'targetLost', kind: 116, since: 5, schema: s.u64 });

/** Time for another node to answer, in ms. */
const ANSWER_MS = 2_000;
const NO_CLIENTS: ClientAnswer = { count: 0, text: '' };

export class ClientQueries implements PeerClients {
  readonly #messenger: Messenger;
  readonly #calls: PeerCalls<s.Infer<typeof ANSWER.schema>>;
  #clients: LocalClients | null = null;

  constructor(messenger: Messenger) {
    this.#messenger = messenger;
    this.#calls = new PeerCalls(messenger, ANSWER);
    messenger.on(QUERY, (from, { id, ...query }) => {
      const answering = this.#clients?.answer(query) ?? Promise.resolve(NO_CLIENTS);
      void answering.then((answer) => messenger.send(from, ANSWER, { id, ...answer }));
    });
    messenger.on(INVALIDATION, (from, { client, keys }) => {
      if (this.#clients?.invalidate(from, client, keys) !== true) messenger.send(from, TARGET_LOST, client);
    });
    messenger.on(TARGET_LOST, (_, client) => this.#clients?.targetLost(client));
    messenger.onLinkDown((node) => this.#clients?.linkLost(node));
  }

  attach(clients: LocalClients): void {
    this.#clients = clients;
  }

  get nodes(): readonly NodeId[] {
    return this.#messenger.connected;
  }

  ask(node: NodeId, query: ClientQuery): Promise<ClientAnswer | null> {
    return this.#calls.call(node, QUERY, { id: this.#calls.nextId(), ...query }, ANSWER_MS);
  }

  invalidate(node: NodeId, client: number, keys: readonly string[] | null): boolean {
    return this.#messenger.send(node, INVALIDATION, { client, keys });
  }

  close(): void {
    this.#clients = null;
    this.#calls.abort();
  }
}
