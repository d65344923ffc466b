/** Clients that reserve ranges of a sequence and repeat earlier ids, while others change it and move it forward. */
import { ErrorReply } from '../../../src/resp/reply.ts';
import { type Allocation, checkMoves, checkSequence, type Move } from '../checkers/sequence.ts';
import { type Actor, actors, type Workload } from '../workload.ts';
import type { Stage } from './stage.ts';

const NAME = 'seq:updated';
const RANGE_COUNT = 3;
/** A move aims at most this far from the highest value seen, in either direction. */
const MOVE_MAX = 100;
/** No run gets that far. */
const MAX_MIN = 1e12;

export class SequenceUpdateWorkload implements Workload {
  readonly name = 'sequenceUpdate';
  okCount = 0;
  readonly #stage: Stage;
  readonly #allocations: Allocation[] = [];
  readonly #moves: Move[] = [];
  #highest = 0;
  #ids = 0;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  start(): readonly Promise<void>[] {
    return actors(this.#stage, { name: 'updater' }, (actor) => this.#run(actor));
  }

  async #run(actor: Actor): Promise<void> {
    const { random } = actor;
    while (await actor.think()) {
      if (random.chance(0.3)) await this.#update(actor);
      else if (random.chance(0.4)) await this.#reserve(actor, null);
      else await this.#reserve(actor, `id${random.chance(0.5) ? this.#ids++ : random.below(this.#ids + 1)}`);
    }
  }

  async #update(actor: Actor): Promise<void> {
    const { random } = actor;
    const after = this.#highest - MOVE_MAX + random.below(2 * MOVE_MAX);
    const max = random.chance(0.5) ? ['MAX', MAX_MIN + random.below(9)] : ['NOMAX'];
    const change = ['INCREMENT', 1 + random.below(9), ...max, 'AFTER', after];
    const { outcome, endMs } = await actor.call('KAHUNA.SEQ', 'UPDATE', NAME, ...change);
    if (outcome.kind !== 'ok' || outcome.reply instanceof ErrorReply) return;
    this.okCount++;
    this.#moves.push({ after, endMs });
  }

  async #reserve(actor: Actor, id: string | null): Promise<void> {
    const suffix = id === null ? [] : ['IDEMPOTENCY', id];
    const { outcome, startMs, endMs } = await actor.call('KAHUNA.SEQ', 'RESERVE', NAME, RANGE_COUNT, ...suffix);
    if (outcome.kind !== 'ok') return;
    if (!Array.isArray(outcome.reply)) {
      await actor.call('KAHUNA.SEQ', 'CREATE', NAME);
      return;
    }
    this.okCount++;
    const [first = 0, last = 0] = outcome.reply.map(Number);
    this.#highest = Math.max(this.#highest, last);
    this.#allocations.push({ first, last, startMs, endMs, id });
  }

  finish(): Promise<void> {
    return Promise.resolve();
  }

  check(): readonly string[] {
    return [...checkSequence(NAME, this.#allocations), ...checkMoves(NAME, this.#allocations, this.#moves)];
  }
}
