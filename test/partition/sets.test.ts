/**
 * Sets at a leader whose keys leave memory, whose terms end, and whose evaluations pause at any point. The same
 * random commands go to plain sets.
 */
import { strict as assert } from 'node:assert';
import { type Reply, SetReply } from '../../src/resp/reply.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { TestLeader } from './leader.ts';

type Sets = Map<string, ReadonlySet<string>>;

const KEYS = ['a', '{a}b', 'c', 'd'];
const NONE: ReadonlySet<string> = new Set();

interface Drawn {
  readonly argv: readonly string[];
  /**
   * Changes the sets and returns the expected reply. `reply` is the leader's reply, which has the randomly drawn
   * members.
   */
  readonly apply: (sets: Sets, reply: Reply) => Reply;
}

/** `reply`: that of a command that returns members, in any order. */
function sorted(reply: Reply): Reply {
  if (reply instanceof SetReply) return sorted(reply.items);
  return Array.isArray(reply) ? ([...reply] as string[]).sort() : reply;
}

function put(sets: Sets, key: string, members: ReadonlySet<string>): void {
  if (members.size === 0) sets.delete(key);
  else sets.set(key, members);
}

const COMBINATIONS: Readonly<Record<string, (sets: readonly ReadonlySet<string>[]) => readonly string[]>> = {
  SINTER: ([first = NONE, ...rest]) => [...first].filter((member) => rest.every((set) => set.has(member))),
  SUNION: (sets) => [...new Set(sets.flatMap((set) => [...set]))],
  SDIFF: ([first = NONE, ...rest]) => [...first].filter((member) => !rest.some((set) => set.has(member))),
};

function draw(random: SeededRandom): Drawn {
  const pick = (count: number): number => random.u32() % count;
  const aKey = (): string => KEYS[pick(KEYS.length)] ?? '';
  const aMember = (): string => (pick(3) === 0 ? `m${pick(900)}` : String(pick(900)));
  const key = aKey();
  const kind = pick(20);
  if (kind < 7) {
    const members = Array.from({ length: pick(2) === 0 ? 1 + pick(700) : 1 + pick(4) }, aMember);
    const apply = (sets: Sets): Reply => {
      const before = sets.get(key) ?? NONE;
      put(sets, key, new Set([...before, ...members]));
      return (sets.get(key)?.size ?? 0) - before.size;
    };
    return { argv: ['SADD', key, ...members], apply };
  }
  if (kind < 10) {
    const members = Array.from({ length: pick(2) === 0 ? 1 + pick(700) : 1 + pick(4) }, aMember);
    const apply = (sets: Sets): Reply => {
      const before = sets.get(key) ?? NONE;
      const left = new Set([...before].filter((member) => !members.includes(member)));
      put(sets, key, left);
      return before.size - left.size;
    };
    return { argv: ['SREM', key, ...members], apply };
  }
  if (kind === 10) {
    const [to, member] = [aKey(), aMember()];
    const apply = (sets: Sets): Reply => {
      const source = sets.get(key) ?? NONE;
      if (!source.has(member)) return 0;
      put(sets, key, new Set([...source].filter((other) => other !== member)));
      put(sets, to, new Set([...(sets.get(to) ?? NONE), member]));
      return 1;
    };
    return { argv: ['SMOVE', key, to, member], apply };
  }
  if (kind === 11) {
    const count = pick(3) === 0 ? pick(1_000) : pick(5);
    const apply = (sets: Sets, reply: Reply): Reply => {
      const before = sets.get(key) ?? NONE;
      const popped = new Set(sorted(reply) as readonly string[]);
      assert.equal(popped.size, Math.min(count, before.size));
      assert.ok([...popped].every((member) => before.has(member)));
      put(sets, key, new Set([...before].filter((member) => !popped.has(member))));
      return [...popped];
    };
    return { argv: ['SPOP', key, String(count)], apply };
  }
  const name = ['SINTER', 'SUNION', 'SDIFF'][pick(3)] ?? '';
  const sources = Array.from({ length: 1 + pick(3) }, aKey);
  const members = (sets: Sets): readonly string[] =>
    COMBINATIONS[name]?.(sources.map((source) => sets.get(source) ?? NONE)) ?? [];
  if (kind === 12) {
    const limit = pick(20);
    const apply = (sets: Sets): Reply => {
      const { length } = COMBINATIONS['SINTER']?.(sources.map((source) => sets.get(source) ?? NONE)) ?? [];
      return limit === 0 ? length : Math.min(limit, length);
    };
    return { argv: ['SINTERCARD', String(sources.length), ...sources, 'LIMIT', String(limit)], apply };
  }
  if (kind < 16) return { argv: [name, ...sources], apply: members };
  const apply = (sets: Sets): Reply => {
    const found = members(sets);
    put(sets, key, new Set(found));
    return found.length;
  };
  return { argv: [`${name}STORE`, key, ...sources], apply };
}

describe('sets', () => {
  it('hold what plain sets hold, through pauses, unloading and changes of the leader @slow', async () => {
    for (let seed = 1; seed <= 3; seed++) {
      const random = new SeededRandom(seed);
      const leader = await TestLeader.create(seed);
      leader.pauses = () => random.u32() % 2 === 0;
      const sets: Sets = new Map();
      for (let step = 0; step < 60; step++) {
        const { argv, apply } = draw(random);
        const context = `seed ${seed}, step ${step}: ${argv.slice(0, 5).join(' ')}`;
        await leader.ask(...argv);
        const reply = leader.replies.get('ask') ?? null;
        assert.deepEqual(sorted(reply), sorted(apply(sets, reply)), context);
        if (random.u32() % 5 === 0) leader.unloadAll();
        if (random.u32() % 8 === 0) leader.begin();
        const key = KEYS[step % KEYS.length] ?? '';
        assert.equal(await leader.ask('SCARD', key), `:${sets.get(key)?.size ?? 0}`, context);
        assert.equal(await leader.ask('SISMEMBER', key, '7'), sets.get(key)?.has('7') === true ? ':1' : ':0', context);
      }
      leader.begin();
      for (const key of KEYS) {
        await leader.ask('SMEMBERS', key);
        assert.deepEqual(
          sorted(leader.replies.get('ask') ?? null),
          [...(sets.get(key) ?? NONE)].sort(),
          `seed ${seed}`,
        );
      }
      assert.equal(await leader.ask('DBSIZE'), `:${sets.size}`);
    }
  });

  it('are as before if a command of theirs fails halfway or is taken back', async () => {
    const leader = await TestLeader.create();
    await leader.ask('SADD', 'small', '1', '2');
    await leader.ask('SADD', 'large', ...Array.from({ length: 600 }, (_, i) => `${i}`));
    const before = leader.entries.length;
    for (const argv of [
      ['SMOVE', 'small', 'text', '1'],
      ['SUNIONSTORE', 'small', 'large', 'text'],
    ]) {
      await leader.ask('SET', 'text', 'x');
      assert.match(await leader.ask(...argv), /^-WRONGTYPE/);
    }
    assert.equal(leader.entries.length, before + 2, 'only SET writes');
    assert.equal(await leader.ask('SADD', 'large', '5', '6'), ':0');
    assert.equal(leader.entries.length, before + 2, 'members that are there are not written again');
    assert.equal(await leader.ask('SCARD', 'small'), ':2');
  });
});
