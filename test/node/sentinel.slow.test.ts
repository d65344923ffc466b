/** Sentinel discovery while nodes fail, leave and freeze. Complete nodes in one virtual time. */
import assert from 'node:assert/strict';
import type { SettingValues } from '../../src/config/settings.ts';
import { OK, type PushReply } from '../../src/resp/reply.ts';
import { HELD_BYTES_MAX, PACED_BYTES_MAX, SENTINEL_READ_REPLIES_MS, THAW_MS } from '../../src/server/limits.ts';
import { switchOver } from '../../src/server/sentinel/switchover.ts';
import type { Session } from '../../src/server/session/session.ts';
import { EPHEMERAL_DATABASE } from '../../src/values/value.ts';
import { Scene, THREE } from './scene.ts';
import type { TestClient } from './small-cluster.ts';

const ASK = 'SENTINEL GET-MASTER-ADDR-BY-NAME mymaster';
/** The node stops reading a long pipeline while it waits, and cannot read a huge one ahead at all. */
const PIPELINES = [
  { whose: 'a short pipeline whose client stays', paddingBytes: 0, leaves: false, count: '1' },
  { whose: 'a short pipeline whose client has left', paddingBytes: 0, leaves: true, count: null },
  { whose: 'a long pipeline whose client stays', paddingBytes: 2 * PACED_BYTES_MAX, leaves: false, count: '1' },
  { whose: 'a long pipeline whose client has left', paddingBytes: 2 * PACED_BYTES_MAX, leaves: true, count: null },
  { whose: 'a huge pipeline whose client has left', paddingBytes: HELD_BYTES_MAX + 2, leaves: true, count: null },
  { whose: 'a huge pipeline whose client stays', paddingBytes: HELD_BYTES_MAX + 2, leaves: false, count: null },
];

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

  /** As when a process is killed. */
  function cutLinks(name: string): void {
    scene.isolate(name);
    for (const other of THREE) if (other !== name) scene.cluster.network.reset(name, other);
  }

  /** The pipeline waits for replies before and after its INCR, because the storage class changes there. */
  function sendWaitingPipeline(paddingBytes: number, leaves: boolean): void {
    const detour = [`SELECT ${EPHEMERAL_DATABASE}`, 'GET other', 'SELECT 0'];
    for (const words of ['GET other', ...detour, 'INCR count', ...detour]) scene.client.send(...words.split(' '));
    for (let i = 0; i < 2; i++) scene.client.send('ECHO', 'x'.repeat(paddingBytes / 2));
    if (leaves) scene.client.connection.end();
  }

  async function shutDown(name: string): Promise<void> {
    await scene.cluster.finished(scene.nodes.get(name).close(10_000));
    scene.nodes.delete(name);
  }

  it('name the leader of the first partition, and keep that master when the leader moves', async () => {
    await begin({ partitions: 3 });
    assert.equal(await agreed(...THREE), 'n1');
    const listeners = [await subscriber('n1'), await subscriber('n3')];
    for (const name of ['n2', 'n3']) assert.deepEqual(await scene.ask(`KAHUNA.CLUSTER TRANSFER 1 ${name}`), OK);
    await shutDown('n3');
    await scene.start('n3');
    await scene.cluster.time.pass(10_000);
    assert.equal(await agreed(...THREE), 'n1');
    assert.deepEqual(listeners.flatMap(heard), []);
  });

  it('bring the leader of a single partition to the master, unless an operator has placed it', async () => {
    await begin();
    await agreed('n1');
    await shutDown('n1');
    const master = await agreed('n2', 'n3');
    await scene.start('n1');
    await scene.heal();
    await scene.lead('n1', 1);
    await until(() => scene.leadersOf(1).join() === master);
    await scene.cluster.time.pass(10_000);
    assert.deepEqual([await agreed(...THREE), scene.leadersOf(1)], [master, [master]]);
    assert.deepEqual(await askAt('n1', 'KAHUNA.CLUSTER TRANSFER 1 n1'), OK);
    await scene.cluster.time.pass(10_000);
    assert.deepEqual([await agreed(...THREE), scene.leadersOf(1)], [master, ['n1']]);
  });

  it('keep a master that gives its replica away', async () => {
    await begin({}, [...THREE, 'n4']);
    await agreed('n1');
    assert.deepEqual(await scene.ask('KAHUNA.CLUSTER MOVE 1 FROM n1 TO n4'), OK);
    await until(() => scene.replicaAt('n1', 1) === undefined);
    assert.equal(await agreed(...THREE, 'n4'), 'n1');
  });

  it('replace a silent master that leads nothing within 2 s', async () => {
    await begin();
    const listener = await subscriber('n3');
    await agreed('n1');
    await scene.ask('KAHUNA.CLUSTER TRANSFER 1 n2');
    scene.isolate('n1');
    await until(() => listener.replies.length > 0, 2_000);
    assert.equal(await agreed('n2', 'n3'), 'n2');
  });

  it('keep the master when its link to the leader is reset', async () => {
    await begin();
    await agreed(...THREE);
    assert.deepEqual(await scene.ask('KAHUNA.CLUSTER TRANSFER 1 n2'), OK);
    const listener = await subscriber('n3');
    scene.cluster.network.reset('n1', 'n2');
    await scene.cluster.time.pass(3_000);
    assert.deepEqual([await agreed(...THREE), heard(listener)], ['n1', []]);
  });

  it('keep the master when a leader returns that was cut off from it', async () => {
    await begin();
    const listener = await subscriber('n3');
    await agreed('n1');
    await scene.ask('KAHUNA.CLUSTER TRANSFER 1 n2');
    // The leader loses the master first, so it still leads when it finds the master silent.
    scene.cluster.network.cut('n1', 'n2');
    await scene.cluster.time.pass(700);
    scene.isolate('n2');
    await scene.cluster.time.pass(6_000);
    await scene.heal();
    await scene.cluster.time.pass(1_000);
    assert.deepEqual([await agreed(...THREE), heard(listener)], ['n1', []]);
  });

  it('keep the master when a node returns that knows more appointments, but only older ones', async () => {
    await begin();
    await agreed('n1');
    await shutDown('n1');
    const earlier = await agreed('n2', 'n3');
    const others = THREE.filter((name) => name !== earlier);
    cutLinks(earlier);
    for (const name of others) if (scene.nodes.has(name)) await scene.stop(name);
    for (const name of others) await scene.start(name);
    await scene.cluster.ready(...others.map((name) => scene.nodes.get(name)));
    const master = await agreed(...others);
    const listener = await subscriber(others[0]);
    await scene.heal();
    await scene.cluster.time.pass(1_000);
    assert.deepEqual([await agreed(...THREE), heard(listener)], [master, []]);
  });

  it('raise the epoch of the configuration with each new master, and not with a new leader', async () => {
    await begin();
    await agreed(...THREE);
    const epoch = async () => Number(/config-epoch,(\d+)/.exec(String(await askAt('n2', 'SENTINEL MASTERS')))[1]);
    await until(() => scene.nodes.get('n2').cluster.discovery.appointment.node !== 0);
    const first = await epoch();
    assert.deepEqual(await scene.ask('KAHUNA.CLUSTER TRANSFER 1 n2'), OK);
    assert.equal(await epoch(), first);
    await shutDown('n1');
    assert.ok((await epoch()) > first);
  });

  it('name the next leader to a client that asks right after the master has died', async () => {
    await begin();
    await agreed('n2');
    const listener = await subscriber('n3', 'PSUBSCRIBE *');
    await scene.cluster.time.pass(10);
    cutLinks('n1');
    await askAt('n2', ASK);
    await scene.cluster.time.pass(10);
    const next = await agreed('n2', 'n3');
    assert.deepEqual([next], scene.leadersOf(1).slice(-1));
    assert.notEqual(next, 'n1');
    const other = next === 'n2' ? 'n3' : 'n2';
    await until(() => listener.replies.length === 4);
    assert.deepEqual(heard(listener), [
      '+sdown master mymaster n1 6379',
      `+slave slave n1:6379 n1 6379 @ mymaster ${next} 6379`,
      `+slave slave ${other}:6379 ${other} 6379 @ mymaster ${next} 6379`,
      `+switch-master mymaster n1 6379 ${next} 6379`,
    ]);
    await scene.heal();
    await until(() => heard(listener).at(-1).startsWith('-sdown slave n1:6379'));
  });

  it('publish the loss of the master only after its clients could reconnect, and not to their new subscriptions', async () => {
    await begin();
    await agreed('n1');
    const before = await subscriber('n2');
    cutLinks('n1');
    await askAt('n2', ASK);
    const after = await subscriber('n2');
    await scene.cluster.time.pass(300);
    assert.deepEqual(heard(before), []);
    await scene.cluster.time.pass(1_000);
    assert.deepEqual([heard(before).length, heard(after).length], [1, 0]);
  });

  it('give ioredis seconds to reconnect, and still tell it in the end', async () => {
    await begin();
    await agreed('n1');
    const slow = await scene.cluster.client('n2');
    await scene.ask('CLIENT SETINFO LIB-NAME ioredis', slow);
    await scene.ask('SUBSCRIBE +switch-master', slow);
    cutLinks('n1');
    await scene.cluster.time.pass(8_000);
    assert.deepEqual(heard(slow), []);
    await until(() => slow.replies.length > 0, 5_000);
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
    await assert.rejects(askAt('n1', ASK), /no reply/);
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
    await until(() => worker.isClosed && scene.nodes.get('n1').cluster.self.state === 'drained');
    await scene.cluster.time.pass(2_000);
    assert.notEqual(await agreed(...THREE, 'n4'), 'n1');
    assert.match(String(await askAt('n2', 'SENTINEL REPLICAS mymaster')), /n1:6379,[^:]*s_down/);
    assert.deepEqual([worker.replies, scene.client.isClosed], [[], false]);
  });

  describe('when the master leaves', () => {
    /**
     * Counts over connections to n1 that always await a reply. Like go-redis, it closes them all at the first event.
     * Resolves with the number of replies, none of which may be an error.
     */
    async function countUntilSwitch(leave: () => Promise<unknown>): Promise<number> {
      const listener = await subscriber('n3');
      const writers: TestClient[] = [];
      for (let i = 0; i < 4; i++) writers.push(await scene.cluster.client('n1'));
      const sent = writers.map(() => 0);
      const step = (): boolean => {
        for (const [i, writer] of writers.entries()) {
          if (writer.replies.length < sent[i]) continue;
          writer.send('INCR', 'count');
          sent[i]++;
        }
        return listener.replies.length > 0;
      };
      await until(() => step() || sent[0] > 5);
      const left = leave();
      await until(step);
      const replies = writers.flatMap((writer) => writer.replies);
      for (const { connection } of writers) connection.end();
      await scene.cluster.finished(left);
      await scene.cluster.time.pass(2_000);
      assert.ok(replies.every((reply) => typeof reply === 'number'));
      return replies.length;
    }

    it('at a shutdown, run exactly the writes that were answered before the switch', async () => {
      await begin();
      await agreed('n1');
      const answered = await countUntilSwitch(() => scene.nodes.get('n1').close(10_000));
      scene.nodes.delete('n1');
      assert.equal(await askAt('n2', 'GET count'), String(answered));
    });

    it('at a drain, run exactly the writes that were answered before the switch', async () => {
      await begin({}, [...THREE, 'n4']);
      await agreed('n1');
      const answered = await countUntilSwitch(async () => scene.client.send('KAHUNA.CLUSTER', 'DRAIN', 'n1'));
      assert.equal(await askAt('n2', 'GET count'), String(answered));
    });

    it('wait for a write that takes long', async () => {
      await begin();
      await agreed('n1');
      const [holder, listener] = [await scene.cluster.client('n1'), await subscriber('n3')];
      for (const words of ['KAHUNA.TX BEGIN PESSIMISTIC', 'SET count 5']) await scene.ask(words, holder);
      scene.client.send('INCR', 'count');
      await scene.cluster.time.pass(20);
      // The leadership stays, because a transfer would end the transaction.
      const finished = scene.nodes.get('n1').server.finish(10_000);
      await scene.cluster.time.pass(1_000);
      assert.deepEqual(heard(listener), []);
      await scene.ask('KAHUNA.TX COMMIT', holder);
      await until(() => listener.replies.length > 0, 500);
      assert.deepEqual(scene.client.replies, [6]);
      await scene.cluster.finished(finished);
    });

    it('let a client of go-redis finish its transaction', async () => {
      await begin();
      await agreed('n1');
      for (const words of ['CLIENT SETINFO lib-name go-redis(,go1.25)', 'WATCH key']) await scene.ask(words);
      const closed = scene.nodes.get('n1').close(10_000);
      await scene.cluster.time.pass(1_000);
      for (const words of ['MULTI', 'INCR key']) await scene.ask(words);
      assert.deepEqual(await scene.ask('EXEC'), [1]);
      await scene.cluster.finished(closed);
      scene.nodes.delete('n1');
    });

    it('run the held write of a client that stays, unless its library may still abort it', async () => {
      await begin();
      await agreed('n1');
      const go = await scene.cluster.client('n1');
      await scene.ask('DEL go');
      await scene.ask('CLIENT SETINFO lib-name go-redis(,go1.25)', go);
      const node = await scene.cluster.client('n1');
      await scene.ask('CLIENT SETINFO lib-name node-redis', node);
      const closed = shutDown('n1');
      node.send('INCR', 'go');
      scene.client.send('INCR', 'stays');
      go.send('INCR', 'go');
      await closed;
      assert.deepEqual([scene.client.replies, go.replies, await askAt('n2', 'EXISTS go')], [[1], [], 0]);
    });

    /** Only the switchover: the node keeps its leadership, and closes no idle connection. */
    const switchOverAtN1 = () => switchOver(scene.nodes.get('n1').server.context, 2_000, () => undefined);

    for (const [library, leaves, expected] of [
      ['ioredis', true, null],
      ['node-redis', false, null],
      ['go-redis', false, null],
      ['ioredis', false, '1'],
    ] as const) {
      const whose = `${library} that ${leaves ? 'leaves' : 'stays'}`;
      it(`${expected === null ? 'drop' : 'run'} a write that waits for its rate limit, from ${whose}`, async () => {
        await begin();
        const writer = scene.client;
        await writer.call('CONFIG', 'SET', 'user-limits', 'default 0 0 1');
        await scene.ask(`CLIENT SETINFO lib-name ${library}`);
        writer.send('INCR', 'count');
        await scene.cluster.time.pass(20);
        const switched = switchOverAtN1();
        await scene.cluster.time.pass(SENTINEL_READ_REPLIES_MS + 20);
        if (leaves) writer.connection.end();
        await scene.cluster.finished(switched);
        await scene.cluster.time.pass(3_000);
        assert.equal(await askAt('n2', 'GET count'), expected);
      });
    }

    /** Sends requests while n1 cannot reach the leader, so that they still wait when the switchover ends. */
    async function switchOverDuring(send: () => void): Promise<void> {
      await scene.lead('n2', 1);
      const switched = switchOverAtN1();
      await scene.cluster.time.pass(SENTINEL_READ_REPLIES_MS);
      scene.isolate('n1');
      send();
      await scene.cluster.finished(switched);
      await scene.heal();
      await scene.cluster.time.pass(3_000);
    }

    for (const { whose, paddingBytes, leaves, count } of PIPELINES) {
      it(`${count === null ? 'drop' : 'run'} the rest of ${whose}`, async () => {
        await begin();
        await switchOverDuring(() => sendWaitingPipeline(paddingBytes, leaves));
        assert.deepEqual([await askAt('n2', 'GET count'), scene.client.isClosed], [count, count === null]);
      });
    }

    it('keep a long pipeline that was already slowed down', async () => {
      await begin();
      // The node answers LOADING until it has seen a ready cluster.
      await scene.ask('DEL count');
      await scene.lead('n2', 1);
      scene.isolate('n1');
      sendWaitingPipeline(2 * PACED_BYTES_MAX, false);
      await scene.cluster.time.pass(20);
      await scene.cluster.finished(switchOverAtN1());
      await scene.heal();
      await scene.cluster.time.pass(3_000);
      assert.equal(await askAt('n2', 'GET count'), '1');
    });

    it('keep a blocked connection of go-redis', async () => {
      await begin();
      await scene.ask('CLIENT SETINFO lib-name go-redis');
      scene.client.send('BLPOP', 'jobs', '0');
      await switchOverDuring(() => scene.client.send('PING'));
      await askAt('n2', 'RPUSH jobs job');
      await scene.cluster.time.pass(100);
      assert.deepEqual([scene.client.replies[0], scene.client.isClosed], [['jobs', 'job'], false]);
    });

    it('close a blocked connection with a huge pipeline, whose end cannot be seen', async () => {
      await begin();
      scene.client.send('BLPOP', 'jobs', '0');
      await switchOverDuring(() => sendWaitingPipeline(HELD_BYTES_MAX + 2, false));
      await askAt('n2', 'RPUSH jobs job');
      await scene.cluster.time.pass(100);
      assert.deepEqual([await askAt('n2', 'LLEN jobs'), await askAt('n2', 'GET count')], [1, null]);
      assert.ok(scene.client.isClosed);
    });

    it('keep the connection of an operator who uses go-redis', async () => {
      await begin();
      for (const words of ['CLIENT SETINFO lib-name go-redis', 'KAHUNA.CLUSTER NODES']) await scene.ask(words);
      await scene.cluster.finished(switchOverAtN1());
      await scene.cluster.time.pass(100);
      assert.ok(!scene.client.isClosed);
    });

    it('run the pipeline of a cluster client that has finished sending', async () => {
      await begin();
      for (const session of scene.nodes.get('n1').server.context.clients.all()) session.isClusterClient = true;
      await switchOverDuring(() => sendWaitingPipeline(0, true));
      assert.equal(await askAt('n2', 'GET count'), '1');
    });

    for (const requests of [['GET other'], ['GET other', 'INCR count']]) {
      it(`answer only the first of ${requests.join(', ')} from go-redis, and close`, async () => {
        await begin();
        await scene.ask('CLIENT SETINFO lib-name go-redis');
        await switchOverDuring(() => {
          for (const words of requests) scene.client.send(...words.split(' '));
        });
        const { replies, isClosed } = scene.client;
        assert.deepEqual([await askAt('n2', 'GET count'), replies, isClosed], [null, [null], true]);
      });
    }

    it('read no further ahead for a cluster client', async () => {
      await begin();
      const [session] = scene.nodes.get('n1').server.context.clients.all();
      session.isClusterClient = true;
      await switchOverDuring(() => {
        sendWaitingPipeline(2 * PACED_BYTES_MAX, false);
        scene.cluster.time.after(100, () => assert.ok(session.mayHaveLeft));
      });
      assert.equal(await askAt('n2', 'GET count'), '1');
    });
  });

  describe('after the master was frozen', () => {
    beforeEach(async () => {
      await begin({ 'election-timeout': 300, 'heartbeat-interval': 50 });
      await agreed('n1');
    });

    /** Begins the thaw, as the first event after the freeze would. */
    function isThawing(): boolean {
      const { freezeWatch, platform } = scene.nodes.get('n1').server.context;
      return freezeWatch.isThawing(platform.clock.monotonicMs());
    }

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

    for (const { whose, paddingBytes, leaves, count } of PIPELINES) {
      it(`${count === null ? 'drop' : 'run'} the rest of ${whose}`, async () => {
        scene.isolate('n1');
        sendWaitingPipeline(paddingBytes, leaves);
        await until(() => scene.leadersOf(1).some((name) => name !== 'n1'));
        jumpedMs = 600;
        scene.cluster.network.healAll();
        await scene.cluster.time.pass(3_000);
        assert.deepEqual([await askAt('n2', 'GET count'), scene.client.isClosed], [count, count === null]);
      });
    }

    for (const { whose, paddingBytes, leaves, count } of PIPELINES) {
      it(`${count === null ? 'drop' : 'send'} a write that awaits a leader, ahead of ${whose}`, async () => {
        await sendHeldWrite();
        sendWaitingPipeline(paddingBytes, leaves);
        await scene.cluster.time.pass(20);
        jumpedMs = 600;
        assert.ok(isThawing());
        scene.cluster.network.healAll();
        await scene.cluster.time.pass(3_000);
        assert.equal(await askAt('n2', 'GET first'), count);
      });
    }

    /** Sends a write that waits for a leader, which n1 finds as soon as the network heals. */
    async function sendHeldWrite(): Promise<Session> {
      scene.isolate('n1');
      await until(() => scene.leadersOf(1).join() !== 'n1' && scene.leadersOf(1).length === 1);
      scene.client.send('INCR', 'first');
      await scene.cluster.time.pass(20);
      return [...scene.nodes.get('n1').server.context.clients.all()].find(({ hasUnanswered }) => hasUnanswered);
    }

    for (const [delay, delayMs] of [
      ['a slow tick', 2 * THAW_MS],
      ['another freeze', 600],
    ] as const) {
      it(`drop the write of a client whose end is read after ${delay} within the thaw`, async () => {
        const { time, network } = scene.cluster;
        await sendHeldWrite();
        jumpedMs = 600;
        assert.ok(isThawing());
        await time.pass(delayMs === 600 ? THAW_MS - 5 : 0);
        jumpedMs += delayMs;
        await time.pass(20);
        scene.client.connection.end();
        await time.pass(20);
        network.healAll();
        await time.pass(3_000);
        assert.deepEqual([await askAt('n2', 'GET first'), isThawing()], [null, false]);
      });
    }

    it('drop the write of a client whose reset is the first event after the freeze', async () => {
      const session = await sendHeldWrite();
      jumpedMs = 600;
      session.onClose(new Error('reset'));
      scene.cluster.network.healAll();
      await scene.cluster.time.pass(3_000);
      assert.equal(await askAt('n2', 'GET first'), null);
    });

    it('drop a held write if the server closes within the thaw', async () => {
      await sendHeldWrite();
      jumpedMs = 600;
      assert.ok(isThawing());
      await scene.cluster.finished(scene.nodes.get('n1').server.close());
      scene.cluster.network.healAll();
      await scene.cluster.time.pass(3_000);
      assert.equal(await askAt('n2', 'GET first'), null);
    });

    it('notice the freeze before a reply lets a pipeline continue', async () => {
      await scene.lead('n2', 1);
      await scene.cluster.time.pass(1_000);
      const { stats, freezeWatch } = scene.nodes.get('n1').server.context;
      // The first ephemeral read is slow, and the timer of the watch must not come before the pipeline's INCR.
      for (const words of [`SELECT ${EPHEMERAL_DATABASE}`, 'GET other', 'SELECT 0']) await scene.ask(words);
      freezeWatch.stop();
      freezeWatch.start();
      const bytesBefore = stats.inputBytes;
      sendWaitingPipeline(2 * PACED_BYTES_MAX, true);
      await until(() => stats.inputBytes > bytesBefore + PACED_BYTES_MAX);
      jumpedMs = 600;
      await scene.cluster.time.pass(1_000);
      assert.equal(await askAt('n2', 'GET count'), null);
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
