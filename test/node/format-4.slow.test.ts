/**
 * Data of format 4 opens without loss: test/node/format-4/ holds a directory that commit 12fe8e9 wrote (make.sh there
 * describes it), with a sorted set whose order is stored. Formats 1 to 3 have the other data.
 */
import assert from 'node:assert/strict';
import { openStored } from './stored-directory.ts';

const MADE_AT_MS = 1798143171161;
const MEMBERS = 16_500;

describe('a data directory of format 4', () => {
  let stored;
  let redis;

  before(async () => {
    stored = await openStored(new URL('./format-4/', import.meta.url), MADE_AT_MS);
    ({ redis } = stored);
  });

  after(() => stored?.close());

  const looksRight = async () => {
    assert.deepEqual(await redis.zrange('large-scores', 0, 2), ['written-later', '1', '2']);
    assert.deepEqual(await redis.zrangebyscore('large-scores', 5_000, '+inf', 'LIMIT', 0, 2), ['5000', '5001']);
    assert.equal(await redis.zcard('large-scores'), MEMBERS);
    for (const i of [1, 2, 199, 200]) assert.equal(await redis.get(`key${i}`), String(i));
    assert.equal(await redis.dbsize(), 201);
  };

  it('has its keys, and sorted sets in order', looksRight);

  it('has them when its partitions are split', async () => {
    for (const partition of [1, 2]) {
      while ((await redis.call('KAHUNA.CLUSTER', 'SPLIT', partition).catch((error) => error)) !== 'OK');
    }
    while ((await redis.call('KAHUNA.CLUSTER', 'PARTITIONS')).length < 4);
    await looksRight();
  });
});
