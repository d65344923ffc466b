/** What mirrors and consumers share: reading the change feed, and continuing through outages. */
import type { Redis } from 'ioredis';
import { closeConnection } from './connection.ts';
import { ANSWER_TIMEOUT_MS } from './limits.ts';
import { mayPass, type Route } from './route.ts';
import { answerOf, backOff } from './waiting.ts';

/** The longest wait of one blocking read. After it, an idle reader moves its position, which would otherwise expire. */
export const BLOCK_MS = 5_000;
const TIMEOUT_MS = BLOCK_MS + ANSWER_TIMEOUT_MS;

export interface Change {
  readonly revision: number;
  /** Null if the database was flushed. */
  readonly key: string | null;
  /** As TYPE names it, which is `none` after a deletion; or `flushed`. */
  readonly type: string;
  /** Null unless the key holds a string. */
  readonly value: string | null;
}

/** An entry of KAHUNA.WATCH or KAHUNA.RANGE. */
export type RawChange = readonly [revision: number | string, key: Buffer | null, type: Buffer, value: Buffer | null];

/** A connection for blocking reads, which is replaced whenever it fails. */
export class Reader {
  readonly #route: Route;
  readonly #signal: AbortSignal | undefined;
  #connection: Redis | undefined;

  constructor(route: Route, signal: AbortSignal | undefined) {
    this.#route = route;
    this.#signal = signal;
  }

  /** Repeats the request until it is answered, the signal aborts or the route is closed. */
  async read<T>(request: (redis: Redis) => Promise<T>): Promise<T> {
    const limits = { timeoutMs: TIMEOUT_MS, signal: this.#signal };
    for (let attempt = 1; ; attempt++) {
      this.#signal?.throwIfAborted();
      if (this.#route.isClosed) throw new Error('Connection is closed.');
      try {
        this.#connection ??= await this.#route.open(limits);
        return await answerOf(request(this.#connection), limits);
      } catch (error) {
        this.#signal?.throwIfAborted();
        if (!mayPass(this.#route, error)) throw error;
        if (this.#connection !== undefined) this.#route.report(this.#connection, error);
        this.close();
      }
      await backOff(attempt, limits);
    }
  }

  /** The changes after a position, and the position after them. */
  async watch(
    prefix: string,
    position: string,
    options: readonly (string | number)[] = [],
  ): Promise<{ readonly position: string; readonly events: readonly Change[] }> {
    const words = [position, 'PREFIX', this.#route.keyPrefix + prefix, 'VALUES', ...options];
    const reply = await this.read((redis) => redis.callBuffer('KAHUNA.WATCH', words));
    const [revision, changes] = reply as readonly [number | string, readonly RawChange[]];
    return { position: String(revision), events: changes.map((change) => changeOf(this.#route, change)) };
  }

  close(): void {
    if (this.#connection !== undefined) closeConnection(this.#connection);
    this.#connection = undefined;
  }
}

export function changeOf({ keyPrefix }: Route, [revision, key, type, value]: RawChange): Change {
  return {
    revision: Number(revision),
    key: key?.toString().slice(keyPrefix.length) ?? null,
    type: type.toString(),
    value: value?.toString() ?? null,
  };
}
