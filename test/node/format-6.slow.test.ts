/**
 * What release 0.2.0 stored opens without loss: test/node/format-6/ holds a directory with a merged partition, a backup
 * and an archive that commit c1ec5471 wrote (make.sh there describes them).
 */
import assert from 'node:assert/strict';
import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { readdirSync } from 'node:fs';
import { Command } from 'commander';
import type { Redis } from 'ioredis';
import { addBackupCommands } from '../../src/bin/tools/backup.ts';
import { openDirectory, openStored } from './stored-directory.ts';

const MADE_AT_MS = 1798272238731;
const FOLDER = new URL('./format-6/', import.meta.url);
const BACKUPS = fileURLToPath(new URL('backups', FOLDER));

const numbers = (count: number): string[] => Array.from({ length: count }, (_, i) => String(i + 1));

/** The keys that `fill` in make.sh writes, but for key1. */
async function expectFilled(redis: Redis, suffix: string): Promise<void> {
  const values = numbers(100).slice(1);
  assert.deepEqual(await redis.mget(values.map((i) => `key${i}${suffix}`)), values);
  assert.equal(await redis.get(`long${suffix}`), `${'\0'.repeat(39_999)}end`);
  for (const count of [3, 300]) {
    const name = `${count}${suffix}`;
    const pairs = numbers(count).map((i) => [String(2 * Number(i) - 1), String(2 * Number(i))]);
    assert.deepEqual(await redis.hgetall(`hash${name}`), Object.fromEntries(pairs));
    assert.deepEqual(await redis.lrange(`list${name}`, 0, -1), numbers(count));
    assert.deepEqual(new Set(await redis.smembers(`set${name}`)), new Set(numbers(count).map((i) => `m${i}`)));
    const scored = await redis.zrange(`zset${name}`, '0', '-1', 'WITHSCORES');
    assert.deepEqual(
      scored.flat().map(String),
      pairs.flatMap((pair) => pair.toReversed()),
    );
  }
  assert.deepEqual(await redis.xrange(`stream${suffix}`, '-', '+'), [['1-1', ['field', 'value']]]);
  assert.equal((await redis.xpending(`stream${suffix}`, 'group'))[0], 1);
  assert.equal(await redis.call('KAHUNA.LOCK', 'TOKEN', `lock${suffix}`), 1);
  assert.equal(await redis.call('KAHUNA.SEQ', 'NEXT', `ids${suffix}`), 2);
  assert.equal(await redis.exists('flushed1', 'flushed2', 'flushed3', 'flushed4'), 0);
}

async function openRestored(...options: readonly string[]) {
  const directory = await mkdtemp(join(tmpdir(), 'kahuna-format-'));
  const program = new Command()
    .exitOverride()
    .configureOutput({ writeOut: () => undefined, writeErr: () => undefined });
  addBackupCommands(program, () => ({ server: { host: '127.0.0.1', port: 0 }, signal: new AbortController().signal }));
  await program.parseAsync(['restore', BACKUPS, directory, '--partitions', '2', '--json', ...options], {
    from: 'user',
  });
  return openDirectory(directory, Date.now());
}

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
    stored = await openRestored(
      '--backup',
      readdirSync(BACKUPS).find((name) => /^\d/.test(name)),
    );
    await expectFilled(stored.redis, 'a');
    assert.deepEqual(await stored.redis.mget('key1a', 'key1b'), ['1', null]);
  });

  it('an archive is restored', async () => {
    stored = await openRestored();
    for (const suffix of ['a', 'b']) await expectFilled(stored.redis, suffix);
    assert.deepEqual(await stored.redis.mget('key1a', 'key1b'), [null, '1']);
  });
});
