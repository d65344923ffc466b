/**
 * What release 0.3.0 stored opens without loss: test/node/format-7/ holds a directory with indexes, renamed values, stored
 * counts and the values of the coordination commands, a backup and an archive. Commit 64b5a4e0 wrote them (make.sh there
 * describes them).
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import type { Redis } from 'ioredis';
import { namesSlot } from '../../src/base/subrecord-ids.ts';
import { EXPIRY_INDEX } from '../../src/partition/records/expiry-index.ts';
import { NAME_INDEX } from '../../src/partition/records/index-table.ts';
import { boundAt, boundsOfPrefix } from '../../src/storage/data/indexes/bounds.ts';
import type { LargeCollection } from '../../src/values/collections/large.ts';
import { COUNTS_PREFIX } from '../../src/values/collections/stored-order.ts';
import { elementNameOf, elementRange } from '../../src/storage/data/keys.ts';
import { readPage } from '../../src/storage/data/mvcc-iterator.ts';
import { expectFilled, numbers, openRestored } from './stored-contents.ts';
import { openStored } from './stored-directory.ts';

const FOLDER = new URL('./format-7/', import.meta.url);
const MADE_AT_MS = Number(readFileSync(new URL('made-at-ms', FOLDER), 'latin1'));
const INDEXED = numbers(1_999).map((i) => `{b}indexed${i}`);

async function expectRenamed(redis: Redis): Promise<void> {
  assert.equal(await redis.exists('{b}ranked', '{b}pending', '{b}paged'), 0);
  assert.equal(await redis.zrank('{f}ranked', '1500'), 749);
  assert.deepEqual(await redis.zrange('{f}ranked', '998', '-1'), ['1998', '2000']);
  assert.equal(String(await redis.xpending('{f}pending', 'group')), '100,1-0,100-0,first,90,second,10');
  assert.equal(await redis.get('{f}paged'), `${'\0'.repeat(299_999)}end`);
}

async function expectCoordination(redis: Redis): Promise<void> {
  const acquire = (permits: number) =>
    redis.call('KAHUNA.SEMAPHORE', 'ACQUIRE', 'pool', 'second', 'PX', 1_000, 'LIMIT', 3, 'PERMITS', permits);
  assert.deepEqual([await acquire(2), await acquire(1)], [null, 2]);
  assert.equal(await redis.call('KAHUNA.LOCK', 'ACQUIRE', 'report', 'writer', 'PX', 1_000), null);
  assert.equal(await redis.call('KAHUNA.LOCK', 'ACQUIRE', 'report', 'second', 'PX', 1_000, 'SHARED'), 2);
  assert.equal((await redis.call('KAHUNA.THROTTLE', 'calls', 0, 1, 86_400))[0], 1);
  assert.equal(await redis.call('KAHUNA.SEQ', 'NEXT', 'updated'), 105);
  await redis.call('XADD', 'produced', 'IDMP', 'producer', 'repeated', '*', 'field', 'value');
  assert.equal(await redis.xlen('produced'), 2);
}

describe('what a build of format 7 wrote', () => {
  let stored: Awaited<ReturnType<typeof openStored>>;

  afterEach(async () => {
    await stored?.close();
    stored = undefined;
  });

  it('a data directory has its keys, its indexes, and its renamed values with their counts', async () => {
    stored = await openStored(FOLDER, MADE_AT_MS);
    const { redis, node } = stored;
    assert.deepEqual((await redis.keys('{b}indexed*')).sort(), INDEXED.toSorted());
    const { data, reader } = node.cluster.engine.replicas.get(1);
    for (const [index, bounds] of [
      [NAME_INDEX, boundsOfPrefix(0, '{b}indexed')],
      [EXPIRY_INDEX, { start: boundAt(MADE_AT_MS), end: boundAt(MADE_AT_MS + 86_400_000) }],
    ] as const) {
      const { entries } = data.indexes.read(index, { ...bounds, visitsMax: 100_000 });
      const names = new Set(entries.map(({ key }) => /\{b\}indexed\d+/.exec(Buffer.from(key).toString())?.[0]));
      assert.ok(INDEXED.every((name) => names.has(name)));
    }
    for (const key of ['{f}ranked', '{f}pending']) {
      const { id, storedOrder } = reader.readKey(0, key).value as LargeCollection;
      assert.ok(namesSlot(id), key);
      const { versions } = await readPage(data, { range: elementRange(0, storedOrder.id) });
      assert.ok(
        versions.some((record) => elementNameOf(record.key).startsWith(COUNTS_PREFIX)),
        key,
      );
    }
    await expectRenamed(redis);
    await expectCoordination(redis);
    assert.equal(await redis.call('KAHUNA.ONCE', 'request', 'PX', 86_400_000, 'INCR', 'once'), 1);
    for (const suffix of ['a', 'b']) await expectFilled(redis, suffix);
    assert.deepEqual(await redis.mget('key1a', 'key1b'), [null, '1']);
  });

  it('a backup is restored', async () => {
    stored = await openRestored(FOLDER, MADE_AT_MS, 'backup');
    await expectRenamed(stored.redis);
    await expectCoordination(stored.redis);
    await expectFilled(stored.redis, 'a');
    assert.deepEqual(await stored.redis.mget('key1a', 'key1b'), ['1', null]);
  });

  it('an archive is restored', async () => {
    stored = await openRestored(FOLDER, MADE_AT_MS, 'archive');
    await expectRenamed(stored.redis);
    await expectCoordination(stored.redis);
    for (const suffix of ['a', 'b']) await expectFilled(stored.redis, suffix);
    assert.deepEqual(await stored.redis.mget('key1a', 'key1b'), [null, '1']);
  });
});
