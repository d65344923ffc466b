/** A collection that always has a change which LevelDB lacks gives up its other elements, and answers as before. */
import { strict as assert } from 'node:assert';
import { RANGES_MAX } from '../../src/values/collections/name-ranges.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { drainPromises } from '../doubles/stepping.ts';
import { TEST_SEED } from '../support/seed.ts';
import { TestLeader } from './leader.ts';
import { miscounts } from './recount.ts';

const LIMIT_BYTES = 400_000;
const ROUNDS = 400;
const padded = (i: number): string => String(i).padEnd(500, '.');

/** `add` gets a new number each time, and `change` an earlier one. */
const TYPES = {
  list: {
    add: (i) => [`RPUSH k ${padded(i)}`],
    change: (i) => [`LSET k ${i >> 1} x${i}`, 'LPOP k', 'RPOP k', `LRANGE k -${1 + (i % 20)} -1`],
    all: ['LRANGE k 0 -1'],
  },
  hash: {
    add: (i) => [`HSET k f${i} ${padded(i)}`, `HEXPIRE k 9999 FIELDS 1 f${i - 5}`],
    change: (i) => [`HDEL k f${i}`, `HSET k f${i} v`, `HGET k f${i}`, `HTTL k FIELDS 1 f${i}`],
    all: ['HLEN k'],
  },
  'sorted set': {
    add: (i) => [`ZADD k ${(i * 37) % 1_000} ${padded(i)}`],
    change: (i) => [`ZREM k ${padded(i)}`, `ZINCRBY k 7 ${padded(i)}`, `ZRANK k ${padded(i)}`, 'ZPOPMIN k'],
    all: ['ZRANGE k 0 -1 WITHSCORES'],
  },
  stream: {
    add: (i) => [`XADD k ${i + 1}-1 f ${padded(i)}`, 'XGROUP CREATE k g 0', 'XREADGROUP GROUP g c COUNT 1 STREAMS k >'],
    change: (i) => [`XACK k g ${i}-1`, `XDEL k ${i}-1`, `XRANGE k ${i} + COUNT 3`, 'XPENDING k g'],
    all: ['XRANGE k - +', 'XPENDING k g'],
  },
};

/** The newest entry is never committed, so the key is never clean. Returns its least memory in the last rounds. */
async function write(leader: TestLeader, type: (typeof TYPES)[keyof typeof TYPES], atEnd = () => {}): Promise<number> {
  const random = new SeededRandom(TEST_SEED);
  let [count, submitted, leastBytes] = [0, 0, Infinity];
  for (let round = 0; round < ROUNDS; round++) {
    const lines = Array.from({ length: 10 }, () => type.add(count++)).flat();
    // Recent elements are likely to have changes that LevelDB lacks.
    for (const among of [30, 30, count])
      lines.push(type.change(count - (random.u32() % Math.min(count, among)))[random.u32() % 4]);
    const jobs = lines.map((line) => leader.submit(String(submitted++), line.split(' '), { sessionOrder: 1 }));
    for (let turn = 0; turn < 3 || jobs.at(-1).state === 'behind'; turn++) {
      leader.leaderState.nextSlice();
      leader.endTurn();
      leader.commit(leader.entries.length - 1);
      await drainPromises();
    }
    // A read may load many elements for a moment.
    if (round >= 0.8 * ROUNDS) leastBytes = Math.min(leastBytes, leader.budget.usedBytes);
  }
  atEnd();
  await leader.settle();
  assert.deepEqual(miscounts(leader.budget), []);
  for (const line of type.all) leader.answers.push(await leader.ask(...line.split(' ')));
  return leastBytes;
}

describe('a collection that is written without a pause', () => {
  for (const [name, type] of Object.entries(TYPES)) {
    it(`returns to within maxmemory: a ${name}`, async () => {
      const [bounded, unbounded] = [await TestLeader.create(), await TestLeader.create()];
      for (const leader of [bounded, unbounded]) {
        const limits = { ...leader.encodingLimits(), 'zset-max-listpack-entries': 1, 'stream-node-max-entries': 4 };
        leader.encodingLimits = () => limits;
      }
      bounded.budget.limitBytes = LIMIT_BYTES;
      const [leastBytes, allBytes] = [await write(bounded, type), await write(unbounded, type)];
      assert.deepEqual(bounded.answers.toSorted(), unbounded.answers.toSorted());
      assert.ok(leastBytes < LIMIT_BYTES && allBytes > 3 * LIMIT_BYTES, `${leastBytes} of ${allBytes} bytes`);
    });
  }

  it('still expires the fields that have left memory', async () => {
    const leader = await TestLeader.create();
    leader.pass(1_000);
    await leader.settle();
    leader.budget.limitBytes = LIMIT_BYTES;
    const add = (i) => [`HSETEX k EX 60 FIELDS 1 f${i} ${padded(i)}`, 'HSET k stays v'];
    await write(
      leader,
      { add, change: () => new Array(4).fill('HLEN k'), all: [] },
      () => (leader.budget.limitBytes = 0),
    );
    leader.pass(61_000);
    assert.equal(await leader.ask('HLEN', 'k'), ':1');
  });

  it('is not kept in memory by a blocked reader', async () => {
    const leader = await TestLeader.create();
    for (let i = 1; i <= 200; i++) await leader.ask('XADD', 'k', `${i}-1`, 'f', padded(i));
    await leader.ask('XGROUP', 'CREATE', 'k', 'g', '199-1');
    await leader.ask('XDEL', 'k', '200-1');
    leader.unloadAll();
    leader.submit('reader', 'XREADGROUP GROUP g c BLOCK 0 STREAMS k >'.split(' '), { deadlineMs: Infinity });
    await leader.ask('XGROUP', 'CREATE', 'k', 'other', '0');
    leader.budget.loadBytesMax = 50_000;
    for (let i = 0; i < 2 * RANGES_MAX; i++) {
      leader.unloadAll();
      assert.equal(leader.budget.usedBytes, 0);
      await leader.ask('XGROUP', 'CREATECONSUMER', 'k', 'other', String(i));
    }
    assert.deepEqual(leader.answers, []);
  });
});
