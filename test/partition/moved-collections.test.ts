/** RENAME and MOVE of large collections within a slot, whose elements keep their records. */
import { strict as assert } from 'node:assert';
import { decode, encode } from '../../src/base/schema.ts';
import { KEYS_AT, OBJECTS_AT } from '../../src/partition/records/as-of-codec.ts';
import { decodeHeader } from '../../src/partition/records/entry-format.ts';
import { allRecords } from '../../src/storage/data/keys.ts';
import { readPage } from '../../src/storage/data/mvcc-iterator.ts';
import { PackedCollection } from '../../src/values/collections/packed.ts';
import { drainPromises } from '../doubles/stepping.ts';
import { TestLeader } from './leader.ts';
import { miscounts } from './recount.ts';

const NAMES = Array.from({ length: 300 }, (_, i) => `m${i}`);

/** A new leader whose store has a sorted set `a`, with a stored order unless `isOrdered` is false. */
async function createLeader(isOrdered = true): Promise<TestLeader> {
  const leader = await TestLeader.create();
  const limits = { ...leader.encodingLimits(), 'zset-max-listpack-entries': 1 };
  leader.encodingLimits = () => limits;
  await leader.ask('ZADD', 'a', ...NAMES.flatMap((name, i) => [String(i), name]));
  if (isOrdered) await leader.ask('ZRANGE', 'a', '0', '0');
  leader.begin();
  return leader;
}

async function recordCount({ data }: TestLeader): Promise<number> {
  return (await readPage(data, { range: allRecords() })).versions.length;
}

/** Lets the sweeper walk. Nothing is committed unless `commits`. */
async function sweep(leader: TestLeader, commits = true): Promise<void> {
  for (let step = 0; step < 10; step++) {
    leader.pass(300);
    if (commits) await leader.settle();
    else for (let turn = 0; turn < 20; turn++) await drainPromises();
  }
}

async function assertWhole(leader: TestLeader, key: string): Promise<void> {
  assert.deepEqual(miscounts(leader.budget), []);
  leader.begin();
  assert.equal(await leader.ask('ZRANK', key, 'm299'), ':299');
  await leader.ask('ZRANGE', key, '0', '-1');
  assert.deepEqual(leader.replies.get('ask'), NAMES);
  assert.match(await leader.ask('ZSCAN', key, '0', 'COUNT', '1000'), /^\*2 \$1 0 \*600 /);
}

describe('a large collection that is renamed within its slot', () => {
  it('keeps its records and its expiry, and those of the replaced value are deleted', async () => {
    const leader = await createLeader();
    const before = await recordCount(leader);
    await leader.ask('SADD', '{a}b', ...NAMES);
    await leader.ask('EXPIRE', 'a', '1000');
    assert.equal(await leader.ask('RENAME', 'a', '{a}b'), '+OK');
    assert.equal(await leader.ask('TTL', '{a}b'), ':1000');
    assert.equal(await leader.ask('DBSIZE'), ':1');
    await sweep(leader);
    assert.equal(await recordCount(leader), before);
    await assertWhole(leader, '{a}b');
    await leader.ask('DEL', '{a}b');
    await sweep(leader);
    assert.equal(await recordCount(leader), 0);
  });

  it('is not swept while the store still names its old key, even if that was flushed', async () => {
    const leader = await createLeader();
    leader.submit('move', ['MOVE', 'a', '1']);
    leader.submit('flush', ['FLUSHDB']);
    await sweep(leader, false);
    await leader.ask('SWAPDB', '0', '1');
    await assertWhole(leader, 'a');
  });

  it('is loaded for later commands of the same transaction', async () => {
    const leader = await createLeader();
    await leader.ask('RPUSH', 'list', ...NAMES);
    await leader.ask('LREM', 'list', '1', 'm7');
    leader.begin();
    leader.submitTransaction('exec', [
      ['RENAME', 'a', '{a}b'],
      ['RENAME', '{a}b', '{a}c'],
      ['ZRANK', '{a}c', 'm5'],
      ['RENAME', 'list', '{list}2'],
      ['LRANGE', '{list}2', '6', '7'],
    ]);
    await leader.settle();
    assert.deepEqual(leader.answers, ['exec: *5 +OK +OK :5 +OK *2 $2 m6 $2 m8']);
    await assertWhole(leader, '{a}c');
  });

  it('serves requests for both names while its elements are being loaded', async () => {
    for (let turns = 0; turns < 6; turns++) {
      const leader = await createLeader(false);
      leader.submit('old', ['ZRANK', 'a', 'm5']);
      leader.submit('rename', ['RENAME', 'a', '{a}b']);
      leader.submit('new', ['ZRANK', '{a}b', 'm5']);
      for (let turn = 0; turn < turns; turn++) await drainPromises();
      await leader.ask('RENAME', '{a}b', 'a');
      assert.ok(leader.replies.has('old') && leader.replies.has('new'));
      for (const answer of leader.answers) assert.match(answer, /: (\+OK|:5|\$-1)$/);
      await assertWhole(leader, 'a');
    }
  });

  it('is shown under the name that it had at a timestamp', async () => {
    const leader = await createLeader(false);
    leader.data.setHistory({ retentionMs: 3_600_000, heldFloor: 0 });
    const moments: number[] = [];
    for (const request of ['ZREM a m0', 'RENAME a {a}b', 'ZREM {a}b m1', 'RENAME {a}b a']) {
      leader.nowMs += 10;
      await leader.ask(...request.split(' '));
      moments.push(decodeHeader(leader.entries.at(-1) as Uint8Array).lastTimestamp);
    }
    const keys = ['a', '{a}b'].map((key) => ({ namespace: 0, key }));
    const counts: number[] = [];
    for (const at of moments) {
      await leader.ask('%PASTKEYS', encode(KEYS_AT, { at, keys }).toString('latin1'));
      for (const object of decode(OBJECTS_AT, leader.replies.get('ask') as Uint8Array))
        counts.push(object?.value instanceof PackedCollection ? object.value.count : 0);
    }
    assert.deepEqual(counts, [299, 0, 0, 299, 0, 298, 298, 0]);
  });
});
