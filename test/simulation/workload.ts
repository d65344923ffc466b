/** The work of clients in a run, and the checks of their results. */
import { ErrorReply, type Reply } from '../../src/resp/reply.ts';
import type { SeededRandom } from '../doubles/seeded-random.ts';
import type { Outcome, Request, Stage, StageClient } from './workloads/stage.ts';
import { WRONG_PARTITION } from '../../src/resp/errors.ts';

export interface Workload {
  readonly name: string;
  /** Starts the clients; each promise resolves when its client has seen `stage.isStopping` and ended. */
  start(): readonly Promise<void>[];
  /** Runs after a quiet period, with all faults ended: reads the final state for the checks. */
  finish(): Promise<void>;
  /** The broken rules, as text. */
  check(): readonly string[];
  /** Number of successful operations: evidence that the run did its work. */
  readonly okCount: number;
}

/** One operation as its client saw it. An unknown one may take effect at any time after `startMs`. */
export interface Operation {
  readonly client: string;
  readonly startMs: number;
  readonly endMs: number;
  readonly outcome: Outcome;
}

/** Calls with the same `connection` have reached the same process. */
export type Call = Operation & { readonly connection: string };

/** `commit` is the reply to COMMIT, if that was ok. */
export type Interaction = Operation & { readonly commit: Reply };

/** Probability that a client connects again, perhaps to another node. */
const RECONNECT_CHANCE = 0.03;

/** A client with its own random stream, and with pauses between its requests. */
export class Actor {
  readonly name: string;
  readonly stage: Stage;
  readonly random: SeededRandom;
  client: StageClient;
  /** Number of connections, from which each gets its own name. */
  #connections = 1;
  /** Number of calls that had to open a connection. */
  #openedCount = 0;

  constructor(stage: Stage, name: string) {
    this.stage = stage;
    this.name = name;
    this.random = stage.random.fork(`actor ${name}`);
    this.client = stage.createClient(`${name}.1`);
  }

  get nowMs(): number {
    return this.stage.nowMs;
  }

  /** The name by which checkers know the client. It changes with `reconnect`, but not if a node closes an idle connection. */
  get clientName(): string {
    return `${this.name}.${this.#connections}`;
  }

  reconnect(): void {
    this.client.disconnect();
    this.#connections++;
    this.client = this.stage.createClient(this.clientName);
  }

  maybeReconnect(): void {
    if (this.random.chance(RECONNECT_CHANCE)) this.reconnect();
  }

  /** Sends one request; after an unknown outcome the next one goes over a new connection. */
  async call(...request: Request): Promise<Call> {
    this.maybeReconnect();
    if (!this.client.isConnected) this.#openedCount++;
    const connection = `${this.clientName}/${this.#openedCount}`;
    const startMs = this.nowMs;
    const client = this.clientName;
    const [outcome] = await this.client.pipeline([request]);
    const operation = { client, connection, startMs, endMs: this.nowMs, outcome: outcome as Outcome };
    this.noted(request, operation);
    return operation;
  }

  /** MULTI, the requests, EXEC over the present connection; the outcome is that of EXEC. */
  async exec(requests: readonly Request[], named: Request = ['EXEC', ...requests.flat()]): Promise<Operation> {
    const startMs = this.nowMs;
    const client = this.clientName;
    const outcomes = await this.client.pipeline([['MULTI'], ...requests, ['EXEC']]);
    const operation = { client, startMs, endMs: this.nowMs, outcome: outcomes.at(-1) as Outcome };
    this.noted(named, operation);
    return operation;
  }

  /** As `exec`, over the connection that watches the keys; if that has ended, sends nothing. */
  async execWatched(requests: readonly Request[], named?: Request): Promise<Operation> {
    if (this.client.isConnected) return this.exec(requests, named);
    const { nowMs, clientName } = this;
    this.reconnect();
    const error = 'the connection that watched is gone';
    return { client: clientName, startMs: nowMs, endMs: nowMs, outcome: { kind: 'failed', error } };
  }

  /**
   * Sends KAHUNA.TX BEGIN, the requests one by one, and COMMIT. The outcome is that of COMMIT; if it is ok, the reply
   * is an array of the replies to the requests. A failure before COMMIT leaves nothing behind.
   */
  async interact(begin: Request, requests: readonly Request[]): Promise<Interaction> {
    const startMs = this.nowMs;
    const client = this.clientName;
    const replies: Reply[] = [];
    const end = (outcome: Outcome, commit: Reply = null): Interaction => {
      const operation = { client, startMs, endMs: this.nowMs, outcome, commit };
      this.noted(['KAHUNA.TX', ...requests.flat()], operation);
      return operation;
    };
    for (const request of [begin, ...requests]) {
      // On a new connection, the request would not be part of the transaction.
      const isFirst = request === begin;
      const [outcome] = isFirst || this.client.isConnected ? await this.client.pipeline([request]) : [];
      if (outcome?.kind !== 'ok' || (!isFirst && !this.client.isConnected)) {
        this.reconnect();
        return end({
          kind: 'failed',
          error: outcome?.kind === 'ok' || outcome === undefined ? 'the connection is gone' : outcome.error,
        });
      }
      if (outcome.reply instanceof ErrorReply) {
        await this.client.pipeline([['KAHUNA.TX', 'ROLLBACK']]);
        return end({ kind: 'failed', error: outcome.reply.text });
      }
      if (!isFirst) replies.push(outcome.reply);
      await this.stage.sleep(this.random.below(5));
    }
    if (!this.client.isConnected) {
      this.reconnect();
      return end({ kind: 'failed', error: 'the connection is gone' });
    }
    const [outcome] = await this.client.pipeline([['KAHUNA.TX', 'COMMIT']]);
    if (outcome?.kind !== 'ok') return end(outcome ?? { kind: 'unknown', error: 'no answer' });
    return end({ kind: 'ok', reply: replies }, outcome.reply);
  }

  noted(request: Request, { client, startMs, endMs, outcome }: Operation): void {
    this.stage.ended({ client, request, startMs }, outcome);
    if (outcome.kind === 'failed' && outcome.error === WRONG_PARTITION.text)
      this.stage.violation(`${client} got an internal error: ${outcome.error}`);
    if (outcome.kind === 'unknown' && client === this.clientName) this.reconnect();
  }

  /** Waits between two requests; false if the run is stopping. */
  async think(): Promise<boolean> {
    const { load, pacing } = this.stage;
    const thinkMs = Math.max(load.thinkMs, pacing?.thinkMs ?? 0);
    await this.stage.sleep(-Math.log(1 - this.random.float()) * thinkMs);
    const { idleLeftMs = 0 } = this.stage;
    if (idleLeftMs > 0) await this.stage.sleep(idleLeftMs);
    return !this.stage.isStopping;
  }

  /** Repeats an idempotent request that the rest of the workload needs, until it is answered or the run is stopping. */
  async setUp(...request: Request): Promise<void> {
    while ((await this.call(...request)).outcome.kind !== 'ok') if (!(await this.think())) return;
  }
}

/** Waits before a command that locks all partitions. */
export async function pauseBeforeWhole(stage: Stage): Promise<void> {
  const { wholePauseMs } = stage.load;
  if (wholePauseMs !== undefined) await stage.sleep(wholePauseMs);
}

/** Starts as many clients as the load requires, but at most `most`; each calls `run`. */
export function actors(
  stage: Stage,
  { name, most = Number.POSITIVE_INFINITY }: { readonly name: string; readonly most?: number },
  run: (actor: Actor) => Promise<void>,
): readonly Promise<void>[] {
  const count = Math.min(most, stage.load.clientCount);
  return Array.from({ length: count }, (_, i) => run(new Actor(stage, `${name}${i}`)));
}

const READS_MAX = 200;
const READ_PAUSE_MS = 20;

/** Repeats a request as long as it is refused: after the end of all faults, a node may still look for the leaders. */
export async function unrefused(actor: Actor, ...request: Request): Promise<Outcome> {
  for (let tries = 1; ; tries++) {
    const { outcome } = await actor.call(...request);
    if (outcome.kind !== 'failed' || tries === READS_MAX) return outcome;
    await actor.stage.sleep(READ_PAUSE_MS);
  }
}

/** Repeats a read until it is answered; for use after the end of all faults. Throws if there is no answer. */
export async function mustRead(actor: Actor, ...request: Request): Promise<Outcome & { readonly kind: 'ok' }> {
  for (let tries = 0; tries < READS_MAX; tries++) {
    const { outcome } = await actor.call(...request);
    if (outcome.kind === 'ok') return outcome;
    await actor.stage.sleep(READ_PAUSE_MS);
  }
  throw new Error(`${request.join(' ')} is never answered`);
}
