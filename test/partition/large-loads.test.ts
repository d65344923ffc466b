/** Requests that load much data that is not in memory. */
import assert from 'node:assert/strict';
import { setImmediate } from 'node:timers/promises';
import { RunningReads } from '../../src/partition/evaluate/cache/running-reads.ts';
import { ABSENT_MAX } from '../../src/values/collections/large.ts';
import { TestLeader } from './leader.ts';

const MEMBER_COUNT = 5_000;
const SET_BYTES = 400_000;
const FILLS = {
  set: (key, names) => ['SADD', key, ...names],
  list: (key, names) => ['RPUSH', key, ...names],
};

/** A new leader whose store has these collections. */
async function leaderWith(keys, type = 'set') {
  const leader = await TestLeader.create();
  const names = Array.from({ length: MEMBER_COUNT }, (_, i) => `m${i}`);
  for (const key of keys) await leader.ask(...FILLS[type](key, names));
  leader.begin();
  return leader;
}

const collectionOf = (leader, key) => leader.leaderState.view.residents.get(0, key)?.value;

async function untilAnswered(leader, count) {
  for (let round = 0; round < 500 && leader.answers.length < count; round++) await leader.settle();
  assert.equal(leader.answers.length, count);
}

describe('a long removal from a list that is not in memory', () => {
  for (const line of ['LTRIM l 0 9', 'LTRIM l -10 -1', 'LPOP l 4000']) {
    it(`loads its elements within the limit of a request: ${line}`, async () => {
      const leader = await leaderWith(['l'], 'list');
      leader.budget.loadBytesMax = 100_000;
      assert.match(await leader.ask(...line.split(' ')), /^-.* more than 100000 bytes/);
      leader.budget.loadBytesMax = SET_BYTES;
      assert.doesNotMatch(await leader.ask(...line.split(' ')), /^-/);
    });
  }
});

describe('a stream that does not fit into memory', () => {
  it('serves a long range and a long trim', async () => {
    const leader = await TestLeader.create();
    leader.submitTransaction(
      'add',
      Array.from({ length: 40_000 }, (_, i) => ['XADD', 'k', String(i + 1), 'f', 'v']),
    );
    await leader.settle();
    leader.begin();
    await leader.ask('XLEN', 'k');
    leader.budget.loadBytesMax = 0.8 * collectionOf(leader, 'k').completeBytes;
    leader.submit('range', ['XRANGE', 'k', '20001', '32000', 'COUNT', '1000000']);
    await untilAnswered(leader, leader.answers.length + 1);
    assert.equal(leader.replies.get('range').length, 12_000);
    leader.begin();
    assert.equal(await leader.ask('XTRIM', 'k', 'MAXLEN', '28000'), ':12000');
  });
});

describe('many requests for data that is not in memory', () => {
  it('load a lock with many holders once', async () => {
    const leader = await TestLeader.create();
    const acquire = (i) => ['KAHUNA.LOCK', 'ACQUIRE', 'l', `owner ${i}`, 'PX', '100000', 'SHARED'];
    for (let i = 0; i < 300; i++) assert.match(await leader.ask(...acquire(i)), /^:/);
    leader.begin();
    const { reader } = leader;
    const read = reader.readLongKey.bind(reader);
    let readCount = 0;
    reader.readLongKey = (...args) => (readCount++, read(...args));
    for (let i = 0; i < 20; i++) leader.submit(`again ${i}`, acquire(i));
    await untilAnswered(leader, 20);
    assert.equal(readCount, 1);
  });

  it('take few rounds if they are the reads of one transaction', async () => {
    const leader = await TestLeader.create();
    const keys = Array.from({ length: 1_100 }, (_, i) => `h${i}`);
    for (const key of keys) leader.submit('fill', ['HSET', key, key, 'v'.repeat(1_100)]);
    await leader.settle();
    leader.begin();
    leader.answers.length = 0;
    leader.submitTransaction(
      'exec',
      keys.map((key) => ['HKEYS', key]),
    );
    await untilAnswered(leader, 1);
    assert.deepEqual(
      leader.replies.get('exec'),
      keys.map((key) => [key]),
    );
  });

  it('wait until a collection that has filled the memory is unloaded', async () => {
    const leader = await leaderWith(['l'], 'list');
    await leader.ask('RPUSH', 'l', ...Array.from({ length: MEMBER_COUNT }, () => 'x'.repeat(100)));
    leader.begin();
    await leader.ask('LRANGE', 'l', '5000', '9000');
    const resident = leader.leaderState.view.residents.get(0, 'l');
    // It stands for a load that is under way.
    resident.pinCount++;
    leader.budget.limitBytes = leader.budget.overfullBytes = 100_000;
    leader.submit('next', ['LRANGE', 'l', '0', '1999']);
    await leader.settle();
    assert.deepEqual([leader.answers, resident.pinCount], [[], 1]);
    leader.pass(60_000);
    assert.match(leader.answers.pop(), /^next: -TRYAGAIN .*no memory/);
    leader.submit('next', ['LRANGE', 'l', '0', '1999']);
    resident.pinCount--;
    leader.pass(100);
    await untilAnswered(leader, 1);
    assert.match(leader.answers[0], /^next: \*2000 /);
    assert.notEqual(collectionOf(leader, 'l'), resident.value);
  });
});

describe('a scan of a collection that is not in memory', () => {
  /** Repeats the chosen pages of a whole scan in one transaction, at a leader that has nothing in memory. */
  async function scanAtOnce(choose) {
    const leader = await leaderWith(['s']);
    await leader.ask('SMEMBERS', 's');
    const cursors = [];
    for (let cursor = '0'; cursors.length === 0 || cursor !== '0';) {
      cursors.push(cursor);
      cursor = (await leader.ask('SSCAN', 's', cursor, 'COUNT', '30')).split(' ')[2];
    }
    leader.begin();
    const calls = choose(cursors).map((cursor) => ['SSCAN', 's', cursor, 'COUNT', '30']);
    const job = leader.submitTransaction('exec', calls);
    await untilAnswered(leader, 1);
    assert.match(leader.answers[0], new RegExp(`^exec: \\*${calls.length} `));
    return { rounds: job.loads, heldCount: collectionOf(leader, 's').heldCount };
  }

  it('reaches the end within one request, in few rounds', async () => {
    const { rounds } = await scanAtOnce((cursors) => cursors);
    assert.ok(rounds < 12, `${rounds} rounds`);
  });

  it('loads only a part for a few pages', async () => {
    const { heldCount } = await scanAtOnce((cursors) => cursors.slice(0, 5));
    assert.ok(heldCount < MEMBER_COUNT / 5, `${heldCount} members`);
  });

  it('serves a request whose cursors lie far apart', async () => {
    await scanAtOnce((cursors) => [cursors[0], cursors.at(-1)]);
  });
});

describe('a request that needs more than fits into memory', () => {
  const TOO_LARGE = /^-ERR the request needs more than \d+ bytes/;

  it('is refused at once if it needs a whole collection', async () => {
    const leader = await leaderWith(['s']);
    // The members alone would fit.
    leader.budget.loadBytesMax = SET_BYTES;
    assert.match(await leader.ask('SMEMBERS', 's'), TOO_LARGE);
    assert.equal(collectionOf(leader, 's').heldCount, 0);
    assert.equal(await leader.ask('SISMEMBER', 's', 'm1'), ':1');
  });

  it('is refused before it has loaded a long range, and a short range is served', async () => {
    const leader = await leaderWith(['l'], 'list');
    leader.budget.loadBytesMax = SET_BYTES / 4;
    assert.match(await leader.ask('LRANGE', 'l', '1', '-2'), TOO_LARGE);
    assert.ok(collectionOf(leader, 'l').heldCount < MEMBER_COUNT / 2);
    assert.equal(await leader.ask('RPOP', 'l'), `$5 m${MEMBER_COUNT - 1}`);
  });

  it('is refused although an earlier request has loaded a part of its range', async () => {
    const leader = await leaderWith(['l'], 'list');
    leader.budget.loadBytesMax = SET_BYTES / 2;
    assert.match(await leader.ask('LRANGE', 'l', '1', '2500'), /^\*2500 /);
    assert.match(await leader.ask('LRANGE', 'l', '1', '-2'), TOO_LARGE);
  });

  it('is not one that removes very many elements', async () => {
    const leader = await TestLeader.create();
    const names = Array.from({ length: 3 * ABSENT_MAX }, (_, i) => `m${i}`);
    await leader.ask('SADD', 's', ...names);
    leader.begin();
    leader.budget.loadBytesMax = SET_BYTES;
    assert.equal(await leader.ask('SREM', 's', ...names.slice(100)), `:${names.length - 100}`);
  });

  it('is refused if it lists too many keys, but not if it only passes over them', async () => {
    const leader = await TestLeader.create();
    await leader.ask('MSET', ...Array.from({ length: 20_000 }, (_, i) => [`k${i}`, '']).flat());
    leader.begin();
    leader.budget.loadBytesMax = SET_BYTES;
    assert.match(await leader.ask('KEYS', '*'), TOO_LARGE);
    leader.submit('one', ['KEYS', '*k19999']);
    await untilAnswered(leader, 1);
    assert.deepEqual(leader.answers, ['one: *1 $6 k19999']);
  });

  for (const [what, write] of Object.entries({
    string: ['SET', 'k', 'x'.repeat(SET_BYTES)],
    collection: ['SADD', 'k', ...Array.from({ length: MEMBER_COUNT }, (_, i) => `m${i}`)],
  })) {
    it(`is refused if it reads a ${what} of the past`, async () => {
      const leader = await TestLeader.create();
      leader.data.setHistory({ retentionMs: 60_000, heldFloor: 0 });
      await leader.ask(...write);
      const at = String(leader.leaderState.view.residents.get(0, 'k').version);
      await leader.ask('DEL', 'k');
      leader.budget.loadBytesMax = SET_BYTES / 2;
      assert.match(await leader.ask('KAHUNA.GET', 'k', 'ASOF', at), TOO_LARGE);
    });
  }

  it('does not make the leader load a sorted set in order to store its order', async () => {
    const leader = await TestLeader.create();
    await leader.ask('ZADD', 'z', ...Array.from({ length: 300 }, (_, i) => [String(i), `m${i}`]).flat());
    const limits = { ...leader.encodingLimits(), 'zset-max-listpack-entries': 1 };
    leader.encodingLimits = () => limits;
    leader.begin();
    leader.budget.loadBytesMax = 1_000;
    await leader.ask('ZADD', 'z', '0', 'more');
    await leader.settle();
    assert.equal(collectionOf(leader, 'z').heldCount, 1);
  });

  it('is refused if its strings fit only one at a time', async () => {
    const leader = await TestLeader.create();
    const keys = ['a', 'b', 'c', 'd'];
    for (const key of keys) await leader.ask('SET', key, 'x'.repeat(SET_BYTES));
    leader.begin();
    leader.budget.loadBytesMax = 1.5 * SET_BYTES;
    assert.match(await leader.ask('BITOP', 'OR', 'e', ...keys), TOO_LARGE);
  });

  it('is not one that reads many small parts of long strings', async () => {
    const leader = await TestLeader.create();
    const keys = Array.from({ length: 10 }, (_, i) => `k${i}`);
    for (const key of keys) await leader.ask('SET', key, 'x'.repeat(10 * SET_BYTES));
    leader.begin();
    leader.budget.loadBytesMax = 30 * SET_BYTES;
    leader.submitTransaction(
      'exec',
      keys.map((key) => ['GETRANGE', key, '0', '1000000']),
    );
    await untilAnswered(leader, 1);
    assert.match(leader.answers[0].slice(0, 100), /^exec: \*10 /);
  });

  it('is not one that walks through a string that barely fits, which takes few rounds', async () => {
    const leader = await TestLeader.create();
    await leader.ask('SET', 'k', 'x'.repeat(30 * SET_BYTES));
    leader.begin();
    leader.budget.loadBytesMax = 36 * SET_BYTES;
    const slices = Array.from({ length: 30 }, (_, i) => [i * SET_BYTES, (i + 1) * SET_BYTES - 1].map(String));
    const job = leader.submitTransaction(
      'exec',
      slices.map((slice) => ['BITCOUNT', 'k', ...slice]),
    );
    await untilAnswered(leader, 1);
    assert.match(leader.answers[0], /^exec: \*30 /);
    assert.ok(job.loads < 10, `${job.loads} rounds`);
  });

  it('does not use up its memory by reading ahead for a few adjacent parts', async () => {
    const leader = await TestLeader.create();
    await leader.ask('SET', 'k', 'x'.repeat(30 * SET_BYTES));
    leader.begin();
    leader.budget.loadBytesMax = 36 * SET_BYTES;
    const starts = [10, 12, 14, 16, 18, 20, 22, 24, 0, 1].map((i) => i * SET_BYTES);
    leader.submitTransaction(
      'exec',
      starts.map((start) => ['BITCOUNT', 'k', String(start), String(start + SET_BYTES - 1)]),
    );
    await untilAnswered(leader, 1);
    assert.ok(leader.budget.usedBytes < 15 * SET_BYTES, `${leader.budget.usedBytes} bytes`);
  });

  it('is refused if its collections fit only one at a time, and changes nothing', async () => {
    const leader = await leaderWith(['a', 'b']);
    leader.budget.loadBytesMax = 1.5 * SET_BYTES;
    assert.match(await leader.ask('SUNIONSTORE', 'c', 'a', 'b'), TOO_LARGE);
    assert.equal(await leader.ask('EXISTS', 'c'), ':0');
    assert.match(await leader.ask('SMEMBERS', 'b'), /^\*5000 /);
  });
});

describe('many requests that load whole collections', () => {
  it('are all served, without loading all collections at once', async () => {
    const keys = Array.from({ length: 10 }, (_, i) => `s${i}`);
    const leader = await leaderWith(keys);
    leader.budget.limitBytes = SET_BYTES / 2;
    const { budget } = leader;
    const { pageLoaded } = budget;
    let loadingMax = 0;
    budget.pageLoaded = (...args) => {
      const loading = keys.map((key) => collectionOf(leader, key)).filter((set) => set?.isFullyLoaded === false);
      loadingMax = Math.max(
        loadingMax,
        loading.reduce((sum, set) => sum + set.heldCount, 0),
      );
      return pageLoaded.apply(budget, args);
    };
    for (const key of keys) leader.submit(key, ['SMEMBERS', key]);
    await untilAnswered(leader, keys.length);
    for (const answer of leader.answers) assert.match(answer, /^s\d: \*5000 /);
    assert.ok(loadingMax > 0 && loadingMax < 3 * MEMBER_COUNT, `${loadingMax} members`);
  });

  it('do not hold up a short read', async () => {
    const reads = new RunningReads();
    const going = [];
    for (const [name, bytes] of Object.entries({ oldest: 5_000, long: 2_000, short: 10 }))
      void reads.add(name, bytes, 1_000).then(() => going.push(name));
    await setImmediate();
    assert.deepEqual(going, ['oldest', 'short']);
    reads.end('oldest');
    await setImmediate();
    assert.equal(going.at(-1), 'long');
  });
});

describe('the names of removed elements', () => {
  it('count as memory while the collection remembers them', async () => {
    const leader = await leaderWith(['s']);
    await leader.ask('SCARD', 's');
    const before = leader.budget.usedBytes;
    await leader.ask('SREM', 's', ...Array.from({ length: 1_000 }, (_, i) => `m${i}`));
    assert.ok(leader.budget.usedBytes - before > 30_000, `${leader.budget.usedBytes - before} bytes`);
  });
});
