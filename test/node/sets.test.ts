/** Sets and HyperLogLogs on complete nodes, with the keys of one command in different partitions. */
import assert from 'node:assert/strict';
import type { RunningNode } from '../../src/node/compose.ts';
import { ErrorReply, type Reply, SetReply, Status } from '../../src/resp/reply.ts';
import { SmallCluster, type TestClient } from './small-cluster.ts';

const numbers = (from: number, to: number): string[] => Array.from({ length: to - from }, (_, i) => String(from + i));

function shown(reply: Reply): unknown {
  if (reply instanceof Status || reply instanceof ErrorReply) return reply.text;
  if (reply instanceof SetReply) return shown(reply.items);
  return Array.isArray(reply) ? reply.map((one: Reply) => shown(one)) : reply;
}

describe('sets in several partitions', () => {
  let world: SmallCluster;
  let client: TestClient;
  const run = async (...argv: readonly string[]): Promise<unknown> => shown(await client.call(...argv));

  beforeEach(async () => {
    world = new SmallCluster({ values: { partitions: 8 } });
    const node: RunningNode = await world.start('n1');
    await world.ready(node);
    client = await world.client('n1');
  });

  afterEach(() => {
    assert.deepEqual(world.failures, []);
  });

  it('are combined and exchange members, small and large', async () => {
    for (const count of [10, 600]) {
      await run('DEL', 'a', 'b', 'c');
      await run('SADD', 'a', ...numbers(0, count));
      await run('SADD', 'b', ...numbers(count / 2, count * 2));
      assert.equal(await run('SINTERCARD', '2', 'a', 'b'), count / 2);
      assert.equal(await run('SINTERSTORE', 'c', 'a', 'b'), count / 2);
      assert.deepEqual(((await run('SMEMBERS', 'c')) as string[]).sort(), numbers(count / 2, count).sort());
      assert.equal(await run('SDIFFSTORE', 'c', 'a', 'b'), count / 2);
      assert.equal(await run('SUNIONSTORE', 'c', 'a', 'b', 'c'), count * 2);
      assert.equal(await run('SMOVE', 'a', 'b', '0'), 1);
      assert.deepEqual([await run('SISMEMBER', 'a', '0'), await run('SISMEMBER', 'b', '0')], [0, 1]);
      assert.equal(((await run('SPOP', 'a', '5')) as string[]).length, 5);
      assert.equal(await run('SCARD', 'a'), count - 6);
    }
  });

  it('and HyperLogLogs are as before if a command of a transaction fails, and the others count', async () => {
    await run('SADD', 'a', '1', '2');
    await run('PFADD', 'h', 'x');
    await run('SET', 'text', 'x');
    await run('MULTI');
    await run('SMOVE', 'a', 'text', '1');
    await run('SUNIONSTORE', 'a', 'a', 'text');
    await run('PFMERGE', 'h', 'text');
    await run('SMOVE', 'a', 'b', '2');
    await run('PFMERGE', 'c', 'h');
    const wrongType = 'WRONGTYPE Operation against a key holding the wrong kind of value';
    const noSketch = 'WRONGTYPE Key is not a valid HyperLogLog string value.';
    assert.deepEqual(await run('EXEC'), [wrongType, wrongType, noSketch, 1, 'OK']);
    assert.deepEqual([await run('SMEMBERS', 'a'), await run('SMEMBERS', 'b')], [['1'], ['2']]);
    assert.equal(await run('PFCOUNT', 'c', 'h'), 1);
  });
});
