/** The clients that wait for admission. Users share the turns equally, and so do the connections of each user. */
import { FairQueue } from './fair-queue.ts';

interface Wait {
  /** A client may log in as another user during its turn. */
  readonly user: object;
  readonly sinceMs: number;
}

export class WaitingClients<Client extends { readonly user: object }> {
  readonly #headStart: number;
  readonly #users: FairQueue<object>;
  readonly #clientsByUser = new WeakMap<object, FairQueue<Client>>();
  /** In order of arrival. */
  readonly #waits = new Map<Client, Wait>();
  #turnCount = 0;
  #progressMs = Number.NEGATIVE_INFINITY;

  constructor(headStart: number) {
    this.#headStart = headStart;
    this.#users = new FairQueue(headStart);
  }

  get count(): number {
    return this.#waits.size;
  }

  /** The cluster has served a request or advanced long work, so the clients that wait will get their turns. */
  noteProgress(atMs: number): void {
    this.#progressMs = Math.max(this.#progressMs, atMs);
  }

  /** The monotonic ms since which some client has waited without any progress; Infinity if none waits. */
  get stalledSinceMs(): number {
    const [oldest] = this.#waits.values();
    return Math.max(this.#progressMs, oldest?.sinceMs ?? Number.POSITIVE_INFINITY);
  }

  /** The clients that have waited without any progress since before this monotonic time. */
  stalledBefore(timeMs: number): readonly Client[] {
    return this.#progressMs < timeMs ? this.olderThan(timeMs) : [];
  }

  /** The client that is furthest behind its share. */
  get first(): Client | undefined {
    const user = this.#users.first;
    return user === undefined ? undefined : this.#clientsOf(user).first;
  }

  /** As `first`, but every other turn goes to the oldest client if that has waited since before this monotonic time. */
  next(timeMs: number): Client | undefined {
    const [oldest] = this.#waits;
    return this.#turnCount % 2 === 0 && oldest !== undefined && oldest[1].sinceMs < timeMs ? oldest[0] : this.first;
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
