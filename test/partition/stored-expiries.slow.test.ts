/** The expiry of keys and fields that are not in a leader's memory. */
import { strict as assert } from 'node:assert';
import { Args } from '../../src/commands/framework/args.ts';
import { eventBitsOf } from '../../src/commands/framework/key-events.ts';
import { isKeyEvent } from '../../src/commands/framework/publication.ts';
import { EXPIRED_PER_CYCLE_MAX } from '../../src/partition/limits.ts';
import { ReplyError } from '../../src/resp/reply.ts';
import { LargeCollection } from '../../src/values/collections/large.ts';
import { costOf } from './costs/meter.ts';
import { specOf, TestLeader } from './leader.ts';
import { A, put, World } from './transaction-world.ts';

const LATE_MS_MAX = 100;
const STEP_MS = 20;

const LEAVINGS: Readonly<Record<string, (leader: TestLeader) => void>> = {
  'a change of leader': (leader) => void leader.begin(),
  unloading: (leader) => leader.unloadAll(),
};

async function listening(): Promise<TestLeader> {
  const leader = await TestLeader.create();
  leader.eventDemand.told(2, eventBitsOf('Ehx'));
  return leader;
}

function events({ announced }: TestLeader): readonly string[] {
  return [...announced.values()]
    .flat()
    .flatMap((one) => (isKeyEvent(one) ? `${one.name} ${one.database} ${one.key}` : []));
}

/** Lets time pass, and commits what the leader deletes by itself. */
async function pass(leader: TestLeader, ms: number, stepMs = STEP_MS): Promise<void> {
  for (let left = ms; left > 0; left -= stepMs) {
    leader.pass(Math.min(left, stepMs));
    await leader.settle();
  }
}

/** The events come after `ms`, and at most LATE_MS_MAX later. */
async function mustAnnounce(leader: TestLeader, ms: number, expected: readonly string[]): Promise<void> {
  leader.announced.clear();
  await pass(leader, ms - 1, ms);
  assert.deepEqual(events(leader), []);
  await pass(leader, LATE_MS_MAX);
  assert.deepEqual(events(leader).toSorted(), expected);
}

const fields = (count: number): string[] => Array.from({ length: count }, (_, i) => `field${i}`);

/** A large hash whose first fields expire. */
async function fillHash(leader: TestLeader, key: string, { count = 1_000, expiring = 1, ttlMs = 5_000 } = {}) {
  await leader.ask('HSET', key, ...fields(count).flatMap((field) => [field, 'v']));
  await leader.ask('HPEXPIRE', key, String(ttlMs), 'FIELDS', String(expiring), ...fields(expiring));
}

function hashAt(leader: TestLeader, key: string): LargeCollection {
  const value = leader.leaderState.view.residents.get(0, key)?.value;
  assert.ok(value instanceof LargeCollection);
  return value;
}

async function setMany(leader: TestLeader, count: number, ttlMs: number, value = 'v'): Promise<void> {
  for (let i = 0; i < count; i++) leader.submit('set', ['SET', `key${i}`, value, 'PX', String(ttlMs)]);
  await leader.settle();
}

describe('keys and fields that are not in memory', () => {
  it('are loaded in slices, with at least one in each', async () => {
    const leader = await listening();
    await setMany(leader, 10, 5_000);
    leader.unloadAll();
    leader.pauses = () => true;
    await pass(leader, 5_001, 5_001);
    assert.ok(events(leader).length < 5);
    await pass(leader, 10 * STEP_MS);
    assert.equal(events(leader).length, 10);
  });

  for (const [name, leave] of Object.entries(LEAVINGS)) {
    it(`expire and are announced on time after ${name}`, async () => {
      const leader = await listening();
      await leader.ask('SET', 'string', 'v', 'PX', '5000');
      await leader.ask('SET', 'long', 'v'.repeat(400_000), 'PX', '5000');
      await leader.ask('HSETEX', 'small', 'PX', '5000', 'FIELDS', '1', 'first', 'v');
      await leader.ask('HSETEX', 'small', 'PX', '9000', 'FIELDS', '1', 'second', 'v');
      await leader.ask('HSET', 'small', 'stays', 'v');
      await fillHash(leader, 'large');
      await leader.ask('PEXPIRE', 'large', '9000');
      leave(leader);
      const first = ['expired 0 long', 'expired 0 string', 'hexpired 0 large', 'hexpired 0 small'];
      await mustAnnounce(leader, 5_000, first);
      assert.deepEqual([hashAt(leader, 'large').count, hashAt(leader, 'large').heldCount], [999, 0]);
      leader.unloadAll();
      await mustAnnounce(leader, 9_000 - leader.nowMs, ['expired 0 large', 'hexpired 0 small']);
      assert.equal(await leader.ask('DBSIZE'), ':1');
    });

    it(`follow changes of their TTL, name and database before ${name}`, async () => {
      const leader = await listening();
      for (const key of ['later', 'kept', 'replaced', 'renamed', 'moved'])
        await leader.ask('SET', key, 'v', 'PX', '5000');
      await fillHash(leader, '{h}old');
      await leader.ask('PEXPIRE', 'later', '9000');
      await leader.ask('PERSIST', 'kept');
      await leader.ask('SET', 'replaced', 'w');
      await leader.ask('RENAME', 'renamed', 'new');
      await leader.ask('RENAME', '{h}old', '{h}new');
      await leader.ask('MOVE', 'moved', '1');
      await leader.ask('SWAPDB', '1', '2');
      leave(leader);
      await mustAnnounce(leader, 5_000, ['expired 0 new', 'expired 2 moved', 'hexpired 0 {h}new']);
      assert.equal(leader.leaderState.view.residents.get(0, 'later'), undefined, 'an obsolete entry loads nothing');
      await mustAnnounce(leader, 9_000 - leader.nowMs, ['expired 0 later']);
    });

    it(`are not announced if they were flushed after ${name}`, async () => {
      const leader = await listening();
      await leader.ask('SET', 'k', 'v', 'PX', '100');
      await fillHash(leader, 'h', { ttlMs: 100 });
      leave(leader);
      await leader.ask('FLUSHDB');
      await leader.ask('SET', 'other', 'v');
      leader.unloadAll();
      await mustAnnounce(leader, 100, []);
      assert.equal(await leader.ask('DBSIZE'), ':1');
    });
  }

  it('expire on time if they are unloaded after the leader has read the index beyond their time', async () => {
    const leader = await listening();
    await leader.ask('SET', 'last', 'v', 'PX', '9000');
    leader.begin();
    await pass(leader, 100);
    await leader.ask('SET', 'first', 'v', 'PX', '1000');
    leader.unloadAll();
    await mustAnnounce(leader, 1_000, ['expired 0 first']);
    await mustAnnounce(leader, 9_000 - leader.nowMs, ['expired 0 last']);
  });

  it('expire in a hash whose new name LevelDB does not have yet', async () => {
    const leader = await listening();
    await fillHash(leader, '{h}old', { ttlMs: 100 });
    leader.begin();
    leader.submit('rename', ['RENAME', '{h}old', '{h}new']);
    leader.pass(120);
    await pass(leader, 60);
    assert.deepEqual(events(leader), ['hexpired 0 {h}new']);
  });

  it('expire in a hash whose renaming was undone, although nothing is written afterwards', async () => {
    const leader = await listening();
    await fillHash(leader, 'old', { ttlMs: 100 });
    leader.begin();
    leader.submitOwn('rename', (view) => {
      const argv = ['RENAME', 'old', 'new'].map((word) => Buffer.from(word));
      specOf(['RENAME']).run(view, new Args().reset(argv, 0));
      throw new ReplyError('ERR undone');
    });
    await mustAnnounce(leader, 100, ['hexpired 0 old']);
  });

  it('expire in a hash whose records are in another slot, and after they were moved to its own', async () => {
    const leader = await listening();
    await fillHash(leader, 'old', { ttlMs: 100 });
    await leader.ask('HPEXPIRE', 'old', '5000', 'FIELDS', '1', 'field1');
    await leader.ask('RENAME', 'old', 'new');
    leader.begin();
    await mustAnnounce(leader, 100, ['hexpired 0 new']);
    await pass(leader, 1_000, 500);
    const { relocations } = leader.leaderState;
    relocations.start([{ namespace: 0, key: 'new' }]);
    while (relocations.isRunning) await leader.settle();
    await mustAnnounce(leader, 5_000 - leader.nowMs, ['hexpired 0 new']);
  });

  it('wait for a prepared transaction under a new leader, and delay no other key', async () => {
    const world = await World.create();
    const { leader } = world;
    for (const key of ['held', 'free']) await world.ask('SET', key, 'v', 'PX', '100');
    await world.prepare(A, { writes: [put('held', 'w')] });
    await leader.takeOver();
    await pass(leader, 200);
    assert.equal(leader.keyspaceStats.expiredKeys, 1);
    leader.unloadAll();
    await world.resolve(A, 0);
    await pass(leader, LATE_MS_MAX);
    assert.equal(leader.keyspaceStats.expiredKeys, 2);
  });

  describe('in a locked hash with thousands of expired fields', () => {
    async function lockHash({ count = 7_010, expiring = 7_000 } = {}): Promise<World> {
      const world = await World.create();
      const { leader } = world;
      await fillHash(leader, 'h', { count, expiring, ttlMs: 100 });
      await world.ask('SET', 'other', 'v', 'PX', '200');
      await world.prepare(A, { checks: await world.checksOf('h') });
      await leader.takeOver();
      await pass(leader, 200 + LATE_MS_MAX);
      return world;
    }

    it('delay no other key, stay on disk, and are deleted after the release', async () => {
      const world = await lockHash();
      const { leader } = world;
      assert.equal(leader.keyspaceStats.expiredKeys, 1);
      assert.ok(hashAt(leader, 'h').heldCount <= EXPIRED_PER_CYCLE_MAX);
      await world.resolve(A, 0);
      await pass(leader, 1_000);
      assert.equal(hashAt(leader, 'h').count, 10);
    });

    it('are not counted by a request that has waited for the release', async () => {
      const world = await lockHash();
      const length = world.plain('HLEN', 'h');
      await world.resolve(A, 0);
      await pass(world.leader, 1_000);
      assert.equal(await length(), '10');
    });

    it('do not make such a request load the whole hash', async () => {
      const world = await lockHash({ count: 8_000, expiring: 1_500 });
      const length = world.plain('HLEN', 'h');
      await world.resolve(A, 0);
      await pass(world.leader, 1_000);
      assert.equal(await length(), '6500');
      assert.ok(hashAt(world.leader, 'h').heldCount < 3_000);
    });
  });

  it('are deleted in bounded portions if many expire at once, and not while the log is full', async () => {
    const leader = await TestLeader.create();
    const count = 5 * EXPIRED_PER_CYCLE_MAX;
    await setMany(leader, count, 100);
    leader.begin();
    leader.isBackedUp = true;
    await pass(leader, 200);
    assert.equal(leader.leaderState.residentKeys, 0);
    leader.isBackedUp = false;
    for (let cycle = 1; cycle <= 5; cycle++) {
      await pass(leader, STEP_MS);
      assert.equal(leader.keyspaceStats.expiredKeys, cycle * EXPIRED_PER_CYCLE_MAX);
      assert.ok(leader.leaderState.residentKeys <= cycle * EXPIRED_PER_CYCLE_MAX, 'no more are loaded');
    }
  });

  it('are loaded a few megabytes at a time', async () => {
    const leader = await TestLeader.create();
    await setMany(leader, 60, 100, 'v'.repeat(200_000));
    leader.begin();
    leader.nowMs += 100;
    await pass(leader, 1);
    assert.ok(leader.keyspaceStats.expiredKeys > 10 && leader.keyspaceStats.expiredKeys < 30);
  });

  it('are not counted by a new leader, however many have expired before it began', async () => {
    const leader = await TestLeader.create();
    await setMany(leader, 3 * EXPIRED_PER_CYCLE_MAX, 100);
    await leader.ask('SET', 'stays', 'v');
    leader.nowMs += 100;
    leader.begin();
    leader.submit('size', ['DBSIZE']);
    await pass(leader, LATE_MS_MAX);
    assert.equal(leader.replies.get('size'), 1);
  });

  it('delay the count of a new leader by a second at most', async () => {
    const leader = await TestLeader.create();
    await leader.ask('SET', 'k', 'v', 'PX', '100');
    leader.nowMs += 100;
    leader.begin();
    leader.isBackedUp = true;
    leader.submit('size', ['DBSIZE']);
    await pass(leader, 1_040, 100);
    assert.equal(leader.replies.get('size'), 1);
  });

  it('are neither counted nor drawn in a hash, which is not loaded for that', async () => {
    const leader = await TestLeader.create();
    await fillHash(leader, 'h', { count: 3_000, expiring: 500, ttlMs: 100 });
    leader.nowMs += 100;
    leader.begin();
    await leader.ask('HRANDFIELD', 'h', '50');
    const drawn = leader.replies.get('ask') as string[];
    assert.equal(drawn.filter((field) => Number(field.slice('field'.length)) >= 500).length, 50);
    assert.equal(await leader.ask('HLEN', 'h'), ':2500');
    assert.ok(hashAt(leader, 'h').heldCount < 1_000);
  });

  it('are not counted in a hash while the leader is far behind', async () => {
    const leader = await TestLeader.create();
    await fillHash(leader, 'h', { count: 6_000, expiring: 5_990, ttlMs: 100 });
    leader.nowMs += 100;
    leader.begin();
    assert.equal(await leader.ask('HLEN', 'h'), ':10');
  });

  it('leave no hash behind whose last field expires earlier than its record says', async () => {
    const leader = await TestLeader.create();
    await fillHash(leader, 'h', { count: 200, expiring: 200, ttlMs: 9_000 });
    leader.begin();
    await leader.ask('HPEXPIRE', 'h', '100', 'FIELDS', '200', ...fields(200));
    leader.nowMs += 100;
    leader.begin();
    assert.equal(await leader.ask('HRANDFIELD', 'h'), '$-1');
    assert.equal(await leader.ask('EXISTS', 'h'), ':0');
  });

  it('cost an idle leader no read until they are due', async () => {
    const leader = await listening();
    await leader.ask('SET', 'k', 'v', 'EX', '7200');
    await fillHash(leader, 'h', { ttlMs: 7_200_000 });
    leader.begin();
    await pass(leader, 5_000, 250);
    const { indexes } = leader.data;
    const readIndex = indexes.read.bind(indexes);
    indexes.read = () => assert.fail('the index is read');
    const { read } = await costOf(leader, () => pass(leader, 7_000_000, 500_000));
    assert.equal(read, 0);
    indexes.read = readIndex;
    await mustAnnounce(leader, 7_200_000 - leader.nowMs, ['expired 0 k', 'hexpired 0 h']);
  });

  it('are found by the sweeper until there is an index', async () => {
    const leader = await TestLeader.create();
    leader.loseIndexes();
    await leader.ask('SET', 'k', 'v', 'PX', '5000');
    await leader.ask('SET', 'long', 'v'.repeat(400_000), 'PX', '5000');
    await fillHash(leader, 'h');
    leader.begin();
    await pass(leader, 70_000, 250);
    assert.equal(leader.keyspaceStats.expiredKeys, 2);
    assert.equal(hashAt(leader, 'h').count, 999);
  });
});
