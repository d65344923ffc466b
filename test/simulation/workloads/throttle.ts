/** Clients that ask for more than a rate limit allows: directly, from scripts, and for two limits in one MULTI. */
import type { Reply } from '../../../src/resp/reply.ts';
import { checkThrottle, type Take } from '../checkers/throttle.ts';
import { type Actor, actors, type Operation, type Workload } from '../workload.ts';
import type { Request, Stage } from './stage.ts';

const CAPACITY = 6;
/** A unit takes no whole number of milliseconds. */
const COUNT = 7;
const PERIOD_MS = 2000;
/** The limits get new names after this many calls, because the check takes quadratic time. */
const CALLS_PER_NAME = 500;
/** The partition's clock shows whole milliseconds. */
const ROUNDING_MS = 1;
const SCRIPT = "return redis.call('KAHUNA.THROTTLE', KEYS[1], unpack(ARGV))";

export class ThrottleWorkload implements Workload {
  readonly name = 'throttle';
  okCount = 0;
  readonly #stage: Stage;
  readonly #takes = new Map<string, Take[]>();
  #calls = 0;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  start(): readonly Promise<void>[] {
    return actors(this.#stage, { name: 'throttled' }, (actor) => this.#run(actor));
  }

  async #run(actor: Actor): Promise<void> {
    const { random } = actor;
    while (await actor.think()) {
      const round = Math.floor(this.#calls++ / CALLS_PER_NAME);
      const keys = [`throttle:a:${round}`, `throttle:b:${round}`];
      const quantity = 1 + random.below(3);
      const inSeconds = [CAPACITY - 1, COUNT, PERIOD_MS / 1000, quantity];
      if (random.chance(0.2)) {
        const operation = await actor.exec(keys.map((key) => ['CL.THROTTLE', key, ...inSeconds]));
        for (const [i, key] of keys.entries()) this.#record(key, quantity, operation, (reply) => itemOf(reply, i));
        continue;
      }
      const key = random.pick(keys);
      const request = random.pick<Request>([
        ['CL.THROTTLE', key, ...inSeconds],
        ['KAHUNA.THROTTLE', key, CAPACITY - 1, COUNT, PERIOD_MS, quantity, 'MILLISECONDS'],
        ['EVAL', SCRIPT, 1, key, ...inSeconds],
      ]);
      this.#record(key, quantity, await actor.call(...request), (reply) => reply);
    }
  }

  #record(key: string, quantity: number, { outcome, startMs, endMs }: Operation, own: (reply: Reply) => Reply): void {
    if (outcome.kind === 'failed') return;
    let result: Take['result'] = 'unknown';
    if (outcome.kind === 'ok') {
      const limited = itemOf(own(outcome.reply), 0);
      if (limited !== 0 && limited !== 1) this.#stage.violation(`rate limit ${key}: the reply has no decision`);
      result = limited === 0 ? 'allowed' : 'limited';
      this.okCount++;
    }
    const takes = this.#takes.get(key) ?? [];
    takes.push({ quantity, result, startMs, endMs });
    this.#takes.set(key, takes);
  }

  finish(): Promise<void> {
    return Promise.resolve();
  }

  check(): readonly string[] {
    const refillBetween = (startMs: number, endMs: number): number => {
      // The partition's time has passed by no more than the longest lease that may have ended meanwhile.
      const earliestMs = this.#stage.surelyUntil(startMs, 0);
      const periods = (endMs + ROUNDING_MS - earliestMs) / (this.#stage.surelyUntil(startMs, PERIOD_MS) - earliestMs);
      return periods * COUNT;
    };
    return [...this.#takes].flatMap(([key, takes]) => checkThrottle({ key, capacity: CAPACITY, refillBetween }, takes));
  }
}

function itemOf(reply: Reply, index: number): Reply {
  return Array.isArray(reply) ? ((reply as readonly Reply[])[index] ?? null) : null;
}
