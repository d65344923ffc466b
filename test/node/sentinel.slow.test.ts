/** Sentinel discovery while nodes fail, leave and freeze. Complete nodes in one virtual time. */
import assert from 'node:assert/strict';
import type { SettingValues } from '../../src/config/settings.ts';
import { NULL_ARRAY, type PushReply } from '../../src/resp/reply.ts';
import { Scene, THREE } from './scene.ts';
import type { TestClient } from './small-cluster.ts';

const ASK = 'SENTINEL GET-MASTER-ADDR-BY-NAME mymaster';

describe('the sentinels of a cluster', () => {
  let scene: Scene;
  /** How far the clock of n1 has jumped, in ms. A frozen process sees such a jump. */
  let jumpedMs: number;

  /** n1 leads the first partition. */
  async function begin(values: Partial<SettingValues> = {}, members = THREE): Promise<void> {
    scene = new Scene({ members, latencyMs: 2, values: { partitions: 1, ...values } });
    const { cluster, nodes } = scene;
    const { time } = cluster;
    jumpedMs = 0;
    const clock = { monotonicMs: () => time.monotonicMs() + jumpedMs, wallMs: () => time.wallMs() + jumpedMs };
    for (const name of members) nodes.set(name, await cluster.start(name, name === 'n1' ? { clock } : {}));
    await cluster.ready(...nodes.values());
    await scene.lead('n1', 1);
    await time.pass(50);
    scene.client = await cluster.client('n1');
  }

  afterEach(() => scene.close());

  const askAt = async (name: string, words: string) => scene.ask(words, await scene.cluster.client(name));
  const until = (condition: () => boolean, withinMs?: number) => scene.cluster.time.until(condition, withinMs);

  /** The one node that all of these name. */
  async function agreed(...names: readonly string[]): Promise<string> {
    const named = new Set<string>();
    for (const name of names) named.add(String(await askAt(name, ASK)));
    assert.equal(named.size, 1, [...named].join(' and '));
    return [...named][0].replace(',6379', '');
  }

  async function subscriber(name: string, words = 'SUBSCRIBE +switch-master'): Promise<TestClient> {
    const client = await scene.cluster.client(name);
    await scene.ask(words, client);
    return client;
  }

  const heard = ({ replies }: TestClient): string[] =>
    replies.map((reply) => (Array.isArray(reply) ? reply : (reply as PushReply).items).slice(-2).join(' '));

  it('name the leader of the first partition, and follow it without closing connections', async () => {
    await begin({ partitions: 3 });
    assert.equal(await agreed(...THREE), 'n1');
    const listeners = [await subscriber('n1'), await subscriber('n3')];
    await scene.lead('n2', 1);
    await until(() => listeners.every(({ replies }) => replies.length > 0));
    assert.equal(await agreed(...THREE), 'n2');
    for (const listener of listeners) assert.deepEqual(heard(listener), ['+switch-master mymaster n1 6379 n2 6379']);
    assert.equal(await scene.ask('INCR n'), 1);
  });

  it('name the next leader to a client that asks right after the master has died', async () => {
    await begin();
    await agreed('n2');
    const listener = await subscriber('n3', 'PSUBSCRIBE *');
    await scene.cluster.time.pass(10);
    scene.isolate('n1');
    for (const other of ['n2', 'n3']) scene.cluster.network.reset('n1', other);
    const next = await agreed('n2', 'n3');
    assert.deepEqual([next], scene.leadersOf(1).slice(-1));
    assert.notEqual(next, 'n1');
    const other = next === 'n2' ? 'n3' : 'n2';
    assert.deepEqual(heard(listener), [
      '+sdown master mymaster n1 6379',
      `+switch-master mymaster n1 6379 ${next} 6379`,
      `+slave slave n1:6379 n1 6379 @ mymaster ${next} 6379`,
      `+slave slave ${other}:6379 ${other} 6379 @ mymaster ${next} 6379`,
    ]);
    await scene.heal();
    await until(() => heard(listener).at(-1).startsWith('-sdown slave n1:6379'));
  });

  it('leave a silent master within 3 s, which then names nobody and disconnects its clients', async () => {
    await begin();
    const listener = await subscriber('n2');
    await agreed('n2');
    await scene.cluster.time.pass(10);
    scene.isolate('n1');
    await until(() => listener.replies.length > 0, 3_000);
    await scene.cluster.time.pass(10);
    assert.notEqual(await agreed('n2', 'n3'), 'n1');
    await until(() => scene.client.isClosed);
    assert.deepEqual(await askAt('n1', ASK), NULL_ARRAY);
    assert.match(String(await askAt('n1', 'SENTINEL MASTER mymaster')), /^NOQUORUM/);
    assert.match(String(await askAt('n1', 'SENTINEL MASTERS')), /flags,s_down,master/);
    assert.deepEqual(await askAt('n1', 'SENTINEL REPLICAS mymaster'), []);
  });

  it('disturb no client while nobody uses Sentinel', async () => {
    await begin();
    const [everything, exact] = [await subscriber('n2', 'PSUBSCRIBE *'), await subscriber('n2')];
    scene.isolate('n1');
    await scene.cluster.time.pass(7_000);
    assert.deepEqual([everything.replies.length, exact.replies.length, scene.client.isClosed], [0, 1, false]);
  });

  it('pass on no switch that a client publishes', async () => {
    await begin();
    const listener = await subscriber('n2');
    await agreed('n1');
    await scene.cluster.time.pass(10);
    assert.equal(await scene.ask('PUBLISH +switch-master elsewhere'), 0);
    assert.deepEqual(listener.replies, []);
  });

  it('publish the successor before a master that shuts down closes its connections', async () => {
    await begin();
    await agreed('n1');
    const listener = await subscriber('n1');
    await scene.cluster.time.pass(300);
    await scene.cluster.finished(scene.nodes.get('n1').close(5_000));
    scene.nodes.delete('n1');
    assert.deepEqual(heard(listener), [`+switch-master mymaster n1 6379 ${await agreed('n2', 'n3')} 6379`]);
  });

  it('send clients away from a node as soon as its drain begins, and keep the operator', async () => {
    await begin({}, [...THREE, 'n4']);
    await agreed('n1');
    const [worker, listener] = [await scene.cluster.client('n1'), await subscriber('n2')];
    worker.send('BLPOP', 'jobs', '0');
    await scene.ask('KAHUNA.CLUSTER DRAIN n1');
    await until(() => listener.replies.length > 0);
    assert.deepEqual(scene.leadersOf(1), ['n1'], 'the switch does not wait for the leadership');
    await until(() => worker.isClosed && scene.nodes.get('n1').cluster.self.state === 'drained');
    await scene.cluster.time.pass(2_000);
    assert.notEqual(await agreed(...THREE, 'n4'), 'n1');
    assert.match(String(await askAt('n2', 'SENTINEL REPLICAS mymaster')), /n1:6379,[^:]*s_down/);
    assert.deepEqual([worker.replies, scene.client.isClosed], [[], false]);
  });

  describe('after the master was frozen', () => {
    beforeEach(async () => {
      await begin({ 'election-timeout': 300, 'heartbeat-interval': 50 });
      await agreed('n1');
    });

    it('run no request of a client that has left, and all requests of the others', async () => {
      const { network, time } = scene.cluster;
      const [writer, worker] = [await scene.cluster.client('n1'), await scene.cluster.client('n1')];
      worker.send('BLPOP', 'jobs', '0');
      await time.pass(20);
      scene.isolate('n1');
      writer.send('SET', 'k', 'read before the freeze');
      await time.settle();
      network.cut('client', 'n1');
      writer.send('SET', 'k', 'read after the freeze');
      scene.client.send('INCR', 'patient');
      for (const { connection } of [writer, worker]) connection.end();
      await until(() => scene.leadersOf(1).some((name) => name !== 'n1'));
      await askAt('n2', 'SET k new');
      await askAt('n2', 'RPUSH jobs job');

      jumpedMs = 600;
      // The node learns of the new leader before it sees that the clients have left.
      for (const other of ['n2', 'n3']) network.heal(other, 'n1');
      for (const other of ['n2', 'n3']) network.heal('n1', other);
      await time.pass(30);
      network.healAll();
      await time.pass(500);
      assert.deepEqual([await askAt('n2', 'GET k'), await askAt('n2', 'LLEN jobs')], ['new', 1]);
      assert.deepEqual(scene.client.take(), [1]);
    });

    it('close connections without an error if their requests have timed out', async () => {
      scene.isolate('n1');
      scene.client.send('INCR', 'n');
      await scene.cluster.time.pass(20);
      jumpedMs = 60_000;
      await until(() => scene.client.isClosed);
      assert.deepEqual(scene.client.replies, []);
    });
  });
});
