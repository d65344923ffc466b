/** The expiry index in real LevelDB, on a node that was down while its keys expired. */
import { strict as assert } from 'node:assert';
import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { SLOT_COUNT } from '../../src/base/ids.ts';
import { EXPIRY_INDEX } from '../../src/partition/records/expiry-index.ts';
import { openDirectory } from './stored-directory.ts';

const HOUR_MS = 3_600_000;

describe('keys and fields that have expired while their node was down', () => {
  it('are not counted after its start', async () => {
    const directory = await mkdtemp(join(tmpdir(), 'kahuna-expiry-'));
    const first = await openDirectory(directory, Date.now());
    const names = Array.from({ length: 300 }, (_, i) => `name${i}`);
    await Promise.all(names.map((name) => first.redis.set(name, 'v', 'PX', HOUR_MS)));
    await first.redis.set('stays', 'v', 'PX', 3 * HOUR_MS);
    await first.redis.hset('hash', ...names.flatMap((name) => [name, 'v']));
    await first.redis.call('HPEXPIRE', 'hash', HOUR_MS, 'FIELDS', 10, ...names.slice(0, 10));
    const { indexes } = first.node.cluster.engine.durable.data;
    while (!indexes.isComplete(EXPIRY_INDEX, { first: 0, last: SLOT_COUNT - 1 })) await setImmediate();
    first.redis.disconnect();
    await first.node.close(0);

    const { redis, close } = await openDirectory(directory, Date.now() + 2 * HOUR_MS);
    try {
      assert.equal(await redis.dbsize(), 2);
      assert.equal(await redis.hlen('hash'), 290);
    } finally {
      await close();
    }
  });
});
