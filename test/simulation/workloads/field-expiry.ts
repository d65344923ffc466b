/**
 * Clients that set fields with a time to live in a small and in a large hash, and hashes of which all fields expire.
 * They sometimes change the time, and check when the fields expire, and the hashes with them.
 */
import type { Reply } from '../../../src/resp/reply.ts';
import { checkExpiry, type ExpiringKey, type KeyRead, type Term } from '../checkers/expiry.ts';
import { Actor, actors, mustRead, type Operation, type Workload } from '../workload.ts';
import type { Request, Stage } from './stage.ts';

const SMALL = 'fields:small';
const LARGE = 'fields:large';
/** With them the hash is large. */
const FILLING = Array.from({ length: 130 }, (_, i) => `filling ${i}`);
/** Number of recent fields that clients read. */
const RECENT_FIELDS = 8;
const SET_CHANCE = 0.25;
const COUNT_CHANCE = 0.1;
/** Per new field: the chance that its time to live is changed afterwards, and that it then never expires. */
const CHANGE_CHANCE = 0.3;
const FOR_EVER_CHANCE = 0.2;
const FIELD = 'f';

interface Written extends ExpiringKey {
  readonly hash: string;
  readonly field: string;
  /** The hash has no other field. */
  readonly isAlone: boolean;
  readonly terms: [Term, ...Term[]];
  readonly reads: KeyRead[];
}

export class FieldExpiryWorkload implements Workload {
  readonly name = 'fieldExpiry';
  okCount = 0;
  readonly #stage: Stage;
  readonly #fields: Written[] = [];
  readonly #broken: string[] = [];
  #nextField = 0;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  start(): readonly Promise<void>[] {
    return actors(this.#stage, { name: 'fieldExpiry' }, (actor) => this.#run(actor));
  }

  async #run(actor: Actor): Promise<void> {
    await actor.setUp('HSET', LARGE, ...FILLING.flatMap((field) => [field, 0]));
    while (await actor.think()) {
      if (actor.random.chance(COUNT_CHANCE)) await this.#count(actor);
      else if (this.#fields.length === 0 || actor.random.chance(SET_CHANCE)) await this.#set(actor);
      else await this.#look(actor);
    }
  }

  async #set(actor: Actor): Promise<void> {
    const number = this.#nextField++;
    const hash = actor.random.pick([SMALL, LARGE, `fields:${number}`]);
    const isAlone = hash !== SMALL && hash !== LARGE;
    const field = isAlone ? FIELD : `f${number}`;
    const ttlMs = drawTtl(actor);
    const operation = await actor.call('HSETEX', hash, 'PX', ttlMs, 'FIELDS', 1, field, 'x');
    const { kind } = operation.outcome;
    const written: Written = {
      key: `${hash} ${field}`,
      ...{ hash, field, isAlone },
      terms: [this.#term(operation, ttlMs)],
      isFailed: kind === 'failed',
      reads: [],
    };
    this.#fields.push(written);
    if (kind !== 'ok') return;
    this.okCount++;
    if (actor.random.chance(CHANGE_CHANCE)) await this.#change(actor, written);
  }

  /** Changes the time to live once per field, so that no other change can follow one that is still under way. */
  async #change(actor: Actor, { hash, field, terms, reads }: Written): Promise<void> {
    await actor.stage.sleep(actor.random.below(300));
    const ttlMs = actor.random.chance(FOR_EVER_CHANCE) ? Number.POSITIVE_INFINITY : drawTtl(actor);
    const operation = await (ttlMs === Number.POSITIVE_INFINITY
      ? actor.call('HPERSIST', hash, 'FIELDS', 1, field)
      : actor.call('HPEXPIRE', hash, ttlMs, 'FIELDS', 1, field));
    const { outcome, startMs, endMs } = operation;
    if (outcome.kind === 'failed') return;
    // -2: the field does not exist any more.
    if (outcome.kind === 'ok' && first(outcome.reply) !== 1) reads.push({ startMs, endMs, isPresent: false });
    else terms.push(this.#term(operation, ttlMs));
  }

  #term({ startMs, endMs, outcome }: Operation, ttlMs: number): Term {
    return {
      startMs,
      endMs: outcome.kind === 'ok' ? endMs : Number.POSITIVE_INFINITY,
      ttlMs,
      earliestEndMs: ttlMs === Number.POSITIVE_INFINITY ? ttlMs : this.#stage.surelyUntil(startMs, ttlMs),
    };
  }

  async #look(actor: Actor): Promise<void> {
    const written = this.#fields[Math.max(0, this.#fields.length - 1 - actor.random.below(RECENT_FIELDS))] as Written;
    const { hash, field, isAlone, reads } = written;
    const looks: readonly (readonly [Request, (reply: Reply) => boolean])[] = [
      [['HGET', hash, field], (reply) => reply !== null],
      [['HGETEX', hash, 'FIELDS', 1, field], (reply) => first(reply) !== null],
      [['HKEYS', hash], (reply) => (reply as readonly Reply[]).map(String).includes(field)],
      [['HPTTL', hash, 'FIELDS', 1, field], (reply) => first(reply) !== -2],
      ...(isAlone ? [[['EXISTS', hash], (reply: Reply) => reply === 1] as const] : []),
    ];
    const [request, isPresent] = actor.random.pick(looks);
    const { startMs, endMs, outcome } = await actor.call(...request);
    if (outcome.kind !== 'ok') return;
    this.okCount++;
    const read = { startMs, endMs, isPresent: isPresent(outcome.reply) };
    if (!read.isPresent) this.#stage.mark('fields that have expired');
    const leftMs = Number(first(outcome.reply));
    reads.push(request[0] === 'HPTTL' ? { ...read, leftMs: leftMs === -1 ? Number.POSITIVE_INFINITY : leftMs } : read);
  }

  /** At any instant, a hash has as many fields as it counts. */
  async #count(actor: Actor): Promise<void> {
    const hash = actor.random.pick([SMALL, LARGE]);
    const { outcome } = await actor.exec([
      ['HLEN', hash],
      ['HKEYS', hash],
    ]);
    if (outcome.kind !== 'ok') return;
    this.okCount++;
    const [count, fields] = outcome.reply as readonly [Reply, readonly Reply[]];
    if (count !== fields.length)
      this.#broken.push(`hash ${hash}: counts ${String(count)} fields, has ${fields.length}`);
  }

  async finish(): Promise<void> {
    const actor = new Actor(this.#stage, 'fieldExpiry-final');
    // Longer than any time to live, without faults.
    await this.#stage.sleep(4_500);
    for (const { key, hash, field, terms, reads } of this.#fields.slice(-20)) {
      const { nowMs: startMs } = actor;
      const isThere = (await mustRead(actor, 'HEXISTS', hash, field)).reply === 1;
      reads.push({ startMs, endMs: actor.nowMs, isPresent: isThere });
      if (isThere && terms.every(({ ttlMs }) => ttlMs < Number.POSITIVE_INFINITY))
        this.#broken.push(`field ${key} is still there long after its time`);
    }
  }

  check(): readonly string[] {
    return [...this.#fields.flatMap((field) => checkExpiry(field)), ...this.#broken];
  }
}

function first(reply: Reply): Reply {
  return Array.isArray(reply) ? ((reply as readonly Reply[])[0] ?? null) : null;
}

function drawTtl(actor: Actor): number {
  return 100 + actor.random.below(4_000);
}
