/** Complete nodes in virtual time that are told that they have little memory. */
import assert from 'node:assert/strict';
import { memorySharesOf } from '../../src/config/memory-shares.ts';
import type { SettingValues } from '../../src/config/settings.ts';
import { ErrorReply, OK } from '../../src/resp/reply.ts';
import { unknownProcess } from '../doubles/unknown-process.ts';
import { LEFT, RIGHT, Scene, THREE } from './scene.ts';

const MB = 2 ** 20;
const facts = { ...unknownProcess, totalMemoryBytes: 512 * MB };
const shares = memorySharesOf(facts.totalMemoryBytes);

async function start(values: Partial<SettingValues> = {}): Promise<Scene> {
  const scene = new Scene({ members: THREE, latencyMs: 1, values: { 'log-segment-size': 8 * MB, ...values } });
  const { cluster, nodes } = scene;
  for (const name of THREE) nodes.set(name, await cluster.start(name, {}, {}, { facts }));
  await cluster.ready(...nodes.values());
  await cluster.time.pass(10_000);
  scene.client = await cluster.client('n1');
  return scene;
}

describe('a node with little memory', () => {
  it('limits what a transaction reads to the share of its clients', async () => {
    const scene = await start();
    const keys = Array.from({ length: Math.ceil(shares.clientBytes / (4 * MB)) + 1 }, (_, i) => `key:${i}`);
    for (const key of keys) await scene.ask(`SETRANGE ${key} ${4 * MB - 1} x`);
    await scene.ask('KAHUNA.TX BEGIN');
    const replies = [];
    for (const key of keys) replies.push(await scene.ask(`STRLEN ${key}`));
    assert.equal(replies[0], 4 * MB);
    assert.match(replies.join(), new RegExp(`read ${shares.clientBytes} bytes`));
    await scene.close();
  });

  for (const valueBytes of [50_000, 100_000]) {
    it(`slows pipelines of ${valueBytes}-byte values to the share of its logs, without an error or a lost lease`, async () => {
      const scene = await start();
      const count = Math.ceil((0.8 * shares.recentLogBytes) / valueBytes);
      const loaders = [await scene.cluster.client('n3'), await scene.cluster.client('n3')];
      await scene.ask('KAHUNA.LOCK ACQUIRE lock me PX 3000');
      for (let i = 0; i < count; i++) {
        loaders[0].send('SET', LEFT, 'x'.repeat(valueBytes));
        loaders[1].send('SET', RIGHT, 'x'.repeat(valueBytes));
      }
      const { time } = scene.cluster;
      for (const endMs = time.monotonicMs() + 30_000; loaders.some(({ replies }) => replies.length < count);) {
        await time.pass(250);
        const askedMs = time.monotonicMs();
        assert.equal(typeof (await scene.ask('KAHUNA.LOCK EXTEND lock me PX 3000')), 'number');
        assert.ok(time.monotonicMs() - askedMs < 1_000 && askedMs < endMs);
        const [left, right] = [1, 2].map((group) => scene.replicaAt('n3', group).window);
        const bytes = left.excessWithShedBytes + left.keepBytes + right.excessWithShedBytes + right.keepBytes;
        assert.ok(bytes < shares.keptLogBytes + 1.15 * shares.recentLogBytes, `${bytes} bytes`);
      }
      assert.equal(
        loaders.flatMap(({ replies }) => replies).find((reply) => reply instanceof ErrorReply),
        undefined,
      );
      await scene.close();
    });
  }

  it('evicts keys while a bulk load has filled its log', async () => {
    const scene = await start({ 'maxmemory-policy': 'volatile-random', 'max-data-size': 10 * MB });
    await scene.ask(`SET ${LEFT}cached v EX 1000`);
    const loader = await scene.cluster.client('n1');
    for (let i = 0; i < 1_000; i++) loader.send('SET', LEFT, 'x'.repeat(100_000));
    const { host } = THREE.map((name) => scene.replicaAt(name, 1)).find((one) => one.isServing).leadership.leaderState;
    await scene.cluster.time.pass(4_000);
    assert.ok(host.pressure.isBackedUp);
    await scene.ask('CONFIG SET max-data-size 1');
    await scene.cluster.time.pass(2_000);
    assert.deepEqual([host.pressure.isBackedUp, await scene.ask(`EXISTS ${LEFT}cached`)], [true, 0]);
    await scene.close();
  });

  it('lowers only the sizes that the operator has not chosen', async () => {
    const sizesWith = async (values: Partial<SettingValues>): Promise<number[]> => {
      const scene = await start(values);
      const { live, settings } = scene.nodes.get('n1').server.context;
      const sizes = [settings.values.maxmemory, live.clientBytesMax, scene.replicaAt('n1', 1).window.keepBytes];
      await scene.close();
      return sizes;
    };
    assert.deepEqual(await sizesWith({}), [shares.defaults.maxmemory, shares.clientBytes, shares.keptLogBytes / 2]);
    const chosen = { maxmemory: 100 * MB, 'maxmemory-clients': 200 * MB, 'log-memory-size': 50 * MB };
    assert.deepEqual(await sizesWith(chosen), Object.values(chosen));
  });

  it('refuses a request that it cannot hold at its header, unless clients were given more memory', async () => {
    const scene = await start();
    const repliesToHeader = async (): Promise<string> => {
      const client = await scene.cluster.client('n1');
      client.connection.write(Buffer.from(`*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$${shares.requestBytes}\r\n`));
      await scene.cluster.time.pass(10);
      return JSON.stringify(client.replies);
    };
    assert.match(await repliesToHeader(), /request exceeds the \d+ bytes that this node has memory for/);
    assert.deepEqual(await scene.ask('CONFIG SET maxmemory-clients 100mb'), OK);
    assert.equal(await repliesToHeader(), '[]');
    await scene.close();
  });

  it('refuses short requests for more than it can hold, and still serves parts of a long string', async () => {
    const scene = await start();
    await scene.ask(`SETRANGE short ${MB} x`);
    await scene.ask(`SETRANGE long ${shares.clientBytes} x`);
    for (const words of [
      'GET long',
      'DUMP long',
      'SET long v GET',
      'COPY long other',
      'GETRANGE long 0 -1',
      `MGET${' short'.repeat(shares.clientBytes / MB)}`,
    ])
      assert.match(String(await scene.ask(words)).slice(0, 100), /^ERR the answer would take more than/);
    assert.equal(await scene.ask('BITCOUNT long -2 -1'), 4);
    assert.equal(await scene.ask('BITPOS long 1 -2'), 8 * shares.clientBytes + 1);
    assert.equal(String(await scene.ask('GETRANGE long -1 -1')), 'x');
    assert.deepEqual(await scene.ask('SET long v'), OK);
    await scene.close();
  });

  it('counts a request that has to wait as memory of its client', async () => {
    const scene = await start();
    const { clientMemory } = scene.nodes.get('n1').server.context;
    await scene.ask('CLIENT PAUSE 1000 WRITE');
    scene.client.send('SET', 'k', 'x'.repeat(MB));
    await scene.cluster.time.pass(500);
    assert.ok(clientMemory.heldBytes > MB);
    await scene.cluster.time.pass(2_000);
    assert.ok(clientMemory.heldBytes < MB);
    await scene.close();
  });
});
