/** Keys of all types and encodings, changes to them, and the comparison of two servers by what clients read. */
import assert from 'node:assert/strict';
import type { Redis } from 'ioredis';
import { hashOf } from '../../../test/migrate/redis-contents.ts';

const DATABASES = [3, 0];
/** Kahuna reports times of expiry by a clock that may be set. */
const CLOCK_SLACK_MS = 2000;
const READS: Readonly<Record<string, (client: Redis, key: Buffer) => Promise<unknown>>> = {
  string: (client, key) => (String(key) === 'hll' ? client.pfcount(key) : client.getBuffer(key)),
  list: (client, key) => client.lrange(key, 0, -1),
  set: async (client, key) => (await client.smembers(key)).sort(),
  hash: hashOf,
  zset: (client, key) => client.call('ZRANGE', key, 0, -1, 'WITHSCORES'),
  stream: (client, key) => Promise.all([client.xrange(key, '-', '+'), pendingOf(client, key)]),
};

/** Without their idle times. */
async function pendingOf(client: Redis, key: Buffer): Promise<unknown> {
  const entries = (await client.xpending(key, 'group', '-', '+', 1_000_000)) as unknown[][];
  return entries.map(([id, consumer]) => [id, consumer]);
}

export async function send(client: Redis, lines: readonly string[]): Promise<void> {
  await Promise.all(lines.map((line) => line.split(' ')).map(([name, ...args]) => client.call(name!, args)));
}

export async function fill(redis: Redis, keyCount: number): Promise<void> {
  for (let from = 0; from < keyCount; from += 1000) {
    const numbers = Array.from({ length: Math.min(1000, keyCount - from) }, (_, i) => from + i);
    await send(
      redis,
      numbers.map((n) => `SET key:${n} value-${n}${n % 10 === 0 ? ' EX 86400' : ''}`),
    );
  }
  for (const size of [3, 600]) {
    const words = (word: (i: number) => string): string => Array.from({ length: size }, (_, i) => word(i)).join(' ');
    await send(redis, [
      `RPUSH list:${size} ${words((i) => `a-rather-long-element-${i}`)}`,
      `SADD set:${size} ${words((i) => `m${i}`)}`,
      `SADD numbers:${size} ${words((i) => `${i * 1000}`)}`,
      `HSET hash:${size} ${words((i) => `f${i} ${i}`)}`,
      `ZADD zset:${size} inf top ${words((i) => `${i / 2} m${i}`)}`,
    ]);
  }
  await send(redis, ['XGROUP CREATE stream group $ MKSTREAM', 'XGROUP CREATE empty group $ MKSTREAM', 'SET 12345 -7']);
  await redis.set(Buffer.from([0, 255, 13, 10]), Buffer.alloc(400_000, 200));
  await redis.function('LOAD', "#!lua name=lib\nredis.register_function('seven', function() return 7 end)");
  await change(redis, 0);
}

/** Most of these commands give another result if they are lost, repeated or reordered. */
export async function change(redis: Redis, round: number): Promise<void> {
  await send(redis, [
    ...['INCR counter', `APPEND key:${round} +`, 'INCRBYFLOAT float 0.5', `PFADD hll ${round}`, 'PFCOUNT hll'],
    ...[`SETEX fresh 86400 ${round}`, `RENAME fresh renamed:${round % 7}`, `GETEX renamed:${round % 7} EX 90000`],
    ...['MULTI', 'LMOVE list:600 list:3 LEFT RIGHT', 'LMOVE list:3 list:600 LEFT RIGHT', 'EXEC'],
    ...[`SADD set:600 n${round}`, 'SPOP set:600', 'HINCRBY hash:600 f1 1', 'ZINCRBY zset:3 1 m1', 'PUBLISH news x'],
    ...[`XADD stream MAXLEN ~ 100 LIMIT 500 * n ${round}`, 'XREADGROUP GROUP group reader STREAMS stream >'],
    ...["EVAL redis.call('incr',KEYS[1]) 1 scripted", 'SELECT 3', 'INCR other', 'EXPIRE other 86400 NX', 'SELECT 0'],
  ]);
}

export async function assertEqual(actual: Redis, expected: Redis): Promise<void> {
  const compare = async (key: Buffer): Promise<void> => {
    const read = READS[await expected.type(key)]!;
    const look = (client: Redis) => Promise.all([read(client, key), client.pexpiretime(key)]);
    const [found, wanted] = await Promise.all([look(actual), look(expected)]);
    assert.deepEqual([String(key), found[0]], [String(key), wanted[0]]);
    assert.ok(Math.abs(found[1] - wanted[1]) < CLOCK_SLACK_MS, `${key} expires at ${found[1]}, not ${wanted[1]}`);
  };
  for (const database of DATABASES) {
    await Promise.all([actual.select(database), expected.select(database)]);
    assert.equal(await actual.dbsize(), await expected.dbsize());
    for await (const keys of expected.scanBufferStream({ count: 1000 })) await Promise.all(keys.map(compare));
  }
  assert.equal(await actual.fcall('seven', 0), 7);
}
