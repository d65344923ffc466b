/**
 * Data of format 2 opens without loss: test/node/format-2/ holds a directory that commit 2dfda23 wrote (make.sh there
 * describes it). Format 1 has what this lacks: locks, sequences, scripts.
 */
import assert from 'node:assert/strict';
import { openStored } from './stored-directory.ts';

const MADE_AT_MS = 1798121677761;
const ENDS_AT_MS = 4102444800000;

const range = (first, last) => Array.from({ length: last - first + 1 }, (_, i) => String(first + i));

describe('a data directory of format 2', () => {
  let stored;
  let redis;

  before(async () => {
    stored = await openStored(new URL('./format-2/', import.meta.url), MADE_AT_MS);
    ({ redis } = stored);
  });

  after(() => stored?.close());

  it('has hashes and the times of their fields', async () => {
    assert.deepEqual(await redis.hgetall('small'), { name: 'Ada', age: '36' });
    assert.deepEqual(await redis.call('HPEXPIRETIME', 'small', 'FIELDS', 2, 'name', 'age'), [-1, ENDS_AT_MS]);
    const large = await redis.hgetall('large');
    const left = range(0, 299).filter((i) => i !== '7');
    const expected = [...left.map((i) => [`field${i}`, `value${i}`]), ['written-later', 'yes']];
    assert.deepEqual(large, Object.fromEntries(expected));
    assert.deepEqual(await redis.call('HPEXPIRETIME', 'large', 'FIELDS', 1, 'field8'), [ENDS_AT_MS]);
  });

  it('has lists, sets and sorted sets', async () => {
    assert.deepEqual(await redis.lrange('list', 0, -1), ['a', 'b', 'c']);
    assert.deepEqual(await redis.lrange('long-list', 0, -1), [...range(1, 299), 'last']);
    assert.deepEqual((await redis.smembers('set')).sort(), ['a', 'b', 'c']);
    assert.deepEqual(
      (await redis.smembers('large-set')).sort(),
      range(0, 999)
        .map((i) => `member${i}`)
        .sort(),
    );
    assert.deepEqual(await redis.zrange('scores', 0, -1, 'WITHSCORES'), ['a', '1', 'b', '2.5']);
    assert.deepEqual(
      await redis.zrange('large-scores', 0, -1),
      range(0, 299).map((i) => `member${i}`),
    );
    assert.equal(await redis.geohash('places', 'Palermo').then(String), 'sqc8b49rny0');
    assert.equal(await redis.pfcount('log'), 3);
  });

  it('has streams with their groups', async () => {
    assert.equal(await redis.xlen('stream'), 2);
    assert.deepEqual(await redis.xpending('stream', 'group'), [1, '1-1', '1-1', [['consumer', '1']]]);
    const [[, entries]] = await redis.xreadgroup('GROUP', 'group', 'consumer', 'STREAMS', 'stream', '>');
    assert.deepEqual(entries, [['2-1', ['field', 'value']]]);
  });

  it('has long strings, also after a change', async () => {
    assert.equal(await redis.getrange('long', 4_999_998, 5_000_008), 'xxchangedxx');
    await redis.append('long', 'end');
    assert.equal(await redis.strlen('long'), 6_000_003);
    await redis.set('long', 'short');
    assert.equal(await redis.get('long'), 'short');
  });

  it('has the older versions of collections', async () => {
    await redis.call('KAHUNA.ASOF', await redis.get('moment'));
    assert.equal(await redis.hget('versions', 'v'), '1');
    await redis.call('KAHUNA.ASOF', 'OFF');
    assert.equal(await redis.hget('versions', 'v'), '2');
  });

  it('has users', async () => {
    assert.equal(await redis.call('ACL', 'DRYRUN', 'ada', 'GET', 'app:1'), 'OK');
    assert.match(String(await redis.call('ACL', 'DRYRUN', 'ada', 'SET', 'app:1', 'x')), /no permissions/);
  });
});
