/**
 * Lets the redis-server on the PATH (6.0 or later, or Valkey's) write the files in test/migrate/written-by/VERSION/: `dump.rdb` and `dump.json`
 * with all types in all encodings; after more changes `preamble` and `commands`, its two kinds of append-only files, and `log.json`.
 * The JSON files have what a client read of that Redis.
 */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';

import { contentsOf } from '../../../test/migrate/redis-contents.ts';
import { PROJECT_FOLDER } from '../../harness/kahuna.ts';
import { startRedis } from '../../harness/redis.ts';
import { requireTool } from '../../harness/tools.ts';
import { waitFor } from '../../harness/wait.ts';
import { send } from './keys.ts';
import { FUTURE_MS, NEWER_SERVERS } from './newer-commands.ts';

/** One for each width in which ziplists, listpacks and RDB files store integers. */
const INTEGERS = '0 12 13 -1 127 128 -4096 4096 32768 -8388608 8388608 2147483648 -9223372036854775808'.split(' ');
/** Low limits give the encodings of large values to small ones, so that the files stay small. */
const LIMITS = ['hash-max-ziplist-entries', 'zset-max-ziplist-entries', 'set-max-intset-entries'].map(
  (name) => `CONFIG SET ${name} 20`,
);

const words = (count: number, word: (i: number) => string): string =>
  Array.from({ length: count }, (_, i) => word(i)).join(' ');

const KEYS = [
  ...[...LIMITS, 'CONFIG SET stream-node-max-entries 4', 'CONFIG SET maxmemory-policy allkeys-lfu'],
  ...INTEGERS.map((n) => `SET integer:${n} ${n}`),
  ...['SET empty ', 'SET almost 007', `SET compressed ${'abc'.repeat(100)}`, 'SETBIT bits 1000 1'],
  ...[`SET expiring 1 PXAT ${FUTURE_MS}`, 'PFADD hll a b c', 'GEOADD places 13.36 38.11 palermo 15.08 37.5 catania'],
  `RPUSH list:small ${INTEGERS.join(' ')} ${'x'.repeat(70)} ${'y'.repeat(300)} ${'z'.repeat(5000)} end`,
  ...['CONFIG SET list-max-ziplist-size 4', 'CONFIG SET list-compress-depth 1'],
  `RPUSH list:nodes ${words(30, (i) => `a-long-element-that-compresses-${i}`)}`,
  ...['SADD set:16 1 -2', 'SADD set:32 1 70000', 'SADD set:64 1 -5000000000', 'SADD set:small a 1'],
  `SADD set:table ${words(130, (i) => `m${i}`)}`,
  `HSET hash:small ${INTEGERS.map((n) => `${n} ${n}`).join(' ')} text value`,
  `HSET hash:table ${words(30, (i) => `f${i} ${i}`)}`,
  'ZADD zset:small inf top -inf bottom 0.1 tenth 1e300 huge -5 7',
  `ZADD zset:skiplist inf top -inf bottom ${words(30, (i) => `${i / 3} m${i}`)}`,
  `PEXPIREAT zset:skiplist ${FUTURE_MS}`,
  ...Array.from({ length: 12 }, (_, i) => `XADD stream ${i + 1}-${i} ${i % 3 === 2 ? 'other x more y' : `n ${i}`}`),
  ...['XGROUP CREATE stream group 0', 'XGROUP CREATE stream late $', 'XGROUP CREATECONSUMER stream group idle'],
  ...['XREADGROUP GROUP group reader COUNT 5 STREAMS stream >', 'XACK stream group 2-1', 'XDEL stream 7-6 12-11'],
  ...['XCLAIM stream group thief 0 3-2', 'XGROUP CREATE stream:empty group $ MKSTREAM', 'COPY hash:table copy DB 15'],
];

const CHANGES = [
  ...['INCR counter', 'APPEND almost +', 'INCRBYFLOAT float 0.5', 'HINCRBYFLOAT hash:small float 1.5', 'PFADD hll d'],
  ...[`SET fresh 1 PXAT ${FUTURE_MS}`, 'SET fresh 2 KEEPTTL GET', 'RENAME fresh renamed', 'GETEX expiring PERSIST'],
  ...['MULTI', 'LMOVE list:nodes list:small LEFT RIGHT', 'BRPOPLPUSH list:nodes other 1', 'EXEC', 'GETDEL integer:0'],
  ...['SREM set:16 1', 'SPOP set:16', 'ZINCRBY zset:small 1 tenth', 'BZPOPMAX zset:skiplist 1', 'GETSET empty full'],
  ...['XADD stream MAXLEN ~ 6 20-0 n 20', 'XREADGROUP GROUP late reader STREAMS stream >', 'PUBLISH news x'],
  ...["EVAL redis.call('incr',KEYS[1]) 1 scripted", 'SORT set:32 STORE sorted', 'MOVE bits 3', 'SWAPDB 3 15'],
];

/** For Redis 6.0: the commands that came with 6.2, and what it gets in their place. */
const BEFORE_6_2: readonly (readonly [RegExp, string])[] = [
  [/^SET (\S+) 1 PXAT (\d+)$/, 'SET $1 1;PEXPIREAT $1 $2'],
  [/ KEEPTTL GET$/, ' KEEPTTL'],
  [/^XGROUP CREATECONSUMER .*/, 'PING'],
  [/^COPY .*/, 'SELECT 15;HSET copy f v;SELECT 0'],
  [/^GETEX (\S+) PERSIST$/, 'PERSIST $1'],
  [/^LMOVE (\S+ \S+) .*/, 'RPOPLPUSH $1'],
  [/^GETDEL /, 'DEL '],
];

const binary = requireTool('redis-server');
const [, version = ''] = /v=(\S+)/.exec(execFileSync(binary, ['--version'], { encoding: 'utf8' })) ?? [];
const newer = Object.values(NEWER_SERVERS).find((each) => version.startsWith(each.version));
/** The two runs must end with the same contents, so a stream whose ids Redis chooses begins far in the future. */
const newerCommands = (prefix: string): string[] =>
  (newer?.commands(prefix) ?? []).flatMap((line) =>
    line.startsWith('XCFGSET') ? [line, `XSETID ${line.split(' ')[1]} ${FUTURE_MS}-0`] : [line],
  );
const isRedis6 = version.startsWith('6.');
const known = (lines: readonly string[]): readonly string[] =>
  version.startsWith('6.0.')
    ? lines.flatMap((line) => BEFORE_6_2.reduce((text, [from, to]) => text.replace(from, to), line).split(';'))
    : lines;

for (const kind of ['preamble', 'commands']) {
  const server = await startRedis({ binary, durable: false, args: isRedis6 ? [] : ['--enable-debug-command', 'yes'] });
  const redis = new Redis(server.endpoints[0]!.port, '127.0.0.1', { protocol: 2 });
  const [, directory = ''] = (await redis.config('GET', 'dir')) as string[];
  const target = (name: string): string => join(PROJECT_FOLDER, 'test/migrate/written-by', version, name);
  const writeContents = async (name: string): Promise<void> =>
    writeFileSync(target(name), `${JSON.stringify(await contentsOf(redis), null, 2)}\n`);
  mkdirSync(target(''), { recursive: true });

  await send(redis, known(KEYS));
  await redis.set(Buffer.from([0, 255, 13, 10]), Buffer.from([200, 0]));
  await send(redis, ['CONFIG SET hll-sparse-max-bytes 0', 'PFADD hll:dense a b c']);
  if (!isRedis6) {
    await redis.function('LOAD', "#!lua name=lib\nredis.register_function('seven', function() return 7 end)");
    await send(redis, ['DEBUG QUICKLIST-PACKED-THRESHOLD 100', `RPUSH list:plain a ${'p'.repeat(9000)} b`]);
  }
  await send(redis, newerCommands('early'));
  await redis.save();
  cpSync(join(directory, 'dump.rdb'), target('dump.rdb'));
  await writeContents('dump.json');

  await send(redis, [
    `CONFIG SET aof-use-rdb-preamble ${kind === 'preamble' ? 'yes' : 'no'}`,
    'CONFIG SET appendonly yes',
  ]);
  await waitFor(
    { what: 'the rewrite', timeoutMs: 60_000 },
    async () => !/aof_rewrite_(in_progress|scheduled):1/.test(await redis.info()),
  );
  await send(redis, [...known(CHANGES), ...newerCommands('late'), 'CONFIG SET appendonly no']);
  rmSync(target(kind), { recursive: true, force: true });
  cpSync(join(directory, isRedis6 ? 'appendonly.aof' : 'appendonlydir'), target(kind), { recursive: true });
  await writeContents('log.json');
  redis.disconnect();
  await server.stop();
}
