/** A change of `command-timeout` while the nodes run. */
import assert from 'node:assert/strict';
import { mock } from 'node:test';
import { Router } from '../../src/cluster/requests/router.ts';
import { LeaderContext } from '../../src/partition/replica/leader-context.ts';
import { type ErrorReply, OK } from '../../src/resp/reply.ts';
import { LEFT, RIGHT, Scene, THREE } from './scene.ts';

/** Its partition stays with n2, which is the preferred leader. */
const COUNTER = `${RIGHT}counter`;

describe('a change of command-timeout', () => {
  let scene: Scene;

  beforeEach(async () => {
    scene = await Scene.start({ members: THREE, latencyMs: 2 });
    await scene.lead('n2', 1, 2);
    await scene.cluster.ready(...scene.nodes.values());
    assert.deepEqual(await scene.ask(`SET ${COUNTER} 0`), OK);
  });
  afterEach(() => {
    mock.restoreAll();
    return scene.close();
  });

  for (const words of [`SET ${LEFT}a 1`, `MSET ${LEFT}a 1 ${RIGHT}b 1`]) {
    it(`lets ${words.split(' ')[0]} wait longer for a leader`, async () => {
      const { cluster, client } = scene;
      assert.deepEqual(await scene.ask('CONFIG SET command-timeout 30s'), OK);
      scene.isolate('n1');
      await cluster.time.pass(10_000);
      client.send(...words.split(' '));
      await cluster.time.pass(15_000);
      await scene.heal();
      await cluster.time.pass(2_000);
      assert.deepEqual(client.take(), [OK]);
    });
  }

  it('reaches the leaders, which keep answers for as long as at their start', async () => {
    const client = await scene.cluster.client('n2');
    const propose = mock.method(LeaderContext.prototype, 'propose');
    await scene.ask(`INCR ${LEFT}counter`);
    const leader = propose.mock.calls.map((call) => call.this as LeaderContext).find(({ group }) => group === 1);
    const { window } = scene.replicaAt('n2', 1);
    const times = (): number[] => [leader.commandTimeoutMs, window.requestWindowMs];
    assert.deepEqual(await scene.ask('CONFIG SET command-timeout 30s', client), OK);
    assert.deepEqual(times(), [30_000, 10_000]);
    assert.deepEqual(await scene.ask('CONFIG SET command-timeout 1s', client), OK);
    assert.deepEqual(times(), [1_000, 10_000]);
  });

  async function restartWith(name, timeoutMs) {
    await scene.stop(name);
    scene.nodes.set(name, await scene.cluster.start(name, {}, { 'command-timeout': timeoutMs }));
    await scene.heal();
    // The leaders return to their preferred nodes.
    await scene.cluster.time.pass(10_000);
  }

  /** The reply to a write at n1, which loses the leader's answer and is cut off for 30 seconds. */
  async function replyAfterOutage(write = `INCR ${COUNTER}`, count = `GET ${COUNTER}`) {
    const { cluster } = scene;
    await scene.lead('n2', 1, 2);
    const [client, other] = [await cluster.client('n1'), await cluster.client('n2')];
    await scene.ask(`GET ${COUNTER}`, client);
    client.send(...write.split(' '));
    // The request has arrived, and its answer has not left.
    await cluster.time.pass(3);
    scene.isolate('n1');
    for (let second = 0; second < 30; second++) {
      await cluster.time.pass(1_000);
      await scene.ask(`SET ${RIGHT}other 1`, other);
    }
    await scene.heal();
    await cluster.time.pass(2_000);
    assert.equal(Number(await scene.ask(count, other)), 1);
    return client.take()[0];
  }

  it('does not make a node repeat a write whose answer the other nodes have dropped', async () => {
    assert.deepEqual(await scene.ask('CONFIG SET command-timeout 60s'), OK);
    assert.match((await replyAfterOutage()).text, /^UNCERTAIN /);
  });

  it('does not make it repeat such a write if only that node was restarted with a longer timeout', async () => {
    await restartWith('n1', 60_000);
    assert.match((await replyAfterOutage()).text, /^UNCERTAIN /);
  });

  it('does not make it repeat a blocking write that has no deadline', async () => {
    await scene.ask(`RPUSH ${RIGHT}jobs a b`);
    await restartWith('n1', 60_000);
    assert.match((await replyAfterOutage(`BLPOP ${RIGHT}jobs 0`, `LLEN ${RIGHT}jobs`)).text, /^UNCERTAIN /);
  });

  it('lets it repeat the write once all nodes have run with the longer timeout for that long', async () => {
    for (const name of ['n1', 'n2', 'n3']) await restartWith(name, 60_000);
    assert.match((await replyAfterOutage()).text, /^UNCERTAIN /);
    await scene.cluster.time.pass(30_000);
    await scene.ask(`SET ${COUNTER} 0`, await scene.cluster.client('n2'));
    assert.equal(await replyAfterOutage(), 1);
  });

  it('does not make a node repeat such a write after a late notice of the loss', async () => {
    const { cluster, client } = scene;
    const other = await cluster.client('n2');
    assert.deepEqual(await scene.ask('CONFIG SET command-timeout 60s'), OK);
    // The node takes its link for intact, and so never holds the request for long.
    const answered = mock.method(Router.prototype, 'answered', () => undefined);
    client.send('INCR', COUNTER);
    await cluster.time.pass(100);
    answered.mock.restore();
    for (let second = 0; second < 30; second++) {
      await cluster.time.pass(1_000);
      await scene.ask(`SET ${RIGHT}other 1`, other);
    }
    await scene.lead('n3', 2);
    await cluster.time.pass(2_000);
    assert.equal(await scene.ask(`GET ${COUNTER}`, other), '1');
    assert.match((client.take()[0] as ErrorReply).text, /^UNCERTAIN /);
  });
});
