/**
 * What format 8 stores opens without loss: test/node/format-8/ holds a directory with cluster settings and locks, a backup and an
 * archive (make.sh there describes them).
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import type { Redis } from 'ioredis';
import { expectFilled, openRestored } from './stored-contents.ts';
import { openStored } from './stored-directory.ts';

const FOLDER = new URL('./format-8/', import.meta.url);
const MADE_AT_MS = Number(readFileSync(new URL('made-at-ms', FOLDER), 'latin1'));

/** The node has the flag `version-retention 365d`, and none for `merge-size`, which came from a variable. */
async function expectSettings(redis: Redis, mergeSize: string): Promise<void> {
  const names = ['version-retention', 'sentinel-master-name', 'merge-size'];
  const values = await Promise.all(names.map(async (name) => (await redis.config('GET', name))[1]));
  assert.deepEqual(values, [String(30 * 86_400_000), 'stored', mergeSize]);
}

async function expectLocks(redis: Redis): Promise<void> {
  assert.equal(await redis.call('KAHUNA.LOCK', 'ACQUIRE', 'collected', 'me', 'PX', 9_000), 4);
  assert.equal(await redis.call('KAHUNA.SEMAPHORE', 'TOKEN', 'pool', 'OWNER', 'worker-40'), 40);
  const info = (await redis.call('KAHUNA.LOCK', 'INFO', 'library')) as unknown[];
  assert.equal(info[1], 'owner-1');
  assert.equal(await redis.call('KAHUNA.FENCE', 'library', info[3]), 'OK');
  assert.match(String(info[info.indexOf('address') + 1]), /^127\.0\.0\.1:\d+$/);
}

describe('what a build of format 8 wrote', () => {
  let stored: Awaited<ReturnType<typeof openStored>>;

  afterEach(async () => {
    await stored?.close();
    stored = undefined;
  });

  it('a data directory has its keys, its settings, and the record of its last start', async () => {
    stored = await openStored(FOLDER, MADE_AT_MS);
    for (const suffix of ['a', 'b']) await expectFilled(stored.redis, suffix);
    await expectSettings(stored.redis, '0');
    await expectLocks(stored.redis);
  });

  it('a restored node takes the password that it is started with, not the stored one', async () => {
    stored = await openRestored(FOLDER, MADE_AT_MS, 'archive', { requirepass: 'new' });
    assert.equal(await stored.redis.auth('new'), 'OK');
    await assert.rejects(stored.redis.auth('other'), /WRONGPASS/);
  });

  for (const source of ['backup', 'archive'] as const) {
    it(`its ${source} is restored with the settings`, async () => {
      stored = await openRestored(FOLDER, MADE_AT_MS, source);
      await expectFilled(stored.redis, source === 'backup' ? 'a' : 'b');
      await expectSettings(stored.redis, '5');
      await expectLocks(stored.redis);
    });
  }
});
