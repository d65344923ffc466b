/**
 * Clients that change large hashes, whose elements are records of their own. One hash holds a counter. Others are
 * changed as a whole by transactions: all marks name the same change, `odd` is there after every other one, and the
 * rest of the fields is always complete.
 */
import type { Reply } from '../../../src/resp/reply.ts';
import { type CounterOperation, checkCounter } from '../checkers/counter.ts';
import { Actor, actors, mustRead, type Operation, type Workload } from '../workload.ts';
import type { Request, Stage } from './stage.ts';

const COUNT = 'hash:count';
const WHOLE = ['hash:a', 'hash:b'];
/** With them no hash is small. */
const FILLING = Array.from({ length: 130 }, (_, i) => `filling ${i}`);
const MARKS = ['first', 'second', 'third'];
const ODD = 'odd';
/** The chance that a hash is deleted and created anew. */
const ANEW_CHANCE = 0.2;
/** The chance that a transaction reads its own changes. */
const READ_CHANCE = 0.3;
const SCAN_CHANCE = 0.1;

export class HashWorkload implements Workload {
  readonly name = 'hash';
  okCount = 0;
  readonly #stage: Stage;
  readonly #broken: string[] = [];
  readonly #counts: CounterOperation[] = [];
  #finalCount = 0;
  #nextChange = 1;
  /** All of FILLING is in the hash with the counter. */
  #isFilled = false;
  /** Since when each hash is there for ever, ms. */
  readonly #thereMs = new Map<string, number>();

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  start(): readonly Promise<void>[] {
    return actors(this.#stage, { name: 'hash' }, (actor) => this.#run(actor));
  }

  async #run(actor: Actor): Promise<void> {
    const { outcome } = await actor.call('HSET', COUNT, ...FILLING.flatMap((field) => [field, 0]));
    this.#isFilled ||= outcome.kind === 'ok';
    while (await actor.think()) {
      const isRead = actor.random.chance(this.#stage.load.readChance);
      if (isRead && this.#isFilled && actor.random.chance(SCAN_CHANCE)) await this.#scan(actor);
      else if (actor.random.chance(0.4)) await this.#count(actor, isRead);
      else if (isRead) await this.#read(actor, actor.random.pick(WHOLE));
      else await this.#change(actor, actor.random.pick(WHOLE));
    }
  }

  /** A scan meets each field that stays once, over unloading and leader changes. */
  async #scan(actor: Actor): Promise<void> {
    const met: string[] = [];
    let cursor = '0';
    do {
      const { outcome } = await actor.call('HSCAN', COUNT, cursor, 'COUNT', 1 + actor.random.below(60), 'NOVALUES');
      if (outcome.kind !== 'ok' || this.#stage.isStopping) return;
      const [next, fields] = outcome.reply as readonly [Reply, readonly Reply[]];
      cursor = String(next);
      met.push(...fields.map(String));
    } while (cursor !== '0');
    this.okCount++;
    const wrong = FILLING.filter((field) => met.filter((one) => one === field).length !== 1);
    if (wrong.length > 0) this.#broken.push(`hash ${COUNT}: a scan did not meet these once: ${wrong.join()}`);
  }

  async #count(actor: Actor, isRead: boolean): Promise<void> {
    const operation = isRead ? await actor.call('HGET', COUNT, 'n') : await actor.call('HINCRBY', COUNT, 'n', 1);
    const { startMs, endMs, outcome } = operation;
    if (outcome.kind === 'ok') this.okCount++;
    if (outcome.kind === 'failed' || (isRead && outcome.kind !== 'ok')) return;
    const value = outcome.kind === 'ok' ? Number(outcome.reply) : null;
    this.#counts.push({ kind: isRead ? 'read' : 'increment', startMs, endMs, value });
  }

  async #change(actor: Actor, key: string): Promise<void> {
    const change = this.#nextChange++;
    const isAnew = !this.#thereMs.has(key) || actor.random.chance(ANEW_CHANCE);
    const filling = isAnew ? FILLING.flatMap((field) => [field, 0]) : [];
    const odd: Request = change % 2 === 1 ? ['HSET', key, ODD, change] : ['HDEL', key, ODD];
    const set: Request = ['HSET', key, ...filling, ...MARKS.flatMap((mark) => [mark, change])];
    // A transaction sees its own changes. Its reads may need the whole hash to be loaded: then the evaluation begins
    // again.
    const read: readonly Request[] = actor.random.chance(READ_CHANCE) ? [['HGETALL', key]] : [];
    const remove: readonly Request[] = isAnew ? [['DEL', key]] : [];
    const { outcome, startMs, endMs } = await actor.exec([...remove, set, odd, ...read]);
    if (outcome.kind !== 'ok') return;
    this.okCount++;
    if (read.length > 0) this.#look(key, { startMs }, (outcome.reply as readonly Reply[]).at(-1) ?? null);
    if (!this.#thereMs.has(key)) this.#thereMs.set(key, endMs);
  }

  async #read(actor: Actor, key: string): Promise<void> {
    const operation = await actor.call('HGETALL', key);
    if (operation.outcome.kind !== 'ok') return;
    this.okCount++;
    this.#look(key, operation, operation.outcome.reply);
  }

  #look(key: string, { startMs }: Pick<Operation, 'startMs'>, reply: Reply): void {
    const flat = (reply as readonly string[]).map(String);
    const fields = new Map(flat.flatMap((field, i) => (i % 2 === 0 ? [[field, flat[i + 1] ?? '']] : [])));
    if (fields.size === 0 && startMs < (this.#thereMs.get(key) ?? Number.POSITIVE_INFINITY)) return;
    const change = fields.get('first');
    const isWhole =
      FILLING.every((field) => fields.get(field) === '0') &&
      MARKS.every((mark) => fields.get(mark) === change) &&
      fields.get(ODD) === (Number(change) % 2 === 1 ? change : undefined);
    if (isWhole) return;
    const marks = [...MARKS, ODD].map((field) => `${field} ${fields.get(field) ?? 'absent'}`).join(', ');
    this.#broken.push(`hash ${key}: ${fields.size} fields that do not belong together: ${marks}`);
  }

  async finish(): Promise<void> {
    const actor = new Actor(this.#stage, 'hash-final');
    for (const key of WHOLE) {
      const startMs = actor.nowMs;
      this.#look(key, { startMs }, (await mustRead(actor, 'HGETALL', key)).reply);
    }
    this.#finalCount = Number((await mustRead(actor, 'HGET', COUNT, 'n')).reply);
  }

  check(): readonly string[] {
    return [...this.#broken, ...checkCounter(COUNT, this.#counts, this.#finalCount)];
  }
}
