/**
 * Clients that pipeline commands and scripts on counters in several partitions. No other client uses these counters, so
 * the order of the requests determines each reply. Some requests change nothing, and must not see later ones if they
 * are repeated.
 */
import { type Actor, actors, type Workload } from '../workload.ts';
import { plain, type Request, type Stage } from './stage.ts';

const TAGS = ['a', 'b', 'c', 'd'];
const PIPELINE_MAX = 8;
const TOLD_MAX = 5;

const ONE = "return redis.call('INCR', KEYS[1])";
const DECLARED = "return {redis.call('INCR', KEYS[1]), redis.call('INCR', KEYS[2])}";
const UNDECLARED = "return {redis.call('INCR', KEYS[1]), redis.call('INCR', ARGV[1])}";
const PEEK = "return redis.call('GET', ARGV[1])";

interface Step {
  readonly request: Request;
  /** The counters that it increments, and whose new values it returns. */
  readonly keys: readonly string[];
  /** It returns their values without incrementing them. */
  readonly isRead?: true;
}

export class PipelineWorkload implements Workload {
  readonly name = 'pipeline';
  okCount = 0;
  readonly #stage: Stage;
  readonly #broken: string[] = [];

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  start(): readonly Promise<void>[] {
    return actors(this.#stage, { name: 'pipeline', most: 4 }, (actor) => this.#run(actor));
  }

  async #run(actor: Actor): Promise<void> {
    const counts = new Map<string, number>();
    while (await actor.think()) {
      actor.maybeReconnect();
      const steps = Array.from({ length: 2 + actor.random.below(PIPELINE_MAX - 1) }, () => drawStep(actor));
      const span = { client: actor.clientName, startMs: actor.nowMs };
      const outcomes = await actor.client.pipeline(steps.map(({ request }) => request));
      for (const [i, outcome] of outcomes.entries()) {
        const { request, keys, isRead } = steps[i];
        actor.noted(request, { ...span, endMs: actor.nowMs, outcome });
        // After an unknown outcome, the actor has a new connection, and with it new counters.
        if (outcome.kind !== 'ok' || actor.clientName !== span.client) continue;
        this.okCount++;
        const wanted = keys
          .map((key) => (isRead ? counts : counts.set(key, (counts.get(key) ?? 0) + 1)).get(key))
          .join();
        const found = String(plain(outcome.reply) ?? '');
        if (found !== wanted) this.#broken.push(`${request.join(' ')} returned ${found} instead of ${wanted}`);
      }
    }
  }

  finish(): Promise<void> {
    return Promise.resolve();
  }

  check(): readonly string[] {
    return this.#broken.slice(0, TOLD_MAX).map((text) => `pipeline: ${text}`);
  }
}

function drawStep({ random, clientName }: Actor): Step {
  const [first, second] = [random.pick(TAGS), random.pick(TAGS)].map((tag) => `${clientName}:{${tag}}`);
  const steps: Step[] = [
    { request: ['GET', first], keys: [first], isRead: true },
    { request: ['MGET', first, second], keys: [first, second], isRead: true },
    { request: ['GETEX', first], keys: [first], isRead: true },
    { request: [random.pick(['EVAL', 'EVAL_RO']), PEEK, 1, first, second], keys: [second], isRead: true },
    { request: ['INCR', first], keys: [first] },
    { request: ['EVAL', ONE, 1, first], keys: [first] },
    { request: ['EVAL', UNDECLARED, 1, first, first], keys: [first, first] },
    { request: ['EVAL', UNDECLARED, 1, first, second], keys: [first, second] },
    { request: ['EVAL', DECLARED, 2, first, second], keys: [first, second] },
  ];
  return random.pick(steps);
}
