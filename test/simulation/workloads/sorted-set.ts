/**
 * Clients that move amounts between the members of a large sorted set, which is a ledger: each transaction takes from
 * one member what it gives to another. So the scores always have the same sum. The members by rank are always in order,
 * and have the scores that they have by name.
 */
import type { Reply } from '../../../src/resp/reply.ts';
import { Actor, actors, mustRead, type Workload } from '../workload.ts';
import type { Request, Stage } from './stage.ts';

const LEDGER = 'ledger';
/** So many that they do not lie in one record. */
const ACCOUNTS = Array.from({ length: 140 }, (_, i) => `account ${i}`);
const OPENING = 100;
const AMOUNT_MAX = 60;
const OPEN: Request = ['ZADD', LEDGER, 'NX', ...ACCOUNTS.flatMap((account) => [OPENING, account])];
const BY_RANK: Request = ['ZRANGE', LEDGER, 0, -1, 'WITHSCORES'];
/** For these it is enough that a part of the ledger is in memory. */
const ENDS: readonly Request[] = [
  ['ZRANGE', LEDGER, 0, 9, 'WITHSCORES'],
  ['ZRANGE', LEDGER, 0, 9, 'REV', 'WITHSCORES'],
];
const BY_NAME: Request = ['ZMSCORE', LEDGER, ...ACCOUNTS];
/** The chance that the ledger is deleted and opened anew. */
const ANEW_CHANCE = 0.05;

export class SortedSetWorkload implements Workload {
  readonly name = 'sortedSet';
  okCount = 0;
  readonly #stage: Stage;
  readonly #broken: string[] = [];
  /** Since when the ledger is there for ever, ms. */
  #openMs = Number.POSITIVE_INFINITY;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  start(): readonly Promise<void>[] {
    return actors(this.#stage, { name: 'sorted-set' }, (actor) => this.#run(actor));
  }

  async #run(actor: Actor): Promise<void> {
    while (await actor.think()) {
      if (actor.random.chance(this.#stage.load.readChance)) await this.#read(actor);
      else await this.#transfer(actor);
    }
  }

  async #transfer(actor: Actor): Promise<void> {
    const { random } = actor;
    const amount = 1 + random.below(AMOUNT_MAX);
    const isOpen = this.#openMs !== Number.POSITIVE_INFINITY;
    const remove: readonly Request[] = random.chance(ANEW_CHANCE) ? [['DEL', LEDGER]] : [];
    const { outcome, endMs } = await actor.exec([
      ...remove,
      ...(isOpen && remove.length === 0 ? [] : [OPEN]),
      ['ZINCRBY', LEDGER, -amount, random.pick(ACCOUNTS)],
      ['ZINCRBY', LEDGER, amount, random.pick(ACCOUNTS)],
    ]);
    if (outcome.kind !== 'ok') return;
    this.okCount++;
    this.#openMs = Math.min(this.#openMs, endMs);
  }

  async #read(actor: Actor): Promise<void> {
    if (actor.random.chance(0.5)) {
      await this.#readEnds(actor);
      return;
    }
    const { outcome, startMs } = await actor.exec([BY_RANK, BY_NAME]);
    if (outcome.kind !== 'ok') return;
    this.okCount++;
    const [byRank = [], byName = []] = outcome.reply as readonly (readonly Reply[])[];
    if (byRank.length > 0 || startMs >= this.#openMs) this.#look(byRank.map(String), byName.map(String));
  }

  async #readEnds(actor: Actor): Promise<void> {
    const { outcome } = await actor.exec([...ENDS, BY_NAME, ['ZCOUNT', LEDGER, 0, '+inf']]);
    if (outcome.kind !== 'ok') return;
    this.okCount++;
    const [lowest = [], highest = [], byName = [], count] = outcome.reply as readonly (readonly Reply[])[];
    if (lowest.length === 0) return;
    const scores = byName.map(Number).sort((a, b) => a - b);
    const told = [lowest, highest].map((end) => end.filter((_, i) => i % 2 === 1).map(Number));
    const expected = [scores.slice(0, 10), scores.slice(-10).reverse()];
    if (String(told) !== String(expected)) this.#broken.push(`sorted set: its ends are ${told.join(' and ')}`);
    if (Number(count) !== scores.filter((score) => score >= 0).length)
      this.#broken.push(`sorted set: ${String(count)} members are counted`);
  }

  #look(byRank: readonly string[], byName: readonly string[]): void {
    const names = byRank.filter((_, i) => i % 2 === 0);
    const scores = byRank.filter((_, i) => i % 2 === 1).map(Number);
    const sum = scores.reduce((total, score) => total + score, 0);
    if (names.length !== ACCOUNTS.length || sum !== OPENING * ACCOUNTS.length) {
      this.#broken.push(`sorted set: ${names.length} members have ${sum} together`);
    }
    const isInOrder = scores.every((score, i) => i === 0 || score >= (scores[i - 1] ?? score));
    const wrong = names.find((name, i) => Number(byName[ACCOUNTS.indexOf(name)]) !== scores[i]);
    if (!isInOrder) this.#broken.push('sorted set: members are not in order');
    if (wrong !== undefined) this.#broken.push(`sorted set: ${wrong} has another score by rank than by name`);
  }

  async finish(): Promise<void> {
    const actor = new Actor(this.#stage, 'sorted-set-final');
    const byRank = (await mustRead(actor, ...BY_RANK)).reply as readonly Reply[];
    const byName = (await mustRead(actor, ...BY_NAME)).reply as readonly Reply[];
    if (byRank.length > 0 || this.okCount > 0) this.#look(byRank.map(String), byName.map(String));
  }

  check(): readonly string[] {
    return this.#broken;
  }
}
