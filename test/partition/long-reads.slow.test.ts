/**
 * Reads of large collections that take long. Here all long work pauses wherever it may. Others are answered meanwhile,
 * and change what is read; the answer shows one point in time.
 */
import { strict as assert } from 'node:assert';
import { drainPromises } from '../doubles/stepping.ts';
import { TestLeader } from './leader.ts';

const COUNT = 6_000;

/** A leader that holds one large collection of each type, all in memory, and pauses from now on. */
async function filled(): Promise<TestLeader> {
  const leader = await TestLeader.create();
  const numbers = Array.from({ length: COUNT }, (_, i) => String(i).padStart(5, '0'));
  for (let at = 0; at < COUNT; at += 1_000) {
    const some = numbers.slice(at, at + 1_000);
    await leader.ask('HSET', 'hash', ...some.flatMap((number) => [number, 'old']));
    await leader.ask('SADD', 'set', ...some);
    await leader.ask('RPUSH', 'list', ...some);
    await leader.ask('ZADD', 'zset', ...some.flatMap((number) => [number, number]));
  }
  leader.pauses = () => true;
  return leader;
}

async function turn(leader: TestLeader): Promise<void> {
  leader.leaderState.nextSlice();
  leader.endTurn();
  leader.commit();
  await drainPromises();
}

/** Runs ticks until the request is answered. Returns their number. */
async function answered(leader: TestLeader, name: string): Promise<number> {
  for (let turns = 0; turns < 500; turns++) {
    if (leader.replies.has(name)) return turns;
    await turn(leader);
  }
  return assert.fail(`${name} is not answered`);
}

function textOf(leader: TestLeader, name: string): string {
  return leader.answers.find((answer) => answer.startsWith(`${name}: `)) ?? '';
}

describe('a long read', () => {
  const reads: readonly (readonly [string, string[], string[]])[] = [
    ['HGETALL', ['hash'], ['HSET', 'hash', '00007', 'new', 'more', 'new']],
    ['SMEMBERS', ['set'], ['SADD', 'set', 'new']],
    ['LRANGE', ['list', '0', '-1'], ['LPUSH', 'list', 'new']],
    ['LRANGE', ['list', '0', '-1'], ['LSET', 'list', '-3', 'new']],
    ['ZRANGE', ['zset', '0', '-1'], ['ZADD', 'zset', '3', 'new']],
    ['SUNION', ['set', 'hash2', 'set'], ['SADD', 'set', 'new']],
    ['SORT_RO', ['list', 'LIMIT', '0', '5000'], ['LPUSH', 'list', '-1']],
  ];
  for (const [name, args, change] of reads) {
    it(`of ${name} holds up nobody, and shows what was there before ${change.join(' ')}`, async () => {
      const leader = await filled();
      // The order of a sorted set is found before the read begins.
      if (name === 'ZRANGE') await leader.ask('ZRANK', 'zset', '00000');
      leader.submit('read', [name, ...args]);
      await turn(leader);
      leader.submit('change', change);
      assert.ok((await answered(leader, 'change')) <= 2);
      assert.ok(!leader.replies.has('read'), 'the change came too late');
      await answered(leader, 'read');
      assert.match(textOf(leader, 'read'), /^read: \*[0-9]{4,5} /);
      assert.doesNotMatch(textOf(leader, 'read'), /new|-1/);
      leader.pauses = () => false;
      await leader.ask(name, ...args);
      assert.match(leader.replies.get('ask') === undefined ? '' : JSON.stringify(leader.replies.get('ask')), /new|-1/);
    });
  }

  it('is evaluated as others are if it needs other keys', async () => {
    const leader = await filled();
    await leader.ask('SET', 'weight_00000', '9');
    leader.submit('read', ['SORT_RO', 'list', 'BY', 'weight_*', 'LIMIT', '5998', '2']);
    await answered(leader, 'read');
    assert.equal(textOf(leader, 'read'), 'read: *2 $5 05999 $5 00000');
  });

  it('keeps its position among the requests of its connection', async () => {
    const leader = await filled();
    leader.submit('read', ['SMEMBERS', 'set'], { sessionOrder: 5 });
    leader.submit('change', ['DEL', 'set'], { sessionOrder: 5 });
    await answered(leader, 'change');
    assert.deepEqual(
      leader.answers.slice(-2).map((answer) => answer.slice(0, 12)),
      ['read: *6000 ', 'change: :1'],
    );
  });

  it('goes to the next leader if leadership ends', async () => {
    const leader = await filled();
    const job = leader.submit('read', ['SMEMBERS', 'set']);
    await turn(leader);
    assert.deepEqual(leader.begin(), [job]);
  });
});

describe('the order of a large sorted set', () => {
  for (const argv of [
    ['ZRANK', 'zset', '04000'],
    ['ZPOPMIN', 'zset'],
  ]) {
    it(`is found for ${argv[0]} while others change it`, async () => {
      const leader = await filled();
      leader.submit('order', argv);
      await turn(leader);
      leader.submit('change', ['ZADD', 'zset', '-1', 'new']);
      assert.ok((await answered(leader, 'change')) <= 2);
      assert.ok(!leader.replies.has('order'));
      await answered(leader, 'order');
      assert.equal(textOf(leader, 'order'), argv[0] === 'ZRANK' ? 'order: :4001' : 'order: *2 $3 new $2 -1');
    });
  }
});
