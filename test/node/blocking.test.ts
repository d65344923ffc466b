/**
 * Clients that wait for elements, on complete nodes: served in the order in which they came, wherever they are
 * connected.
 */
import assert from 'node:assert/strict';
import type { RunningNode } from '../../src/node/compose.ts';
import { ErrorReply, NULL_ARRAY, type Reply } from '../../src/resp/reply.ts';
import { SmallCluster, type TestClient } from './small-cluster.ts';

const NAMES = ['n1', 'n2', 'n3'];
const SOON_MS = 200;

for (const partitions of [1, 8]) {
  describe(`blocking commands with ${partitions} partition${partitions === 1 ? '' : 's'}`, () => {
    let world: SmallCluster;
    let nodes: RunningNode[];
    let clients: TestClient[];
    let other: TestClient;

    beforeEach(async () => {
      world = new SmallCluster({ members: NAMES, values: { partitions } });
      nodes = [];
      for (const name of NAMES) nodes.push(await world.start(name));
      await world.ready(...nodes);
      clients = [];
      for (const name of NAMES) clients.push(await world.client(name));
      other = await world.client('n2');
    });

    afterEach(() => {
      assert.deepEqual(world.failures, []);
    });

    /** Each client sends the request behind the one before. */
    async function wait(...argv: readonly string[]): Promise<void> {
      for (const client of clients) {
        client.send(...argv);
        await world.time.pass(SOON_MS);
      }
    }

    const replies = (): readonly (readonly Reply[])[] => clients.map((client) => client.replies);

    it('are served in order, over all nodes', async () => {
      await wait('BLPOP', 'queue', '0');
      assert.deepEqual(replies(), [[], [], []]);
      assert.equal(await other.call('RPUSH', 'queue', 'a', 'b'), 2);
      await world.time.pass(SOON_MS);
      assert.deepEqual(replies(), [[['queue', 'a']], [['queue', 'b']], []]);
      assert.equal(await other.call('RPUSH', 'queue', 'c', 'd'), 2);
      await world.time.pass(SOON_MS);
      assert.deepEqual(replies()[2], [['queue', 'c']]);
      assert.equal(await other.call('LLEN', 'queue'), 1);
    });

    it('wait for several keys, and take from the first that has something', async () => {
      for (const [i, client] of clients.entries()) client.send('BLPOP', 'a', 'b', `c${i}`, '0');
      await world.time.pass(SOON_MS);
      assert.equal(await other.call('RPUSH', 'c1', 'x'), 1);
      await world.time.pass(SOON_MS);
      assert.deepEqual(replies(), [[], [['c1', 'x']], []]);
      await other.call('RPUSH', 'b', 'y');
      await other.call('RPUSH', 'a', 'z');
      await world.time.pass(SOON_MS);
      const taken = [clients[0], clients[2]].map((client) => String(client?.replies[0])).sort();
      assert.deepEqual(taken, ['a,z', 'b,y']);
      assert.equal(await other.call('EXISTS', 'a', 'b'), 0);
    });

    it('move elements, and take members of sorted sets', async () => {
      const [first, second, third] = clients as [TestClient, TestClient, TestClient];
      first.send('BLMOVE', 'from', 'to', 'LEFT', 'RIGHT', '0');
      second.send('BLPOP', 'to', '0');
      third.send('BZPOPMIN', 'z', 'from', '0');
      await world.time.pass(SOON_MS);
      await other.call('RPUSH', 'from', 'x');
      await other.call('ZADD', 'z', '1', 'm');
      await world.time.pass(2 * SOON_MS);
      assert.deepEqual([first.replies, second.replies], [['x'], [['to', 'x']]]);
      assert.deepEqual(third.replies, [['z', 'm', '1']]);
    });

    it('are not woken by a value of another type', async () => {
      await wait('BLPOP', 'queue', '0');
      await other.call('SET', 'queue', 'text');
      await world.time.pass(SOON_MS);
      await other.call('DEL', 'queue');
      await other.call('LPUSH', 'queue', 'a');
      await world.time.pass(SOON_MS);
      assert.deepEqual(replies(), [[['queue', 'a']], [], []]);
    });

    it('end with their time, with CLIENT UNBLOCK, and with the connection', async () => {
      const [first, second, third] = clients as [TestClient, TestClient, TestClient];
      const id = String(await second.call('CLIENT', 'ID'));
      first.send('BLPOP', 'a', 'b', '0.5');
      second.send('BLPOP', 'a', 'b', '0');
      third.send('BLPOP', 'a', 'b', '0');
      await world.time.pass(300);
      assert.deepEqual(replies(), [[], [], []]);
      third.connection.destroy();
      await world.time.pass(400);
      assert.deepEqual(replies(), [[NULL_ARRAY], [], []]);
      assert.equal(await other.call('CLIENT', 'UNBLOCK', id, 'ERROR'), 1);
      await world.time.pass(SOON_MS);
      assert.ok(second.replies[0] instanceof ErrorReply);
      assert.equal(await other.call('RPUSH', 'b', 'x'), 1);
      await world.time.pass(SOON_MS);
      assert.equal(await other.call('LLEN', 'b'), 1);
    });

    it('see only the end of a transaction, and do not wait in one', async () => {
      await wait('BLPOP', 'queue', '0');
      for (const argv of [
        ['MULTI'],
        ['RPUSH', 'queue', 'a', 'b'],
        ['LPOP', 'queue'],
        ['BLPOP', 'none', '0'],
        ['EXEC'],
      ]) {
        await other.call(...argv);
      }
      await world.time.pass(SOON_MS);
      assert.deepEqual(replies(), [[['queue', 'b']], [], []]);
      assert.equal(
        await other.call('EVAL', "return redis.call('BLPOP', KEYS[1], 0) or 'nothing'", '1', 'none'),
        'nothing',
      );
    });

    it('keep their queue positions, and lose and duplicate nothing, when leaders change', async () => {
      clients.push(await world.client('n2'), await world.client('n3'));
      clients.splice(0, 1);
      await wait('BLPOP', 'queue', '0');
      await world.finished(nodes[0]?.close(5_000) ?? Promise.resolve());
      await world.time.pass(5_000);
      for (const value of ['a', 'b', 'c', 'd', 'e']) await other.call('RPUSH', 'queue', value);
      await world.time.pass(SOON_MS);
      assert.deepEqual(
        replies(),
        ['a', 'b', 'c', 'd'].map((value) => [['queue', value]]),
      );
      assert.equal(await other.call('LLEN', 'queue'), 1);
    });

    it('keep their positions in the queues of all keys when leaders change, beside those that wait for one', async () => {
      clients.push(await world.client('n2'), await world.client('n3'));
      clients.splice(0, 1);
      for (const [i, client] of clients.entries()) {
        client.send('BLPOP', ...(i % 2 === 0 ? ['a', 'b', 'c', 'd'] : ['b']), '0');
        await world.time.pass(SOON_MS);
      }
      await world.finished(nodes[0]?.close(5_000) ?? Promise.resolve());
      await world.time.pass(5_000);
      await other.call('RPUSH', 'b', '1', '2', '3', '4', '5');
      await world.time.pass(SOON_MS);
      assert.deepEqual(
        replies(),
        ['1', '2', '3', '4'].map((value) => [['b', value]]),
      );
      assert.equal(await other.call('LLEN', 'b'), 1);
    });

    it('wait for locks of several keys in their order', async () => {
      const acquire = (owner: string): readonly string[] => [
        'KAHUNA.LOCK',
        'MACQUIRE',
        '3',
        'a',
        'b',
        'c',
        owner,
        'PX',
        '60000',
      ];
      const release = async (owner: string): Promise<void> => {
        for (const resource of ['a', 'b', 'c']) await other.call('KAHUNA.LOCK', 'RELEASE', resource, owner);
        await world.time.pass(SOON_MS);
      };
      await other.call(...acquire('0'));
      for (const [i, client] of clients.entries()) {
        client.send(...acquire(String(i + 1)), 'WAIT', '60000');
        await world.time.pass(SOON_MS);
      }
      for (const [i] of clients.entries()) {
        await release(String(i));
        assert.deepEqual(
          replies(),
          clients.map((_, at) => (at <= i ? [[at + 2, at + 2, at + 2]] : [])),
        );
      }
    });
  });
}
