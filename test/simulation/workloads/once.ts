/**
 * Clients that count through KAHUNA.ONCE, and repeat each request until it is answered. They also repeat answered ones,
 * send some over two connections at once, and reuse ids with other arguments.
 */
import { ErrorReply, type Reply } from '../../../src/resp/reply.ts';
import { checkOnce, type OnceIncrement } from '../checkers/once.ts';
import { Actor, actors, mustRead, type Workload } from '../workload.ts';
import type { Outcome, Request, Stage } from './stage.ts';

const KEYS = ['{once:a}', '{once:b}', '{once:c}'];
/** Longer than any run, also if its clocks are set. */
const TTL_MS = 7 * 24 * 3_600_000;
const SCRIPT = "return redis.call('INCR', KEYS[1])";
const PAUSE_MS = 50;
/** Attempts after the end of all faults. */
const LAST_ATTEMPTS_MAX = 200;

/** One id, which increments each of its keys by one. */
interface Intent {
  readonly id: string;
  readonly keys: readonly string[];
  readonly startMs: number;
  /** One attempt: the new values of the keys; null if it must be repeated; 'aborted' if it will never be applied. */
  readonly attempt: (actor: Actor) => Promise<readonly Reply[] | null | 'aborted'>;
  readonly answers: (readonly Reply[])[];
  endMs: number | null;
}

export class OnceWorkload implements Workload {
  readonly name = 'once';
  okCount = 0;
  readonly #stage: Stage;
  readonly #intents: Intent[] = [];
  readonly #finals = new Map<string, number>();

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  start(): readonly Promise<void>[] {
    return actors(this.#stage, { name: 'once' }, (actor) => this.#run(actor));
  }

  async #run(actor: Actor): Promise<void> {
    const twin = new Actor(this.#stage, `${actor.name}-twin`);
    for (let count = 0; await actor.think(); count++) {
      const key = actor.random.pick(KEYS);
      // With the hash tag of the key, the record is in the key's partition.
      const id = `${actor.random.chance(0.5) ? key : ''}${actor.name}:${count}`;
      const what = actor.random.chance(0.15) ? await transaction(actor, id, key) : request(actor, id, key);
      if (what === null) continue;
      const intent: Intent = { id, ...what, answers: [], endMs: null };
      this.#intents.push(intent);
      await Promise.all([this.#attempt(actor, intent), actor.random.chance(0.2) && this.#attempt(twin, intent)]);
      while (intent.endMs === null && (await actor.think())) await this.#attempt(actor, intent);
      const earlier = actor.random.pick(this.#intents);
      if (actor.random.chance(0.2) && isOver(earlier)) await this.#attempt(twin, earlier);
      if (intent.answers.length > 0 && actor.random.chance(0.05)) await this.#reuse(actor, id);
    }
  }

  async #attempt(actor: Actor, intent: Intent): Promise<void> {
    const answer = await intent.attempt(actor);
    if (answer === null) {
      this.#stage.mark('attempts of KAHUNA.ONCE without an answer');
      return;
    }
    intent.endMs ??= actor.nowMs;
    if (answer === 'aborted') return;
    intent.answers.push(answer);
    this.okCount++;
  }

  async #reuse(actor: Actor, id: string): Promise<void> {
    const { outcome } = await actor.call(...once(id), 'INCRBY', actor.random.pick(KEYS), 1_000);
    if (outcome.kind === 'ok' && !(outcome.reply instanceof ErrorReply && outcome.reply.text.startsWith('IDREUSED ')))
      this.#stage.violation(`the id ${id} was accepted with other arguments`);
  }

  async finish(): Promise<void> {
    const actor = new Actor(this.#stage, 'once-final');
    for (const intent of this.#intents) {
      for (let attempts = 0; !isOver(intent); attempts++) {
        if (attempts === LAST_ATTEMPTS_MAX) throw new Error(`the id ${intent.id} is never answered`);
        await this.#stage.sleep(PAUSE_MS);
        await this.#attempt(actor, intent);
      }
    }
    for (const key of KEYS) this.#finals.set(key, Number((await mustRead(actor, 'GET', key)).reply));
  }

  check(): readonly string[] {
    return KEYS.flatMap((key) => {
      const increments = this.#intents.flatMap(({ id, keys, startMs, endMs, answers }): OnceIncrement[] => {
        const values = answers.map((answer) => Number(answer[keys.indexOf(key)]));
        return keys.includes(key) && endMs !== null && values.length > 0 ? [{ id, startMs, endMs, values }] : [];
      });
      return checkOnce(key, increments, this.#finals.get(key) ?? 0);
    });
  }
}

type Plan = Pick<Intent, 'keys' | 'startMs' | 'attempt'>;

const isOver = ({ endMs }: Intent): boolean => endMs !== null;
const once = (id: string): Request => ['KAHUNA.ONCE', id, 'PX', TTL_MS];

/** A command, a script or a MULTI. */
function request({ random, nowMs: startMs }: Actor, id: string, key: string): Plan {
  if (random.chance(0.3)) {
    const keys = [key, random.pick(KEYS.filter((other) => other !== key))];
    const attempt: Plan['attempt'] = async (actor) => {
      const { outcome } = await actor.exec([once(id), ...keys.map((one) => ['INCR', one])]);
      return outcome.kind === 'ok' && Array.isArray(outcome.reply) ? outcome.reply.slice(1) : null;
    };
    return { keys, startMs, attempt };
  }
  const command = random.chance(0.3) ? ['EVAL', SCRIPT, 1, key] : ['INCR', key];
  const attempt: Plan['attempt'] = async (actor) => {
    const { outcome } = await actor.call(...once(id), ...command);
    return outcome.kind === 'ok' ? [outcome.reply] : null;
  };
  return { keys: [key], startMs, attempt };
}

/** An interactive transaction that is ready to commit; null if it has failed before. */
async function transaction(owner: Actor, id: string, key: string): Promise<Plan | null> {
  const { nowMs: startMs, client } = owner;
  const send = async (...words: Request): Promise<Outcome | undefined> => (await client.pipeline([words]))[0];
  const begun = await send('KAHUNA.TX', 'BEGIN');
  // On a new connection, the increment would not be part of the transaction.
  const counted = begun?.kind === 'ok' && client.isConnected ? await send('INCR', key) : undefined;
  if (counted?.kind !== 'ok') {
    owner.reconnect();
    return null;
  }
  const attempt: Plan['attempt'] = async (actor) => {
    const { outcome } = await actor.call(...once(id), 'KAHUNA.TX', 'COMMIT');
    if (outcome.kind === 'ok') return [counted.reply];
    // A refusal may have left the transaction open.
    actor.reconnect();
    return outcome.error.startsWith('CONFLICT ') ? 'aborted' : null;
  };
  return { keys: [key], startMs, attempt };
}
