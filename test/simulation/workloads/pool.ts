/**
 * Clients that share a large set, which always has the same members. They rename it, and pop random members and put
 * them back. Each step is one script, which first finds the key that has the set.
 */
import type { Reply } from '../../../src/resp/reply.ts';
import { Actor, actors, mustRead, type Workload } from '../workload.ts';
import type { Stage } from './stage.ts';

const NAMES_IN_ONE_SLOT = ['{pool}a', '{pool}b', '{pool}c'];
/** Splits must move the members to the side of their key. */
const NAMES_IN_THREE_SLOTS = ['{a}pool', '{b}pool', '{c}pool'];
/** Enough that random members are drawn without loading the set. */
const MEMBER_COUNT = 200;

const FIND = `
  local at
  for i = 1, #KEYS do if redis.call('EXISTS', KEYS[i]) == 1 then at = i end end
  if not at then
    at = 1
    for member = 1, ${MEMBER_COUNT} do redis.call('SADD', KEYS[1], member) end
  end
  local key = KEYS[at]`;
const RENAME = `
  key = KEYS[at % #KEYS + 1]
  redis.call('RENAME', KEYS[at], key)`;
/** Each script ends with one of these, which return MEMBER_COUNT. */
const COUNT = `
  return redis.call('SCARD', key)`;
const READ = `
  return #redis.call('SMEMBERS', key)`;
const POP = `
  local popped = redis.call('SPOP', key, 3)
  return redis.call('SCARD', key) + redis.call('SADD', key, unpack(popped))`;

const STEPS = [RENAME + COUNT, RENAME + COUNT, RENAME + POP, POP, POP, RENAME + READ];

export class PoolWorkload implements Workload {
  readonly name = 'pool';
  okCount = 0;
  readonly #stage: Stage;
  readonly #names: readonly string[];
  /** After a split, a RENAME copies the members, which would hide that the split has left them behind. */
  readonly #restChance: number;
  readonly #broken: string[] = [];

  constructor(stage: Stage) {
    this.#stage = stage;
    this.#names = stage.random.fork('pool').chance(0.5) ? NAMES_IN_THREE_SLOTS : NAMES_IN_ONE_SLOT;
    this.#restChance = this.#names === NAMES_IN_ONE_SLOT ? 0 : stage.random.fork('rest').pick([0.9, 1, 1]);
  }

  start(): readonly Promise<void>[] {
    return actors(this.#stage, { name: 'pool' }, (actor) => this.#run(actor));
  }

  async #run(actor: Actor): Promise<void> {
    while (await actor.think()) {
      const isResting = this.okCount > 2 && actor.random.chance(this.#restChance);
      const steps = actor.random.pick(isResting ? [POP, READ] : STEPS);
      const { outcome } = await actor.call('EVAL', FIND + steps, this.#names.length, ...this.#names);
      if (outcome.kind === 'ok') this.#look(outcome.reply);
    }
  }

  #look(count: Reply): void {
    this.okCount++;
    if (count !== MEMBER_COUNT) this.#broken.push(`pool: it has ${String(count)} members`);
  }

  async finish(): Promise<void> {
    const actor = new Actor(this.#stage, 'pool-final');
    for (const name of this.#names) {
      const members = (await mustRead(actor, 'SMEMBERS', name)).reply as readonly Reply[];
      if (members.length > 0) this.#look(members.length);
    }
  }

  check(): readonly string[] {
    return this.#broken;
  }
}
