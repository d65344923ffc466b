/**
 * Commands over several partitions that use all elements of collections too large to be sent at once. A key's first
 * character is its partition.
 */
import { strict as assert } from 'node:assert';
import { STAGE_STATES } from '../../src/partition/evaluate/steps/staged-values.ts';
import { PAGE_ELEMENT_BYTES_MAX } from '../../src/partition/limits.ts';
import { ELEMENTS_PER_STEP } from '../../src/base/in-steps.ts';
import { ScoreIndex } from '../../src/values/collections/score-index.ts';
import { method } from '../simulation/planted/patch.ts';
import { Partitions, shown } from './partitions.ts';

/** In a page, and in a set: two pages and a bit. */
const PAGE = 8;
const MANY = 2 * PAGE + 2;
const FILLING = 'x'.repeat(PAGE_ELEMENT_BYTES_MAX / PAGE);
const members = (from: number, to: number): readonly string[] =>
  Array.from({ length: to - from }, (_, i) => `${from + i}${FILLING}`);

/** Two sets with all members but a few in common. */
async function withSets(): Promise<Partitions> {
  const world = await Partitions.create();
  await world.ask('SADD', '2set', ...members(0, MANY));
  await world.ask('SADD', '3set', ...members(5, MANY + 5));
  return world;
}

describe('a command that needs large collections of several partitions', () => {
  it('may follow the renaming of one that is not in memory, within its slot', async () => {
    const world = await Partitions.create();
    await world.ask('SADD', '2{tag}a', ...Array.from({ length: 200 }, (_, i) => String(i)));
    world.leader(2).begin();
    const reply = await world.run(['RENAME', '2{tag}a', '2{tag}b'], ['SREM', '2{tag}b', '7'], ['SET', '3k', 'v']);
    assert.equal(reply, '*3 +OK :1 +OK');
    assert.equal(await world.ask('SCARD', '2{tag}b'), ':199');
  });

  it('gets copies of them in pages', async () => {
    const world = await withSets();
    assert.equal(await world.run(['SINTERCARD', '2', '2set', '3set']), `:${MANY - 5}`);
    for (const group of [2, 3]) {
      const places = [0, PAGE, 2 * PAGE].map((at) => `${group} COPY set from ${at}`);
      assert.deepEqual(
        world.lines.filter((line) => line.startsWith(`${group} COPY`)),
        places,
      );
    }
    assert.ok(!world.lines.some((line) => line.includes('LOCK')));
    assert.equal((await world.run(['SDIFF', '3set', '2set'])).split(' ').length, 1 + 2 * 5);
    assert.equal(await world.run(['SUNIONSTORE', '1all', '2set', '3set']), `:${MANY + 5}`);
    assert.equal(await world.ask('SCARD', '1all'), `:${MANY + 5}`);
    assert.equal(await world.run(['ZINTERSTORE', '1some', '2', '2set', '3set']), `:${MANY - 5}`);
    assert.equal(
      await world.run(['COPY', '2set', '3copy'], ['RENAME', '2set', '1moved'], ['SCARD', '1moved']),
      `*3 :1 +OK :${MANY}`,
    );
    assert.equal(await world.run(['SDIFF', '3copy', '1moved']), '*0');
    world.twoPhase.decisions.forgetSettled();
    await world.settle();
    assert.deepEqual(world.leftovers, []);
  });

  it('sees what its transaction has changed in them, as they were at one instant', async () => {
    const world = await withSets();
    let isFirst = true;
    // Both change while their pages are sent.
    world.interfere = (step) => {
      if (step.line !== `2 COPY set from ${PAGE}` || !isFirst) return undefined;
      isFirst = false;
      void world.submit(3, ['DEL', '3set']);
      return world.submit(2, ['SREM', '2set', ...members(0, 7)]).then(() => step.run());
    };
    assert.equal(await world.run(['SINTERCARD', '2', '2set', '3set']), `:${MANY - 5}`);
    assert.equal(isFirst, false);
    assert.deepEqual([await world.ask('SCARD', '2set'), await world.ask('EXISTS', '3set')], [`:${MANY - 7}`, ':0']);
    await world.ask('SADD', '3set', ...members(0, MANY));
    const reply = await world.run(
      ['SADD', '2set', 'new'],
      ['SREM', '2set', ...members(7, 8)],
      ['SDIFF', '2set', '3set'],
      ['SINTERCARD', '2', '2set', '3set'],
    );
    assert.equal(reply, `*4 :1 :1 *1 $3 new :${MANY - 8}`);
  });

  it('sees all of another transaction or nothing, in short values too', async () => {
    const world = await withSets();
    await world.ask('SET', '1count', String(MANY));
    let isFirst = true;
    world.interfere = (step) => {
      if (step.line !== '2 GET set' || !isFirst) return undefined;
      isFirst = false;
      // The count was read by now, and the set was not.
      return world.start(['INCR', '1count'], ['SADD', '2set', 'new']).then(() => step.run());
    };
    const reply = await world.run(['GET', '1count'], ['SDIFF', '2set', '3set'], ['SCARD', '2set']);
    assert.equal(isFirst, false);
    assert.ok(reply.startsWith(`*3 $2 ${MANY + 1} *6`) && reply.endsWith(`:${MANY + 1}`), reply.replace(/x+/g, 'x'));
  });

  it('holds no locks while it is sent them, unless it has failed because of a change', async () => {
    const world = await withSets();
    let changes = 0;
    const held: number[] = [];
    world.interfere = async (step) => {
      if (step.line !== `2 COPY set from ${2 * PAGE}`) return step.run();
      held.push(
        [...world.leader(3).leaderState.locks.participants].reduce(
          (sum, participant) => sum + participant.held.size,
          0,
        ),
      );
      if (changes++ === 0) await world.submit(2, ['SADD', '2set', 'new']);
      return step.run();
    };
    assert.equal(await world.run(['SDIFFSTORE', '1left', '2set', '3set']), ':6');
    assert.deepEqual(held, [0, 1]);
    assert.equal(await world.ask('SISMEMBER', '1left', 'new'), ':1');
  });

  it('keeps its locks while it sorts a copy, although that takes longer than their lease', async () => {
    const world = await Partitions.create();
    const count = 30 * ELEMENTS_PER_STEP;
    const scored = Array.from({ length: count }, (_, i) => [String(i), String(i).padEnd(100)]);
    await world.ask('ZADD', '2ranks', ...scored.flat());
    // Each step of the sorting takes a second. The pages arrive without a pause.
    let isSorting = false;
    const restore = method(ScoreIndex.prototype, 'build', (build) => {
      return function* (this: ScoreIndex) {
        isSorting = true;
        yield* build.call(this);
        isSorting = false;
      };
    });
    Object.assign(world.clock, { isPauseDue: () => isSorting });
    let reply: string | undefined;
    void world.start(['ZRANGESTORE', '1top', '2ranks', '0', '9']).then((answer) => (reply = shown(answer)));
    for (let second = 0; second < 200 && reply === undefined; second++) {
      await world.settle();
      if (isSorting) void world.submit(2, ['ZADD', '2ranks', '-1', `new ${second}`]);
      await world.pass(isSorting ? 1_000 : 5);
    }
    restore();
    assert.equal(reply, ':10');
  });

  it('stores a large result in pages before the commit, which only names it', async () => {
    const world = await withSets();
    const sizes = new Map<string, number>();
    world.interfere = ({ line, bytes }) => {
      sizes.set(line, bytes);
      return undefined;
    };
    assert.equal(await world.run(['SUNIONSTORE', '1all', '2set', '3set']), `:${MANY + 5}`);
    const drafts = world.lines.filter((line) => line.startsWith('1 DRAFT all'));
    assert.deepEqual(
      drafts,
      [0, PAGE, 2 * PAGE].map((at) => `1 DRAFT all from ${at}`),
    );
    assert.ok((sizes.get('1 COMMIT write all with 2 3') ?? 0) < 200);
    assert.equal(await world.ask('SCARD', '1all'), `:${MANY + 5}`);
    await world.leader(1).takeOver();
    assert.equal((await world.ask('SMEMBERS', '1all')).split(' ').length, 1 + 2 * (MANY + 5));
    // The old key goes, and the new one has all.
    assert.equal(await world.run(['RENAME', '1all', '2moved']), '+OK');
    await world.leader(2).takeOver();
    assert.deepEqual([await world.ask('EXISTS', '1all'), await world.ask('SCARD', '2moved')], [':0', `:${MANY + 5}`]);
    world.twoPhase.decisions.forgetSettled();
    await world.settle();
    assert.deepEqual(world.leftovers, []);
  });

  it('waits longer for a result the larger it is', async () => {
    const world = await withSets();
    const slowUntilMs = world.nowMs + 122_000;
    world.interfere = async ({ line, run }) => {
      const reply = await run();
      return line === '1 DRAFT?' && world.nowMs < slowUntilMs ? STAGE_STATES.open : reply;
    };
    const reply = world.start(['SUNIONSTORE', '1all', '2set', '3set']);
    while (world.nowMs < slowUntilMs) {
      await world.settle();
      await world.pass(1_000);
    }
    assert.equal(await world.settled(reply), `:${MANY + 5}`);
    assert.equal(world.lines.filter((line) => line === '1 DRAFT all from 0').length, 1);
  });

  it('gives up an attempt if the partition of the result writes nothing', async () => {
    const world = await withSets();
    world.leader(1).isBackedUp = true;
    const reply = world.start(['SUNIONSTORE', '1all', '2set', '3set']);
    const attemptCount = (): number => world.lines.filter((line) => line === '1 DRAFT all from 0').length;
    while (attemptCount() < 2 && world.nowMs < 180_000) {
      await world.settle();
      await world.pass(1_000);
    }
    assert.equal(attemptCount(), 2);
    world.leader(1).isBackedUp = false;
    assert.equal(await world.settled(reply), `:${MANY + 5}`);
    world.twoPhase.decisions.forgetSettled();
    await world.settle();
    assert.deepEqual(world.leftovers, []);
  });

  it('stores many short members, in several keys at once too', async () => {
    const world = await Partitions.create();
    const numbers = Array.from({ length: 4_100 }, (_, i) => String(i));
    await world.ask('SADD', '2set', ...numbers);
    const stores = ['1', '3'].map((group) => ['SUNIONSTORE', `${group}all`, '2set', '3none']);
    assert.equal(await world.run(...stores), '*2 :4100 :4100');
    for (const key of ['1all', '3all']) assert.equal((await world.ask('SMEMBERS', key)).split(' ').length, 8_201);
  });

  it('notices that a page of the result was lost, and begins anew until its deadline', async () => {
    const world = await Partitions.create();
    await world.ask('SADD', '2set', ...Array.from({ length: 4_100 }, (_, i) => String(i)));
    let losses = 0;
    world.interfere = ({ line }) => {
      if (line !== '1 DRAFT all from 4000') return undefined;
      losses++;
      return Promise.resolve(STAGE_STATES.open);
    };
    const calls = [['SUNIONSTORE', '1all', '2set', '3none']];
    const request = world.request({ calls, deadlineMs: world.nowMs + 20 });
    assert.match(await world.settled(world.coordinator.run(request)), /^-TRYAGAIN .*nothing was applied/);
    assert.ok(losses > 1);
    await world.settle();
    assert.deepEqual([await world.ask('EXISTS', '1all'), world.leftovers], [':0', []]);
  });

  it('begins anew if the leader that has taken the result is lost', async () => {
    const world = await withSets();
    let losses = 0;
    world.interfere = async (step) => {
      if (step.line.startsWith('1 COMMIT') && losses++ === 0) await world.leader(1).takeOver();
      return step.run();
    };
    assert.equal(await world.run(['SUNIONSTORE', '1all', '2set', '3set']), `:${MANY + 5}`);
    assert.equal(losses, 2);
    assert.equal(await world.ask('SCARD', '1all'), `:${MANY + 5}`);
  });

  it('begins anew if the leader of a copy is lost', async () => {
    const world = await withSets();
    let losses = 0;
    world.interfere = async (step) => {
      if (step.line === `2 COPY set from ${PAGE}` && losses++ === 0) await world.leader(2).takeOver();
      return step.run();
    };
    assert.equal(await world.run(['SINTERCARD', '2', '2set', '3set']), `:${MANY - 5}`);
    assert.equal(losses, 2);
  });

  it('is refused if there is no memory for them, and leaves none taken', async () => {
    const world = await withSets();
    world.copiedBytesMax = 2.5 * 2 ** 20;
    assert.match(await world.run(['SINTERCARD', '2', '2set', '3set']), /^-ERR a request may use large collections/);
    const alone = ['SINTERCARD', '2', '2set', '1none'];
    const together = [world.start(alone), world.start(alone)];
    const replies = await Promise.all(together.map((reply) => world.settled(reply)));
    assert.equal(replies[0], ':0');
    assert.match(replies[1] ?? '', /^(:0|-TRYAGAIN)/);
    for (let i = 0; i < 3; i++) assert.equal(await world.run(['SUNIONSTORE', '1copy', '2set']), `:${MANY}`);
  });
});
