/**
 * A job queue whose keys may lie in different partitions, so that many transactions contend for the same few keys and
 * are committed in groups. Producers count and push jobs in one transaction, and workers move them to a second list.
 *
 * Nothing is removed, so the two lists show the order of all jobs at the end. Each reply must agree with that order,
 * and the order must agree with real time.
 */
import type { Reply } from '../../../src/resp/reply.ts';
import { Actor, actors, mustRead, type Operation, type Workload } from '../workload.ts';
import type { Stage } from './stage.ts';

const COUNT = 'jobs:count';
const WAITING = 'jobs:waiting';
const ACTIVE = 'jobs:active';
/** Pushed at once, they make a list large. */
const MANY = 140;
const MANY_CHANCE = 0.02;
const WAIT_MAX_MS = 500;
/** Clients of each kind for each client of the load: a group needs several at one node. */
const CROWD = 2;
const TOLD_MAX = 5;

interface Push extends Operation {
  readonly jobs: readonly string[];
}

/** An acknowledged operation, with the position of its job in the final order. */
interface Placed extends Operation {
  readonly at: number;
}

export class JobsWorkload implements Workload {
  readonly name = 'jobs';
  okCount = 0;
  readonly #stage: Stage;
  readonly #pushes: Push[] = [];
  readonly #moves: Operation[] = [];
  #final = { count: 0, active: [] as readonly string[], waiting: [] as readonly string[] };

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  start(): readonly Promise<void>[] {
    return Array.from({ length: CROWD }, (_, i) => [
      ...actors(this.#stage, { name: `producer${i}-` }, (actor) => this.#produce(actor)),
      ...actors(this.#stage, { name: `worker${i}-` }, (actor) => this.#work(actor)),
    ]).flat();
  }

  async #produce(actor: Actor): Promise<void> {
    let next = 1;
    while (await actor.think()) {
      const length = actor.random.chance(MANY_CHANCE) ? MANY : 1;
      const jobs = Array.from({ length }, () => `${actor.name}:${next++}`);
      const push = await actor.exec([
        ['INCRBY', COUNT, length],
        ['RPUSH', WAITING, ...jobs],
      ]);
      if (push.outcome.kind === 'ok') this.okCount++;
      this.#pushes.push({ ...push, jobs });
    }
  }

  async #work(actor: Actor): Promise<void> {
    while (await actor.think()) {
      const timeout = (1 + actor.random.below(WAIT_MAX_MS)) / 1000;
      this.#moves.push(await actor.call('BLMOVE', WAITING, ACTIVE, 'LEFT', 'RIGHT', timeout));
    }
  }

  async finish(): Promise<void> {
    const actor = new Actor(this.#stage, 'jobs-final');
    const listOf = async (key: string): Promise<readonly string[]> =>
      ((await mustRead(actor, 'LRANGE', key, 0, -1)).reply as readonly Reply[]).map(String);
    const count = Number((await mustRead(actor, 'GET', COUNT)).reply);
    this.#final = { count, active: await listOf(ACTIVE), waiting: await listOf(WAITING) };
  }

  check(): readonly string[] {
    const { count, active, waiting } = this.#final;
    const all = [...active, ...waiting];
    const positions = new Map(all.map((job, at) => [job, at]));
    const broken = [...this.#checkPushes(positions), ...this.#checkMoves(positions)];
    if (positions.size !== all.length) broken.push('a job is in the lists twice');
    if (count !== all.length) broken.push(`${count} jobs were counted, and ${all.length} are in the lists`);
    return broken.slice(0, TOLD_MAX).map((text) => `jobs: ${text}`);
  }

  #checkPushes(positions: ReadonlyMap<string, number>): readonly string[] {
    const broken: string[] = [];
    const placed: Placed[] = [];
    for (const push of this.#pushes) {
      const { outcome, jobs } = push;
      const last = jobs.at(-1) ?? '';
      const at = positions.get(last) ?? -1;
      if (outcome.kind === 'failed' && at !== -1) broken.push(`${last} was pushed despite ${outcome.error}`);
      if (outcome.kind !== 'ok') continue;
      const counted = Array.isArray(outcome.reply) ? Number(outcome.reply[0]) : Number.NaN;
      if (counted !== at + 1) broken.push(`${last} was counted as job ${counted}, and is job ${at + 1}`);
      placed.push({ ...push, at });
    }
    return [...broken, ...overtaken(placed)];
  }

  #checkMoves(positions: ReadonlyMap<string, number>): readonly string[] {
    const broken: string[] = [];
    const placed = new Map<string, Placed>();
    const activeCount = this.#final.active.length;
    for (const move of this.#moves) {
      if (move.outcome.kind !== 'ok' || typeof move.outcome.reply !== 'string') continue;
      const job = move.outcome.reply;
      const at = positions.get(job) ?? activeCount;
      if (at >= activeCount) broken.push(`a worker got "${job}", which is not active`);
      if (placed.has(job)) broken.push(`two workers got ${job}`);
      placed.set(job, { ...move, at });
    }
    const most = placed.size + this.#moves.filter(({ outcome }) => outcome.kind === 'unknown').length;
    if (activeCount > most) broken.push(`${activeCount} jobs are active, and workers got at most ${most}`);
    return [...broken, ...overtaken([...placed.values()])];
  }
}

/** Operations that had ended before one with an earlier job began. */
function overtaken(placed: readonly Placed[]): readonly string[] {
  let latestStartMs = Number.NEGATIVE_INFINITY;
  return placed
    .toSorted((a, b) => a.at - b.at)
    .flatMap(({ client, at, startMs, endMs }) => {
      latestStartMs = Math.max(latestStartMs, startMs);
      return endMs < latestStartMs ? [`${client} had job ${at + 1} before the request for an earlier one began`] : [];
    });
}
