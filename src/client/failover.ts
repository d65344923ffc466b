/**
 * A route over several nodes. Any node serves any request, so one of them is used until it fails, and then the one that
 * has failed longest ago.
 *
 * It has connections of its own, also if the caller has given one for Sentinel or Cluster. With their default options,
 * those wait for a frozen node for ever, and a lock would be lost.
 */
import type { Redis } from 'ioredis';
import { createConnection } from './connection.ts';
import { isOutcomeUnknown, isRefusedForNow, replyCode } from './errors.ts';
import { NodeLink } from './node-link.ts';
import type { NodeList } from './node-lists.ts';
import { type OpenLimits, persist, type Request, type Route, type SendLimits } from './route.ts';

const SILENCE_MS_MIN = 1_000;
const SILENCE_MS_MAX = 8_000;
/** In a cluster whose addresses change, the names of former nodes must not pile up. */
const FAILED_NAMES_MAX = 256;

interface Chosen {
  readonly name: string;
  readonly database: number;
  readonly link: NodeLink;
}

export class Failover implements Route {
  readonly #list: NodeList;
  #current: Chosen | undefined;
  /** The current link, and the retired ones that something still waits for. */
  #links: NodeLink[] = [];
  readonly #linkOf = new WeakMap<Redis, NodeLink>();
  /** The names of nodes, with the latest failure last. */
  #failed: string[] = [];
  /** Nodes that were given up for their silence since the last answer. */
  #silenceCount = 0;
  #isClosed = false;

  constructor(list: NodeList) {
    this.#list = list;
  }

  get keyPrefix(): string {
    return this.#list.keyPrefix();
  }

  get isClosed(): boolean {
    return this.#isClosed || this.#list.isClosed();
  }

  attempt<T>(request: Request<T>): Promise<T> {
    return this.#use((link) => link.send(request));
  }

  send<T>(request: Request<T>, limits: SendLimits = {}): Promise<T> {
    const { slowMs } = limits;
    const sendOver = (link: NodeLink): Promise<T> => {
      // The request stays in flight, because its node may only be waiting for an election.
      const timer = slowMs === undefined ? undefined : setTimeout(() => this.#leave(link), slowMs);
      return link.send(request).finally(() => clearTimeout(timer));
    };
    return persist(this, () => this.#use(sendOver), limits);
  }

  open(limits: OpenLimits): Promise<Redis> {
    return this.#use(async (link) => {
      const connection = await link.open(limits);
      this.#linkOf.set(connection, link);
      return connection;
    }, limits.signal);
  }

  report(connection: Redis, error: unknown): void {
    // Any other error without a reply may be the caller's own.
    if (connection.status !== 'ready' || replyCode(error) !== null) this.#blame(this.#linkOf.get(connection), error);
  }

  /** Closes all connections. Later requests open new ones. */
  disconnect(): void {
    this.#current = undefined;
    for (const link of this.#links.splice(0)) link.close();
  }

  close(): void {
    this.#isClosed = true;
    this.disconnect();
  }

  async #use<T>(work: (link: NodeLink) => Promise<T>, signal?: AbortSignal): Promise<T> {
    if (this.isClosed) throw new Error('Connection is closed.');
    if (this.#current?.database !== this.#list.database()) {
      this.#current?.link.retire();
      this.#current = this.#choose();
    }
    const { link } = this.#current;
    try {
      const result = await work(link);
      this.#silenceCount = 0;
      return result;
    } catch (error) {
      if (signal?.aborted !== true) this.#blame(link, error);
      throw error;
    }
  }

  #choose(): Chosen {
    const nodes = this.#list.nodes().toSorted((a, b) => this.#failed.indexOf(a.name) - this.#failed.indexOf(b.name));
    const [node] = nodes;
    if (node === undefined) throw new Error('No node of the cluster is known yet');
    const database = this.#list.database();
    const link: NodeLink = new NodeLink({
      create: (options) => createConnection(node.model, { ...node.options, ...options, db: database }),
      // If all nodes seem silent, the network may just be slow.
      silenceMs: Math.min(SILENCE_MS_MAX, SILENCE_MS_MIN * 2 ** Math.floor(this.#silenceCount / nodes.length)),
      onSilence: () => {
        this.#silenceCount++;
        this.#leave(link);
      },
    });
    this.#links = [...this.#links.filter(({ isClosed }) => !isClosed), link];
    return { name: node.name, database, link };
  }

  /** A node that is cut off from the others still answers, but only with errors that another node may not have. */
  #blame(link: NodeLink | undefined, error: unknown): void {
    if (isOutcomeUnknown(error) || isRefusedForNow(error)) this.#leave(link);
  }

  #leave(link: NodeLink | undefined): void {
    const current = this.#current;
    if (current === undefined || current.link !== link) return;
    this.#current = undefined;
    this.#failed = [...this.#failed.filter((name) => name !== current.name), current.name].slice(-FAILED_NAMES_MAX);
    current.link.retire();
  }
}
