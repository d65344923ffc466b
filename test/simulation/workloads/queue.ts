/**
 * Lists as queues: some clients push numbered elements, others take them, and wait for them if there are none. No
 * element is lost or taken twice, the elements of a producer leave in the order in which they came, and nobody waits
 * while there is an element. Many clients wait for queues of several partitions.
 */
import type { Reply } from '../../../src/resp/reply.ts';
import { Actor, actors, mustRead, unrefused, type Workload } from '../workload.ts';
import type { Request, Stage } from './stage.ts';

/** They may lie in different partitions. */
const QUEUES = ['queue:a', 'queue:b', 'queue:c'];
/** Some clients do not take elements for themselves, but move them here. */
const DONE = 'queue:done';
const MOVE_CHANCE = 0.1;
/** Pushed at once, they make a list large. */
const MANY = 150;
const MANY_CHANCE = 0.05;
const FEW_MAX = 2;
/** A producer that finds a longer queue takes many elements at once. So clients usually have to wait for some. */
const LENGTH_MAX = 100;
const TAKEN_AT_ONCE = 200;
/** Longest wait, ms. */
const WAIT_MAX_MS = 800;
const WAIT_FOR_ALL_CHANCE = 0.4;
/** A request that takes so long has waited for an element. */
const WAITED_MS = 50;
/** Without faults, a waiting client gets an element within this time: more than any delay to the leader and back. */
const SOON_MS = 700;
/** Clients that wait at the end, when there are no faults. */
const LAST_COUNT = 6;
const LAST_WAIT_SECONDS = 20;

interface Pushed {
  readonly queue: string;
  readonly producer: string;
  /** Counts the elements of a producer. */
  readonly number: number;
  readonly isSure: boolean;
  /** When the client knew that it is there. */
  readonly atMs: number;
}

interface Span {
  readonly startMs: number;
  readonly endMs: number;
}

interface Taken extends Span {
  readonly element: string;
}

/** A client that has waited and got nothing. */
interface InVain extends Span {
  readonly queues: readonly string[];
}

export class QueueWorkload implements Workload {
  readonly name = 'queue';
  okCount = 0;
  readonly #stage: Stage;
  readonly #pushed = new Map<string, Pushed>();
  readonly #taken: Taken[] = [];
  readonly #inVain: InVain[] = [];
  /** Elements that requests may have taken whose answers are lost. */
  #lostCount = 0;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  start(): readonly Promise<void>[] {
    let count = 0;
    return actors(this.#stage, { name: 'queue' }, (actor) =>
      count++ % 3 === 0 ? this.#produce(actor) : this.#consume(actor),
    );
  }

  async #produce(actor: Actor): Promise<void> {
    let next = 1;
    while (await actor.think()) {
      const queue = actor.random.pick(QUEUES);
      const count = actor.random.chance(MANY_CHANCE) ? MANY : 1 + actor.random.below(FEW_MAX);
      const numbers = Array.from({ length: count }, () => next++);
      const elements = numbers.map((number) => `${actor.name}:${number}`);
      const { outcome, endMs } = await actor.call('RPUSH', queue, ...elements);
      if (outcome.kind === 'failed') continue;
      const isSure = outcome.kind === 'ok';
      if (isSure) this.okCount++;
      for (const [i, element] of elements.entries()) {
        this.#pushed.set(element, { queue, producer: actor.name, number: numbers[i] ?? 0, isSure, atMs: endMs });
      }
      if (outcome.kind === 'ok' && Number(outcome.reply) > LENGTH_MAX) await this.#takeMany(actor, queue);
    }
  }

  async #takeMany(actor: Actor, queue: string): Promise<void> {
    const { startMs, endMs, outcome } = await actor.call('LPOP', queue, TAKEN_AT_ONCE);
    if (outcome.kind === 'unknown') this.#lostCount += TAKEN_AT_ONCE;
    if (outcome.kind !== 'ok' || !Array.isArray(outcome.reply)) return;
    for (const element of outcome.reply as readonly Reply[]) {
      this.#taken.push({ element: String(element), startMs, endMs });
    }
  }

  async #consume(actor: Actor): Promise<void> {
    while (await actor.think()) {
      const queues = actor.random.chance(WAIT_FOR_ALL_CHANCE) ? QUEUES : [actor.random.pick(QUEUES)];
      const timeout = (1 + actor.random.below(WAIT_MAX_MS)) / 1000;
      if (actor.random.chance(MOVE_CHANCE)) {
        await actor.call('BLMOVE', queues[0] ?? '', DONE, 'LEFT', 'RIGHT', timeout);
        continue;
      }
      const { startMs, endMs, outcome } = await actor.call(...(['BLPOP', ...queues, timeout] satisfies Request));
      if (outcome.kind === 'unknown') this.#lostCount++;
      if (outcome.kind !== 'ok') continue;
      if (!Array.isArray(outcome.reply)) {
        this.#inVain.push({ queues, startMs, endMs });
        this.#stage.mark('waited for queues in vain');
        continue;
      }
      this.okCount++;
      if (endMs > startMs + WAITED_MS)
        this.#stage.mark(`waited for ${queues.length === 1 ? 'a queue' : 'several queues'}`);
      const [, element] = outcome.reply as readonly Reply[];
      this.#taken.push({ element: String(element), startMs, endMs });
    }
  }

  async finish(): Promise<void> {
    const actor = new Actor(this.#stage, 'queue-final');
    const moved = await mustRead(actor, 'LRANGE', DONE, 0, -1);
    for (const element of moved.reply as readonly Reply[]) {
      this.#taken.push({ element: String(element), startMs: 0, endMs: Number.POSITIVE_INFINITY });
    }
    await this.#takeTheRest(actor);
    await this.#waitOnceMore(actor);
  }

  /**
   * No reservation and no waiting client is left from before, which would take one of the elements or keep it from
   * others.
   */
  async #waitOnceMore(actor: Actor): Promise<void> {
    const waiting = Array.from({ length: LAST_COUNT }, (_, i) =>
      unrefused(new Actor(this.#stage, `queue-last${i}`), 'BLPOP', ...QUEUES, LAST_WAIT_SECONDS),
    );
    await this.#stage.sleep(SOON_MS);
    const pushed = waiting.map((_, i) => `last:${i}`);
    for (const [i, element] of pushed.entries()) {
      const outcome = await unrefused(actor, 'RPUSH', QUEUES[i % QUEUES.length] ?? '', element);
      // Its element must arrive all the same.
      if (outcome.kind === 'unknown' && this.#stage.mayOutlastTimeout === true) continue;
      if (outcome.kind !== 'ok') throw new Error(`RPUSH fails without faults: ${outcome.error}`);
    }
    const replies = await Promise.all(waiting);
    const got = replies.map((outcome) =>
      outcome.kind === 'ok' && Array.isArray(outcome.reply) ? String(outcome.reply[1]) : outcome.kind,
    );
    if (String(got.sort()) !== String(pushed)) {
      this.#stage.violation(`queue: of ${String(pushed)}, clients that waited got ${String(got)}`);
    }
  }

  async #takeTheRest(actor: Actor): Promise<void> {
    for (const queue of QUEUES) {
      const startMs = actor.nowMs;
      const { reply } = await mustRead(actor, 'LRANGE', queue, 0, -1);
      // They would leave one after the other.
      for (const [i, element] of (reply as readonly Reply[]).entries()) {
        this.#taken.push({ element: String(element), startMs: startMs + i, endMs: startMs + i });
      }
      await mustRead(actor, 'DEL', queue);
    }
  }

  check(): readonly string[] {
    const broken: string[] = [];
    const left = new Map(this.#pushed);
    for (const { element } of this.#taken) {
      if (!left.delete(element)) {
        broken.push(`queue: ${element} was ${this.#pushed.has(element) ? 'taken twice' : 'never pushed'}`);
      }
    }
    const lost = [...left].filter(([, { isSure }]) => isSure).map(([element]) => element);
    if (lost.length > this.#lostCount) {
      broken.push(
        `queue: ${lost.length} elements are lost, ${this.#lostCount} of them with answers: ${lost.join(' ')}`,
      );
    }
    return [...broken, ...this.#overtaken(), ...this.#missed(), ...this.#late()];
  }

  /** Elements that clients got long after they were there. */
  #late(): readonly string[] {
    if (this.#stage.hasFaults) return [];
    return this.#taken.flatMap(({ element, startMs, endMs }) => {
      const { atMs = 0, isSure = false } = this.#pushed.get(element) ?? {};
      const sinceMs = Math.max(startMs, atMs);
      if (!isSure || endMs === Number.POSITIVE_INFINITY || endMs < sinceMs + SOON_MS) return [];
      return [`queue: a client waited until ${endMs} ms for ${element}, which was there from ${sinceMs} ms`];
    });
  }

  /** Elements that were certainly there while a client waited for them and got none. */
  #missed(): readonly string[] {
    const broken: string[] = [];
    const byQueue = new Map<string, (Taken & Pushed)[]>(QUEUES.map((queue) => [queue, []]));
    for (const taken of this.#taken) {
      const pushed = this.#pushed.get(taken.element);
      if (pushed?.isSure === true) byQueue.get(pushed.queue)?.push({ ...taken, ...pushed });
    }
    for (const { queues, startMs, endMs } of this.#inVain) {
      // If it came meanwhile, the leader of its partition may have been lost then.
      const byMs = this.#stage.hasFaults ? startMs : Math.max(startMs, endMs - SOON_MS);
      const missed = queues.flatMap((queue) => byQueue.get(queue) ?? []);
      const one = missed.find((element) => element.atMs < byMs && element.startMs > endMs);
      if (one === undefined) continue;
      broken.push(
        `queue: a client waited from ${startMs} to ${endMs} ms in vain, but ${one.element} was in ${one.queue} ` +
          `from ${one.atMs} to ${one.startMs} ms`,
      );
    }
    return broken;
  }

  /** Elements of one producer that had certainly left before an earlier one did. */
  #overtaken(): readonly string[] {
    const broken: string[] = [];
    const byProducer = new Map<string, (Taken & Pushed)[]>();
    for (const taken of this.#taken) {
      const pushed = this.#pushed.get(taken.element);
      // An unsure one may have come much later.
      if (pushed?.isSure !== true) continue;
      const name = `${pushed.producer} ${pushed.queue}`;
      byProducer.set(name, [...(byProducer.get(name) ?? []), { ...taken, ...pushed }]);
    }
    for (const all of byProducer.values()) {
      let latest: Taken | null = null;
      for (const taken of all.sort((a, b) => b.number - a.number)) {
        if (latest !== null && latest.endMs < taken.startMs) {
          broken.push(`queue: ${latest.element} left at ${latest.endMs} ms, before ${taken.element}`);
        }
        if (latest === null || taken.endMs < latest.endMs) latest = taken;
      }
    }
    return broken;
  }
}
