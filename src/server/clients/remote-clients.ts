/**
 * The clients of other nodes: sends them commands and invalidations, and serves what those nodes send.
 *
 * The target of CLIENT TRACKING … REDIRECT must not miss an invalidation unnoticed. Messages on a link are lost only
 * together with the link. A node therefore closes the targets of another node when their link ends. For the application
 * that is the loss of its invalidation connection, after which it must empty its cache with Redis too.
 *
 * A source releases its target when it stops redirecting to it. The release follows the source's invalidations on the
 * link, so a target without sources has missed nothing, and outlives the link.
 */
import { unreachable } from '../../base/assert.ts';
import type { NodeId } from '../../base/ids.ts';
import type { ClientAnswer, ClientQuery, LocalClients, PeerClients } from '../../cluster/api.ts';
import { ReplyError } from '../../resp/reply.ts';
import { killClients, listClients, unblockClient } from './client-actions.ts';
import { isClientOf } from './client-ids.ts';
import type { Clients } from './clients.ts';
import type { ServerContext } from '../context.ts';
import type { Session } from '../session/session.ts';
import { deliver, Invalidation } from '../tracking/invalidation.ts';

const counted = (count: number): ClientAnswer => ({ count, text: '' });

/** The sum of the answers of several nodes. */
interface Answers extends ClientAnswer {
  /** The names of the nodes that did not answer in time. They may have carried out the request, or may still do so. */
  readonly silent: readonly string[];
}

export class RemoteClients implements LocalClients {
  readonly #peers: PeerClients;
  readonly #clients: Clients;
  readonly #context: () => ServerContext;
  /** For a client of this node, the ids of the clients of other nodes that redirect invalidations to it. */
  readonly #sources = new WeakMap<Session, Set<number>>();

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

  /** Sends the words of a request to the nodes. */
  async ask(nodes: readonly NodeId[], verb: ClientQuery['verb'], argv: readonly (Buffer | number)[]): Promise<Answers> {
    const words = argv.map((word) => (typeof word === 'number' ? String(word) : word.toString('latin1')));
    const asked = nodes.toSorted((a, b) => a - b);
    const answers = await Promise.all(asked.map((node) => this.#peers.ask(node, { verb, words })));
    return {
      count: answers.reduce((sum, answer) => sum + (answer?.count ?? 0), 0),
      text: answers.map((answer) => answer?.text ?? '').join(''),
      silent: asked.filter((_, i) => answers[i] === null).map((node) => this.#nameOf(node)),
    };
  }

  #nameOf(node: NodeId): string {
    const members = this.#context().cluster.nodes();
    return members.find(({ id }) => id === node)?.name ?? `node ${node}`;
  }

  /** Makes a client of that node accept the invalidations of `source`. Resolves with false if there is no such client. */
  async redirectTo(node: NodeId, target: number, source: number): Promise<boolean> {
    return (await this.ask([node], 'redirect', [target, source])).count === 1;
  }

  /** Undoes `redirectTo`. Does nothing unless the target belongs to another connected node. */
  release(target: number, source: number): void {
    const node = this.nodeOf(target);
    if (node !== undefined) void this.ask([node], 'release', [target, source]);
  }

  /** Returns false if the client cannot be reached. */
  send(id: number, { keys }: Invalidation): boolean {
    const node = this.nodeOf(id);
    return node !== undefined && this.#peers.invalidate(node, id, keys);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Serving

  async answer({ verb, words }: ClientQuery): Promise<ClientAnswer> {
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
          return counted(this.#addSource(Number(words[0]), Number(words[1])));
        case 'release':
          return counted(this.#removeSource(Number(words[0]), Number(words[1])));
        default:
          return unreachable(verb);
      }
    } catch (error) {
      // The other node has checked the request, but it may know a user that this one does not.
      if (error instanceof ReplyError) return counted(0);
      throw error;
    }
  }

  #addSource(id: number, source: number): number {
    const target = this.#clients.get(id);
    if (target === undefined) return 0;
    this.#sources.getOrInsert(target, new Set()).add(source);
    return 1;
  }

  #removeSource(id: number, source: number): number {
    const target = this.#clients.get(id);
    return target !== undefined && this.#sources.get(target)?.delete(source) === true ? 1 : 0;
  }

  #hasSourceAt(node: NodeId, target: Session): boolean {
    for (const source of this.#sources.get(target) ?? []) if (isClientOf(node, source)) return true;
    return false;
  }

  invalidate(from: NodeId, id: number, keys: readonly string[] | null): boolean {
    const target = this.#clients.get(id);
    // After a restart of this node, another client may have the id.
    if (target === undefined || !this.#hasSourceAt(from, target)) return false;
    deliver(target, new Invalidation(keys));
    return true;
  }

  targetLost(id: number): void {
    this.#context().tracking.targetLost(id);
  }

  linkLost(node: NodeId): void {
    for (const client of [...this.#clients.all()]) if (this.#hasSourceAt(node, client)) client.kill();
  }
}
