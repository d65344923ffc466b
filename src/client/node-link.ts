/**
 * The connections to one node, and the check that it still answers.
 *
 * A frozen node, or a machine without power, closes no connection. A slow command proves nothing either, because it may
 * wait for a lock or for an election. So while anything waits for the node, a connection of its own sends PING. If that
 * gets no answer, all connections are closed, which fails their commands. The silence is counted in timer ticks, so
 * that a pause of this process is not blamed on the node.
 */
import type { Redis, RedisOptions } from 'ioredis';
import { closeConnection, openConnection } from './connection.ts';
import { replyCode } from './errors.ts';
import type { OpenLimits, Request } from './route.ts';

const TICK_MS = 250;

export interface LinkOptions {
  /** Returns a connection to the node that is not yet open. */
  readonly create: (options: RedisOptions) => Redis;
  /** The node has failed if a PING gets no answer for this long. */
  readonly silenceMs: number;
  /** Called at most once, before the commands fail. */
  readonly onSilence: () => void;
}

export class NodeLink {
  readonly #options: LinkOptions;
  readonly #connections = new Set<Redis>();
  #state: 'open' | 'retired' | 'closed' = 'open';
  /** For all requests that do not block. */
  #shared: Promise<Redis> | undefined;
  #probe: Promise<Redis> | undefined;
  #isProbing = false;
  /** Requests in flight, and connections from `open`. */
  #userCount = 0;
  #ticker: NodeJS.Timeout | undefined;
  #silentTicks = 0;

  constructor(options: LinkOptions) {
    this.#options = options;
  }

  get isClosed(): boolean {
    return this.#state === 'closed';
  }

  async send<T>(request: Request<T>): Promise<T> {
    this.#beginUse();
    try {
      this.#shared ??= this.#openKept(() => (this.#shared = undefined));
      const answer = await request(await this.#shared);
      this.#silentTicks = 0;
      return answer;
    } finally {
      this.#endUse();
    }
  }

  open({ timeoutMs, signal }: OpenLimits): Promise<Redis> {
    const connection = this.#create({ commandTimeout: timeoutMs });
    this.#beginUse();
    connection.once('end', () => this.#endUse());
    return openConnection(connection, signal);
  }

  /** Closes the link as soon as nothing waits for it. */
  retire(): void {
    if (this.#state === 'open') this.#state = 'retired';
    if (this.#userCount === 0) this.close();
  }

  close(): void {
    this.#state = 'closed';
    clearInterval(this.#ticker);
    for (const connection of this.#connections) closeConnection(connection);
    this.#connections.clear();
  }

  #create(options: RedisOptions): Redis {
    // By default, ioredis gives the node two seconds to close its side.
    const connection = this.#options.create({ ...options, disconnectTimeout: 0 });
    this.#connections.add(connection);
    return connection.once('end', () => this.#connections.delete(connection));
  }

  /** The connection does not keep the process alive. While the link is in use, the ticker does. */
  async #openKept(onEnd: () => void): Promise<Redis> {
    const connection = await openConnection(this.#create({}).once('end', onEnd));
    connection.stream.unref();
    return connection;
  }

  #beginUse(): void {
    if (this.#userCount++ > 0) return;
    this.#silentTicks = 0;
    this.#ticker = setInterval(() => this.#tick(), TICK_MS);
  }

  #endUse(): void {
    if (--this.#userCount > 0) return;
    clearInterval(this.#ticker);
    if (this.#state === 'retired') this.close();
  }

  #tick(): void {
    if (this.#silentTicks++ * TICK_MS >= this.#options.silenceMs) {
      this.#options.onSilence();
      this.close();
    } else if (!this.#isProbing) {
      void this.#ping();
    }
  }

  async #ping(): Promise<void> {
    this.#isProbing = true;
    try {
      this.#probe ??= this.#openKept(() => (this.#probe = undefined));
      await (await this.#probe).ping();
      this.#silentTicks = 0;
    } catch (error) {
      // A refusal, such as NOPERM, is an answer too.
      if (replyCode(error) !== null) this.#silentTicks = 0;
    } finally {
      this.#isProbing = false;
    }
  }
}
