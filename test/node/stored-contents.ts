/** Restores and checks what `fill` and `fill_and_archive` in stored-directory.sh have written. */
import assert from 'node:assert/strict';
import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { readdirSync } from 'node:fs';
import { Command } from 'commander';
import type { Redis } from 'ioredis';
import { addBackupCommands } from '../../src/bin/tools/backup.ts';
import { openDirectory } from './stored-directory.ts';

export const numbers = (count: number): string[] => Array.from({ length: count }, (_, i) => String(i + 1));

/** The keys that `fill` in stored-directory.sh writes, but for key1. */
export async function expectFilled(redis: Redis, suffix: string): Promise<void> {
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

/** The restore and the node run at the time of the writing, because the stored leases and TTLs end a day later. */
export async function openRestored(folder: URL, madeAtMs: number, source: 'backup' | 'archive', values = {}) {
  const backups = fileURLToPath(new URL('backups', folder));
  const options = source === 'archive' ? [] : ['--backup', readdirSync(backups).find((name) => /^\d/.test(name))];
  const directory = await mkdtemp(join(tmpdir(), 'kahuna-format-'));
  const program = new Command()
    .exitOverride()
    .configureOutput({ writeOut: () => undefined, writeErr: () => undefined });
  addBackupCommands(
    program,
    async () => ({ host: '127.0.0.1', port: 0 }),
    () => new AbortController().signal,
  );
  const { now } = Date;
  const ageMs = now() - madeAtMs;
  Date.now = () => now() - ageMs;
  try {
    const words = ['restore', backups, directory, '--partitions', '2', '--json', ...options];
    await program.parseAsync(words, { from: 'user' });
  } finally {
    Date.now = now;
  }
  return openDirectory(directory, now() - ageMs, values);
}
