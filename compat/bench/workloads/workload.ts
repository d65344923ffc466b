/** A workload is the traffic of an application. It checks its own results, and returns its rate. */
import { slotOfKey } from '../../../src/base/slots.ts';
import { RespClient } from '../../harness/client.ts';
import type { Endpoint } from '../../harness/deployment.ts';
import { type Argument, type RespValue, textOf } from '../../harness/resp.ts';

export const CLIENTS = 50;
export const PARTITIONS = 8;
export const PAYLOAD = 'x'.repeat(64);
const SLOTS_PER_PARTITION = 16_384 / PARTITIONS;

export interface Workload {
  readonly name: string;
  /** Operations per second. Throws if a request fails, or if an operation was not done exactly once. */
  run(run: Run): Promise<number>;
}

interface RunSetup {
  readonly endpoints: readonly Endpoint[];
  readonly isRedis: boolean;
  /** The start of all keys. No other run has it, and it may be a hash tag. */
  readonly prefix: string;
  readonly seconds: number;
}

/** One measurement on one deployment. */
export class Run {
  readonly setup: RunSetup;
  readonly #clients: RespClient[] = [];

  constructor(setup: RunSetup) {
    this.setup = setup;
  }

  /** Clients are spread evenly over the nodes. */
  endpoint(client: number): Endpoint {
    const { endpoints } = this.setup;
    return endpoints[client % endpoints.length] as Endpoint;
  }

  key(name: string): string {
    return `${this.setup.prefix}:${name}`;
  }

  /** A key that lies in this one of eight partitions, unless the prefix is a hash tag. */
  keyIn(partition: number, name: string): string {
    for (let suffix = 0; ; suffix++) {
      const key = this.key(`${name}:${suffix}`);
      if (key.startsWith('{') || Math.floor(slotOfKey(key) / SLOTS_PER_PARTITION) === partition) return key;
    }
  }

  async connect(): Promise<RespClient> {
    const client = await RespClient.connect(this.endpoint(this.#clients.length));
    this.#clients.push(client);
    return client;
  }

  async connectMany(count: number): Promise<readonly RespClient[]> {
    const clients: RespClient[] = [];
    while (clients.length < count) clients.push(await this.connect());
    return clients;
  }

  /** Each client repeats the operation until the time is over. */
  async repeat<Client>(
    clients: readonly Client[],
    operation: (client: Client, number: number) => Promise<unknown>,
  ): Promise<{ readonly count: number; readonly perSecond: number }> {
    const startMs = performance.now();
    let count = 0;
    await Promise.all(
      clients.map(async (client) => {
        while (performance.now() < startMs + this.setup.seconds * 1_000) await operation(client, count++);
      }),
    );
    return { count, perSecond: (count * 1_000) / (performance.now() - startMs) };
  }

  close(): void {
    for (const client of this.#clients) client.close();
  }
}

/** The jobs that were handed out and are not done yet. */
export class Jobs {
  readonly #open = new Map<string, () => void>();
  #lastId = 0;
  #fail: (error: unknown) => void = () => undefined;
  /** Rejects at the first failure of a worker. */
  readonly failure = new Promise<never>((_, reject) => {
    this.#fail = reject;
  });

  constructor() {
    // Workers also fail when their connections are closed after the run.
    this.failure.catch(() => undefined);
  }

  /** A new job, and a promise that resolves when it is done. */
  open(): { readonly id: string; readonly done: Promise<void> } {
    const id = String(++this.#lastId);
    return { id, done: new Promise((resolve) => this.#open.set(id, resolve)) };
  }

  finish(id: string): void {
    const resolve = this.#open.get(id);
    this.#open.delete(id);
    if (resolve === undefined) this.fail(new Error(`job ${id} was done twice`));
    else resolve();
  }

  readonly fail = (error: unknown): void => {
    this.#fail(error);
  };

  /** The result of the work, unless a worker fails first. */
  guard<T>(work: Promise<T>): Promise<T> {
    return Promise.race([this.failure, work]);
  }
}

export function mustEqual(what: string, actual: RespValue | number, expected: string | number): void {
  const text = typeof actual === 'number' ? String(actual) : textOf(actual);
  if (text !== String(expected)) throw new Error(`${what}: ${text ?? 'nil'} instead of ${expected}`);
}

export async function mustExec(client: RespClient, ...commands: readonly (readonly Argument[])[]): Promise<void> {
  const result = (await client.pipeline([['MULTI'], ...commands, ['EXEC']])).at(-1)?.value;
  const error = (result?.type === 'array' ? result.items : [result]).find((reply) => reply?.type === 'error');
  if (error !== undefined) throw new Error(`EXEC: ${textOf(error) ?? ''}`);
}
