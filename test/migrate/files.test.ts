/** Import and export of files, with one server process. compat/comparisons/migrate does the same with a real Redis, and live. */
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { mock } from 'node:test';
import { fileURLToPath } from 'node:url';
import { Redis } from 'ioredis';
import { type KahunaCluster, startKahuna } from '../../compat/harness/kahuna.ts';
import { removeFolder, temporaryFolder } from '../../compat/harness/process.ts';
import { waitFor } from '../../compat/harness/wait.ts';
import { slotOfKey } from '../../src/base/slots.ts';
import { Connection } from '../../src/migrate/connection.ts';
import { Suspension, suspendedTimeOf } from '../../src/migrate/expiries.ts';
import { Loader } from '../../src/migrate/loader.ts';
import { Progress } from '../../src/migrate/progress.ts';
import { UnsupportedData } from '../../src/migrate/unsupported.ts';
import { SESSION_ARGUMENTS_MAX } from '../../src/server/limits.ts';
import { ARRAY_DUMP, FOREIGN_RDB } from './foreign-types.ts';
import { contentsOf } from './redis-contents.ts';
import { rdbOf } from './redis-stand-in.ts';
import { logOf, runTool, type Trap, withTrap } from './tool.ts';

const RDB = fileURLToPath(new URL('redis-7.2.rdb', import.meta.url));
/** A folder for each version of Redis. compat/comparisons/migrate/record.ts lets that version write it. */
const WRITTEN_BY = fileURLToPath(new URL('written-by', import.meta.url));
const PAST = 1_000_000_000_000;
const FUTURE = 5_000_000_000_000;

describe('importing and exporting files @slow', () => {
  let cluster: KahunaCluster;
  let client: Redis;
  let port = 0;
  let folder = '';

  const tool = (...args: string[]): Promise<string> => runTool(port, args);
  const file = (name: string, content: string | Buffer): string => {
    writeFileSync(join(folder, name), content);
    return join(folder, name);
  };
  /** The server reports times by a clock that may be set. */
  const assertFuture = (atMs: unknown): void => assert.ok(Math.abs(Number(atMs) - FUTURE) < 60_000, String(atMs));

  before(async () => {
    folder = temporaryFolder('migrate');
    cluster = await startKahuna({ nodes: 1, partitions: 2 });
    port = cluster.endpoints[0]!.port;
    client = new Redis(port, '127.0.0.1');
  });

  beforeEach(async () => {
    await client.flushall();
    await client.function('FLUSH');
  });

  after(async () => {
    client.disconnect();
    await cluster.stop();
    removeFolder(folder);
  });

  it('is refused where a scan shows only the keys of one node', async () => {
    const other = await startKahuna({ nodes: 1, args: ['--cluster-clients', 'all'] });
    try {
      const exporting = runTool(other.endpoints[0]!.port, ['export', join(folder, 'part.rdb')]);
      await assert.rejects(exporting, /only the keys of one node/);
    } finally {
      await other.stop();
    }
  });

  it('imports an RDB file, and adds it to present keys only with --merge', async () => {
    await client.mset('mine', 1, 'text', 'old');
    await assert.rejects(tool('import', RDB), /not empty/);
    assert.match(await tool('import', RDB, '--merge'), /Imported 8 keys/);
    assert.deepEqual(await client.mget('mine', 'text'), ['1', 'a'.repeat(40)]);
    assertFuture(await client.pexpiretime('text'));
    assert.equal((await client.xpending('stream', 'group'))[0], 1);
    assert.equal(await client.fcall('seven', 0), 7);
  });

  it('compares Kahuna with an RDB file, and names what differs', async () => {
    const expired = file('expired.rdb', rdbOf(new Map([['old', { value: '1', expiresAtMs: PAST }]])));
    assert.match(await tool('import', expired), /Compared with the file: .*, except for 1 key that had expired\.\n$/);
    const action: Trap['action'] = async () => {
      await client.multi().append('text', '!').del('stream').set('stranger', 1).exec();
      await client.function('FLUSH');
      return 'pass';
    };
    const importing = withTrap(port, { side: 'request', text: 'DUMP', action }, (proxy) =>
      runTool(proxy, ['import', RDB]),
    );
    await assert.rejects(importing, (error: Error) => {
      assert.match(error.message, /found 4 differences/);
      assert.match(error.message, /"text" of database 0 has another value/);
      assert.match(error.message, /"stream" of database 0 is missing/);
      assert.match(error.message, /"stranger" of database 0 is only in Kahuna/);
      assert.match(error.message, /library "\w+" is missing/);
      return true;
    });
  });

  it('says that it cannot compare the result of logged commands', async () => {
    assert.match(await tool('import', file('log', logOf('INCR n'))), /was not compared/);
  });

  it('warns of a file that is only a part of the data', async () => {
    const keys = Array.from({ length: 300 }, (_, i) => `key${i}`);
    const rdbWith = (names: string[]): string =>
      file('part.rdb', rdbOf(new Map(names.map((name) => [name, { value: '1' }]))));
    assert.match(
      await tool('import', rdbWith(keys.filter((key) => slotOfKey(key) < 5461))),
      /one node of a Redis Cluster/,
    );
    assert.doesNotMatch(await tool('import', '--merge', rdbWith(keys)), /Warning/);
    await client.flushall();
    file('a.aof.manifest', 'file a.aof.1.base.rdb seq 1 type b\nfile a.aof.1.incr.aof seq 1 type i\n');
    assert.match(await tool('import', file('a.aof.1.incr.aof', logOf('INCR n'))), /only one of the files/);
  });

  for (const version of readdirSync(WRITTEN_BY)) {
    for (const [name, contents] of [
      ['dump.rdb', 'dump.json'],
      ['preamble', 'log.json'],
      ['commands', 'log.json'],
    ] as const) {
      it(`imports all types and encodings as version ${version} wrote them (${name})`, async () => {
        await tool('import', join(WRITTEN_BY, version, name));
        const expected = JSON.parse(readFileSync(join(WRITTEN_BY, version, contents), 'utf8'));
        const reader = new Redis(port, '127.0.0.1', { protocol: 2 });
        assert.deepEqual(await contentsOf(reader).finally(() => reader.disconnect()), expected);
        if (!version.startsWith('6.')) assert.equal(await client.fcall('seven', 0), 7);
      });
    }
  }

  it('changes nothing if the end of a file is wrong', async () => {
    const many = logOf('INCR n').repeat(3000);
    for (const [content, reason] of [
      [Buffer.concat([readFileSync(RDB).subarray(0, -8), Buffer.from('12345678')]), /checksum is wrong/],
      ['', /is empty/],
      ['hello', /neither/],
      [`${many}junk\r\n`, /at byte \d+: it is damaged/],
      [`${many}*2\r\n$3`, /--allow-truncated/],
      [many + logOf('JSON.SET k . 1'), /--skip-unsupported/],
      [many + logOf('MIGRATE 127.0.0.1 1 n 0 1'), /MIGRATE, which no Redis logs/],
      [many + logOf('CONFIG SET timeout 0'), /CONFIG/],
      [many + logOf('EVAL return 0'), /script/],
      [many + logOf('SELECT 99'), /database 99/],
    ] as const) {
      await assert.rejects(tool('import', file('bad', content)), reason);
      assert.equal(await client.dbsize(), 0);
    }
  });

  it('names all unsupported keys before it writes, and skips them only on request', async () => {
    const path = file('foreign', Buffer.concat([FOREIGN_RDB, Buffer.from(logOf('BF.ADD f 1', 'BF.ADD f 2'))]));
    let printed = '';
    await assert.rejects(
      runTool(port, ['import', path], (text) => (printed += text)),
      /does not support 4 keys.*Nothing was imported/,
    );
    assert.deepEqual(printed.trim().split('\n'), [
      'Unsupported: key "array" of database 0 is an array.',
      'Unsupported: key "vectors" of database 0 is a vector set.',
      'Unsupported: key "json\\x1b" of database 2 has the module type ReJSON-RL.',
      'Unsupported: key "f" of database 2 is changed by the unknown command BF.ADD.',
    ]);
    assert.equal(await client.dbsize(), 0);
    const summary = await tool('import', '--skip-unsupported', file('foreign', FOREIGN_RDB));
    assert.match(summary, /Imported 2 keys. Compared.*\nWarning: Left out 3 unsupported keys.\nWarning: .*ReJSON-RL/);
  });

  it('leaves no earlier value where a skipped key has moved to', async () => {
    const log = Buffer.concat([
      Buffer.from(
        logOf('MSET a 1 b 1 c 1 same 1', 'COPY a a DB 1', 'ARSET x 0 v', 'PEXPIREAT x 5', 'COPY x a DB 1 REPLACE'),
      ),
      Buffer.from(logOf('COPY x b REPLACE', 'RENAMENX x y', 'RENAME y a', 'RENAME same same', 'SET a 2 XX')),
      Buffer.from(`*4\r\n$7\r\nRESTORE\r\n$1\r\nc\r\n$1\r\n0\r\n$${ARRAY_DUMP.length}\r\n`),
      ARRAY_DUMP,
      Buffer.from('\r\n'),
    ]);
    await tool('import', '--skip-unsupported', file('log', log));
    assert.deepEqual(await client.mget('a', 'b', 'c', 'same'), ['2', null, null, '1']);
    assert.doesNotMatch(await client.info('keyspace'), /db1/);
    await client.flushall();
    await assert.rejects(tool('import', file('log', logOf('RENAME x y'))), /no such key/);
  });

  it('replays no change that needs a key which was too large', async () => {
    const kahuna = new Connection('Kahuna', { host: '127.0.0.1', port });
    let printed = '';
    const progress = new Progress((text) => (printed += text), false);
    const unsupported = new UnsupportedData(progress, { isSkipped: true });
    const job = { kahuna, progress, signal: new AbortController().signal };
    const loader = new Loader(job, { expectsChanges: true, suspension: new Suspension(), unsupported });
    const keysAfter = async (...lines: string[]): Promise<string> => {
      await client.flushall();
      await loader.load({ kind: 'unsupported', name: Buffer.from('big'), reason: 'is large', isTooLarge: true });
      const commands = [...lines, 'SELECT 0'].map((line) => line.split(' '));
      await loader.replay(commands.map(([name, ...args]) => ({ name, args: args.map((word) => Buffer.from(word)) })));
      await loader.flush();
      assert.doesNotMatch(await client.info('keyspace'), /db1/);
      const keys = (await client.keys('*')).sort().join(' ');
      await loader.replay([{ name: 'FLUSHALL', args: [] }]);
      await loader.flush();
      return keys;
    };
    await kahuna.open();
    try {
      assert.equal(await keysAfter('RPUSH big x', 'LSET big 9 x', 'APPEND big x', 'RPUSH other big'), 'other');
      assert.equal(await keysAfter(`RPUSH big${' x'.repeat(SESSION_ARGUMENTS_MAX)}`), '');
      for (const line of ['DEL big', 'SET big 1', 'MSET big 1', 'FLUSHDB', 'FLUSHALL'])
        assert.equal(await keysAfter(line, 'APPEND big x'), 'big', line);
      assert.equal(await keysAfter('SET a 1', 'RENAME a big', 'APPEND big x'), 'big');
      assert.equal(await keysAfter('SET a 1', 'RENAME big a', 'RPUSH a x', 'RPUSH big x'), 'big');
      assert.equal(await keysAfter('SADD a x', 'SADD sum y', 'SUNIONSTORE sum a big', 'SADD sum z'), 'a');
      assert.match(printed, /key "sum" of database 0 was written by SUNIONSTORE, which read an unsupported key/);
      for (const line of ['MOVE big 1', 'SWAPDB 0 1'])
        assert.equal(await keysAfter(line, 'RPUSH big x', 'SELECT 1', 'RPUSH big x'), 'big', line);
      assert.equal(await keysAfter('COPY big a DB 1', 'RPUSH big x', 'RPUSH a x', 'SELECT 1', 'RPUSH a x'), 'a');
    } finally {
      kahuna.close();
    }
  });

  it('refuses the data of a later Redis before it writes, and names the way out', async () => {
    const wayOut = /RDB version 15.*aof-use-rdb-preamble no.*Nothing was imported/;
    await assert.rejects(tool('import', file('newer', 'REDIS0015\xff')), wayOut);
    await assert.rejects(tool('import', file('log', logOf('SET a 1', 'RESTORE k 0 x\x0f\x00checksum'))), wayOut);
    assert.equal(await client.dbsize(), 0);
  });

  it('adds an entry whose idempotent id Redis had forgotten', async () => {
    const ids = [`${FUTURE}-1`, `${FUTURE}-2`];
    await tool('import', file('log', logOf(...ids.map((id) => `XADD s IDMP producer i ${id} f v`))));
    assert.equal(await client.xlen('s'), 2);
  });

  it('exports the state of IDMP and XNACK only for a Redis that has them', async () => {
    const path = join(folder, 'streams.rdb');
    const id = await client.call('XADD', 's', 'IDMP', 'producer', 'i', '*', 'f', 'v');
    await assert.rejects(tool('export', path, '--redis', '7.4'), /stream "s" .* needs --redis 8.8/);
    await tool('export', path, '--redis', '8.8');
    await client.flushall();
    await tool('import', path);
    assert.equal(await client.call('XADD', 's', 'IDMP', 'producer', 'i', '*', 'f', 'v'), id);
  });

  it('empties the slots that a node of a cluster has flushed', async () => {
    const [a, b] = [slotOfKey('a'), slotOfKey('b')];
    const flushes = [`TRIMSLOTS RANGES 2 0 0 ${a} ${a}`, `CLUSTER FLUSHSLOT ${b} ASYNC`, 'CLUSTER SYNCSLOTS FINISH'];
    await tool('import', file('log', logOf('MSET a 1 b 1 c 1 {a}2 1', ...flushes, 'INCR {b}2')));
    assert.deepEqual((await client.keys('*')).sort(), ['c', '{b}2']);
  });

  it('leaves out the whole of an unfinished transaction', async () => {
    const printed = await tool('import', '--allow-truncated', file('cut', logOf('INCR n', 'MULTI', 'INCR n')));
    assert.match(printed, /Warning: .*leaving out/);
    assert.equal(await client.get('n'), '1');
  });

  it('follows a manifest, but not out of its directory or over a gap', async () => {
    const directory = join(folder, 'dir');
    mkdirSync(directory);
    file('dir/a b', logOf('RPUSH l 1', 'SELECT 1'));
    file('dir/c', `#TS:1\r\n${logOf('RPUSH l 2')}`);
    file('dir/m.manifest', 'file c seq 1 type i\nfile gone seq 1 type h\nfile "a b" seq 2 type b\n');
    await tool('import', directory);
    assert.deepEqual(await client.lrange('l', 0, -1), ['1', '2']);
    file('dir/a b', '*2\r\n');
    await assert.rejects(tool('import', directory, '--allow-truncated'), /ends within/);
    file('dir/m.manifest', 'file ../c seq 1 type i\n');
    await assert.rejects(tool('import', directory), /damaged in line 1/);
  });

  it('lets nothing expire before the last change is replayed', async () => {
    const log = logOf(
      ...[`SET kept 5 PXAT ${PAST}`, 'INCR kept', 'PERSIST kept'],
      ...['SET gone 5', `PEXPIREAT gone ${PAST}`, 'INCR gone'],
      ...[`SET a 1 PXAT ${PAST}`, `PEXPIREAT a ${FUTURE}`, 'RENAME a b'],
      ...['HSET h f 1 g 2', `HPEXPIREAT h ${PAST} FIELDS 2 f g`, `HPEXPIREAT h ${FUTURE} FIELDS 1 f`],
    );
    await tool('import', file('log', log));
    assert.deepEqual(await client.mget('kept', 'gone', 'b'), ['6', null, '1']);
    assertFuture(await client.pexpiretime('b'));
    assert.deepEqual(await client.hkeys('h'), ['f']);
    assertFuture(await client.call('HPEXPIRETIME', 'h', 'FIELDS', 1, 'f'));
  });

  it('stops at a lost connection rather than apply a change twice', async () => {
    const path = file('log', logOf('INCR n', `SET t 1 PXAT ${FUTURE}`, 'SET u mark', 'INCR n'));
    const action = async (): Promise<'cut'> => {
      await waitFor(
        { what: 'the first changes', timeoutMs: 60_000 },
        async () => (await client.exists('n', 't')) === 2,
      );
      return 'cut';
    };
    await assert.rejects(
      withTrap(port, { side: 'request', text: 'mark', action }, (proxy) => runTool(proxy, ['import', path])),
      /incomplete/,
    );
    assert.equal(await client.get('n'), '1');
    await tool('import', '--resume-expiries');
    assertFuture(await client.pexpiretime('t'));
  });

  it('goes on with an RDB file after a lost connection', async () => {
    await withTrap(port, { side: 'request', text: 'stream', action: async () => 'cut' }, (proxy) =>
      runTool(proxy, ['import', RDB]),
    );
    assert.equal(await client.dbsize(), 7);
  });

  it('goes on with the search for other keys after a lost connection', async () => {
    const trap: Trap = { side: 'request', text: 'SCAN', action: async () => 'cut' };
    await withTrap(port, trap, (proxy) => runTool(proxy, ['import', RDB]));
  });

  it('resumes expiries despite two lost connections, however long it works between them', async () => {
    await client.set('early', 1, 'PXAT', suspendedTimeOf(FUTURE));
    await client.set('late', 1, 'PXAT', suspendedTimeOf(FUTURE));
    await client.move('late', 1);
    const now = performance.now.bind(performance);
    const cutAnHourLater = async (): Promise<'cut'> => {
      mock.method(performance, 'now', () => now() + 3_600_000);
      return 'cut';
    };
    await withTrap(port, { side: 'request', text: 'early', action: async () => 'cut' }, (inner) =>
      withTrap(inner, { side: 'request', text: 'late', action: cutAnHourLater }, (outer) =>
        runTool(outer, ['import', '--resume-expiries']),
      ),
    ).finally(() => mock.reset());
    assertFuture(await client.pexpiretime('early'));
    await client.swapdb(0, 1);
    assertFuture(await client.pexpiretime('late'));
  });

  it('exports the times of the wall clock, although those of the partitions are an hour behind', async () => {
    const path = join(folder, 'lagging.rdb');
    await client.set('key', 1, 'PXAT', FUTURE - 3_600_000);
    await client.call('HSETEX', 'hash', 'PXAT', FUTURE - 3_600_000, 'FIELDS', 1, 'field', 1);
    const { call } = Connection.prototype;
    const later = mock.method(Connection.prototype, 'call', async function (...words) {
      const reply = await call.apply(this, words);
      return words[0] === 'TIME' ? [Number(reply[0]) + 3_600, reply[1]] : reply;
    });
    await tool('export', path, '--redis', '7.4').finally(() => later.mock.restore());
    await client.flushall();
    await tool('import', path);
    assertFuture(await client.pexpiretime('key'));
    assertFuture(await client.call('HPEXPIRETIME', 'hash', 'FIELDS', 1, 'field'));
  });

  it('dumps a list element outside a listpack if the versions of Redis disagree on its entry', async () => {
    const elements = ['first', 'x'.repeat(16_378), 'last'];
    await client.rpush('list', ...elements);
    const dump = await client.dumpBuffer('list');
    assert.equal(dump.includes(Buffer.from('7800ffff', 'hex')), false);
    await client.restore('copy', 0, dump);
    assert.deepEqual(await client.lrange('copy', 0, -1), elements);
  });

  it('exports one point in time, whatever is written meanwhile, and releases its hold', async () => {
    const path = join(folder, 'moment.rdb');
    const members = Array.from({ length: 1000 }, (_, i) => `m${i}`);
    await client.mset('a', 1, 'b', 1);
    await client.sadd('large', members);
    const action: Trap['action'] = async () => {
      await client.multi().incr('a').del('b').set('c', 1).spop('large', 10).exec();
      return 'pass';
    };
    await withTrap(port, { side: 'request', text: 'SCAN', action }, (proxy) => runTool(proxy, ['export', path]));
    assert.deepEqual(await client.call('KAHUNA.HOLD', 'LIST'), []);
    await assert.rejects(tool('export', path), /--force/);
    await client.flushall();
    await tool('import', path);
    assert.deepEqual(await client.mget('a', 'b', 'c'), ['1', '1', null]);
    assert.equal(await client.scard('large'), 1000);
  });

  for (const text of ['ACQUIRE', 'KAHUNA.TIME', 'KAHUNA.ASOF', 'SCAN', 'PEXPIRETIME']) {
    it(`goes on with an export after a connection that was lost at ${text}`, async () => {
      const path = join(folder, `lost-at-${text}.rdb`);
      await client.set('a', 1);
      await client.move('a', 3);
      const action: Trap['action'] = async () => {
        if (text === 'SCAN' || text === 'PEXPIRETIME') await client.multi().select(3).incr('a').select(0).exec();
        return 'cut';
      };
      await withTrap(port, { side: 'request', text, action }, (proxy) => runTool(proxy, ['export', path]));
      await client.flushall();
      await tool('import', path);
      await client.swapdb(0, 3);
      assert.equal(await client.get('a'), '1');
    });
  }

  for (const text of ['KAHUNA.TIME', 'SCAN'])
    it(`exports nothing if a connection after ${text} finds another, empty cluster`, async () => {
      await client.set('a', 1);
      const action: Trap['action'] = async () => {
        await client.flushall();
        for (const [, id] of (await client.call('KAHUNA.HOLD', 'LIST')) as number[][])
          await client.call('KAHUNA.HOLD', 'RELEASE', id);
        return 'cut';
      };
      const exporting = (proxy: number): Promise<string> => runTool(proxy, ['export', join(folder, 'other.rdb')]);
      await assert.rejects(
        withTrap(port, { side: 'request', text, action }, exporting),
        /hold of this export has expired/,
      );
    });

  it('exports databases that get their first key just before its point in time', async () => {
    await client.mset('a', 1, 'b', 1);
    const action: Trap['action'] = async () => {
      await client.move('a', 5);
      await client.swapdb(0, 6);
      return 'pass';
    };
    const exporting = (proxy: number): Promise<string> => runTool(proxy, ['export', join(folder, 'late.rdb')]);
    assert.match(await withTrap(port, { side: 'request', text: 'KAHUNA.TIME', action }, exporting), /Exported 2 keys/);
  });

  it('exports fields that expire only for a Redis that has them, and leaves no half file', async () => {
    const path = join(folder, 'fields.rdb');
    await client.hset('h', 'f', 1, 'g', 2);
    await client.call('HPEXPIREAT', 'h', FUTURE, 'FIELDS', 1, 'f');
    await assert.rejects(tool('export', path), /--redis 7.4/);
    assert.ok(!readdirSync(folder).some((name) => name.startsWith('fields')));
    await tool('export', path, '--redis', '7.4');
    await client.flushall();
    await tool('import', file('mixed', Buffer.concat([readFileSync(path), Buffer.from(logOf('INCR n'))])));
    const [f, g] = (await client.call('HPEXPIRETIME', 'h', 'FIELDS', 2, 'f', 'g')) as number[];
    assertFuture(f);
    assert.equal(g, -1);
  });
});
