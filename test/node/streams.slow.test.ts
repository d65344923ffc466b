/** Streams on complete nodes: readers that wait, keys of several partitions in one request, and streams of any size. */
import assert from 'node:assert/strict';
import type { RunningNode } from '../../src/node/compose.ts';
import { ErrorReply, NullArray, type Reply, Status } from '../../src/resp/reply.ts';
import { SmallCluster, type TestClient } from './small-cluster.ts';

const SOON_MS = 200;

function shown(reply: Reply): unknown {
  if (reply instanceof Status || reply instanceof ErrorReply) return reply.text;
  if (reply instanceof NullArray) return null;
  return Array.isArray(reply) ? reply.map((one: Reply) => shown(one)) : reply;
}

for (const partitions of [1, 8]) {
  describe(`streams with ${partitions} partition${partitions === 1 ? '' : 's'}`, () => {
    let world: SmallCluster;
    let node: RunningNode;
    let client: TestClient;
    let reader: TestClient;
    const run = async (...argv: readonly string[]): Promise<unknown> => shown(await client.call(...argv));

    beforeEach(async () => {
      world = new SmallCluster({ values: { partitions } });
      node = await world.start('n1');
      await world.ready(node);
      client = await world.client('n1');
      reader = await world.client('n1');
    });

    afterEach(() => {
      assert.deepEqual(world.failures, []);
    });

    it('give readers that wait what comes after their request, from any of their keys', async () => {
      await run('XADD', 'a', '5', 'old', '1');
      reader.send('XREAD', 'BLOCK', '0', 'STREAMS', 'a', 'b', '$', '$');
      await world.time.pass(SOON_MS);
      await run('XACK', 'a', 'g', '1');
      await run('XADD', 'a', '6', 'new', '2');
      await world.time.pass(SOON_MS);
      assert.deepEqual(reader.replies.map(shown), [[['a', [['6-0', ['new', '2']]]]]]);
      reader.send('XREAD', 'BLOCK', '0', 'STREAMS', 'a', 'b', '$', '$');
      await world.time.pass(SOON_MS);
      await run('XADD', 'b', '1', 'first', '3');
      await world.time.pass(SOON_MS);
      assert.deepEqual(reader.replies.map(shown)[1], [['b', [['1-0', ['first', '3']]]]]);
    });

    it('give a reader with CLAIM an entry as soon as it is idle or released', async () => {
      for (const key of ['a', 'b']) await run('XGROUP', 'CREATE', key, 'g', '$', 'MKSTREAM');
      await run('XADD', 'b', '1', 'f', 'v');
      await run('XREADGROUP', 'GROUP', 'g', 'first', 'STREAMS', 'b', '>');
      const claim = (minIdleMs: string): void =>
        reader.send('XREADGROUP', 'GROUP', 'g', 'me', 'BLOCK', '0', 'CLAIM', minIdleMs, 'STREAMS', 'a', 'b', '>', '>');
      claim('2000');
      await world.time.pass(1_500);
      assert.equal(reader.replies.length, 0);
      await world.time.pass(700);
      assert.match(String(reader.replies.map(shown)), /^b,1-0,f,v,2[01]\d\d,1$/);
      claim('1000000000000');
      await world.time.pass(SOON_MS);
      assert.equal(reader.replies.length, 1);
      await run('XNACK', 'b', 'g', 'SILENT', 'IDS', '1', '1');
      await world.time.pass(SOON_MS);
      assert.match(String(reader.replies.map(shown)[1]), /^b,1-0,f,v,\d+,1$/);
    });

    it('tell a waiting group reader of every way in which its stream can go', async () => {
      const removals = ['FLUSHDB', 'FLUSHALL', 'SWAPDB 0 1', 'RENAME b c', 'MOVE b 2', 'PEXPIRE b 50', 'SET b v'];
      for (const [i, removal] of removals.entries()) {
        for (const key of ['a', 'b']) await run('XGROUP', 'CREATE', key, 'g', '$', 'MKSTREAM');
        const claim = i % 2 === 0 ? [] : ['CLAIM', '1'];
        reader.send('XREADGROUP', 'GROUP', 'g', 'me', 'BLOCK', '0', ...claim, 'STREAMS', 'a', 'b', '>', '>');
        await world.time.pass(SOON_MS);
        assert.equal(reader.replies.length, i);
        await run(...removal.split(' '));
        await world.time.pass(SOON_MS);
        assert.match(String(reader.replies.map(shown)[i]), removal === 'SET b v' ? /^WRONGTYPE/ : /^NOGROUP/, removal);
      }
    });

    it('keep producers and releases through transactions, copies and dumps of a large stream', async () => {
      const fill = "for i = 1, 300 do redis.call('XADD', KEYS[1], 'IDMP', 'p' .. i % 5, i, '*', 'f', i) end";
      await run('EVAL', fill, '1', 'a');
      await run('XGROUP', 'CREATE', 'a', 'g', '0');
      await run('XREADGROUP', 'GROUP', 'g', 'me', 'STREAMS', 'a', '>');
      const id = String(await run('XADD', 'a', 'IDMP', 'p0', '200', '*', 'f', 'again'));
      await run('MULTI');
      await run('XNACK', 'a', 'g', 'FATAL', 'IDS', '1', id);
      await run('XADD', 'a', 'IDMP', 'p0', '200', '*', 'f', 'again');
      await run('SET', 'b', 'other');
      assert.deepEqual(await run('EXEC'), [1, id, 'OK']);
      await run('COPY', 'a', 'c');
      await run('EVAL', "return redis.call('RESTORE', KEYS[2], 0, redis.call('DUMP', KEYS[1]))", '2', 'a', 'd');
      for (const key of ['a', 'c', 'd']) {
        assert.equal(await run('XADD', key, 'IDMP', 'p0', '200', '*', 'f', 'again'), id);
        const claimed = await run('XREADGROUP', 'GROUP', 'g', 'you', 'CLAIM', '3600000', 'STREAMS', key, '>');
        assert.match(String(claimed), new RegExp(`^${key},${id},f,200,\\d+,922337203685477\\d{4}$`));
      }
    });

    it('refuse BLOCK in scripts, as Redis 7.2 does', async () => {
      const call = (...words: readonly string[]): Promise<unknown> =>
        run('EVAL', 'return redis.pcall(unpack(ARGV))', '1', 'BLOCK', ...words, 'STREAMS', 'BLOCK', '0');
      const refusal = 'command is not allowed with BLOCK option from scripts';
      assert.equal(await call('XREAD', 'BLOCK', '0'), `ERR xread ${refusal}`);
      assert.equal(await call('XREADGROUP', 'GROUP', 'g', 'c', 'BLOCK', 'x'), `ERR xreadgroup ${refusal}`);
      assert.equal(await call('XREAD'), null);
    });

    it('end the wait when its time is over, or when the group is gone', async () => {
      await run('XGROUP', 'CREATE', 'a', 'g', '$', 'MKSTREAM');
      await run('XGROUP', 'CREATE', 'b', 'g', '$', 'MKSTREAM');
      reader.send('XREADGROUP', 'GROUP', 'g', 'me', 'BLOCK', '1000', 'STREAMS', 'a', 'b', '>', '>');
      await world.time.pass(SOON_MS);
      assert.deepEqual(reader.replies, []);
      await world.time.pass(1000);
      assert.deepEqual(reader.replies.map(shown), [null]);
      for (const argv of [
        ['XGROUP', 'DESTROY', 'b', 'g'],
        ['DEL', 'a'],
      ]) {
        const before = reader.replies.length;
        const [, , key = 'a'] = argv;
        const name = argv[0] === 'DEL' ? 'a' : key;
        reader.send('XREADGROUP', 'GROUP', 'g', 'me', 'BLOCK', '0', 'STREAMS', name, '>');
        await world.time.pass(SOON_MS);
        assert.equal(reader.replies.length, before);
        await run(...argv);
        await world.time.pass(SOON_MS);
        assert.match(String(shown(reader.replies[before] ?? null)), /^NOGROUP/);
      }
    });

    it('are changed by transactions, which leave nothing of a command that fails', async () => {
      for (const count of [3, 300]) {
        await run('DEL', 'a', 'b');
        for (let i = 1; i <= count; i++) await run('XADD', 'a', `${i}`, 'n', `${i}`);
        await run('XGROUP', 'CREATE', 'a', 'g', '0');
        await run('MULTI');
        await run('XREADGROUP', 'GROUP', 'g', 'me', 'COUNT', '2', 'STREAMS', 'a', '>');
        await run('XREADGROUP', 'GROUP', 'g', 'me', 'STREAMS', 'a', 'b', '>', '>');
        await run('XADD', 'b', '1', 'x', 'y');
        await run('XREAD', 'BLOCK', '0', 'STREAMS', 'b', '$');
        await run('XREAD', 'BLOCK', '0', 'STREAMS', 'a', '$');
        await run('XACK', 'a', 'g', '1');
        const replies = (await run('EXEC')) as unknown[];
        assert.match(String(replies[1]), /^NOGROUP/);
        assert.deepEqual(replies.slice(2), ['1-0', null, null, 1]);
        assert.deepEqual(await run('XPENDING', 'a', 'g'), [1, '2-0', '2-0', [['me', '1']]]);
        const [[, rest]] = (await run('XREADGROUP', 'GROUP', 'g', 'me', 'STREAMS', 'a', '>')) as [[string, unknown[]]];
        assert.equal(rest.length, count - 2);
        assert.equal(await run('XLEN', 'a'), count);
      }
    });

    it('answer after a restart what they answered before', async () => {
      for (let i = 1; i <= 300; i++) await run('XADD', 'a', `${i}`, 'n', `${i}`);
      await run('XGROUP', 'CREATE', 'a', 'g', '0');
      await run('XREADGROUP', 'GROUP', 'g', 'me', 'COUNT', '5', 'STREAMS', 'a', '>');
      await run('XDEL', 'a', '300');
      const questions = [
        ['XRANGE', 'a', '(100', '200'],
        ['XREVRANGE', 'a', '+', '-', 'COUNT', '3'],
        ['XPENDING', 'a', 'g'],
        ['XINFO', 'GROUPS', 'a'],
        ['XINFO', 'STREAM', 'a'],
      ];
      const before = [];
      for (const question of questions) before.push(await run(...question));
      await world.finished(node.close(0));
      node = await world.start('n1');
      await world.ready(node);
      client = await world.client('n1');
      assert.equal(
        await run('XADD', 'a', '*', 'n', 'x')
          .then(String)
          .then((id) => /-0$/.test(id)),
        true,
      );
      assert.equal(await run('XTRIM', 'a', 'MAXLEN', '299'), 1);
      assert.equal(await run('XACK', 'a', 'g', '5'), 1);
      assert.deepEqual(await run(...(questions[0] ?? [])), before[0]);
      assert.deepEqual(await run('XPENDING', 'a', 'g'), [4, '1-0', '4-0', [['me', '4']]]);
    });
  });
}
