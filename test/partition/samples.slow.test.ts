/** Random elements of collections that are not in memory, and removing very many elements from such collections. */
import { strict as assert } from 'node:assert';
import { ABSENT_MAX, LargeCollection } from '../../src/values/collections/large.ts';
import { TestLeader } from './leader.ts';

function members(count: number): string[] {
  return Array.from({ length: count }, (_, i) => `m${i}`);
}

/** A new leader whose store has a set `s`. */
async function leaderWithSet(count: number): Promise<TestLeader> {
  const leader = await TestLeader.create();
  await leader.ask('SADD', 's', ...members(count));
  leader.begin();
  return leader;
}

function isLoaded(leader: TestLeader): boolean {
  const value = leader.leaderState.view.residents.get(0, 's')?.value;
  return value instanceof LargeCollection && value.isFullyLoaded;
}

async function listOf(leader: TestLeader, ...argv: readonly string[]): Promise<readonly string[]> {
  // The text has a length before each member.
  return (await leader.ask(...argv)).split(' ').filter((word) => !/^[*$]/.test(word));
}

async function untilAnswered(leader: TestLeader, count: number): Promise<void> {
  for (let round = 0; round < 500 && leader.answers.length < count; round++) await leader.settle();
  assert.equal(leader.answers.length, count);
}

describe('a collection that is not in memory', () => {
  it('gives each element about the same chance, whichever ones are in memory', async () => {
    const leader = await leaderWithSet(240);
    const counts = new Map<string, number>();
    for (let round = 0; round < 1_200; round++) {
      leader.begin();
      leader.submit('favourite', ['SISMEMBER', 's', 'm0']);
      const drawn = await listOf(leader, 'SRANDMEMBER', 's', '20');
      assert.equal(new Set(drawn).size, 20);
      assert.ok(!isLoaded(leader));
      for (const name of drawn) counts.set(name, (counts.get(name) ?? 0) + 1);
    }
    for (const name of members(240)) {
      const count = counts.get(name) ?? 0;
      assert.ok(count > 50 && count < 170, `${name} was drawn ${count} times instead of about 100`);
    }
  });

  it('repeats elements for a negative count as rarely as one in memory', async () => {
    const leader = await leaderWithSet(5_000);
    const drawn = await listOf(leader, 'SRANDMEMBER', 's', '-500');
    assert.equal(drawn.length, 500);
    const repeated = 500 - new Set(drawn).size;
    assert.ok(repeated > 8 && repeated < 50, `${repeated} repetitions instead of about 24`);
    assert.ok(!isLoaded(leader));
  });

  it('pops each member once, also for concurrent clients, and is loaded once half of it has been read', async () => {
    const leader = await leaderWithSet(3_000);
    leader.replies.clear();
    for (let i = 0; i < 10; i++) leader.submit(`pop ${i}`, ['SPOP', 's']);
    await untilAnswered(leader, 10);
    assert.ok(!isLoaded(leader));
    const popped = [...leader.replies.values()].map(String);
    for (let i = 0; i < 100; i++) popped.push(...(await listOf(leader, 'SPOP', 's', '5')));
    assert.ok(isLoaded(leader));
    leader.begin();
    assert.deepEqual([...popped, ...(await listOf(leader, 'SMEMBERS', 's'))].sort(), members(3_000).sort());
  });

  it('goes on with samples if it is too large to be loaded', async () => {
    const leader = await leaderWithSet(3_000);
    leader.budget.loadBytesMax = 100_000;
    for (let i = 0; i < 150; i++) assert.match(await leader.ask('SPOP', 's', '5'), /^\*5 /);
  });

  it('serves a transaction that draws many times in few rounds', async () => {
    const leader = await leaderWithSet(10_000);
    const job = leader.submitTransaction(
      'exec',
      Array.from({ length: 30 }, () => ['SPOP', 's']),
    );
    await untilAnswered(leader, 1);
    assert.ok(job.loads <= 6 && !isLoaded(leader), `${job.loads} rounds`);
    assert.equal(await leader.ask('SCARD', 's'), ':9970');
  });

  it('serves a transaction that reads more ranges of scores than are remembered', async () => {
    const leader = await TestLeader.create();
    const limits = { ...leader.encodingLimits(), 'zset-max-listpack-entries': 1 };
    leader.encodingLimits = () => limits;
    await leader.ask('ZADD', 's', ...members(1_000).flatMap((name, i) => [String(i), name]));
    await leader.ask('ZRANGE', 's', '0', '0');
    leader.begin();
    const scores = Array.from({ length: 80 }, (_, i) => String(10 * i));
    leader.submitTransaction(
      'exec',
      scores.map((score) => ['ZRANGEBYSCORE', 's', score, score]),
    );
    await untilAnswered(leader, 1);
    assert.match(leader.answers[0] ?? '', /^exec: \*80 .* m790$/);
  });

  it('is not loaded by very many removals', async () => {
    const all = members(3 * ABSENT_MAX);
    const leader = await leaderWithSet(all.length);
    for (let at = 0; at < 25_000; at += 1_000)
      assert.equal(await leader.ask('SREM', 's', ...all.slice(at, at + 1_000)), ':1000');
    assert.ok(!isLoaded(leader));
    assert.equal(await leader.ask('SMISMEMBER', 's', 'm0', 'm15000', 'm24999', 'm25000'), '*4 :0 :0 :0 :1');
    assert.deepEqual([...(await listOf(leader, 'SMEMBERS', 's'))].sort(), all.slice(25_000).sort());
  });

  it('remembers a removal while a read from before it is under way', () => {
    const set = new LargeCollection('set', { id: 'x'.repeat(10), seed: 1, count: 3 * ABSENT_MAX, bytes: 0, state: '' });
    const removeMany = (prefix: string): void => {
      for (const name of members(ABSENT_MAX + 1)) set.admitAbsence(prefix + name);
    };
    set.readIndexes.push(4);
    removeMany('a');
    set.forgetAbsent(5, 9);
    removeMany('b');
    set.forgetAbsent(8, 9);
    assert.equal(set.find('am0'), undefined);
    set.readIndexes.pop();
    set.forgetAbsent(8, 9);
    assert.equal(set.find('am0'), null);
  });
});
