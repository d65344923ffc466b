/**
 * Clients that move members between large sets, which lie in any partitions or together in one, and others that combine
 * the sets, or store a set onto itself. However the members move, each is always in exactly one of the
 * sets. In some runs they are so long that sets are sent between partitions in pages.
 */
import type { Reply } from '../../../src/resp/reply.ts';
import { Actor, actors, mustRead, type Workload } from '../workload.ts';
import type { Request, Stage } from './stage.ts';

/** More than stay in one record, in each of the sets most of the time. */
const MEMBER_COUNT = 600;
const LONG_BYTES = 4_000;
const LONG_CHANCE = 0.1;
const STORE_CHANCE = 0.1;
/** A store of long members writes 2.4 MB to the log and the indexes of each replica, whose disks are in memory. */
const LONG_STORES_MAX = 12;
const UNION_COUNT = 3;
const TWO_MOVES_CHANCE = 0.2;
const START_PAUSE_MS = 20;

export class MembersWorkload implements Workload {
  readonly name = 'members';
  okCount = 0;
  readonly #stage: Stage;
  readonly #members: readonly string[];
  readonly #broken: string[] = [];
  /** The sets; none until all members are there. */
  #keys: readonly string[] = [];
  /** Where their union is stored: with a number behind it. */
  #union = '';
  #storesLeft: number;

  constructor(stage: Stage) {
    this.#stage = stage;
    const filling = 'x'.repeat(stage.random.fork('members').chance(LONG_CHANCE) ? LONG_BYTES : 0);
    this.#members = Array.from({ length: MEMBER_COUNT }, (_, i) => `member ${i}${filling}`);
    this.#storesLeft = filling === '' ? Number.POSITIVE_INFINITY : LONG_STORES_MAX;
  }

  start(): readonly Promise<void>[] {
    const maker = new Actor(this.#stage, 'members-first');
    return [this.#make(maker), ...actors(this.#stage, { name: 'members' }, (actor) => this.#run(actor))];
  }

  /** Each attempt has keys of its own: one with an unknown outcome may take effect at any time. */
  async #make(actor: Actor): Promise<void> {
    for (let attempt = 1; this.#keys.length === 0 && !this.#stage.isStopping; attempt++) {
      const tag = actor.random.chance(0.5) ? `{members:${attempt}}` : `members:${attempt}`;
      const keys = ['a', 'b', 'c'].map((name) => `${tag}:${name}`);
      this.#union = `${tag}:all`;
      const { outcome } = await actor.call('SADD', keys[0] ?? '', ...this.#members);
      if (outcome.kind === 'ok') this.#keys = keys;
      else await actor.stage.sleep(START_PAUSE_MS);
    }
  }

  async #run(actor: Actor): Promise<void> {
    while (await actor.think()) {
      if (this.#keys.length === 0) continue;
      if (actor.random.chance(STORE_CHANCE) && this.#storesLeft > 0) {
        this.#storesLeft--;
        await this.#store(actor);
        continue;
      }
      const isRead = actor.random.chance(this.#stage.load.readChance);
      const { outcome } = isRead ? await actor.exec(this.#reads()) : await this.#move(actor);
      if (outcome.kind !== 'ok') continue;
      this.okCount++;
      if (isRead) this.#look(outcome.reply as readonly Reply[]);
    }
  }

  #move(actor: Actor): ReturnType<Actor['call']> {
    const { random } = actor;
    const move = (): Request => ['SMOVE', random.pick(this.#keys), random.pick(this.#keys), random.pick(this.#members)];
    return random.chance(TWO_MOVES_CHANCE) ? actor.exec([move(), move()]) : actor.call(...move());
  }

  async #store(actor: Actor): Promise<void> {
    if (actor.random.chance(0.5)) {
      const key = actor.random.pick(this.#keys);
      if ((await actor.call('SUNIONSTORE', key, key)).outcome.kind === 'ok') this.okCount++;
      return;
    }
    const { outcome } = await actor.call(
      'SUNIONSTORE',
      `${this.#union}:${actor.random.below(UNION_COUNT)}`,
      ...this.#keys,
    );
    if (outcome.kind !== 'ok') return;
    this.okCount++;
    if (outcome.reply !== MEMBER_COUNT) this.#broken.push(`members: ${String(outcome.reply)} were stored`);
  }

  #reads(): readonly Request[] {
    const [a = '', b = '', c = ''] = this.#keys;
    const common = [
      [a, b],
      [b, c],
      [c, a],
    ].map((two): Request => ['SINTERCARD', 2, ...two]);
    return [...common, ...this.#keys.map((key): Request => ['SCARD', key])];
  }

  #look(replies: readonly Reply[]): void {
    const [ab, bc, ca, ...counts] = replies.map(Number);
    const sum = counts.reduce((total, count) => total + count, 0);
    if (ab === 0 && bc === 0 && ca === 0 && sum === MEMBER_COUNT) return;
    this.#broken.push(
      `members: sets of ${counts.join(', ')} have ${String(ab)}, ${String(bc)} and ${String(ca)} in common`,
    );
  }

  async finish(): Promise<void> {
    if (this.#keys.length === 0) return;
    const actor = new Actor(this.#stage, 'members-final');
    const replies: Reply[] = [];
    for (const read of this.#reads()) replies.push((await mustRead(actor, ...read)).reply);
    this.#look(replies);
    for (let i = 0; i < UNION_COUNT; i++) {
      const union = `${this.#union}:${i}`;
      const { length } = (await mustRead(actor, 'SMEMBERS', union)).reply as readonly Reply[];
      if (length !== 0 && length !== MEMBER_COUNT) this.#broken.push(`members: ${union} has ${length}`);
    }
  }

  check(): readonly string[] {
    return this.#broken;
  }
}
