/** Rules of Redis that involve a connection and the data together, on a complete node. */
import assert from 'node:assert/strict';
import { atOnce } from '../../src/base/in-steps.ts';
import { type ErrorReply, NULL_ARRAY, OK, type Reply } from '../../src/resp/reply.ts';
import { SLOWLOG_RECORDS_PER_SECOND_MAX } from '../../src/server/limits.ts';
import { FORMS, VERSION_MAX } from '../../src/values/rdb/format.ts';
import { DumpWriter } from '../../src/values/rdb/writer.ts';
import { plain } from '../server/harness.ts';
import { Scene } from './scene.ts';

const numbered = (count: number, word: (i: number) => string): string =>
  Array.from({ length: count }, (_, i) => word(i)).join(' ');

describe('a node, like Redis,', () => {
  let scene: Scene;
  const ask = (words: string): Promise<Reply> => scene.ask(words);
  const info = async (section: string): Promise<string> => String(plain(await ask(`INFO ${section}`)));

  beforeEach(async () => {
    scene = await Scene.start();
  });
  afterEach(() => scene.close());

  it('ends a wait whose timeout is too small for a double', async () => {
    for (const timeout of ['5e-324', '1e-310', '1e-4000'])
      assert.deepEqual(await ask(`BLPOP k ${timeout}`), NULL_ARRAY);
  });

  it('answers an unblocked BLMOVE as one that has timed out', async () => {
    const waiter = await scene.cluster.client('n1');
    const id = await waiter.call('CLIENT', 'ID');
    waiter.send('BLMOVE', '{k}a', '{k}b', 'LEFT', 'LEFT', '0');
    await scene.cluster.time.pass(100);
    assert.equal(await ask(`CLIENT UNBLOCK ${id}`), 1);
    await scene.cluster.time.pass(100);
    assert.deepEqual(waiter.take(), [NULL_ARRAY]);
  });

  it('ends a wait with a null reply although its key has got another type', async () => {
    const waiter = await scene.cluster.client('n1');
    const id = await waiter.call('CLIENT', 'ID');
    for (const words of ['BLPOP k 1', 'BZPOPMIN k 1', 'XREAD BLOCK 1000 STREAMS k $', 'BLPOP k 0']) {
      waiter.send(...words.split(' '));
      await scene.cluster.time.pass(100);
      await ask('SET k text');
      await scene.cluster.time.pass(2_000);
      await ask(`CLIENT UNBLOCK ${id}`);
      await ask('DEL k');
      assert.deepEqual(waiter.take(), [NULL_ARRAY], words);
    }
  });

  it('lets a script call MEMORY USAGE', async () => {
    await ask('SET k v');
    assert.equal(await ask("EVAL return(redis.call('memory','usage','k')) 0"), await ask('MEMORY USAGE k'));
    assert.match(String(await ask("EVAL redis.call('memory','stats') 0")), /not allowed from script/);
  });

  it('does not check a shard channel as a key', async () => {
    await ask('ACL SETUSER nobody on nopass +@all');
    assert.deepEqual(await ask('ACL DRYRUN nobody SUNSUBSCRIBE channel'), OK);
    assert.match(String(await ask('ACL DRYRUN nobody SSUBSCRIBE channel')), /'channel' channel/);
  });

  it('scans a collection in one call exactly if its encoding is compact', async () => {
    const long = (i: number): string => String(i).padStart(60, 'x');
    await ask(`SADD intset ${numbered(512, String)}`);
    await ask(`SADD set ${numbered(128, long)}`);
    await ask(`HSET hash ${numbered(512, (i) => `${long(i)} ${long(i)}`)}`);
    await ask(`ZADD zset ${numbered(128, (i) => `${i} ${long(i)}`)}`);
    for (const [scan, length] of [
      ['SSCAN intset', 512],
      ['SSCAN set', 128],
      ['HSCAN hash', 1_024],
      ['ZSCAN zset', 256],
    ] as const) {
      const [cursor, found] = (await ask(`${scan} 0 COUNT 1`)) as [string, Reply[]];
      assert.deepEqual([cursor, found.length], ['0', length], scan);
    }
    await ask('HSET hash one more');
    assert.notEqual((await ask('HSCAN hash 0 COUNT 1'))[0], '0');
  });

  it('orders a set for a script that sorts it by a constant', async () => {
    await ask('SADD s c a d b');
    await ask('RPUSH l c a d b');
    const sort = (words: string): Promise<Reply> => ask(`EVAL return(redis.call(unpack(ARGV))) 0 ${words}`);
    assert.deepEqual(await sort('SORT s BY nosort'), ['a', 'b', 'c', 'd']);
    assert.deepEqual(await sort('SORT_RO s BY nosort DESC LIMIT 0 2'), ['d', 'c']);
    assert.deepEqual(await sort('SORT l BY nosort'), ['c', 'a', 'd', 'b']);
  });

  it('treats PFCOUNT as a write during a pause and in read-only scripts', async () => {
    const [alone, queued] = [await scene.cluster.client('n1'), await scene.cluster.client('n1')];
    for (const words of ['MULTI', 'PFCOUNT k']) await scene.ask(words, queued);
    await ask('CLIENT PAUSE 100000 WRITE');
    alone.send('PFCOUNT', 'k');
    queued.send('EXEC');
    await scene.cluster.time.pass(1_000);
    assert.deepEqual([alone.take(), queued.take()], [[], []]);
    assert.match(String(await ask("EVAL_RO redis.call('pfcount','k') 0")), /Write commands are not allowed/);
    await ask('CLIENT UNPAUSE');
    await scene.cluster.time.pass(100);
    assert.deepEqual([alone.take(), queued.take()], [[0], [[0]]]);
  });

  it('logs a command that was blocked, without the time of its wait', async () => {
    const logged = async (): Promise<unknown[]> =>
      ((await ask('SLOWLOG GET -1')) as Reply[]).filter((one) => one[3][0] === 'BLPOP').map((one) => one[2]);
    await ask('BLPOP k 1');
    assert.deepEqual(await logged(), []);
    await ask('CONFIG SET slowlog-log-slower-than 0');
    await ask('BLPOP k 1');
    assert.deepEqual(await logged(), [0]);
  });

  it('logs a blocked command after the whole transaction that woke it', async () => {
    const waiter = await scene.cluster.client('n1');
    await ask('CONFIG SET slowlog-log-slower-than 0');
    waiter.send('BLPOP', 'k', '0');
    await scene.cluster.time.pass(100);
    for (const words of ['MULTI', 'LPUSH k x', 'PING', 'PING', 'SLOWLOG RESET', 'EXEC']) await ask(words);
    assert.deepEqual((await ask('SLOWLOG GET 1'))[0][3], ['BLPOP', 'k', '0']);
  });

  it('refuses a dump of a later Redis, and says how to copy its content', async () => {
    const dump = Buffer.from(atOnce(new DumpWriter(FORMS.string, 0, VERSION_MAX + 1).finish())).toString('latin1');
    const refusalOf = async (...argv: readonly string[]): Promise<string> =>
      ((await scene.client.call(...argv)) as ErrorReply).text;
    assert.match(await refusalOf('RESTORE', 'k', '0', dump), /^ERR DUMP payload version .* RDB version 15 .*HGETALL/);
    assert.match(await refusalOf('FUNCTION', 'RESTORE', dump), /^ERR DUMP payload version .*FUNCTION LOAD$/);
    assert.equal(await refusalOf('RESTORE', 'k', '0', `x${dump}`), 'ERR DUMP payload version or checksum are wrong');
  });

  it('logs commands after SLOWLOG RESET, however many it has logged in that second', async () => {
    await ask('CONFIG SET slowlog-log-slower-than 0');
    for (let i = 0; i < SLOWLOG_RECORDS_PER_SECOND_MAX; i++) await ask('PING');
    await ask('SLOWLOG RESET');
    assert.equal(await ask('SLOWLOG LEN'), 1);
  });

  it('counts the keys that clients wait for', async () => {
    await ask('XGROUP CREATE s g $ MKSTREAM');
    for (const words of ['BLPOP a b 0', 'BLMOVE a c LEFT LEFT 100', 'XREADGROUP GROUP g c BLOCK 0 STREAMS s >']) {
      (await scene.cluster.client('n1')).send(...words.split(' '));
    }
    await scene.cluster.time.pass(100);
    assert.match(
      await info('clients'),
      /timeout_table:1\r[^]*total_blocking_keys:3\r\ntotal_blocking_keys_on_nokey:1\r/,
    );
    await ask('RPUSH a 1 2');
    await scene.cluster.time.pass(100);
    assert.match(await info('clients'), /timeout_table:0\r[^]*total_blocking_keys:1\r/);
  });

  it('counts hashes with expiring fields, and the fields that have expired', async () => {
    for (const words of ['HSET part a 1 b 1 c 1', 'HSET whole a 1 b 1', 'HSET plain a 1', 'SET text 1 EX 100'])
      await ask(words);
    await ask(`HSET large ${numbered(1_000, (i) => `${i} 1`)}`);
    await ask(`HPEXPIRE large 500 FIELDS 250 ${numbered(250, String)}`);
    for (const key of ['part', 'whole']) await ask(`HPEXPIRE ${key} 500 FIELDS 2 a b`);
    assert.match(await info('keyspace'), /keys=5,expires=1,avg_ttl=\d+,subexpiry=3\r/);
    await scene.cluster.time.pass(2_000);
    assert.match(await info('keyspace'), /keys=4,.*subexpiry=0\r/);
    assert.match(await info('stats'), /expired_subkeys:254\r/);
    await ask('CONFIG RESETSTAT');
    assert.match(await info('stats'), /expired_subkeys:0\r/);
  });
});
