/**
 * Data of format 5 opens without loss: test/node/format-5/ holds a directory that commit db072681 wrote (make.sh there
 * describes it), with a partition that was split. Formats 1 to 4 have the other data.
 */
import assert from 'node:assert/strict';
import { openStored } from './stored-directory.ts';

const MADE_AT_MS = 1798224823662;

describe('a data directory of format 5', () => {
  let stored;
  let redis;

  before(async () => {
    stored = await openStored(new URL('./format-5/', import.meta.url), MADE_AT_MS);
    ({ redis } = stored);
  });

  after(() => stored?.close());

  const looksRight = async () => {
    for (let i = 1; i <= 200; i++) assert.equal(await redis.get(`key${i}`), String(i));
    assert.equal(await redis.exists('flushed1', 'flushed2', 'flushed3', 'flushed4'), 0);
    assert.equal(await redis.dbsize(), 200);
    assert.equal(await redis.call('KAHUNA.LOCK', 'ACQUIRE', 'invoices', 'worker-2', 'PX', 1_000), null);
  };

  it('has its keys and locks', looksRight);

  it('has them when its partitions are merged', async () => {
    for (const [count, ...pair] of [
      [2, 2, 3],
      [1, 1, 4],
    ]) {
      assert.equal(await redis.call('KAHUNA.CLUSTER', 'MERGE', ...pair), 'OK');
      while ((await redis.call('KAHUNA.CLUSTER', 'PARTITIONS')).length > count);
    }
    await looksRight();
  });
});
