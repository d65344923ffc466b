/**
 * The clients of other nodes: sends them commands and invalidations, and serves what those nodes send.
 *
 * The target of CLIENT TRACKING … REDIRECT must not miss an invalidation unnoticed. Messages on a link are lost only
 * together with the link. A node therefore closes the targets of another node when their link ends. For the application
 * that is the loss of its invalidation connection, after which it must empty its cache with Redis too.
 */
import { unreachable } from '../base/assert.ts';
import type { NodeId } from '../base/ids.ts';
import type { ClientAnswer, ClientQuery, LocalClients, PeerClients } from '../cluster/api.ts';
import { ReplyError } from '../resp/reply.ts';
import { killClients, listClients, unblockClient } from './client-actions.ts';
import { isClientOf } from './client-ids.ts';
import type { Clients } from './clients.ts';
import type { ServerContext } from './context.ts';
import type { Session } from './session/session.ts';
import { deliver, Invalidation } from './tracking/invalidation.ts';

const counted = (count: number): ClientAnswer => ({ count, text: '' });

export class RemoteClients implements LocalClients {
  readonly #peers: PeerClients;
  readonly #clients: Clients;
  readonly #context: () => ServerContext;
  /** For a client of this node, the nodes that redirect invalidations to it. */
  readonly #sources = new WeakMap<Session, Set<NodeId>>();

  constructor(peers: PeerClients, clients: Clients, context: () => ServerContext) {
    this.#peers = peers;
    this.#clients = clients;
    this.#context = context;
    peers.attach(this);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Asking

  /** The other connected node that a client with this id would have. */
  nodeOf(id: number): NodeId | undefined {
    return this.#peers.nodes.find((node) => isClientOf(node, id));
  }

  /** Adds up the answers. A node that does not answer in time counts as having no clients. */
  async ask(nodes: readonly NodeId[], verb: ClientQuery['verb'], argv: readonly Buffer[]): Promise<ClientAnswer> {
    const words = argv.map((word) => word.toString('latin1'));
    const answers = await Promise.all(
      nodes.toSorted((a, b) => a - b).map((node) => this.#peers.ask(node, { verb, words })),
    );
    return {
      count: answers.reduce((sum, answer) => sum + (answer?.count ?? 0), 0),
      text: answers.map((answer) => answer?.text ?? '').join(''),
    };
  }

  /** Makes a client of that node accept the invalidations of this one. Resolves with false if there is no such client. */
  async redirectTo(node: NodeId, id: number): Promise<boolean> {
    const answer = await this.#peers.ask(node, { verb: 'redirect', words: [String(id)] });
    return answer?.count === 1;
  }

  /** Returns false if the client cannot be reached. */
  send(id: number, { keys }: Invalidation): boolean {
    const node = this.nodeOf(id);
    return node !== undefined && this.#peers.invalidate(node, id, keys);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Serving

  async answer(from: NodeId, { verb, words }: ClientQuery): Promise<ClientAnswer> {
    const argv = words.map((word) => Buffer.from(word, 'latin1'));
    const asker = { context: this.#context() };
    try {
      switch (verb) {
        case 'list':
          return listClients(asker, this.#clients, argv);
        case 'kill':
          return counted(argv.length < 3 ? 0 : killClients(asker, this.#clients, argv));
        case 'unblock':
          return counted(await unblockClient(this.#clients, argv));
        case 'redirect':
          return counted(this.#addSource(from, Number(words[0])));
        default:
          return unreachable(verb);
      }
    } catch (error) {
      // The other node has checked the request, but it may know a user that this one does not.
      if (error instanceof ReplyError) return counted(0);
      throw error;
    }
  }

  #addSource(node: NodeId, id: number): number {
    const target = this.#clients.get(id);
    if (target === undefined) return 0;
    this.#sources.set(target, (this.#sources.get(target) ?? new Set<NodeId>()).add(node));
    return 1;
  }

  invalidate(from: NodeId, id: number, keys: readonly string[] | null): boolean {
    const target = this.#clients.get(id);
    // After a restart of this node, another client may have the id.
    if (target === undefined || this.#sources.get(target)?.has(from) !== true) return false;
    deliver(target, new Invalidation(keys));
    return true;
  }

  targetLost(id: number): void {
    this.#context().tracking.targetLost(id);
  }

  linkLost(node: NodeId): void {
    for (const client of [...this.#clients.all()]) if (this.#sources.get(client)?.has(node) === true) client.kill();
  }
}
