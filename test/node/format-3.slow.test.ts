/**
 * Data of format 3 opens without loss: test/node/format-3/ holds a directory that commit f52fe86 wrote (make.sh there
 * describes it). Formats 1 and 2 have the other types.
 */
import assert from 'node:assert/strict';
import { openStored } from './stored-directory.ts';

const MADE_AT_MS = 1798132715003;
const MEMBERS = 16_500;

describe('a data directory of format 3', () => {
  let stored;
  let redis;

  before(async () => {
    stored = await openStored(new URL('./format-3/', import.meta.url), MADE_AT_MS);
    ({ redis } = stored);
  });

  after(() => stored?.close());

  it('has long strings, their copies and their older versions', async () => {
    for (const key of ['long', 'copy']) {
      assert.equal(await redis.getrange(key, 4_999_998, 5_000_008), 'xxchangedxx');
      assert.equal(await redis.strlen(key), 6_000_000);
    }
    await redis.call('KAHUNA.ASOF', await redis.get('moment'));
    assert.equal(await redis.getrange('long', 4_999_998, 5_000_008), 'x'.repeat(11));
    await redis.call('KAHUNA.ASOF', 'OFF');
    await redis.append('long', 'end');
    assert.equal(await redis.getrange('long', -5, -1), 'xxend');
  });

  it('has large sorted sets, in order', async () => {
    assert.equal(await redis.zcard('large-scores'), MEMBERS);
    assert.deepEqual(await redis.zrange('large-scores', 0, 2, 'WITHSCORES'), [
      'written-later',
      '-1',
      '1',
      '1',
      '2',
      '2',
    ]);
    assert.deepEqual(await redis.zrange('large-scores', -1, -1), [String(MEMBERS - 1)]);
    assert.equal(await redis.zrank('large-scores', '9000'), 9_000);
    assert.deepEqual(await redis.zrangebyscore('large-scores', 5_000, '+inf', 'LIMIT', 0, 2), ['5000', '5001']);
    await redis.zadd('large-scores', 5_000.5, 'new');
    assert.deepEqual(await redis.zrangebyscore('large-scores', 5_000, 5_001), ['5000', 'new', '5001']);
  });

  it('has large streams', async () => {
    assert.equal(await redis.xlen('stream'), 300);
    assert.deepEqual(await redis.xrange('stream', '6-0', '+', 'COUNT', 2), [
      ['6-0', ['field', 'value6']],
      ['8-0', ['field', 'value8']],
    ]);
    assert.deepEqual(await redis.xrevrange('stream', '+', '-', 'COUNT', 1), [['301-0', ['field', 'last']]]);
  });

  it('has functions', async () => {
    assert.equal(await redis.call('FCALL', 'twice', 0, 21), 42);
  });
});
