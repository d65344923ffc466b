/**
 * What release 0.2.0 stored opens without loss: test/node/format-6/ holds a directory with a merged partition, a backup
 * and an archive that commit c1ec5471 wrote (make.sh there describes them).
 */
import assert from 'node:assert/strict';
import { expectFilled, openRestored } from './stored-contents.ts';
import { openStored } from './stored-directory.ts';

const MADE_AT_MS = 1798272238731;
const FOLDER = new URL('./format-6/', import.meta.url);

describe('what release 0.2.0 wrote', () => {
  let stored: Awaited<ReturnType<typeof openStored>>;

  afterEach(async () => {
    await stored?.close();
    stored = undefined;
  });

  it('a data directory of format 6 has its keys, locks and partitions', async () => {
    stored = await openStored(FOLDER, MADE_AT_MS);
    const { redis } = stored;
    for (const suffix of ['a', 'b']) await expectFilled(redis, suffix);
    assert.deepEqual(await redis.mget('key1a', 'key1b'), [null, '1']);
    assert.equal(await redis.call('KAHUNA.LOCK', 'ACQUIRE', 'locka', 'worker-2', 'PX', 1_000), null);
    const partitions = stored.node.cluster
      .partitions()
      .map(({ id, firstSlot, lastSlot }) => `${id}: ${firstSlot}-${lastSlot}`);
    assert.deepEqual(partitions, ['4: 0-12287', '3: 12288-16383']);
  });

  it('a backup is restored', async () => {
    stored = await openRestored(FOLDER, MADE_AT_MS, 'backup');
    await expectFilled(stored.redis, 'a');
    assert.deepEqual(await stored.redis.mget('key1a', 'key1b'), ['1', null]);
  });

  it('an archive is restored', async () => {
    stored = await openRestored(FOLDER, MADE_AT_MS, 'archive');
    for (const suffix of ['a', 'b']) await expectFilled(stored.redis, suffix);
    assert.deepEqual(await stored.redis.mget('key1a', 'key1b'), [null, '1']);
  });
});
