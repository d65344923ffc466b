/**
 * Many clients that write keys of their own in transactions, all at the same instants, so that requests without a
 * common key share commits. In turn, they increment a pair of counters and overwrite a pair of strings. Both keys of a
 * pair must always be equal, and show each acknowledged write once and no refused one.
 */
import type { Reply } from '../../../src/resp/reply.ts';
import { Actor, mustRead, type Operation, type Workload } from '../workload.ts';
import type { Stage } from './stage.ts';

/** Each node needs more requests at once than it runs without a batch. */
const CLIENTS = 24;
/** The time between two bursts, in average pauses of other clients. */
const BURST_PAUSES = 15;
/** A client locks the counters of another one, which makes that one's batch fail. */
const INTRUSION_CHANCE = 0.005;
const TOLD_MAX = 5;

class Owner {
  readonly counters: readonly [string, string];
  readonly strings: readonly [string, string];
  okIncrements = 0;
  unknownIncrements = 0;
  lastWritten = 0;
  /** These may take effect at any time. */
  readonly maybeWritten = new Set<number>();

  constructor(number: number) {
    this.counters = [`own:${number}:a`, `own:${number}:b`];
    this.strings = [`own:${number}:x`, `own:${number}:y`];
  }
}

export class OwnKeysWorkload implements Workload {
  readonly name = 'ownKeys';
  okCount = 0;
  readonly #stage: Stage;
  readonly #owners = Array.from({ length: CLIENTS }, (_, number) => new Owner(number));
  readonly #broken: string[] = [];

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  start(): readonly Promise<void>[] {
    return this.#owners.map((owner, number) => this.#run(new Actor(this.#stage, `owner${number}`), owner));
  }

  async #run(actor: Actor, owner: Owner): Promise<void> {
    const stage = this.#stage;
    const periodMs = BURST_PAUSES * stage.load.thinkMs;
    while (await actor.think()) {
      const burst = Math.floor(stage.nowMs / periodMs) + 1;
      await stage.sleep(burst * periodMs - stage.nowMs);
      if (stage.isStopping || (stage.idleLeftMs ?? 0) > 0) continue;
      if (actor.random.chance(INTRUSION_CHANCE)) await this.#intrude(actor);
      else if (burst % 2 === 0) await this.#increment(actor, owner);
      else await this.#overwrite(actor, owner, burst);
    }
  }

  async #increment(actor: Actor, owner: Owner): Promise<void> {
    const { outcome } = await actor.exec(owner.counters.map((key) => ['INCR', key]));
    if (outcome.kind === 'unknown') owner.unknownIncrements++;
    if (outcome.kind !== 'ok') return;
    this.okCount++;
    owner.okIncrements++;
    this.#checkCounters(owner, outcome.reply);
  }

  async #overwrite(actor: Actor, owner: Owner, value: number): Promise<void> {
    const { outcome } = await actor.call('MSET', ...owner.strings.flatMap((key) => [key, value]));
    if (outcome.kind === 'unknown') owner.maybeWritten.add(value);
    if (outcome.kind === 'ok') owner.lastWritten = value;
    this.#checkStrings(owner, (await actor.call('MGET', ...owner.strings)).outcome);
  }

  async #intrude(actor: Actor): Promise<void> {
    const { counters } = actor.random.pick(this.#owners);
    const { outcome } = await actor.exec(counters.map((key) => ['INCRBY', key, 0]));
    if (outcome.kind === 'ok') this.#valueOf(counters, outcome.reply);
  }

  #checkCounters({ counters, okIncrements, unknownIncrements }: Owner, reply: Reply): void {
    const count = this.#valueOf(counters, reply);
    if (count < okIncrements || count > okIncrements + unknownIncrements)
      this.#broken.push(`${counters[0]} is ${count} after ${okIncrements} increments and ${unknownIncrements} unknown`);
  }

  #checkStrings({ strings, lastWritten, maybeWritten }: Owner, outcome: Operation['outcome']): void {
    if (outcome.kind !== 'ok') return;
    const value = this.#valueOf(strings, outcome.reply);
    if (value !== lastWritten && !maybeWritten.has(value))
      this.#broken.push(`${strings[0]} is ${value} after it was set to ${lastWritten}`);
  }

  #valueOf(keys: readonly string[], reply: Reply): number {
    const [first = Number.NaN, second] = Array.isArray(reply) ? reply.map(Number) : [];
    if (first !== second) this.#broken.push(`${keys.join(' and ')} are ${first} and ${second}`);
    return first;
  }

  async finish(): Promise<void> {
    const actor = new Actor(this.#stage, 'ownKeys-final');
    for (const owner of this.#owners) {
      this.#checkCounters(owner, (await mustRead(actor, 'MGET', ...owner.counters)).reply);
      this.#checkStrings(owner, await mustRead(actor, 'MGET', ...owner.strings));
    }
  }

  check(): readonly string[] {
    return this.#broken.slice(0, TOLD_MAX).map((text) => `ownKeys: ${text}`);
  }
}
