/**
 * The clients that wait for admission. Users share the turns equally, and so do the connections of each user. A client
 * is refused only if the cluster makes no progress for `command-timeout`.
 */
import type { Cluster } from '../../cluster/api.ts';
import { FairQueue } from './fair-queue.ts';

interface Wait {
  /** A client may log in as another user during its turn. */
  readonly user: object;
  readonly sinceMs: number;
}

export interface WaitingHost {
  readonly cluster: Pick<Cluster, 'load'>;
  readonly live: { readonly commandTimeoutMs: number };
}

export class WaitingClients<Client extends { readonly user: object }> {
  readonly #host: WaitingHost;
  readonly #headStart: number;
  readonly #users: FairQueue<object>;
  readonly #clientsByUser = new WeakMap<object, FairQueue<Client>>();
  /** In order of arrival. */
  readonly #waits = new Map<Client, Wait>();
  #turnCount = 0;
  #progressMs = Number.NEGATIVE_INFINITY;

  constructor(host: WaitingHost, headStart: number) {
    this.#host = host;
    this.#headStart = headStart;
    this.#users = new FairQueue(headStart);
  }

  get count(): number {
    return this.#waits.size;
  }

  /** The cluster has served a request, so the clients that wait will get their turns. */
  noteProgress(nowMs: number): void {
    this.#progressMs = nowMs;
  }

  /** The monotonic time after which the oldest client is refused; Infinity if none waits. */
  get refusalMs(): number {
    const { cluster, live } = this.#host;
    const [oldest] = this.#waits.values();
    const sinceMs = oldest?.sinceMs ?? Number.POSITIVE_INFINITY;
    return Math.max(sinceMs, this.#progressMs, cluster.load.progressMs) + live.commandTimeoutMs;
  }

  toRefuse(nowMs: number): readonly Client[] {
    return this.refusalMs < nowMs ? this.olderThan(nowMs - this.#host.live.commandTimeoutMs) : [];
  }

  /** The client that is furthest behind its share. */
  get first(): Client | undefined {
    const user = this.#users.first;
    return user === undefined ? undefined : this.#clientsOf(user).first;
  }

  /**
   * As `first`, but every other turn goes to the oldest client if that has waited for half of the timeout. A client that
   * is ahead of its share must not be refused while the others catch up.
   */
  next(nowMs: number): Client | undefined {
    const [oldest] = this.#waits;
    const isOld = oldest !== undefined && oldest[1].sinceMs < nowMs - this.#host.live.commandTimeoutMs / 2;
    return isOld && this.#turnCount % 2 === 0 ? oldest[0] : this.first;
  }

  /** The clients that have been waiting since before this monotonic time. */
  olderThan(timeMs: number): readonly Client[] {
    const clients: Client[] = [];
    for (const [client, { sinceMs }] of this.#waits) {
      if (sinceMs >= timeMs) break;
      clients.push(client);
    }
    return clients;
  }

  add(client: Client, nowMs: number): void {
    const { user } = client;
    this.#waits.set(client, { user, sinceMs: nowMs });
    this.#clientsOf(user).add(client);
    this.#users.add(user);
  }

  delete(client: Client): void {
    const wait = this.#waits.get(client);
    if (wait === undefined) return;
    this.#waits.delete(client);
    const clients = this.#clientsOf(wait.user);
    clients.delete(client);
    if (clients.first === undefined) this.#users.delete(wait.user);
  }

  /** Removes the client, and runs its turn. That returns the service that the client got, and may add it again. */
  serve(client: Client, turn: () => number): void {
    const user = this.#waits.get(client)?.user;
    // The turn of another client may have closed this one.
    if (user === undefined) return;
    this.delete(client);
    this.#turnCount++;
    const amount = turn();
    this.#clientsOf(user).charge(client, amount);
    this.#users.charge(user, amount);
  }

  #clientsOf(user: object): FairQueue<Client> {
    const present = this.#clientsByUser.get(user);
    if (present !== undefined) return present;
    const clients = new FairQueue<Client>(this.#headStart);
    this.#clientsByUser.set(user, clients);
    return clients;
  }
}
