/** Plain commands and scripts on a whole node with several partitions, as a client sees them. */
import { strict as assert } from 'node:assert';
import { ErrorReply, NULL_ARRAY, type Reply } from '../../src/resp/reply.ts';
import { SmallCluster, type TestClient } from './small-cluster.ts';

const KEYS = ['a', 'b', 'c', 'd', 'e'];

async function start(): Promise<SmallCluster> {
  const world = new SmallCluster({ values: { partitions: 8 } });
  await world.ready(await world.start('n1'));
  return world;
}

async function open(): Promise<TestClient> {
  const client = await (await start()).client('n1');
  await client.call('MSET', ...KEYS.flatMap((key) => [key, 'x']));
  return client;
}

function textOf(reply: Reply): string {
  return reply instanceof ErrorReply ? reply.text : JSON.stringify(reply);
}

describe('a node with several partitions', () => {
  it('answers commands about all keys', async () => {
    const client = await open();
    assert.equal(await client.call('DBSIZE'), KEYS.length);
    assert.deepEqual([...((await client.call('KEYS', '*')) as string[])].sort(), KEYS);
    const random = await client.call('RANDOMKEY');
    assert.ok(typeof random === 'string' && KEYS.includes(random));
    assert.equal(textOf(await client.call('FLUSHALL')), '{"text":"OK"}');
    assert.equal(await client.call('DBSIZE'), 0);
  });

  it('returns a small database, and few locks or sequences, in one page', async () => {
    const client = await open();
    for (const name of KEYS) await client.call('KAHUNA.LOCK', 'ACQUIRE', name, 'owner', 'PX', '60000');
    for (const name of KEYS) await client.call('KAHUNA.SEQ', 'CREATE', name);
    for (const request of ['SCAN 0', 'KAHUNA.SCAN 0 PREFIX ', 'KAHUNA.LOCK LIST 0', 'KAHUNA.SEQ LIST 0']) {
      const [cursor, keys] = (await client.call(...request.split(' '))) as [string, string[]];
      assert.deepEqual([cursor, keys.toSorted()], ['0', KEYS], request);
    }
  });

  it('keeps a page of several partitions in the order of its pipeline', async () => {
    const client = await open();
    client.send('SET', '{a}new', 'x');
    client.send('SCAN', '0');
    for (const key of KEYS) client.send('DEL', key);
    await client.call('PING');
    const page = client.replies.findLast((reply) => Array.isArray(reply)) as [string, string[]];
    assert.deepEqual(page[1].toSorted(), [...KEYS, '{a}new']);
  });

  it('explains where a command without keys would run', async () => {
    const client = await open();
    const where = async (...argv: readonly string[]): Promise<string> =>
      textOf(((await client.call('KAHUNA.EXPLAIN', ...argv)) as Reply[]).slice(13));
    assert.equal(await where('DBSIZE'), '["all","partitions",[]]');
    assert.equal(await where('EVAL', 'return 1', '0'), '["local","partitions",[1]]');
    assert.equal(await where('SCAN', '0'), '["local","partitions",[1]]');
    assert.equal(await where('SCAN', (8_192n << 39n).toString()), '["local","partitions",[5]]');
  });

  it('lets CLIENT UNBLOCK end a wait for locks in several of them', async () => {
    const world = await start();
    const holder = await world.client('n1');
    const waiter = await world.client('n1');
    const id = textOf(await waiter.call('CLIENT', 'ID'));
    await holder.call('KAHUNA.LOCK', 'MACQUIRE', '2', 'a', 'b', 'holder', 'PX', '60000');
    for (const [how, answer] of [
      ['TIMEOUT', textOf(NULL_ARRAY)],
      ['ERROR', 'UNBLOCKED client unblocked via CLIENT UNBLOCK'],
    ] as const) {
      waiter.send('KAHUNA.LOCK', 'MACQUIRE', '2', 'a', 'b', 'waiter', 'PX', '1000', 'WAIT', '30000');
      await world.time.pass(500);
      assert.equal(await holder.call('CLIENT', 'UNBLOCK', id, how), 1);
      await world.time.pass(100);
      assert.equal(textOf(waiter.replies.at(-1) ?? null), answer);
      assert.equal(await holder.call('CLIENT', 'UNBLOCK', id, how), 0);
    }
  });
});
