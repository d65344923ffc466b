/**
 * A client of the simulated cluster: it sends RESP bytes over a simulated connection, and classifies each outcome.
 *
 * - ok: the reply is the command's result. Negative replies (nil, wrong type) are ok too.
 * - failed: nothing of the request was or will be applied: the connection was refused before a byte was sent, or the
 *   error guarantees it. Checkers verify that guarantee.
 * - unknown: it may have been applied, or may still be.
 *
 * A client never repeats a request by itself. After an unknown outcome it continues with a new connection.
 */
import type { Connection } from '../../src/base/platform.ts';
import type { SimBoot } from '../doubles/sim-platform.ts';
import { ReplyDecoder } from '../../src/resp/decode.ts';
import { ErrorReply, PushReply, type Reply } from '../../src/resp/reply.ts';
import { classOfError, type Outcome, type Request, type StageClient } from './workloads/stage.ts';
import type { World } from './world.ts';

const RETRY_MS = 30;

interface Waiting {
  readonly complete: (outcome: Outcome) => void;
}

/** What a client's cache hears. */
export interface CacheEvents {
  answered(outcome: Outcome): void;
  /** Names of keys, or null for all. */
  outdated(keys: Reply): void;
}

export class SimClient implements StageClient {
  readonly name: string;
  readonly #world: World;
  /** The node to which the client always connects; null to choose one for each connection. */
  readonly #pinned: string | null;
  #connection: Connection | null = null;
  /** The process at the other end; null if another one may have accepted the connection. */
  #server: SimBoot | null = null;
  #waiting: Waiting[] = [];
  #decoder = new ReplyDecoder();
  /** Receives the messages of subscriptions. */
  onMessage: ((text: string) => void) | null = null;
  /** Receives replies and messages as they come, since a promise tells of them later. */
  cache: CacheEvents | null = null;

  constructor(world: World, name: string, pinned: string | null) {
    this.name = name;
    this.#world = world;
    this.#pinned = pinned;
    world.clientHosts.add(name);
  }

  /** Sends several requests at once. */
  async pipeline(requests: readonly Request[]): Promise<readonly Outcome[]> {
    const connection = await this.#connected();
    if (connection === null) return requests.map(() => ({ kind: 'failed', error: 'no connection' }));
    const outcomes = requests.map(() => this.#outcome(connection));
    connection.write(Buffer.from(requests.map(encode).join(''), 'latin1'));
    return Promise.all(outcomes);
  }

  get isConnected(): boolean {
    return this.#connection !== null;
  }

  /** Closes the connection; the outcome of open requests is unknown. */
  disconnect(): void {
    const connection = this.#connection;
    if (connection === null) return;
    this.#lost(connection, 'disconnected');
    connection.destroy();
  }

  async #connected(): Promise<Connection | null> {
    if (this.#connection !== null) return this.#connection;
    const node = this.#pinned ?? this.#world.pickNode();
    const { network, machines } = this.#world;
    const machine = machines.find(({ name }) => name === node);
    const server = machine?.boot ?? null;
    try {
      const connection = await network.host(this.name).connect({ host: node, port: CLIENT_PORT, timeoutMs: 1_000 });
      this.#connection = connection;
      this.#server = machine?.boot === server ? server : null;
      this.#decoder = new ReplyDecoder();
      connection.attach({
        onData: (chunk) => this.#received(connection, chunk),
        onDrain: () => undefined,
        onClose: () => this.#lost(connection, 'the connection was closed'),
      });
      return connection;
    } catch {
      await this.#world.scheduler.sleep(RETRY_MS);
      return null;
    }
  }

  #outcome(connection: Connection): Promise<Outcome> {
    return new Promise((resolve) => {
      const { scheduler, profile } = this.#world;
      const startMs = scheduler.nowMs;
      const giveUp = (): void => {
        const leftMs = this.#mustAnswerWithin(startMs);
        if (leftMs > 0 && leftMs < Number.POSITIVE_INFINITY) {
          // The server may lose its power meanwhile, which closes no connection.
          timer = scheduler.after(Math.min(leftMs, CLIENT_GRACE_MS), giveUp);
          return;
        }
        if (leftMs <= 0)
          this.#world.violation('progress', `${this.name}: a request of ${startMs.toFixed(1)} ms is never answered`);
        this.#lost(connection, 'the client lost patience');
        connection.destroy();
        this.#world.mark('client lost patience');
      };
      let timer = scheduler.after(profile.commandTimeoutMs * 2 + CLIENT_GRACE_MS, giveUp);
      this.#waiting.push({
        complete: (outcome) => {
          timer.cancel();
          resolve(outcome);
        },
      });
    });
  }

  /**
   * Time in which the server must answer, ms. After the end of all faults, a live process answers every request.
   * Infinity before that.
   */
  #mustAnswerWithin(startMs: number): number {
    const { healedMs, scheduler, profile } = this.#world;
    if (healedMs === null || this.#server?.isAlive !== true) return Number.POSITIVE_INFINITY;
    return Math.max(startMs, healedMs) + profile.commandTimeoutMs * 3 + ANSWER_MS - scheduler.nowMs;
  }

  #received(connection: Connection, chunk: Buffer): void {
    if (connection !== this.#connection) return;
    for (const reply of this.#decoder.push(chunk)) {
      if (this.onMessage !== null && reply instanceof PushReply && reply.items[0] === 'message') {
        this.onMessage(String(reply.items[2]));
        continue;
      }
      if (this.cache !== null && reply instanceof PushReply) {
        this.cache.outdated(reply.items[1] ?? null);
        continue;
      }
      const next = this.#waiting.shift();
      if (next === undefined) {
        this.#world.violation('replies', `client ${this.name} got a reply that it did not ask for`);
        return;
      }
      const outcome = classify(reply);
      this.cache?.answered(outcome);
      next.complete(outcome);
    }
  }

  #lost(connection: Connection, error: string): void {
    if (connection !== this.#connection) return;
    this.#connection = null;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const { complete } of waiting) complete({ kind: 'unknown', error });
  }
}

/** More than any wait that a client requests, in addition to the server's own timeouts, ms. */
const CLIENT_GRACE_MS = 2_000;
/**
 * Time that a healthy server never needs in addition to the timeouts of a few pipelined requests, ms. KEYS reads every
 * version in its partition: 50 reads of 1 MB take some seconds where the store is slow.
 */
const ANSWER_MS = 20_000;
export const CLIENT_PORT = 7001;

function classify(reply: Reply): Outcome {
  if (!(reply instanceof ErrorReply)) return { kind: 'ok', reply };
  const kind = classOfError(reply.text);
  return kind === 'ok' ? { kind, reply } : { kind, error: reply.text };
}

function encode(argv: Request): string {
  const words = argv.map(String);
  return `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`;
}
