/**
 * Sorted sets whose order is stored, at a leader whose memory holds only parts of them. The same random commands go to
 * a leader that stores no order and never forgets anything.
 */
import { strict as assert } from 'node:assert';
import { DEFAULT_ENCODING_LIMITS } from '../../src/commands/framework/encoding-limits.ts';
import { PreparedChanges } from '../../src/partition/evaluate/prepared-changes.ts';
import { allRecords, elementNameOf, elementRange } from '../../src/storage/data/keys.ts';
import { readPage } from '../../src/storage/data/mvcc-iterator.ts';
import type { RecordRange } from '../../src/storage/data/types.ts';
import { LargeCollection } from '../../src/values/collections/large.ts';
import { COUNTS_PREFIX, memberAt } from '../../src/values/collections/stored-order.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { drainPromises } from '../doubles/stepping.ts';
import { costOf } from './costs/meter.ts';
import { TestLeader } from './leader.ts';
import { method } from '../simulation/planted/patch.ts';
import { OrderCounts } from '../../src/values/collections/order-counts.ts';
import { withoutOrders } from './without-orders.ts';

const SCORES = ['-inf', '-1e300', '-2.5', '-1', '-0', '0', '1e-300', '1', '2', '3.5', '1e300', 'inf'];

/** The order of sorted sets is stored from 128 members on. */
const LOW_LIMITS = { ...DEFAULT_ENCODING_LIMITS, 'zset-max-listpack-entries': 1 };
const HIGH_LIMITS = { ...DEFAULT_ENCODING_LIMITS, 'zset-max-listpack-entries': 16 };

async function createLeader(seed = 1, storesOrder = true): Promise<TestLeader> {
  const leader = await TestLeader.create(seed);
  leader.encodingLimits = () => (storesOrder ? LOW_LIMITS : HIGH_LIMITS);
  return leader;
}

/** `hasOneScore`: all members keep the same one, so that they are in the order of their names. */
function randomCommand(random: SeededRandom, hasOneScore: boolean): readonly string[] {
  const pick = (count: number): number => random.u32() % count;
  const name = (): string => ['m', 'n', ''][pick(20) === 0 ? 2 : pick(2)] + (pick(30) === 0 ? '' : String(pick(400)));
  const score = (): string => (hasOneScore ? '7' : (SCORES[pick(SCORES.length)] ?? ''));
  const bound = (): string => (pick(3) === 0 ? '(' : '') + score();
  const nameBound = (): string => ['-', '+', `[${name()}`, `(${name()}`][pick(4)] ?? '';
  const limit = pick(3) === 0 ? [] : ['LIMIT', String(pick(4)), String(pick(9) - 1)];
  const reverse = pick(2) === 0 ? [] : ['REV'];
  const range =
    [
      [pick(9), pick(9)],
      [-pick(9) - 1, -pick(9) - 1],
      [pick(300), pick(300) - 150],
      [0, -1],
    ][pick(4)] ?? [];
  switch (pick(16)) {
    case 0:
    case 1:
      return ['ZADD', 'z', ...Array.from({ length: 1 + pick(pick(4) === 0 ? 60 : 4) }, () => [score(), name()]).flat()];
    case 2:
      return ['ZREM', 'z', name(), name(), name()];
    case 3:
      return [pick(2) === 0 ? 'ZPOPMIN' : 'ZPOPMAX', 'z', String(pick(4))];
    case 4:
      return ['ZREMRANGEBYRANK', 'z', ...range.map((rank) => String(rank === -1 ? 2 : rank % 10))];
    case 5:
      return hasOneScore ? ['ZLEXCOUNT', 'z', nameBound(), nameBound()] : ['ZREMRANGEBYSCORE', 'z', '(2', '(3.5'];
    case 6:
      return ['ZCOUNT', 'z', bound(), bound()];
    case 7:
    case 8:
    case 9:
      return ['ZRANGE', 'z', bound(), bound(), 'BYSCORE', ...reverse, ...limit, 'WITHSCORES'];
    case 10:
    case 11:
      // Redis tells nothing about the order of names if there are several scores.
      return hasOneScore ? ['ZRANGE', 'z', nameBound(), nameBound(), 'BYLEX', ...reverse, ...limit] : ['ZCARD', 'z'];
    case 12:
      return [['ZRANK', 'ZREVRANK', 'ZSCORE'][pick(3)] ?? '', 'z', name()];
    case 13:
      return pick(6) === 0 ? ['RENAME', 'z', '{z}'] : ['ZRANGESTORE', '{z}', 'z', '0', String(pick(200))];
    default:
      return ['ZRANGE', 'z', ...range.map(String), ...reverse, 'WITHSCORES'];
  }
}

async function namesIn({ data }: TestLeader, range: RecordRange): Promise<readonly string[]> {
  const snapshot = data.snapshot();
  const { versions: records } = await readPage(snapshot, { range });
  snapshot.release();
  return records.map(({ key }) => elementNameOf(key)).filter((name) => name !== '');
}

function largeAt(leader: TestLeader, key: string): LargeCollection | null {
  const value = leader.leaderState.view.residents.get(0, key)?.value;
  return value instanceof LargeCollection ? value : null;
}

/** The stored order has a record for each member, and no other. */
async function checkOrder(leader: TestLeader, context: string): Promise<void> {
  const zset = largeAt(leader, 'z');
  if (zset?.storedOrder?.isComplete !== true) return;
  const slot = leader.slotOf('z');
  const members = await namesIn(leader, elementRange(slot, zset.id));
  const ordered = await namesIn(leader, elementRange(slot, zset.storedOrder.id));
  assert.deepEqual(
    ordered.flatMap((key) => (key.startsWith(COUNTS_PREFIX) ? [] : [memberAt('zset', key, '')])).sort(),
    members.map((name) => zset.nameOf(name)).sort(),
    context,
  );
}

function membersFrom(first: number, end: number): readonly string[] {
  return Array.from({ length: end - first }, (_, i) => [String(first + i), `m${first + i}`]).flat();
}

/** The first rank at a new leader reads one block. */
async function assertRanksAreCheap(leader: TestLeader, size: number): Promise<void> {
  for (const rank of [0, size >> 1, size - 1]) {
    leader.begin();
    const { read } = await costOf(leader, async () =>
      assert.equal(await leader.ask('ZRANK', 'z', `m${rank}`), `:${rank}`),
    );
    assert.ok(read < 600, `${read} records are read`);
  }
}

describe('sorted sets with a stored order', () => {
  it('answer the same when partly loaded as when fully loaded, through unloading and changes of the leader', async () => {
    let partialCount = 0;
    for (let seed = 1; seed <= 4; seed++) {
      const random = new SeededRandom(seed);
      const [leader, twin] = [await createLeader(seed), await createLeader(seed)];
      const hasOneScore = seed % 2 === 0;
      const members = Array.from({ length: 300 }, (_, i) => [hasOneScore ? '7' : SCORES[i % 12], `m${i}`]).flat();
      for (let step = 0; step < 50; step++) {
        const argv = step % 40 === 0 ? ['ZADD', 'z', ...members.map(String)] : randomCommand(random, hasOneScore);
        const context = `seed ${seed}, step ${step}: ${argv.slice(0, 12).join(' ')}`;
        leader.pauses = () => random.u32() % 8 === 0;
        if (random.u32() % 3 === 0) leader.unloadAll();
        if (random.u32() % 6 === 0) leader.begin();
        assert.equal(await leader.ask(...argv), await withoutOrders(() => twin.ask(...argv)), context);
        if (largeAt(leader, 'z')?.isFullyLoaded === false) partialCount++;
        await checkOrder(leader, context);
      }
    }
    assert.ok(partialCount > 30, `only ${partialCount} answers came from a partly loaded set`);
  });

  it('know all ranks while most members are not in memory, and change while they are counted', async () => {
    for (let seed = 1; seed <= 2; seed++) {
      const random = new SeededRandom(seed);
      const leader = await createLeader(seed);
      const scores = new Map(Array.from({ length: 3_000 }, (_, i) => [`m${i}`, random.u32() % 5_000]));
      await leader.ask('ZADD', 'z', ...[...scores].flatMap(([name, score]) => [String(score), name]));
      await leader.ask('ZRANGE', 'z', '0', '9');
      leader.unloadAll();
      for (let turn = 0; turn < 30; turn++) {
        // The store does not hold the first changes when the counting begins.
        if (turn === 5) leader.submit('rank', ['ZRANK', 'z', 'm1']);
        const [name, score] = [`m${random.u32() % 3_100}`, random.u32() % 5_000];
        const isRemoved = random.u32() % 3 === 0 && name !== 'm1';
        leader.submit('change', isRemoved ? ['ZREM', 'z', name] : ['ZADD', 'z', String(score), name]);
        if (isRemoved) scores.delete(name);
        else scores.set(name, score);
        leader.endTurn();
        if (turn > 8 && random.u32() % 2 === 0) leader.commit();
        await drainPromises();
      }
      await leader.settle();
      const sorted = [...scores].sort(([a, x], [b, y]) => x - y || (a < b ? -1 : 1));
      for (const rank of [0, 1, 700, 1_500, 2_200, sorted.length - 1]) {
        const [name, score] = sorted[rank] ?? ['', 0];
        assert.equal(await leader.ask('ZRANK', 'z', name), `:${rank}`, `seed ${seed}`);
        assert.match(await leader.ask('ZRANGE', 'z', String(rank), String(rank)), new RegExp(` ${name}$`));
        const below = sorted.filter(([, other]) => other < score).length;
        assert.equal(await leader.ask('ZCOUNT', 'z', '-inf', `(${score}`), `:${below}`, `seed ${seed}`);
      }
      const zset = largeAt(leader, 'z');
      assert.ok(zset !== null && zset.heldCount < zset.count / 2, 'most members are not in memory');
    }
  });

  it('get their order without being asked, also while history is kept, and keep their blocks small', async () => {
    const leader = await createLeader();
    leader.data.setHistory({ retentionMs: 3_600_000, heldFloor: 0 });
    await leader.ask('ZADD', 'z', ...membersFrom(0, 200));
    leader.begin();
    await leader.ask('ZADD', 'z', ...membersFrom(200, 3_000));
    await assertRanksAreCheap(leader, 3_000);
  });

  it('get their counts at first use if release 0.2.0 has stored their order', async () => {
    const leader = await createLeader();
    const restore = method(OrderCounts.prototype, 'takeChanges', () => () => []);
    await leader.ask('ZADD', 'z', ...membersFrom(0, 3_001)).finally(restore);
    assert.ok(!(await namesIn(leader, allRecords())).some((name) => /^\0{6}$/.test(name)));
    leader.begin();
    assert.equal(await leader.ask('ZRANK', 'z', 'm3000'), ':3000');
    await assertRanksAreCheap(leader, 3_001);
  });

  it('keep their counts right if a transaction is undone, or a long command replaces them with a copy', async () => {
    const leader = await createLeader();
    await leader.ask('ZADD', 'z', ...membersFrom(0, 6_000));
    leader.pauses = () => true;
    leader.submit('trim', ['ZREMRANGEBYRANK', 'z', '3000', '-1']);
    for (let round = 0; round < 20 && !leader.replies.has('trim'); round++) await leader.settle();
    leader.pauses = () => false;
    leader.begin();
    // The rank needs a block, so the first evaluation is undone.
    leader.submitTransaction('exec', [
      ['ZADD', 'z', '3000', 'm3000'],
      ['ZRANK', 'z', 'm1500'],
    ]);
    await leader.settle();
    await assertRanksAreCheap(leader, 3_001);
  });

  it('give up a long range although they are too large to be loaded', async () => {
    const leader = await createLeader();
    for (let at = 0; at < 60_000; at += 500) await leader.ask('ZADD', 'z', ...membersFrom(at, at + 500));
    await leader.settle();
    leader.budget.loadBytesMax = 6_000_000;
    const askCold = async (line: string) => {
      leader.begin();
      leader.submit(line, line.split(' '));
      for (let round = 0; round < 500 && !leader.replies.has(line); round++) await leader.settle();
      return leader.replies.get(line);
    };
    assert.match((await askCold('ZRANGE z 0 -1')).text, /^ERR the request needs more/);
    assert.ok(leader.budget.usedBytes < 100_000, 'a range that cannot fit is refused at once');
    assert.ok(await askCold('ZRANGESTORE copy z 700 21000'));
    assert.deepEqual(await askCold('ZMSCORE copy m699 m700 m10699 m10700 m21000 m21001').then((r) => r.map(Boolean)), [
      false,
      true,
      true,
      true,
      true,
      false,
    ]);
    assert.equal(await askCold('ZCARD copy'), 20_301);
    assert.equal(await askCold('ZREMRANGEBYSCORE z -inf 12000'), 12_001);
    assert.deepEqual(await askCold('ZRANGE z 0 0'), ['m12001']);
  });

  it('are deleted at any time while their order is stored', async () => {
    const members = Array.from({ length: 300 }, (_, i) => [String(i), `m${i}`]).flat();
    const leader = await createLeader();
    let isStored = false;
    for (let turns = 0; !isStored; turns++) {
      assert.ok(turns < 100);
      await leader.ask('ZADD', 'z', ...members);
      leader.submit('range', ['ZRANGE', 'z', '0', '9']);
      for (let i = 0; i < turns; i++) {
        leader.leaderState.nextSlice();
        leader.endTurn();
        leader.commit();
        await drainPromises();
      }
      isStored = largeAt(leader, 'z')?.storedOrder?.isComplete === true;
      assert.equal(await leader.ask('DEL', 'z'), ':1');
      assert.equal(await leader.ask('ZRANGE', 'z', '0', '9'), '*0');
    }
  });

  it('do not replace the value that their key gets after a flush', async () => {
    const leader = await createLeader();
    leader.submit('add', ['ZADD', 'z', ...membersFrom(0, 300)]);
    leader.endTurn();
    leader.submit('flush', ['FLUSHALL']);
    leader.submit('set', ['SET', 'z', 'new']);
    await leader.settle();
    leader.begin();
    assert.equal(await leader.ask('GET', 'z'), '$3 new');
  });

  it('leave no order behind that was attached after a long command had copied them', async () => {
    const leader = await createLeader(1, false);
    const sweep = async (): Promise<void> => {
      for (let i = 0; i < 10; i++) {
        leader.pass(60_000);
        await leader.settle();
      }
    };
    await leader.ask('ZADD', 'z', ...membersFrom(0, 300));
    const copy = largeAt(leader, 'z')?.copy() ?? assert.fail('the sorted set is large');
    leader.encodingLimits = () => LOW_LIMITS;
    await leader.ask('ZRANGE', 'z', '0', '9');
    const { id } = largeAt(leader, 'z')?.storedOrder ?? assert.fail('the order is stored');
    await sweep();
    leader.submitOwn('exchange', () => {
      leader.leaderState.view.exchange({ namespace: 0, key: 'z' }, copy, new PreparedChanges());
      return null;
    });
    // Otherwise the next order is stored at once, and that wakes the sweeper.
    leader.encodingLimits = () => HIGH_LIMITS;
    await sweep();
    assert.equal(largeAt(leader, 'z'), copy);
    assert.equal((await namesIn(leader, elementRange(leader.slotOf('z'), id))).length, 0);
  });

  it('leave no record behind when they are deleted', async () => {
    const leader = await createLeader();
    await leader.ask('ZADD', 'z', ...Array.from({ length: 300 }, (_, i) => [String(i), `m${i}`]).flat());
    await leader.ask('ZRANGE', 'z', '0', '9');
    assert.equal(largeAt(leader, 'z')?.storedOrder?.isComplete, true);
    await leader.ask('DEL', 'z');
    for (let i = 0; i < 10; i++) {
      leader.pass(60_000);
      await leader.settle();
    }
    assert.deepEqual(await namesIn(leader, allRecords()), []);
  });
});
