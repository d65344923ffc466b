/**
 * A connection that never repeats a command by itself. ioredis would, after a lost connection, and INCR would count
 * twice.
 */
import { Redis, type RedisOptions } from 'ioredis';
import { messageOf } from '../base/errors.ts';
import { isTransient, Unavailable } from '../base/retry.ts';
import { printable } from './words.ts';

export type Argument = Buffer | string | number;
export type Request = readonly [name: string, ...args: Argument[]];
type Page = readonly [cursor: Buffer, items: Buffer[]];

/** Long enough for RESTORE of the largest value. */
const SILENCE_MS_MAX = 600_000;
const SCAN_COUNT = 1000;

/** Unavailable if the connection was lost, or the server is temporarily unable to answer. */
function failureOf(what: string, error: unknown): Error {
  const isRefusal = error instanceof Error && error.name === 'ReplyError' && !isTransient(error);
  // Without a cause: the errors of ioredis carry arguments, including passwords.
  const message = `${what}: ${printable(messageOf(error)).replace(/\.$/, '')}`;
  return isRefusal ? new Error(message) : new Unavailable(message);
}

export class Connection {
  readonly #name: string;
  readonly #options: RedisOptions;
  #client: Redis | null = null;
  /** Tells the user why the work is delayed. */
  readonly say: ((line: string) => void) | undefined;

  /** `name` stands for the server in messages. */
  constructor(name: string, options: RedisOptions, say?: (line: string) => void) {
    this.say = say;
    this.#name = name;
    this.#options = options;
  }

  /** A further connection to the same server, not yet open. */
  another(): Connection {
    return new Connection(this.#name, this.#options, this.say);
  }

  /** Connects, or reconnects. Database 0 is selected. */
  async open(): Promise<void> {
    this.close();
    const client = new Redis({
      ...this.#options,
      db: 0,
      protocol: 2,
      replyMapping: 'legacy',
      stringNumbers: true,
      lazyConnect: true,
      enableReadyCheck: false,
      retryStrategy: () => null,
      reconnectOnError: null,
      commandTimeout: undefined,
      socketTimeout: SILENCE_MS_MAX,
    });
    this.#client = client;
    // The event has the reason; the promise only says that the connection is closed.
    let reason: unknown;
    client.on('error', (error) => (reason ??= error));
    try {
      await client.connect();
      await client.ping();
    } catch (error) {
      throw failureOf(`Cannot connect to ${this.#name}`, reason ?? error);
    }
  }

  /**
   * The replies, with texts as buffers and integers as strings. Throws the first error that is not harmless, once all
   * have arrived.
   */
  async pipeline<T>(requests: readonly Request[], isHarmless?: (error: Error, at: number) => boolean): Promise<T[]> {
    if (this.#client === null) throw failureOf(this.#name, 'not connected');
    const pipeline = this.#client.pipeline();
    for (const [name, ...args] of requests) pipeline.callBuffer(name, args);
    return ((await pipeline.exec()) ?? []).map(([error, reply], at) => {
      if (error === null || isHarmless?.(error, at) === true) return reply as T;
      const words = (requests[at] ?? [])
        .slice(0, 2)
        .map((word) => printable(Buffer.isBuffer(word) ? word : String(word)));
      throw failureOf(`${words.join(' ')} failed at ${this.#name}`, error);
    });
  }

  async call<T>(...request: Request): Promise<T> {
    return (await this.pipeline<T>([request]))[0] as T;
  }

  /** Throws unless the server answers. One that runs a slow script answers with BUSY. */
  async mustBeAlive(): Promise<void> {
    await this.pipeline([['PING']], ({ message }) => message.startsWith('BUSY '));
  }

  /** The pages of SCAN, or of `HSCAN key`. `callPage` may repeat the request for a page. */
  async *scan(
    command: Request,
    callPage = (call: () => Promise<Page>) => call(),
  ): AsyncGenerator<Buffer[], void, void> {
    let cursor = '0';
    do {
      const [next, page] = await callPage(() => this.call<Page>(...command, cursor, 'COUNT', SCAN_COUNT));
      cursor = String(next);
      if (page.length > 0) yield page;
    } while (cursor !== '0');
  }

  /** The number of keys in each database that the server has. Leaves any of them selected. */
  async databaseSizes(): Promise<number[]> {
    const sizes: number[] = [];
    for (;;) {
      try {
        await this.call('SELECT', sizes.length);
      } catch (error) {
        if (/out of range|not allowed in cluster mode/.test(messageOf(error))) return sizes;
        throw error;
      }
      sizes.push(Number(await this.call('DBSIZE')));
    }
  }

  close(): void {
    if (this.#client?.status !== 'end') this.#client?.disconnect();
    this.#client = null;
  }
}

export function sumOf(numbers: readonly number[]): number {
  return numbers.reduce((sum, each) => sum + each, 0);
}
