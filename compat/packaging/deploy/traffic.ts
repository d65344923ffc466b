/** Clients of a deployment: single calls, and a writer whose acknowledged keys must survive. */
import assert from 'node:assert/strict';
import type { ConnectionOptions } from 'node:tls';
import { Redis } from 'ioredis';

import { pause, waitFor } from '../../harness/wait.ts';
import { LIMIT_MS } from './engine.ts';

const WRITE_EVERY_MS = 250;

export interface Endpoint {
  readonly host: string;
  readonly port: number;
  readonly password: string;
  readonly tls?: ConnectionOptions;
}

/** Sends one command on a new connection, and never repeats it. */
export async function call(endpoint: Endpoint | undefined, name: string, ...args: readonly string[]): Promise<unknown> {
  assert.ok(endpoint !== undefined, 'the service has no endpoint');
  const client = new Redis({
    ...endpoint,
    protocol: 2,
    retryStrategy: () => null,
    enableReadyCheck: false,
    commandTimeout: 15_000,
  });
  // The command is rejected too.
  client.on('error', () => undefined);
  try {
    return await client.call(name, ...args);
  } finally {
    client.disconnect();
  }
}

/** The rows of `KAHUNA.CLUSTER NODES` or `PARTITIONS`. */
export async function rowsOf(endpoint: Endpoint | undefined, subcommand: string): Promise<Record<string, unknown>[]> {
  const rows = (await call(endpoint, 'KAHUNA.CLUSTER', subcommand)) as unknown[][];
  return rows.map((row) =>
    Object.fromEntries(row.flatMap((key, i) => (i % 2 === 0 ? [[String(key), row[i + 1]]] : []))),
  );
}

export async function mustHave(endpoint: Endpoint | undefined, keys: readonly string[]): Promise<void> {
  const read = (): Promise<unknown> => call(endpoint, 'MGET', ...keys);
  assert.deepEqual(await waitFor({ what: 'a read of all keys', timeoutMs: LIMIT_MS, everyMs: 200 }, read), keys);
}

/** Writes new keys through all endpoints in turn. Each key is its own value. */
export class Writer {
  readonly acknowledged: string[] = [];
  failureCount = 0;
  readonly #ended: Promise<void>;
  #isStopped = false;

  constructor(endpoints: () => readonly Endpoint[]) {
    this.#ended = this.#write(endpoints);
  }

  async #write(endpoints: () => readonly Endpoint[]): Promise<void> {
    for (let i = 0; !this.#isStopped; i++) {
      const present = endpoints();
      await call(present[i % present.length], 'SET', `key-${i}`, `key-${i}`).then(
        () => this.acknowledged.push(`key-${i}`),
        () => this.failureCount++,
      );
      await pause(WRITE_EVERY_MS);
    }
  }

  /** Waits until one more write is acknowledged. */
  async progress(): Promise<void> {
    const goal = this.acknowledged.length + 1;
    await waitFor({ what: 'an acknowledged write', timeoutMs: LIMIT_MS }, () => this.acknowledged.length >= goal);
  }

  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#ended;
  }
}
