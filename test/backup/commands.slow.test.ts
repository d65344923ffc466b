/** The commands as an operator gives them, with nodes on the real disk. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { cp, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Command } from 'commander';
import { Redis } from 'ioredis';
import { mustFindChain } from '../../src/backup/catalog.ts';
import { planRestore } from '../../src/backup/coverage.ts';
import { DirectoryTarget } from '../../src/backup/directory-target.ts';
import { writeManifest } from '../../src/backup/manifest.ts';
import { restorePointInTime } from '../../src/backup/restore.ts';
import { msOfTimestamp, timestampFromMs } from '../../src/base/hlc.ts';
import { silentLogger } from '../../src/base/log.ts';
import { addBackupCommands } from '../../src/bin/tools/backup.ts';
import { SPLITS_BY_DEFAULT_FILE } from '../../src/cluster/rebalancing/split-defaults.ts';
import { defaultValues, Settings } from '../../src/config/live.ts';
import { startNode } from '../../src/node/compose.ts';
import { presentTopology } from '../../src/node/membership.ts';
import { createNodePlatform } from '../../src/node/platform/platform-node.ts';
import { storeOpener } from '../../src/node/platform/platform-store.ts';
import { until } from '../client/servers.ts';
import { unknownProcess } from '../doubles/unknown-process.ts';
import { CREDENTIALS, startS3 } from './s3-stand-in.ts';

/** A full and an incremental backup that must stay readable. */
const FORMAT_1 = fileURLToPath(new URL('format-1', import.meta.url));
/** A backup, and segments with each kind of change. */
const ARCHIVE_1 = fileURLToPath(new URL('archive-1', import.meta.url));
const platform = createNodePlatform(silentLogger);
const range = (count: number) => Array.from({ length: count }, (_, i) => i);
const say = (redis: Redis, line: string): Promise<any> => redis.call(...(line.split(' ') as [string]));

async function fill(redis: Redis): Promise<void> {
  for (const count of [3, 2_100]) {
    const pairs = range(count).flatMap((i) => [i, `m\0${i}`]);
    await redis.hset(`hash${count}`, ...pairs);
    await redis.zadd(`zset${count}`, ...pairs);
    await redis.sadd(`set${count}`, ...range(count));
    await redis.lpush(`list${count}`, ...range(count));
    await redis.expire(`list${count}`, 100_000);
  }
  await Promise.all(range(300).map((i) => say(redis, `XADD stream ${i + 1}-1 n ${i}`)));
  await redis.set('long', Buffer.alloc(5_000_001, 'abcdefg'));
  await redis.mset('', '', 'a\0ü', 'binary');
  for (const line of [
    'SETBIT sparse 1000000 1',
    'PFADD visitors a b',
    'XGROUP CREATE stream group 0',
    'XREADGROUP GROUP group reader COUNT 5 STREAMS stream >',
    'XGROUP CREATE empty group 0 MKSTREAM',
    'COPY hash3 elsewhere DB 15',
    'KAHUNA.LOCK ACQUIRE held me PX 10000000',
    'KAHUNA.LOCK ACQUIRE free me PX 10000000',
    'KAHUNA.LOCK RELEASE free me',
    'SET legacy me NX PX 10000000',
    'KAHUNA.SEQ CREATE ids',
    'KAHUNA.SEQ CREATE few MAX 10',
    'KAHUNA.SEQ CREATE down INCREMENT -2',
    'ACL SETUSER backup on >secret %R~* +kahuna.backup +kahuna.hold',
  ])
    await say(redis, line);
  await Promise.all(range(600).map((i) => say(redis, `KAHUNA.SEQ NEXT ids IDEMPOTENCY id${i}`)));
  const code = `#!lua name=lib\nredis.register_function('f', function() return 5 end)\n--${'x'.repeat(600_000)}`;
  await redis.call('FUNCTION', 'LOAD', code);
}

async function contents(redis: Redis): Promise<unknown[]> {
  const readers = {
    string: (key) => redis.getBuffer(key),
    hash: (key) => redis.hgetall(key),
    set: async (key) => (await redis.smembers(key)).sort(),
    zset: (key) => say(redis, `ZRANGE ${key} 0 -1 WITHSCORES`),
    list: (key) => redis.lrange(key, 0, -1),
    stream: (key) =>
      Promise.all(
        [`XRANGE ${key} - +`, `XINFO GROUPS ${key}`, `XPENDING ${key} group`].map((line) => say(redis, line)),
      ),
  };
  const found = [];
  for (const database of [15, 0]) {
    await redis.select(database);
    for (const key of (await redis.keys('*')).sort())
      found.push([
        database,
        key,
        (await redis.ttl(key)) > 0,
        await redis.object('ENCODING', key),
        await readers[await redis.type(key)](key),
      ]);
  }
  for (const name of ['held', 'free', 'legacy']) found.push(await say(redis, `KAHUNA.LOCK TOKEN ${name}`));
  for (const line of ['KAHUNA.SEQ NEXT ids IDEMPOTENCY id7', 'KAHUNA.SEQ GET ids', 'ACL LIST', 'FCALL f 0'])
    found.push(await say(redis, line));
  return found;
}

describe('kahuna-cli backup and restore', () => {
  const closers: (() => unknown)[] = [];
  let root = '';
  let source: Redis;
  let paths = 0;
  let interruption: AbortController;
  const newPath = () => join(root, String(paths++));

  async function serve(dir: string, partitions = 1): Promise<Redis> {
    const log = silentLogger;
    const node = await startNode({
      platform,
      settings: new Settings({
        ...defaultValues(),
        bind: ['127.0.0.1'],
        port: 0,
        dir,
        partitions,
        'command-timeout': 60_000,
      }),
      log,
      version: '0.0.0',
      facts: unknownProcess,
      configPath: '',
      openStore: storeOpener(platform, { 'data-cache-size': 2 ** 23 }, log),
      onShutdown: () => undefined,
    });
    const redis = new Redis({ host: '127.0.0.1', port: node.server.port });
    closers.push(
      () => redis.disconnect(),
      () => node.close(0),
    );
    return redis;
  }

  async function cli(...args: string[]): Promise<any> {
    let out = '';
    const program = new Command()
      .exitOverride()
      .configureOutput({ writeOut: (text) => (out += text), writeErr: () => undefined });
    const server = { host: '127.0.0.1', port: source.options.port, username: 'backup', password: 'secret' };
    addBackupCommands(
      program,
      async () => server,
      () => interruption.signal,
    );
    await program.parseAsync([...args, '--json'], { from: 'user' });
    return JSON.parse(out.trimEnd().split('\n').at(-1)!);
  }

  async function copyOfFormat1() {
    const target = newPath();
    await cp(FORMAT_1, target, { recursive: true });
    const [full = '', later = ''] = (await readdir(target)).sort();
    return { target, full, later };
  }

  before(async () => {
    root = await mkdtemp(join(tmpdir(), 'kahuna-backup-'));
    source = await serve(newPath(), 3);
    await fill(source);
  });
  beforeEach(() => {
    interruption = new AbortController();
  });
  after(async () => {
    for (const close of closers) await close();
    await rm(root, { recursive: true });
  });

  it('bring back everything from a full and an incremental backup, with other partitions', async () => {
    const target = newPath();
    const first = await contents(source);
    const full = await cli('backup', 'create', target);
    for (const line of [
      'DEL set3',
      'HDEL hash2100 7',
      'RPOP list2100',
      'SETRANGE long 99999 x',
      'SET zset3 x',
      'SET new 1',
      'KAHUNA.SEQ NEXT ids',
    ])
      await say(source, line);
    const later = await cli('backup', 'create', target, '--incremental');
    assert.equal(later.base, full.id);
    assert.ok(later.bytes < full.bytes / 10);
    const [one, other] = [newPath(), newPath()];
    await cli('restore', target, one, '--backup', full.id);
    assert.deepEqual(await contents(await serve(one)), first);
    await cli('restore', target, other, '--partitions', '5');
    assert.deepEqual(await contents(await serve(other, 5)), await contents(source));
    await assert.rejects(cli('restore', target, other), /is not empty/);
  });

  it('include the whole millisecond of --at', async () => {
    const [, id] = await say(source, 'KAHUNA.HOLD ACQUIRE test 0 PX 60000');
    const ms = msOfTimestamp(await say(source, 'KAHUNA.SET late 1'));
    await until('the next millisecond', async () => msOfTimestamp(Number(await say(source, 'KAHUNA.TIME'))) > ms);
    const { timestamp } = await cli('backup', 'create', newPath(), '--at', new Date(ms).toISOString());
    assert.equal(timestamp, timestampFromMs(ms + 1) - 1);
    await say(source, `KAHUNA.HOLD RELEASE ${id}`);
  });

  it('leave no history in which a watcher could resume', async () => {
    const [target, directory] = [newPath(), newPath()];
    await cli('backup', 'create', target);
    const revision = await say(source, 'KAHUNA.SET lost 1');
    await cli('restore', target, directory);
    const restored = await serve(directory);
    await say(restored, 'CONFIG SET version-retention 1h');
    await assert.rejects(say(restored, `KAHUNA.WATCH ${revision} KEY lost BLOCK 5000`), /HISTORYGONE/);
  });

  it('restore points in time between two backups from an archive, and write nothing if a segment is damaged', async () => {
    const target = newPath();
    const archive = () => cli('backup', 'archive', target, '--once');
    const began = await archive();
    const change = (...lines: string[]) => Promise.all(lines.map((line) => say(source, line)));
    await change(
      'HSET hash2100 new 1',
      'SETRANGE long 4000000 y',
      'KAHUNA.SEQ NEXT ids IDEMPOTENCY late',
      'LPOP list2100 5',
    );
    const [at, then] = [String(await say(source, 'KAHUNA.BACKUP MOMENT')), await contents(source)];
    await change('DEL hash2100', 'RENAME zset2100 moved', 'XADD stream * n 1', 'ACL SETUSER late');
    await archive();
    await change('SET newest 1');
    const last = await archive();
    for (const [flags, state] of [
      [['--at', at, '--backup', began.backup], then],
      [[], await contents(source)],
    ] as const) {
      const directory = newPath();
      await cli('restore', target, directory, '--partitions', '2', ...flags);
      assert.deepEqual(await contents(await serve(directory, 2)), state);
    }
    const [, listed] = await cli('backup', 'list', target);
    assert.deepEqual(listed.covered, [{ from: began.timestamp, to: last.timestamp }]);
    assert.deepEqual((await cli('backup', 'verify', target)).archives, [began.archive]);

    const directory = newPath();
    const refused = new RegExp(`is not covered. Covered: ${began.time} to ${last.time}`);
    await assert.rejects(cli('restore', target, directory, '--at', '2020-01-01T00:00:00Z'), refused);
    const file = (await readdir(join(target, began.archive))).sort().at(-1)!;
    await writeFile(join(target, began.archive, file), 'x', { flag: 'a' });
    for (const command of [
      ['backup', 'verify', target],
      ['restore', target, directory, '--at', last.time],
    ])
      await assert.rejects(cli(...command), new RegExp(`is damaged: ${file} has a wrong checksum`));
    assert.equal(existsSync(directory), false);
    for (const [, id] of await say(source, 'KAHUNA.HOLD LIST')) await say(source, `KAHUNA.HOLD RELEASE ${id}`);
  });

  it('work with an S3 store, and let tokens and sequences skip values', async () => {
    const s3 = await startS3();
    const environment = process.env;
    const directory = newPath();
    try {
      process.env = { ...CREDENTIALS, AWS_ENDPOINT_URL: s3.endpoint };
      const target = 's3://bucket/nightly';
      const { backup } = await cli('backup', 'archive', target, '--once');
      await say(source, 'KAHUNA.SEQ NEXT ids');
      await say(source, 'SET job ann NX PX 10000000');
      await cli('backup', 'archive', target, '--once');
      await say(source, 'DEL job');
      await cli('restore', target, directory, '--advance', '1000');
      const { id, time } = await cli('backup', 'create', target);
      assert.deepEqual(await cli('backup', 'prune', target, '--before', time), { files: 1 });
      for (const one of [backup, id]) await cli('backup', 'delete', target, one);
      assert.equal(s3.objects.size, 1);
    } finally {
      process.env = environment;
      s3.close();
    }
    const redis = await serve(directory);
    // A deleted record lets a lock continue from such a token.
    await say(source, 'SET later me NX PX 1');
    const jumped = await say(source, 'KAHUNA.LOCK TOKEN later');
    await assert.rejects(say(redis, `KAHUNA.FENCE free ${await say(redis, 'KAHUNA.LOCK TOKEN free')}`), /FENCED/);
    assert.ok((await say(redis, 'KAHUNA.LOCK ACQUIRE free you PX 1000')) > Math.max(1001, jumped));
    assert.ok(
      (await say(redis, 'KAHUNA.LOCK ACQUIRE later you PX 1000')) > jumped,
      'the backup does not know this name',
    );
    const ephemeral = 'KAHUNA.LOCK ACQUIRE brief me PX 1000 EPHEMERAL';
    assert.ok((await say(redis, ephemeral)) > (await say(source, ephemeral)), 'no backup has ephemeral tokens');
    const floor = await say(redis, 'KAHUNA.LOCK TOKEN unknown');
    await say(redis, 'SET unknown me NX PX 900000');
    assert.ok((await say(redis, 'KAHUNA.LOCK TOKEN unknown OWNER me')) > floor);
    assert.equal(await say(redis, 'KAHUNA.LOCK ACQUIRE held you PX 1000'), null);
    await assert.rejects(say(redis, 'KAHUNA.FENCE held 1'), /FENCED/);
    assert.equal(await say(redis, 'GET job'), 'ann');
    assert.equal(await say(redis, 'KAHUNA.LOCK TOKEN job OWNER ann'), null);
    const info = await say(redis, 'KAHUNA.LOCK INFO job');
    assert.deepEqual(
      ['owner', 'token'].map((field) => info[info.indexOf(field) + 1]),
      ['ann', 0],
    );
    await assert.rejects(say(redis, 'KAHUNA.FENCE job OWNER ann'), /FENCED/);
    assert.equal(await say(redis, 'KAHUNA.SEQ NEXT ids'), (await say(source, 'KAHUNA.SEQ NEXT ids')) + 1000);
    assert.equal(await say(redis, 'KAHUNA.SEQ NEXT down'), -2002);
    await assert.rejects(say(redis, 'KAHUNA.SEQ NEXT few'), /SEQEXHAUSTED/);
  });

  it('read format 1', async () => {
    const directory = newPath();
    await cli('restore', FORMAT_1, directory);
    const redis = await serve(directory);
    const lines = [
      'MGET a b',
      'GETRANGE long 39999 -1',
      'LINDEX list 199',
      'HGET hash f',
      'KAHUNA.SEQ NEXT ids',
      'KAHUNA.LOCK TOKEN lock',
      'ACL USERS',
    ];
    assert.deepEqual(await Promise.all(lines.map((line) => say(redis, line))), [
      ['2', null],
      '\0end',
      '200',
      'v',
      2,
      1,
      ['default', 'reader'],
    ]);
  });

  it('do not turn splitting on for the restored application', async () => {
    const directory = newPath();
    await cli('restore', FORMAT_1, directory);
    await serve(directory);
    assert.ok(!existsSync(join(directory, SPLITS_BY_DEFAULT_FILE)));
  });

  it('read format 1 of the archive', async () => {
    const directory = newPath();
    await cli('restore', ARCHIVE_1, directory);
    const redis = await serve(directory);
    await redis.select(3);
    const lines = ['MGET flushed a', 'GETRANGE long 39999 -1', 'LRANGE list 198 -1', 'KAHUNA.SEQ NEXT ids'];
    assert.deepEqual(await Promise.all(lines.map((line) => say(redis, line))), [[null, '2'], '\0end', ['199'], 301]);
  });

  it('name any file that is changed, cut, longer or missing, and restore nothing', async () => {
    const { target, full, later } = await copyOfFormat1();
    const directory = newPath();
    for (const id of [full, later]) {
      for (const file of await readdir(join(target, id))) {
        const path = join(target, id, file);
        const good = await readFile(path);
        // Only the checksums notice these: a digit of the timestamp, and the time in the header of gzip.
        const at = file.endsWith('.json') ? good.indexOf('timestamp') + 20 : 4;
        const flipped = good.map((byte, i) => (i === at ? byte ^ 1 : byte));
        for (const bad of [flipped, good.subarray(0, -5), Buffer.concat([good, good]), null]) {
          await (bad === null ? rm(path) : writeFile(path, bad));
          const named = new RegExp(`${id} is (damaged: ${file}|incomplete|missing)`);
          await assert.rejects(cli('backup', 'verify', target, later), named);
          await assert.rejects(cli('restore', target, directory, '--backup', later), named);
          assert.equal(existsSync(directory), false);
        }
        await writeFile(path, good);
      }
    }
    assert.equal((await cli('backup', 'verify', target)).id, later);
  });

  it('refuse a later format, and intact files that do not add up to the manifest', async () => {
    const { target, later } = await copyOfFormat1();
    const opened = new DirectoryTarget(target);
    await writeManifest(opened, { ...(await mustFindChain(opened, later))[0], chunks: [] }, 1);
    await assert.rejects(cli('backup', 'verify', target), /its entries have a wrong checksum/);
    await writeFile(join(target, later, 'manifest.json'), '{"format":3}');
    await assert.rejects(cli('backup', 'verify', target), /is too new: it has format 3/);
  });

  it('leave a directory on which no node starts if the restore breaks off', async () => {
    const directory = newPath();
    const target = new (class extends DirectoryTarget {
      override read(folder: string, file: string, bytesMax: number) {
        return existsSync(directory) ? Promise.reject(new Error('unplugged')) : super.read(folder, file, bytesMax);
      }
    })(FORMAT_1);
    const options = { directory, nodeId: 'n1', partitions: 1, replicationFactor: 3, advance: 0 };
    await assert.rejects(restorePointInTime(target, await planRestore(target, {}), options), /failed: unplugged/);
    await assert.rejects(
      presentTopology({ ...defaultValues(), dir: directory }, { platform, log: silentLogger }),
      /restore/,
    );
  });

  for (const [name, wordsFor] of Object.entries({
    list: (target: string) => ['backup', 'list', target],
    verify: (target: string) => ['backup', 'verify', target],
    prune: (target: string) => ['backup', 'prune', target, '--before', '1 second ago'],
    restore: (target: string) => ['restore', target, newPath()],
  })) {
    it(`stop at Ctrl-C: ${name}`, async () => {
      const target = newPath();
      await cp(ARCHIVE_1, target, { recursive: true });
      const running = cli(...wordsFor(target));
      interruption.abort();
      await assert.rejects(running, /aborted/);
    });
  }

  it('list incomplete backups, and delete no base and nothing that is no backup', async () => {
    const { target, full, later } = await copyOfFormat1();
    await writeFile(join(target, 'notes'), '');
    await assert.rejects(cli('backup', 'delete', target, full), /is the base of/);
    for (const id of ['notes', '.']) await assert.rejects(cli('backup', 'delete', target, id), /has no backup/);
    await rm(join(target, later, 'manifest.json'));
    assert.deepEqual(
      (await cli('backup', 'list', target)).map(({ state }) => state),
      ['complete', 'incomplete'],
    );
    for (const id of [later, full]) await cli('backup', 'delete', target, id);
    assert.deepEqual(await readdir(target), ['notes']);
    await assert.rejects(cli('restore', target, newPath()), /no complete backup/);
  });

  it('refuse bad options', async () => {
    for (const option of ['--rate=fast', '--at=0', '--at=2024-02-31T00:00:00Z', '--at=2024-02-01T25:00:00'])
      await assert.rejects(cli('backup', 'create', newPath(), option), /is invalid/);
    for (const option of ['--interval=10', '--interval=1ms', '--lease=1s', '--lease=99d'])
      await assert.rejects(cli('backup', 'archive', newPath(), option), /is invalid/);
    for (const option of ['--at=yesterday', '--partitions=0', '--node-id=a b', '--advance=-1'])
      await assert.rejects(cli('restore', FORMAT_1, newPath(), option), /is invalid/);
  });
});
