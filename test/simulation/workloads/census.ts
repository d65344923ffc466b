/**
 * Looks for phantoms. A database holds a fixed number of keys, which clients rename, within and between partitions, and whose
 * values they increment. Scripts count the keys with KEYS, SCAN and DBSIZE, and add up the values; some then flush or swap
 * the database and set the keys again under other names. Each must find all keys, and each increment once.
 */
import { type BankMove, type BankRead, checkBank } from '../checkers/bank.ts';
import { Actor, actors, type Operation, pauseBeforeWhole, type Workload } from '../workload.ts';
import { plain, type Request, type Stage } from './stage.ts';

/** Databases that no other workload uses. The spare one is empty between requests. */
const DATABASE = 13;
const SPARE = 14;
const NAMES = Array.from({ length: 16 }, (_, i) => `census:${i}`);
const KEY_COUNT = 8;
const CLIENTS_MAX = 6;
const LAST_TRIES_MAX = 200;

const CREATE = `if redis.call('DBSIZE') == 0 then for _, name in ipairs(ARGV) do redis.call('SET', name, 0) end end return 1`;
const RENAME = `return redis.call('EXISTS', KEYS[1]) == 1 and redis.call('RENAMENX', KEYS[1], KEYS[2])`;
const INCREMENT = `if redis.call('EXISTS', KEYS[1]) == 0 then return 0 end redis.call('INCR', KEYS[1]) return 1`;
/** ARGV[1]: what it does after counting; the others: new names. Answers with the sum, and with each count. */
const COUNT = `
  local counts, values, sum = {redis.call('DBSIZE'), 0}, {}, 0
  local cursor = '0'
  repeat
    local page = redis.call('SCAN', cursor, 'COUNT', 4)
    cursor = page[1]
    for _, key in ipairs(page[2]) do values[key] = true end
  until cursor == '0'
  for _ in pairs(values) do counts[2] = counts[2] + 1 end
  local keys = redis.call('KEYS', '*')
  values = {}
  for _, key in ipairs(keys) do
    local value = redis.call('GET', key)
    if value then table.insert(values, value) sum = sum + value end
  end
  if ARGV[1] == 'delete' then redis.call('DEL', 'none', unpack(keys)) end
  if ARGV[1] == 'flush' then redis.call('FLUSHDB') end
  if ARGV[1] == 'swap' then redis.call('SELECT', ${SPARE}) end
  if ARGV[1] ~= 'read' then for i, value in ipairs(values) do redis.call('SET', ARGV[i + 1] or i, value) end end
  if ARGV[1] == 'swap' then
    redis.call('SWAPDB', ${DATABASE}, ${SPARE})
    redis.call('FLUSHDB')
    redis.call('SELECT', ${DATABASE})
  end
  return {sum, #keys, #values, redis.call('DBSIZE'), unpack(counts)}`;

export class CensusWorkload implements Workload {
  readonly name = 'census';
  okCount = 0;
  readonly #stage: Stage;
  readonly #reads: BankRead[] = [];
  readonly #increments: BankMove[] = [];
  readonly #broken: string[] = [];
  #isCreated = false;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  start(): readonly Promise<void>[] {
    return actors(this.#stage, { name: 'census', most: CLIENTS_MAX }, (actor) => this.#run(actor));
  }

  async #run(actor: Actor): Promise<void> {
    const { random } = actor;
    while (await actor.think()) {
      const kind = random.below(12);
      if (!this.#isCreated) await this.#create(actor);
      else if (kind < 4) await this.#ask(actor, [['EVAL', RENAME, 2, random.pick(NAMES), random.pick(NAMES)]]);
      else if (kind < 8) await this.#increment(actor);
      else if (kind === 8) await this.#readByName(actor);
      else if (kind === 9) await this.#countInExec(actor);
      else await this.#count(actor, random.pick(['read', 'read', 'delete', 'flush', 'swap']));
    }
  }

  async #create(actor: Actor): Promise<void> {
    const { outcome } = await this.#ask(actor, [['EVAL', CREATE, 0, ...NAMES.slice(0, KEY_COUNT)]]);
    if (outcome.kind === 'ok' && outcome.reply === 1) this.#isCreated = true;
  }

  async #increment(actor: Actor): Promise<void> {
    const { outcome, ...span } = await this.#ask(actor, [['EVAL', INCREMENT, 1, actor.random.pick(NAMES)]]);
    this.#increments.push({ ...span, outcome: outcome.kind === 'ok' && outcome.reply === 0 ? 'failed' : outcome.kind });
  }

  async #readByName(actor: Actor): Promise<void> {
    this.#note(await this.#ask(actor, [['MGET', ...NAMES]]), (reply) => {
      const values = reply.filter((value) => value !== null);
      return { sum: values.reduce<number>((sum, value) => sum + Number(value), 0), counts: [values.length] };
    });
  }

  async #countInExec(actor: Actor): Promise<void> {
    await pauseBeforeWhole(this.#stage);
    const operation = await this.#ask(actor, [['MULTI'], ['DBSIZE'], ['KEYS', '*'], ['EXEC']]);
    this.#note(operation, ([size, keys]) => ({ sum: null, counts: [size, Array.isArray(keys) ? keys.length : keys] }));
  }

  /** True if it was answered. */
  async #count(actor: Actor, then: string): Promise<boolean> {
    await pauseBeforeWhole(this.#stage);
    const first = actor.random.below(NAMES.length);
    const names = [...NAMES, ...NAMES].slice(first, first + KEY_COUNT);
    const operation = await this.#ask(actor, [['EVAL', COUNT, 0, then, ...names]]);
    this.#note(operation, ([sum, ...counts]) => ({ sum: Number(sum), counts }));
    return operation.outcome.kind === 'ok';
  }

  #note(
    { outcome, ...span }: Operation,
    read: (reply: readonly unknown[]) => { readonly sum: number | null; readonly counts: readonly unknown[] },
  ): void {
    if (outcome.kind !== 'ok') return;
    this.okCount++;
    const { sum, counts } = Array.isArray(outcome.reply) ? read(outcome.reply) : { sum: null, counts: [null] };
    if (counts.every((count) => count === KEY_COUNT)) this.#reads.push({ ...span, balances: [], moves: sum });
    else
      this.#broken.push(`there are ${KEY_COUNT} keys, but ${span.client} got ${JSON.stringify(plain(outcome.reply))}`);
  }

  /** The outcome is that of the last request. */
  async #ask(actor: Actor, requests: readonly Request[]): Promise<Operation> {
    actor.maybeReconnect();
    const { nowMs: startMs, clientName: client } = actor;
    // SELECT applies to the connection, and a new connection may be opened at any time.
    const outcomes = await actor.client.pipeline([['SELECT', DATABASE], ...requests]);
    const outcome = outcomes.at(-1) ?? { kind: 'unknown', error: 'no answer' };
    const operation = { client, startMs, endMs: actor.nowMs, outcome };
    actor.noted(
      requests.flat().map((word) => (word === COUNT ? '(count)' : word)),
      operation,
    );
    return operation;
  }

  async finish(): Promise<void> {
    const actor = new Actor(this.#stage, 'last census');
    for (let tries = 1; this.#isCreated && !(await this.#count(actor, 'read')); tries++) {
      if (tries === LAST_TRIES_MAX) throw new Error('the last census is never answered');
      await actor.think();
    }
  }

  check(): readonly string[] {
    const sums = checkBank({ total: 0, reads: this.#reads, moves: this.#increments });
    return [...this.#broken.slice(0, 5), ...sums].map((text) => `census: ${text}`);
  }
}
