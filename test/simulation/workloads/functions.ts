/**
 * Clients that replace a library of functions while others call it, at any node. A call runs one whole version of the
 * library, and counts once. A version that was replaced for certain does not run any more, and no library is lost.
 */
import { type CounterOperation, checkCounter } from '../checkers/counter.ts';
import { checkVersions, type VersionCall, type VersionLoad } from '../checkers/versions.ts';
import { Actor, actors, mustRead, type Call, type Workload } from '../workload.ts';
import type { Stage } from './stage.ts';

/** Of one partition, whose leader runs the function, and of several, for which the node of the client does. */
const PAIRS = [
  ['{functions}a', '{functions}b'],
  ['functions.c', 'functions.d'],
] as const;
/** Keys of several partitions. */
const PLACES = ['functions.0', 'functions.1', 'functions.2', 'functions.3', 'functions.4', 'functions.5'];
const LOAD_CHANCE = 0.15;

/** Each part of the library has its own copy of the version. */
const codeOf = (version: number): string => `#!lua name=simulated
local first = ${version}
local function second() return ${version} end
redis.register_function('simulated', function(keys)
  local a = redis.call('INCR', keys[1])
  local b = redis.call('INCR', keys[2])
  return {first, a, b, second()}
end)
redis.register_function{function_name='version', flags={'no-writes'}, callback=function() return {first, second()} end}`;

export class FunctionsWorkload implements Workload {
  readonly name = 'functions';
  okCount = 0;
  readonly #stage: Stage;
  readonly #loads: VersionLoad[] = [];
  readonly #calls: VersionCall[] = [];
  readonly #increments: readonly CounterOperation[][] = PAIRS.map(() => []);
  readonly #broken: string[] = [];
  #finals: readonly number[] = [];

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  start(): readonly Promise<void>[] {
    return actors(this.#stage, { name: 'functions', most: 4 }, (actor) => this.#run(actor));
  }

  async #run(actor: Actor): Promise<void> {
    while (await actor.think()) {
      if (this.#loads.length === 0 || actor.random.chance(LOAD_CHANCE)) await this.#load(actor);
      else await this.#call(actor, actor.random.below(PAIRS.length));
    }
  }

  async #load(actor: Actor): Promise<void> {
    const version = this.#loads.length;
    const { nowMs } = actor;
    const { clientName: client } = actor;
    this.#loads.push({ version, client, startMs: nowMs, endMs: nowMs, outcome: 'unknown', wasApart: false });
    const { outcome, ...span } = await actor.call('FUNCTION', 'LOAD', 'REPLACE', codeOf(version));
    if (outcome.kind === 'ok') this.okCount++;
    const wasApart = (this.#stage.lastApartMs ?? Number.NEGATIVE_INFINITY) >= span.startMs;
    this.#loads[version] = { version, ...span, outcome: outcome.kind, wasApart };
    // Whoever has changed a library must not meet its earlier version, whichever nodes lead the keys.
    if (outcome.kind === 'ok') for (const key of PLACES) await this.#look(actor, key);
  }

  async #call(actor: Actor, pair: number): Promise<void> {
    const [a = '', b = ''] = PAIRS[pair] ?? [];
    this.#called(await actor.call('FCALL', 'simulated', 2, a, b), this.#increments[pair] ?? []);
  }

  async #look(actor: Actor, key: string): Promise<void> {
    const { outcome, ...span } = await actor.call('FCALL_RO', 'version', 1, key);
    if (outcome.kind !== 'ok') return;
    const [first, second] = Array.isArray(outcome.reply) ? outcome.reply.map(Number) : [];
    if (first === undefined || first !== second)
      this.#broken.push(`functions: a look at ${JSON.stringify(outcome.reply)}`);
    else this.#calls.push({ ...span, version: first });
  }

  #called({ outcome, ...span }: Call, increments: CounterOperation[]): void {
    const { startMs, endMs } = span;
    if (outcome.kind === 'unknown') increments.push({ kind: 'increment', startMs, endMs, value: null });
    if (outcome.kind === 'failed' && outcome.error === 'ERR Function not found') {
      this.#calls.push({ ...span, version: null });
    }
    if (outcome.kind !== 'ok') return;
    this.okCount++;
    const [first, a, b, second] = Array.isArray(outcome.reply) ? outcome.reply.map(Number) : [];
    if (first === undefined || a === undefined || a !== b || first !== second) {
      this.#broken.push(`functions: a call answered ${JSON.stringify(outcome.reply)}`);
      return;
    }
    increments.push({ kind: 'increment', startMs, endMs, value: a });
    this.#calls.push({ ...span, version: first });
  }

  async finish(): Promise<void> {
    const actor = new Actor(this.#stage, 'functions-final');
    const finals: number[] = [];
    for (const [key] of PAIRS) finals.push(Number((await mustRead(actor, 'GET', key)).reply));
    this.#finals = finals;
  }

  check(): readonly string[] {
    const { hasFaults: mayMiss } = this.#stage;
    return [
      ...this.#broken.slice(0, 5),
      ...checkVersions({ loads: this.#loads, calls: this.#calls, mayMiss }),
      ...PAIRS.flatMap(([key], i) => checkCounter(key, this.#increments[i] ?? [], this.#finals[i] ?? 0)),
    ];
  }
}
