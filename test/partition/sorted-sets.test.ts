/**
 * Sorted sets at a leader whose keys leave memory, whose terms end, and whose evaluations are undone or pause at every
 * step. The same random commands go to plain maps.
 */
import { strict as assert } from 'node:assert';
import { Args } from '../../src/commands/framework/args.ts';
import type { View } from '../../src/commands/framework/view.ts';
import { DoubleReply, type Reply, ReplyError } from '../../src/resp/reply.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { specOf, TestLeader } from './leader.ts';

type SortedSets = Map<string, Map<string, number>>;

const KEYS = ['a', '{a}b'];

/** Names and scores in order. */
function ordered(sets: SortedSets, key: string): readonly (readonly [string, number])[] {
  return [...(sets.get(key) ?? [])].sort(([s, a], [t, b]) => a - b || (s < t ? -1 : 1));
}

function store(sets: SortedSets, key: string, members: readonly (readonly [string, number])[]): void {
  if (members.length === 0) sets.delete(key);
  else sets.set(key, new Map(members));
}

interface Command {
  readonly argv: readonly string[];
  readonly apply: (sets: SortedSets) => void;
}

function randomCommand(random: SeededRandom): Command {
  const pick = (count: number): number => random.u32() % count;
  const [key, other] = [KEYS[pick(2)] ?? '', KEYS[pick(2)] ?? ''];
  const name = (): string => `m${pick(400)}`;
  const kind = pick(20);
  if (kind < 9) {
    const set = Array.from({ length: pick(3) === 0 ? 200 : 1 + pick(3) }, () => [pick(50), name()] as const);
    const apply = (sets: SortedSets): void => {
      store(sets, key, [...(sets.get(key) ?? []), ...set.map(([score, member]) => [member, score] as const)]);
    };
    return { argv: ['ZADD', key, ...set.flat().map(String)], apply };
  }
  if (kind < 12) {
    const gone = Array.from({ length: 1 + pick(9) }, name);
    const apply = (sets: SortedSets): void => {
      store(
        sets,
        key,
        ordered(sets, key).filter(([member]) => !gone.includes(member)),
      );
    };
    return { argv: ['ZREM', key, ...gone], apply };
  }
  if (kind < 14) {
    const count = 1 + pick(10);
    return {
      argv: ['ZPOPMIN', key, `${count}`],
      apply: (sets) => {
        store(sets, key, ordered(sets, key).slice(count));
      },
    };
  }
  if (kind === 14) {
    const [min, max] = [pick(50), pick(50)];
    const apply = (sets: SortedSets): void => {
      store(
        sets,
        key,
        ordered(sets, key).filter(([, score]) => score < min || score > max),
      );
    };
    return { argv: ['ZREMRANGEBYSCORE', key, `${min}`, `${max}`], apply };
  }
  if (kind === 15) {
    const apply = (sets: SortedSets): void => {
      store(sets, other, ordered(sets, key).slice(0, 200));
    };
    return { argv: ['ZRANGESTORE', other, key, '0', '199'], apply };
  }
  if (kind === 16) return { argv: ['DEL', key], apply: (sets) => void sets.delete(key) };
  // So the order is known while later commands change the set.
  return { argv: ['ZRANGE', key, '0', '0'], apply: () => undefined };
}

function run(view: View, argv: readonly string[]): void {
  specOf(argv).run(
    view,
    new Args().reset(
      argv.map((word) => Buffer.from(word)),
      0,
    ),
  );
}

const flat = (reply: Reply | undefined): readonly unknown[] =>
  (reply as readonly Reply[]).map((item) => (item instanceof DoubleReply ? item.value : item));

describe('sorted sets at a leader', () => {
  it('hold what plain maps hold, in order, through rollbacks, unloading and changes of the leader', async () => {
    for (let seed = 1; seed <= 2; seed++) {
      const random = new SeededRandom(seed);
      const leader = await TestLeader.create(seed);
      let sets: SortedSets = new Map();
      for (let step = 0; step < 60; step++) {
        const commands = Array.from({ length: 1 + (random.u32() % 4) }, () => randomCommand(random));
        const keptCount = random.u32() % 2 === 0 ? commands.length : random.u32() % (commands.length + 1);
        const isUndone = random.u32() % 6 === 0;
        leader.submitOwn('own', (view) => {
          for (const { argv } of commands.slice(0, keptCount)) run(view, argv);
          const savepoint = view.savepoint();
          for (const { argv } of commands.slice(keptCount)) run(view, argv);
          if (keptCount < commands.length) view.rollback(savepoint);
          if (isUndone) throw new ReplyError('ERR undone');
          return 1;
        });
        await leader.settle();
        if (!isUndone) {
          sets = new Map([...sets].map(([key, set]) => [key, new Map(set)]));
          for (const { apply } of commands.slice(0, keptCount)) apply(sets);
        }
        if (random.u32() % 5 === 0) leader.unloadAll();
        if (random.u32() % 8 === 0) leader.begin();
        const key = KEYS[step % 2] ?? '';
        const context = `seed ${seed}, step ${step}, ${commands.map(({ argv }) => argv.slice(0, 4).join(' ')).join('; ')}`;
        assert.equal(await leader.ask('ZCARD', key), `:${sets.get(key)?.size ?? 0}`, context);
        if (random.u32() % 3 === 0) continue;
        // A pause at every step.
        leader.pauses = () => true;
        await leader.ask('ZRANGE', key, '0', '-1', 'WITHSCORES');
        leader.pauses = () => false;
        assert.deepEqual(flat(leader.replies.get('ask')), ordered(sets, key).flat(), context);
      }
    }
  });
});

describe('a large sorted set that a transaction has created', () => {
  it('can be read in order by the same transaction', async () => {
    const leader = await TestLeader.create();
    const members = Array.from({ length: 5_000 }, (_, i) => [String(i), `m${i}`]).flat();
    leader.submitTransaction('exec', [
      ['ZADD', 'z', ...members],
      ['RENAME', 'z', '{z}2'],
      ['ZRANGE', '{z}2', '0', '0'],
      ['ZUNIONSTORE', 'union', '1', '{z}2'],
      ['ZRANK', 'union', 'm4000'],
    ]);
    await leader.settle();
    assert.deepEqual(leader.answers, ['exec: *5 :5000 +OK *1 $2 m0 :5000 :4000']);
  });
});
