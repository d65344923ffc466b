/**
 * Hashes of all sizes on complete nodes: in requests that span partitions, in the past, and after restarts.
 */
import assert from 'node:assert/strict';
import type { RunningNode } from '../../src/node/compose.ts';
import { ErrorReply, type Reply, Status } from '../../src/resp/reply.ts';
import { SmallCluster, type TestClient } from './small-cluster.ts';

/** Each key lies in another partition than the next. */
const KEYS = ['a', 'b', 'c'];
const fields = (count: number, value = ''): string[] =>
  Array.from({ length: count }, (_, i) => [`f${i}`, `${value}${i}`]).flat();

function shown(reply: Reply): unknown {
  if (reply instanceof Status || reply instanceof ErrorReply) return reply.text;
  return Array.isArray(reply) ? reply.map((one: Reply) => shown(one)) : reply;
}

for (const partitions of [1, 8]) {
  describe(`hashes with ${partitions} partition${partitions === 1 ? '' : 's'}`, () => {
    let world: SmallCluster;
    let node: RunningNode;
    let client: TestClient;
    const run = async (...argv: readonly string[]): Promise<unknown> => shown(await client.call(...argv));
    const contentOf = async (key: string): Promise<string> => ((await run('HGETALL', key)) as string[]).sort().join();
    const same = (flat: readonly string[]): string => [...flat].sort().join();

    beforeEach(async () => {
      world = new SmallCluster({ values: { partitions, 'version-retention': 3_600_000 } });
      node = await world.start('n1');
      await world.ready(node);
      client = await world.client('n1');
    });

    afterEach(() => {
      assert.deepEqual(world.failures, []);
    });

    it('are changed by one transaction, small and large, and read by it', async () => {
      for (const count of [3, 400]) {
        await run('DEL', ...KEYS);
        await run('HSET', 'a', ...fields(count));
        await run('MULTI');
        await run('HSET', 'a', 'f1', 'x', 'new', 'y');
        await run('HSET', 'b', ...fields(count, 'b'));
        await run('HDEL', 'b', 'f0');
        await run('HINCRBY', 'c', 'n', '5');
        await run('GET', 'a');
        await run('HLEN', 'b');
        const wrongType = 'WRONGTYPE Operation against a key holding the wrong kind of value';
        assert.deepEqual(await run('EXEC'), [1, count, 1, 5, wrongType, count - 1]);
        assert.equal(
          await contentOf('a'),
          same([...fields(count).map((word) => (word === '1' ? 'x' : word)), 'new', 'y']),
        );
        assert.equal(await contentOf('b'), same(fields(count, 'b').slice(2)));
      }
    });

    it('are renamed and copied to any key, with their time to live', async () => {
      for (const count of [3, 400]) {
        await run('DEL', ...KEYS);
        await run('HSET', 'a', ...fields(count));
        await run('EXPIRE', 'a', '100');
        assert.equal(await run('COPY', 'a', 'b'), 1);
        assert.equal(await run('RENAME', 'a', 'c'), 'OK');
        assert.equal(await run('HSET', 'b', 'f0', 'changed'), 0);
        assert.equal(await contentOf('c'), same(fields(count)));
        assert.deepEqual(
          [await run('HGET', 'b', 'f0'), await run('EXISTS', 'a'), await run('TTL', 'b')],
          ['changed', 0, 100],
        );
      }
    });

    it('are used by scripts with keys of any partitions', async () => {
      await run('HSET', 'a', ...fields(200));
      const body =
        "for i, key in ipairs(KEYS) do redis.call('HSET', key, 'sum', i) redis.pcall('HSET', key) end " +
        "redis.call('HDEL', KEYS[1], 'f0') return {redis.call('HLEN', KEYS[1]), redis.call('HGET', KEYS[2], 'sum')}";
      assert.deepEqual(await run('EVAL', body, '3', ...KEYS), [200, '2']);
      assert.equal(await run('HEXISTS', 'a', 'f0'), 0);
    });

    it('fail a transaction that watches them if one field has changed', async () => {
      const other = await world.client('n1');
      await run('HSET', 'a', ...fields(200));
      await run('WATCH', 'a', 'b');
      await other.call('HSET', 'a', 'f1', 'x');
      await run('MULTI');
      await run('HSET', 'b', 'f', '1');
      await run('EXEC');
      assert.equal(await run('EXISTS', 'b'), 0);
    });

    it('are read as they were at a point in time, and are there after a restart', async () => {
      await run('HSET', 'a', ...fields(300));
      const moment = String(await run('KAHUNA.TIME'));
      await run('HSET', 'a', 'f1', 'x');
      await run('DEL', 'a');
      await run('HSET', 'a', ...fields(200, 'second'));
      await run('KAHUNA.ASOF', moment);
      assert.equal(await contentOf('a'), same(fields(300)));
      assert.deepEqual([await run('HGET', 'a', 'f1'), await run('HLEN', 'a')], ['1', 300]);
      assert.match(String(await run('HSET', 'a', 'f1', 'y')), /^ERR this connection reads at a past timestamp/);
      await world.finished(node.close(0));
      node = await world.start('n1');
      await world.ready(node);
      client = await world.client('n1');
      assert.equal(await run('HGET', 'a', 'f199'), 'second199');
      assert.equal(await contentOf('a'), same(fields(200, 'second')));
    });

    it('of any size are used by a request that also has other keys', async () => {
      const long = 'x'.repeat(20_000);
      await run('HSET', 'a', ...Array.from({ length: 60 }, (_, i) => [`f${i}`, long]).flat());
      await run('MULTI');
      await run('SET', 'b', '1');
      await run('HLEN', 'a');
      await run('HSET', 'a', 'f1', 'y');
      await run('HGET', 'a', 'f1');
      assert.deepEqual(await run('EXEC'), ['OK', 60, 0, 'y']);
      assert.deepEqual([await run('HGET', 'a', 'f1'), await run('HGET', 'a', 'f2')], ['y', long]);
      assert.equal(await run('DEL', 'a', 'b', 'c'), 2);
      assert.equal(await run('HLEN', 'a'), 0);
    });
  });
}
