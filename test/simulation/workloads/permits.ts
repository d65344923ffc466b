/**
 * Clients that share a resource: a semaphore with weights, and a lock with readers and writers. They wait in its queue,
 * repeat a request whose outcome is unknown, and write under a fence. One more client watches the queue, and another
 * keeps many holders on a second resource.
 */
import { PLACE_KEPT_MS } from '../../../src/partition/limits.ts';
import type { Reply } from '../../../src/resp/reply.ts';
import { checkTokens } from '../checkers/lock.ts';
import { checkLimit, checkOrder, type SeenQueue, type WeightedGrant } from '../checkers/permits.ts';
import { Actor, type Workload } from '../workload.ts';
import { ManyHolders } from './many-holders.ts';
import type { Request, Stage } from './stage.ts';

const WAITS_MS = [0, 200, 3_000, 3_000, 3_000];
const LOOK_PAUSE_MS = 100;
/** Enough for a queue, whatever the load. */
const CLIENTS_MIN = 5;

interface Kind {
  readonly name: string;
  readonly command: string;
  readonly limit: number;
  /** The weights of requests, and their options. */
  readonly terms: readonly (readonly [permits: number, options: Request])[];
  /** The options with which any number of owners can hold a resource. */
  readonly manyOptions: Request;
}

class PermitsWorkload implements Workload {
  readonly name: string;
  okCount = 0;
  readonly #stage: Stage;
  readonly #kind: Kind;
  readonly #grants: WeightedGrant[] = [];
  readonly #queues: SeenQueue[] = [];
  #owners = 0;

  constructor(stage: Stage, kind: Kind) {
    this.name = kind.name;
    this.#stage = stage;
    this.#kind = kind;
  }

  start(): readonly Promise<void>[] {
    const length = Math.max(CLIENTS_MIN, this.#stage.load.clientCount);
    const holders = Array.from({ length }, (_, i) => this.#run(new Actor(this.#stage, `${this.name}${i}`)));
    const { command, manyOptions } = this.#kind;
    const many = new ManyHolders(new Actor(this.#stage, `${this.name}-many`), command, manyOptions);
    return [...holders, this.#watch(new Actor(this.#stage, `${this.name}-watcher`)), many.run()];
  }

  async #run(actor: Actor): Promise<void> {
    while (await actor.think()) await this.#hold(actor);
  }

  async #hold(actor: Actor): Promise<void> {
    const { name, command, terms } = this.#kind;
    const { random, nowMs: startMs } = actor;
    const owner = `o${this.#owners++}`;
    const [permits, options] = random.pick(terms);
    const ttlMs = 300 + random.below(1_200);
    const waitMs = random.pick(WAITS_MS);
    const request = [command, 'ACQUIRE', name, owner, 'PX', ttlMs, ...options, 'WAIT', waitMs];
    // The other key may be in another partition.
    const isInTransaction = random.chance(0.1);
    const first = await (isInTransaction ? actor.exec([request, ['GET', `${name}:data`]]) : actor.call(...request));
    const last = first.outcome.kind === 'unknown' ? await actor.call(...request) : first;
    if (last.outcome.kind !== 'ok') return;
    this.okCount++;
    const { reply } = last.outcome;
    const token = Array.isArray(reply) ? (reply as readonly Reply[])[0] : reply;
    if (typeof token !== 'number') return;
    const leaseEndMs = await this.#work(actor, { owner, token, ttlMs });
    const releaseMs = random.chance(0.9) ? actor.nowMs : Number.POSITIVE_INFINITY;
    const isQueued = last === first;
    const times = { startMs, endMs: last.endMs, releaseMs, waitedUntilMs: this.#stage.surelyUntil(startMs, waitMs) };
    const surelyMs = Math.max(leaseEndMs, this.#stage.surelyUntil(startMs, ttlMs));
    this.#grants.push({ owner, token, permits, isQueued, ...times, leaseEndMs: surelyMs });
    if (releaseMs !== Number.POSITIVE_INFINITY) await actor.call(command, 'RELEASE', name, owner);
  }

  /** Returns the time until which an extended lease certainly lasts; 0 if it was not extended. */
  async #work(actor: Actor, { owner, token, ttlMs }: { owner: string; token: number; ttlMs: number }): Promise<number> {
    const { name, command } = this.#kind;
    await this.#stage.sleep(actor.random.below(150));
    if (!actor.random.chance(0.5)) return 0;
    const { startMs, outcome } = await actor.call(command, 'EXTEND', name, owner, 'PX', ttlMs);
    if (outcome.kind !== 'ok' || outcome.reply === null) return 0;
    if (outcome.reply !== token) this.#stage.violation(`${name}: the token ${token} of ${owner} has changed`);
    const leaseEndMs = this.#stage.surelyUntil(startMs, ttlMs);
    const written = await actor.exec([
      ['KAHUNA.FENCE', name, token],
      ['SET', `${name}:data`, owner],
    ]);
    if (written.outcome.kind === 'failed' && written.outcome.error.startsWith('FENCED') && written.endMs < leaseEndMs)
      this.#stage.violation(`${name}: ${owner} was fenced while it held token ${token}`);
    return leaseEndMs;
  }

  async #watch(actor: Actor): Promise<void> {
    while (await actor.think()) {
      const { startMs, endMs, outcome } = await actor.call(this.#kind.command, 'WAITERS', this.name);
      if (outcome.kind === 'ok' && Array.isArray(outcome.reply)) {
        const waiters = outcome.reply as readonly (readonly Reply[])[];
        const owners = waiters.filter((fields) => fields.at(-1) === 1).map(([, owner]) => String(owner));
        const keptUntilMs = this.#stage.surelyUntil(startMs, PLACE_KEPT_MS);
        if (owners.length > 0) this.#queues.push({ endMs, keptUntilMs, owners });
      }
      await this.#stage.sleep(LOOK_PAUSE_MS);
    }
  }

  finish(): Promise<void> {
    return Promise.resolve();
  }

  check(): readonly string[] {
    const { name, limit } = this.#kind;
    const grants = this.#grants;
    return [
      ...checkLimit(name, grants, limit),
      ...checkTokens(name, grants),
      ...checkOrder(name, grants, this.#queues),
    ];
  }
}

export class SemaphoreWorkload extends PermitsWorkload {
  constructor(stage: Stage) {
    const limit = 4;
    const terms = [1, 1, 2, 3].map((permits) => [permits, ['LIMIT', limit, 'PERMITS', permits]] as const);
    super(stage, { name: 'semaphore', command: 'KAHUNA.SEMAPHORE', limit, terms, manyOptions: ['LIMIT', 1_000] });
  }
}

export class SharedLockWorkload extends PermitsWorkload {
  constructor(stage: Stage) {
    const limit = 1_000;
    const terms = [
      [1, ['SHARED']],
      [1, ['SHARED']],
      [limit, []],
    ] as const;
    super(stage, { name: 'sharedLock', command: 'KAHUNA.LOCK', limit, terms, manyOptions: ['SHARED'] });
  }
}
