/**
 * Transactions over large collections in several partitions, which stay where they are while the commands travel.
 * Clients move amounts between fields of large hashes, as transaction.ts does between strings, and tokens between large
 * sets: each token is always in exactly one of them.
 */
import type { Reply } from '../../../src/resp/reply.ts';
import { type BankMove, type BankRead, checkBank } from '../checkers/bank.ts';
import { Actor, actors, mustRead, type Operation, unrefused, type Workload } from '../workload.ts';
import type { Request, Stage } from './stage.ts';

const HASHES = ['vault:a', 'vault:b', 'vault:c'];
const [FIRST = ''] = HASHES;
const SETS = ['tokens:a', 'tokens:b', 'tokens:c'];
const TOKENS = ['t1', 't2', 't3', 't4'];
/** With them no collection is small. */
const FILLING = Array.from({ length: 130 }, (_, i) => `filling ${i}`);
const MOVE = `
for i = 1, ARGV[2] do redis.call('HINCRBY', KEYS[1], 'n', i % 2 * 2 - 1) end
redis.call('HINCRBY', KEYS[1], 'n', -ARGV[1])
redis.call('HINCRBY', KEYS[2], 'n', ARGV[1])
return redis.call('HINCRBY', KEYS[3], 'moves', 1)`;
const INTERACTIVE_CHANCE = 0.3;
/** The chance that a script sends so many commands that it gets the elements instead. */
const BUSY_CHANCE = 0.3;
const BUSY = 20;
/** The chance that a transaction also changes so many fields that partitions pause in the middle. */
const REFILL_CHANCE = 0.15;

export class VaultWorkload implements Workload {
  readonly name = 'vault';
  okCount = 0;
  readonly #stage: Stage;
  readonly #reads: BankRead[] = [];
  readonly #moves: BankMove[] = [];
  readonly #broken: string[] = [];
  /** Nobody touches the tokens before all of them are there. */
  #areTokensThere = false;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  start(): readonly Promise<void>[] {
    return [this.#putTokens(), ...actors(this.#stage, { name: 'vault' }, (actor) => this.#run(actor))];
  }

  /** If it is not known whether they were put, there are none to move. */
  async #putTokens(): Promise<void> {
    const actor = new Actor(this.#stage, 'vault-tokens');
    for (const set of SETS) {
      const outcome = await unrefused(actor, 'SADD', set, ...FILLING, ...(set === SETS[0] ? TOKENS : []));
      if (outcome.kind !== 'ok') return;
    }
    this.#areTokensThere = true;
  }

  async #run(actor: Actor): Promise<void> {
    for (const hash of HASHES) await actor.setUp('HSET', hash, ...FILLING.flatMap((field) => [field, 0]));
    while (await actor.think()) {
      const kind = actor.random.below(this.#areTokensThere ? 7 : 4);
      if (kind === 0) await this.#total(actor);
      else if (kind === 1) await this.#watched(actor);
      else if (kind < 4) await this.#move(actor);
      else if (kind === 4) this.#look(await actor.exec(WHERE));
      else await this.#moveToken(actor);
    }
  }

  async #move(actor: Actor): Promise<void> {
    const amount = 1 + actor.random.below(9);
    const [from, to] = [actor.random.pick(HASHES), actor.random.pick(HASHES)];
    const moves: readonly Request[] = [
      ['HINCRBY', from, 'n', -amount],
      ['HINCRBY', to, 'n', amount],
      ['HINCRBY', FIRST, 'moves', 1],
    ];
    if (actor.random.chance(INTERACTIVE_CHANCE)) {
      const mode = actor.random.pick(['OPTIMISTIC', 'PESSIMISTIC']);
      const isolation = actor.random.pick(['SERIALIZABLE', 'SNAPSHOT']);
      this.#note(await actor.interact(['KAHUNA.TX', 'BEGIN', mode, isolation, 'TIMEOUT', 5_000], moves));
    } else if (actor.random.chance(0.5)) {
      const refill: Request = ['HSET', to, ...FILLING.flatMap((field) => [field, 0])];
      this.#note(await actor.exec(actor.random.chance(REFILL_CHANCE) ? [refill, ...moves] : moves));
    } else
      this.#note(
        await actor.call('EVAL', MOVE, 3, from, to, FIRST, amount, actor.random.chance(BUSY_CHANCE) ? BUSY : 0),
      );
  }

  /** Writes absolute values computed from a read: correct only if no other client has changed the hashes since. */
  async #watched(actor: Actor): Promise<void> {
    const from = actor.random.pick(HASHES);
    const to = actor.random.pick(HASHES.filter((hash) => hash !== from));
    const amount = 1 + actor.random.below(9);
    const outcomes = await actor.client.pipeline([
      ['WATCH', from, to],
      ['HGET', from, 'n'],
      ['HGET', to, 'n'],
    ]);
    const values = outcomes.flatMap((outcome) => (outcome.kind === 'ok' ? [Number(outcome.reply)] : []));
    if (values.length < outcomes.length) return;
    await actor.stage.sleep(actor.random.below(20));
    const [, a = 0, b = 0] = values;
    const moves: readonly Request[] = [
      ['HSET', from, 'n', a - amount],
      ['HSET', to, 'n', b + amount],
      ['HINCRBY', FIRST, 'moves', 1],
    ];
    this.#note(await actor.execWatched(moves));
  }

  /** The script answers with a number. Nil from EXEC means that nothing was moved. */
  #note({ outcome, ...span }: Operation): void {
    if (outcome.kind === 'ok') this.okCount++;
    const isRefused = outcome.kind === 'ok' && !Array.isArray(outcome.reply) && typeof outcome.reply !== 'number';
    this.#moves.push({ ...span, outcome: isRefused ? 'failed' : outcome.kind });
  }

  async #total(actor: Actor): Promise<void> {
    this.#read(await actor.exec(AMOUNTS));
  }

  #read({ outcome, ...span }: Operation): void {
    if (outcome.kind !== 'ok' || !Array.isArray(outcome.reply)) return;
    this.okCount++;
    const values = outcome.reply.map(Number);
    this.#reads.push({ ...span, balances: values.slice(0, -1), moves: values.at(-1) ?? 0 });
  }

  async #moveToken(actor: Actor): Promise<void> {
    const token = actor.random.pick(TOKENS);
    const [from, to] = [actor.random.pick(SETS), actor.random.pick(SETS)];
    const { outcome } = await actor.call('SMOVE', from, to, token);
    if (outcome.kind === 'ok') this.okCount++;
  }

  #look({ outcome }: Pick<Operation, 'outcome'>): void {
    if (outcome.kind !== 'ok' || !Array.isArray(outcome.reply)) return;
    this.okCount++;
    const sets = outcome.reply as readonly (readonly Reply[])[];
    TOKENS.forEach((token, i) => {
      const count = sets.filter((set) => set[i] === 1).length;
      if (count !== 1) this.#broken.push(`vault: token ${token} is in ${count} sets`);
    });
  }

  async finish(): Promise<void> {
    const actor = new Actor(this.#stage, 'vault-final');
    const span = { client: actor.clientName, startMs: actor.nowMs };
    const replies: Reply[] = [];
    for (const request of AMOUNTS) replies.push((await mustRead(actor, ...request)).reply);
    this.#read({ ...span, endMs: actor.nowMs, outcome: { kind: 'ok', reply: replies } });
    if (!this.#areTokensThere) return;
    const sets: Reply[] = [];
    for (const request of WHERE) sets.push((await mustRead(actor, ...request)).reply);
    this.#look({ outcome: { kind: 'ok', reply: sets } });
  }

  check(): readonly string[] {
    return [...this.#broken.slice(0, 5), ...checkBank({ total: 0, reads: this.#reads, moves: this.#moves })];
  }
}

const AMOUNTS: readonly Request[] = [...HASHES.map((hash) => ['HGET', hash, 'n']), ['HGET', FIRST, 'moves']];
const WHERE: readonly Request[] = SETS.map((set) => ['SMISMEMBER', set, ...TOKENS]);
