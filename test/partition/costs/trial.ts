/** Runs cases at a leader that holds one fixture at one size. */
import { strict as assert } from 'node:assert';
import { DEFAULT_ENCODING_LIMITS } from '../../../src/commands/framework/encoding-limits.ts';
import { TestLeader, told } from '../leader.ts';
import type { Case, Fixture, Place, Request } from './case.ts';
import { type Cost, costOf } from './meter.ts';

const MEANINGFUL_REPLY = /^(?!-|[$*]-1$|[:*]0$|:-)/;
const ROUNDS_MAX = 1_000;

export class Trial {
  readonly #leader: TestLeader;
  readonly #fixture: Fixture;
  readonly #size: number;
  /** The memory that the whole fixture takes; 0 if it has to be built. */
  #fixtureBytes = 0;
  #run = 0;

  static async create(fixture: Fixture, size: number): Promise<Trial> {
    const leader = await TestLeader.create();
    // Sorted sets of both sizes get a stored order.
    leader.encodingLimits = () => ({ ...DEFAULT_ENCODING_LIMITS, 'zset-max-listpack-entries': 1 });
    if (fixture.retainsVersions === true) leader.data.setHistory({ retentionMs: 3_600_000, heldFloor: 0 });
    return new Trial(leader, fixture, size);
  }

  private constructor(leader: TestLeader, fixture: Fixture, size: number) {
    this.#leader = leader;
    this.#fixture = fixture;
    this.#size = size;
  }

  /** Nothing brings the data back into memory, so all cases must be measured there first. */
  async measure(one: Case, place: Place): Promise<Cost> {
    const leader = this.#leader;
    await this.#prepare(one);
    if (place !== 'in memory') leader.begin();
    if (place === 'larger than maxmemory' && one.isDestructive !== true) {
      leader.budget.limitBytes = Math.ceil(this.#fixtureBytes / 4);
      await this.#ask(one.request, one.reply);
      await this.#cleanUp(one);
      await this.#prepare(one);
      // Unloading spares a key once after it was used.
      for (let round = 0; round < 2; round++) leader.leaderState.applied(leader.appliedIndex);
    }
    const cost = await costOf(leader, () => this.#ask(one.request, one.reply));
    leader.budget.limitBytes = 0;
    await this.#cleanUp(one);
    return cost;
  }

  async #prepare({ before = [], waitMs = 0 }: Case): Promise<void> {
    this.#run++;
    if (this.#fixtureBytes === 0) {
      await this.#send(this.#fixture.build(this.#size));
      // A leader packs new keys over several ticks, and that work belongs to the commands that created them.
      this.#leader.leaderState.view.residents.pack(Number.POSITIVE_INFINITY);
      this.#fixtureBytes = this.#leader.budget.usedBytes;
    }
    await this.#send(before);
    this.#leader.nowMs += waitMs;
  }

  async #cleanUp({ after = [], isDestructive }: Case): Promise<void> {
    await this.#send(after);
    if (isDestructive !== true) return;
    await this.#send(['FLUSHALL']);
    this.#fixtureBytes = 0;
  }

  async #ask(request: Request, expected = MEANINGFUL_REPLY): Promise<void> {
    await this.#send([request], expected);
  }

  /** Sends requests as one connection would in a pipeline, and waits for their replies. */
  async #send(requests: readonly Request[], expected = /^(?!-)/): Promise<void> {
    const leader = this.#leader;
    leader.replies.clear();
    leader.answers.length = 0;
    for (const [i, request] of requests.entries())
      leader.submit(String(i), this.#wordsOf(request), { sessionOrder: 1 });
    for (let round = 0; round < ROUNDS_MAX && leader.replies.size < requests.length; round++) await leader.settle();
    for (const [i, request] of requests.entries()) {
      const reply = leader.replies.get(String(i));
      const text = reply === undefined ? '-no reply' : told(reply);
      if (!expected.test(text)) assert.fail(`${String(request).slice(0, 80)}: unexpected reply ${text.slice(0, 200)}`);
    }
  }

  #wordsOf(request: Request): readonly string[] {
    if (typeof request !== 'string') return request;
    return request
      .replaceAll('$middle', String(this.#size / 2))
      .replaceAll('$run', String(this.#run))
      .split(' ');
  }
}
