/**
 * Lists at a leader: the same random commands go to a leader, whose keys leave memory and whose terms end, and to
 * plain arrays.
 */
import { strict as assert } from 'node:assert';
import { Args } from '../../src/commands/framework/args.ts';
import type { View } from '../../src/commands/framework/view.ts';
import { ReplyError } from '../../src/resp/reply.ts';
import { ABSENT_MAX, LargeCollection } from '../../src/values/collections/large.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { specOf, TestLeader } from './leader.ts';

type Lists = Map<string, string[]>;

const KEYS = ['a', '{a}b'];
const FILLING = Array.from({ length: 160 }, (_, i) => `e${i}`);

function randomCommand(random: SeededRandom): { readonly argv: string[]; readonly apply: (lists: Lists) => void } {
  const pick = (count: number): number => random.u32() % count;
  const key = KEYS[pick(KEYS.length)] ?? '';
  const other = KEYS[pick(KEYS.length)] ?? '';
  const value = `e${pick(200)}`;
  const change =
    (apply: (list: string[]) => void) =>
    (lists: Lists): void => {
      const list = lists.get(key) ?? [];
      apply(list);
      if (list.length === 0) lists.delete(key);
      else lists.set(key, list);
    };
  const kind = pick(16);
  if (kind === 0) return { argv: ['RPUSH', key, ...FILLING], apply: change((list) => void list.push(...FILLING)) };
  if (kind < 4) return { argv: ['LPUSH', key, value], apply: change((list) => void list.unshift(value)) };
  if (kind < 7) return { argv: ['RPUSH', key, value], apply: change((list) => void list.push(value)) };
  if (kind < 9) return { argv: ['LPOP', key, '3'], apply: change((list) => void list.splice(0, 3)) };
  if (kind === 9) return { argv: ['RPOP', key], apply: change((list) => void list.pop()) };
  if (kind === 10) return { argv: ['DEL', key], apply: (lists) => void lists.delete(key) };
  if (kind < 13) {
    const apply = change((list) => {
      if (list.includes(value)) list.splice(list.indexOf(value), 1);
    });
    return { argv: ['LREM', key, '1', value], apply };
  }
  if (kind < 15) {
    const apply = change((list) => {
      if (list.includes(value)) list.splice(list.indexOf(value), 0, 'new');
    });
    return { argv: ['LINSERT', key, 'BEFORE', value, 'new'], apply };
  }
  const apply = (lists: Lists): void => {
    const source = lists.get(key);
    if (source !== undefined && key !== other) lists.set(other, [...source]);
  };
  return { argv: ['COPY', key, other, 'REPLACE'], apply };
}

function run(view: View, argv: readonly string[]): void {
  const words = argv.map((word) => Buffer.from(word, 'latin1'));
  try {
    specOf(argv).run(view, new Args().reset(words, 0));
  } catch (thrown) {
    if (!(thrown instanceof ReplyError)) throw thrown;
  }
}

async function contentOf(leader: TestLeader, key: string): Promise<readonly string[]> {
  await leader.ask('LRANGE', key, '0', '-1');
  return leader.replies.get('ask') as readonly string[];
}

describe('lists at a leader', () => {
  it('hold what arrays hold, through rollbacks, unloading and changes of the leader', async () => {
    for (let seed = 1; seed <= 3; seed++) {
      const random = new SeededRandom(seed);
      const leader = await TestLeader.create(seed);
      let lists: Lists = new Map();
      for (let step = 0; step < 80; step++) {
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
          lists = new Map([...lists].map(([key, list]) => [key, [...list]]));
          for (const { apply } of commands.slice(0, keptCount)) apply(lists);
        }
        if (random.u32() % 5 === 0) leader.unloadAll();
        if (random.u32() % 8 === 0) leader.begin();
        const key = KEYS[step % KEYS.length] ?? '';
        const context = `seed ${seed}, step ${step}, ${commands.map(({ argv }) => argv.slice(0, 5).join(' ')).join('; ')}`;
        const last = lists.get(key)?.at(-1);
        const shown = last === undefined ? '$-1' : `$${last.length} ${last}`;
        assert.equal(await leader.ask('LINDEX', key, '-1'), shown, context);
        if (random.u32() % 3 === 0) assert.deepEqual(await contentOf(leader, key), lists.get(key) ?? [], context);
      }
      for (const key of KEYS) assert.deepEqual(await contentOf(leader, key), lists.get(key) ?? [], `seed ${seed}`);
    }
  });

  it('serve as queues without being loaded', async () => {
    const leader = await TestLeader.create();
    const all = Array.from({ length: 3_000 }, (_, i) => String(i));
    await leader.ask('RPUSH', 'queue', ...all);
    leader.begin();
    assert.equal(await leader.ask('LPOP', 'queue'), '$1 0');
    assert.equal(await leader.ask('RPUSH', 'queue', 'x'), ':3000');
    assert.equal(await leader.ask('RPOPLPUSH', 'queue', 'queue'), '$1 x');
    assert.equal(await leader.ask('LINDEX', 'queue', '1000'), '$4 1000');
    assert.equal(await leader.ask('LSET', 'queue', '-1', 'y'), '+OK');
    await leader.ask('LRANGE', 'queue', '-2', '-1');
    assert.deepEqual(leader.replies.get('ask'), ['2998', 'y']);
    const value = leader.leaderState.view.residents.get(0, 'queue')?.value;
    assert.ok(value instanceof LargeCollection && !value.isFullyLoaded);
  });

  it('are not loaded either after very many pops @slow', async () => {
    const leader = await TestLeader.create();
    const all = Array.from({ length: 3 * ABSENT_MAX }, (_, i) => String(i));
    for (let at = 0; at < all.length; at += 1_000) await leader.ask('RPUSH', 'queue', ...all.slice(at, at + 1_000));
    leader.begin();
    for (let i = 0; i < 28; i++) await leader.ask('LPOP', 'queue', '1000');
    const value = leader.leaderState.view.residents.get(0, 'queue')?.value;
    assert.ok(value instanceof LargeCollection && !value.isFullyLoaded);
    // It has gaps from now on.
    assert.equal(await leader.ask('LREM', 'queue', '1', '29000'), ':1');
    assert.deepEqual(await contentOf(leader, 'queue'), [...all.slice(28_000, 29_000), ...all.slice(29_001)]);
  });
});
