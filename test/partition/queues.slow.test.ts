/** Lists with gaps and streams with many pending entries, at a leader that holds only parts of them in memory. */
import { strict as assert } from 'node:assert';
import { Args } from '../../src/commands/framework/args.ts';
import type { View } from '../../src/commands/framework/view.ts';
import { type Reply, ReplyError } from '../../src/resp/reply.ts';
import { ABSENT_MAX, LargeCollection } from '../../src/values/collections/large.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { costOf } from './costs/meter.ts';
import { specOf, TestLeader, told } from './leader.ts';
import { miscounts } from './recount.ts';

function run(view: View, request: string): Reply {
  const argv = request.split(' ');
  const words = argv.map((word) => Buffer.from(word, 'latin1'));
  return specOf(argv).run(view, new Args().reset(words, 0));
}

async function answered(leader: TestLeader, name: string): Promise<Reply> {
  for (let round = 0; round < 200 && !leader.replies.has(name); round++) await leader.settle();
  const reply = leader.replies.get(name);
  assert.ok(reply !== undefined && leader.replies.delete(name), 'the request is answered');
  return reply;
}

function ask(leader: TestLeader, request: string): Promise<Reply> {
  leader.submit('asked', request.split(' '));
  return answered(leader, 'asked');
}

/** Runs the requests in one evaluation, as a script does. */
async function script(leader: TestLeader, requests: readonly string[]): Promise<{ last: Reply; evaluations: number }> {
  let evaluations = 0;
  leader.submitOwn('script', (view) => {
    evaluations++;
    return requests.map((request) => run(view, request)).at(-1) ?? null;
  });
  return { last: await answered(leader, 'script'), evaluations };
}

/** Runs the requests in an evaluation that fails at its end. */
async function undone(leader: TestLeader, requests: readonly string[]): Promise<void> {
  leader.submitOwn('undone', (view) => {
    for (const request of requests) run(view, request);
    throw new ReplyError('ERR undone');
  });
  assert.equal(told(await answered(leader, 'undone')), '-ERR undone');
}

function isFullyLoaded(leader: TestLeader): boolean {
  const value = leader.leaderState.view.residents.get(0, 'k')?.value;
  return value instanceof LargeCollection && value.isFullyLoaded;
}

function times<T>(length: number, make: (i: number) => T): T[] {
  return Array.from({ length }, (_, i) => make(i));
}

describe('a list with gaps that is not in memory', () => {
  /** The numbers from 0 on, without 1. */
  async function leaderWith(count: number): Promise<TestLeader> {
    const leader = await TestLeader.create();
    for (let at = 0; at < count; at += 1_000) await ask(leader, `RPUSH k ${times(1_000, (i) => at + i).join(' ')}`);
    await ask(leader, 'LREM k 1 1');
    leader.begin();
    return leader;
  }

  /** Makes a random change to the array, and returns the request that does the same, and its reply. */
  function change(random: SeededRandom, twin: string[]): readonly [string, Reply] {
    const isLeft = random.chance(0.5);
    const distance = random.below(random.chance(0.9) ? 70 : twin.length);
    const at = isLeft ? distance : twin.length - 1 - distance;
    const [value = '', fresh] = [twin[at], `n${random.below(8)}`];
    const matches = twin.flatMap((one, i) => (one === fresh ? [i] : []));
    if (!isLeft) matches.reverse();
    switch (random.below(9)) {
      case 0:
        twin.splice(isLeft ? twin.indexOf(value) : twin.lastIndexOf(value), 1);
        return [`LREM k ${isLeft ? 1 : -1} ${value}`, 1];
      case 1: {
        const pivot = twin[random.below(5)] ?? '';
        twin.splice(twin.indexOf(pivot) + 1, 0, fresh);
        return [`LINSERT k AFTER ${pivot} ${fresh}`, twin.length];
      }
      case 2:
      case 3:
        return isLeft ? [`LPUSH k ${fresh}`, twin.unshift(fresh)] : [`RPUSH k ${fresh}`, twin.push(fresh)];
      case 4:
        return isLeft ? ['LPOP k 3', twin.splice(0, 3)] : ['RPOP k 3', twin.splice(-3).reverse()];
      case 5:
        twin[at] = fresh;
        return [`LSET k ${at} ${fresh}`, ''];
      case 6: {
        const near = matches.filter((i) => (isLeft ? i : twin.length - 1 - i) <= distance);
        return [`LPOS k ${fresh} RANK ${isLeft ? 2 : -2} COUNT 2 MAXLEN ${distance + 1}`, near.slice(1, 3)];
      }
      default:
        return [`LRANGE k ${at} ${at + 4}`, twin.slice(at, at + 5)];
    }
  }

  it('answers as an array does, through undone evaluations, unloading and changes of the leader', async () => {
    const random = new SeededRandom(1);
    const leader = await leaderWith(1_000);
    const twin = times(1_000, String).toSpliced(1, 1);
    for (let step = 0; step < 400; step++) {
      if (random.chance(0.1)) leader.unloadAll();
      if (random.chance(0.1)) leader.begin();
      if (random.chance(0.2)) {
        const scratch = [...twin];
        await undone(
          leader,
          times(5, () => change(random, scratch)[0]),
        );
      }
      const [request, expected] = change(random, twin);
      const reply = told(await ask(leader, request));
      assert.equal(reply, expected === '' ? '+OK' : told(expected), `step ${step}: ${request}`);
    }
    leader.begin();
    assert.equal(told(await ask(leader, 'LRANGE k 0 -1')), told(twin));
  });

  it('makes room for many insertions at one position', async () => {
    const leader = await leaderWith(1_000);
    for (let i = 0; i < 30; i++) {
      await ask(leader, `LINSERT k BEFORE 30 n${i}`);
      leader.begin();
    }
    const expected = times(1_000, String).toSpliced(30, 0, ...times(30, (i) => `n${i}`));
    assert.equal(told(await ask(leader, 'LRANGE k 0 -1')), told(expected.toSpliced(1, 1)));
  });

  it('is read ahead for a script that pops many elements, and for many clients that pop at once', async () => {
    const leader = await leaderWith(8_000);
    const popped = await script(
      leader,
      times(2_000, () => 'RPOP k'),
    );
    assert.equal(popped.last, '6000');
    assert.ok(popped.evaluations <= 10, `${popped.evaluations} evaluations`);

    leader.begin();
    const stacked = await script(leader, times(1_500, () => ['LPUSH k a b', 'LPOP k']).flat());
    assert.ok(stacked.evaluations <= 3, `${stacked.evaluations} evaluations`);

    leader.begin();
    const { read } = await costOf(leader, async () => {
      for (let i = 0; i < 300; i++) leader.submit(`pop${i}`, ['RPOP', 'k']);
      for (let i = 0; i < 300; i++) await answered(leader, `pop${i}`);
    });
    assert.ok(read <= 2_000, `${read} records are read`);
    assert.ok(!isFullyLoaded(leader));
  });

  it('is not loaded by a long trim or a long range', async () => {
    const leader = await leaderWith(5 * ABSENT_MAX);
    const trimmed = 2 * ABSENT_MAX + 100;
    await ask(leader, `LTRIM k ${trimmed} -1`);
    assert.equal(told(await ask(leader, 'LRANGE k -1500 -1')), told(times(1_500, (i) => `${48_500 + i}`)));
    assert.equal(await ask(leader, 'LPOP k'), String(trimmed + 1));
    assert.ok(!isFullyLoaded(leader));
  });
});

describe('a stream that is not in memory', () => {
  async function leaderWith(count: number, more: readonly string[] = []): Promise<TestLeader> {
    const leader = await TestLeader.create();
    await script(leader, [...times(count, (i) => `XADD k ${i + 1}-0 f v`), ...more]);
    leader.begin();
    return leader;
  }

  it('can be trimmed many times by one script', async () => {
    const leader = await leaderWith(2_000);
    const { last, evaluations } = await script(leader, [...times(500, (i) => `XTRIM k MAXLEN ${1_999 - i}`), 'XLEN k']);
    assert.equal(last, 1_500);
    assert.ok(evaluations <= 10, `${evaluations} evaluations`);
  });

  it('is read once by a producer whose MINID advances', async () => {
    const leader = await leaderWith(2_000);
    const { read } = await costOf(leader, async () => {
      for (let i = 1; i <= 250; i++) await ask(leader, `XADD k MINID ~ ${i} ${2_000 + i}-0 f v`);
    });
    assert.equal(await ask(leader, 'XLEN k'), 2_050);
    assert.ok(read <= 1_000, `${read} records are read`);
  });

  it('serves a script that reads more separate ranges than are remembered', async () => {
    const leader = await leaderWith(2_000);
    const { last } = await script(
      leader,
      times(200, (i) => `XRANGE k ${10 * i + 1} ${10 * i + 1}`),
    );
    assert.equal(told(last), told([['1991-0', ['f', 'v']]]));
  });

  it('lists hundreds of groups', async () => {
    const groups = times(200, (i) => [`XGROUP CREATE k g${i} 0`, `XREADGROUP GROUP g${i} c COUNT 1 STREAMS k >`]);
    const leader = await leaderWith(1_000, groups.flat());
    assert.match(told(await ask(leader, 'XINFO GROUPS k')), /^\*200 /);
  });

  it('keeps its pending entries in memory while other ranges come and go', async () => {
    const leader = await leaderWith(8_000, ['XGROUP CREATE k g 0', 'XREADGROUP GROUP g c COUNT 500 STREAMS k >']);
    await ask(leader, 'XINFO CONSUMERS k g');
    for (let i = 1; i < 150; i++) await ask(leader, `XRANGE k ${50 * i} ${50 * i}`);
    const { read } = await costOf(leader, async () => void (await ask(leader, 'XINFO CONSUMERS k g')));
    assert.ok(read <= 10, `${read} records are read`);
  });

  it('has the same pending entries by consumer as by id, and counts the memory of their index', async () => {
    const random = new SeededRandom(1);
    const consumers = ['a', 'ab', 'b', '\xff'];
    const leader = await leaderWith(1_500, [
      'XGROUP CREATE k g 0',
      'XGROUP CREATE k gg 0',
      'XREADGROUP GROUP g a COUNT 1100 STREAMS k >',
    ]);
    const id = (): string => `${1 + random.below(1_200)}-0`;
    const change = (): string => {
      const [group, consumer] = [random.pick(['g', 'g', 'gg']), random.pick(consumers)];
      return random.pick([
        `XREADGROUP GROUP ${group} ${consumer} COUNT 5 STREAMS k ${random.pick(['>', id()])}`,
        `XCLAIM k ${group} ${consumer} 0 ${id()} ${id()} FORCE`,
        `XAUTOCLAIM k ${group} ${consumer} 0 ${id()} COUNT 20`,
        `XACK k ${group} ${id()} ${id()}`,
        `XDEL k ${id()}`,
        `XGROUP DELCONSUMER k ${group} ${random.pick(consumers.slice(1))}`,
      ]);
    };
    for (let step = 0; step < 60; step++) {
      if (random.chance(0.15)) leader.begin();
      if (random.chance(0.05)) await ask(leader, 'XRANGE k - +');
      if (random.chance(0.3)) await undone(leader, times(3, change));
      leader.pauses = () => step % 2 === 0;
      await ask(leader, change());
      const [group, consumer, from] = [random.pick(['g', 'g', 'gg']), random.pick(consumers), id()];
      const summary = told(await ask(leader, `XPENDING k ${group}`));
      assert.deepEqual(miscounts(leader.budget), []);
      const own = await ask(leader, `XPENDING k ${group} ${from} + 30 ${consumer}`);
      leader.pauses = () => false;
      const all = (await ask(leader, `XPENDING k ${group} - + 9999`)) as readonly (readonly string[])[];
      const of = (name: string): typeof all => all.filter(([, owner]) => owner === name);
      const later = of(consumer).filter(([one = '']) => Number.parseInt(one, 10) >= Number.parseInt(from, 10));
      assert.deepEqual(own, later.slice(0, 30), `step ${step}`);
      const counts = consumers.flatMap((name) => (of(name).length === 0 ? [] : [[name, String(of(name).length)]]));
      if (all.length > 0) assert.equal(summary, told([all.length, all[0]?.[0] ?? '', all.at(-1)?.[0] ?? '', counts]));
    }
  });
});
