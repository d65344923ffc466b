/** Partitions that are split while clients go on. */
import { strict as assert } from 'node:assert';
import { Members } from '../../src/cluster/members/members.ts';
import type { RunningNode } from '../../src/node/compose.ts';
import { carriedAnswersKey } from '../../src/partition/records/carried-answers.ts';
import { SCAN_CONCURRENCY } from '../../src/partition/records/split-scan.ts';
import { splitPartition } from '../../src/partition/replica/splitting.ts';
import { ErrorReply, OK } from '../../src/resp/reply.ts';
import { encodeRecordKey } from '../../src/storage/data/keys.ts';
import { sealRecord } from '../../src/storage/data/records.ts';
import { encodeKeyRecord } from '../support/key-records.ts';
import { method } from '../simulation/planted/patch.ts';
import { LEFT, RIGHT, Scene, THREE } from './scene.ts';
import { SmallCluster } from './small-cluster.ts';

const KEYS = 40;

/** The slots of the partitions, as each node knows them, once both halves have a leader. */
async function partitionsOf(cluster: SmallCluster, nodes: readonly RunningNode[], count: number): Promise<string[]> {
  const seen = (): string[] =>
    nodes.map((node) =>
      node.cluster
        .partitions()
        .map(({ id, firstSlot, lastSlot, leader }) => (leader === 0 ? '?' : `${id}: ${firstSlot}-${lastSlot}`))
        .join(', '),
    );
  await cluster.time.until(() => seen().every((text) => text.split(', ').length === count && !text.includes('?')));
  return seen();
}

describe('a split', () => {
  for (const members of [['n1'], ['n1', 'n2', 'n3']]) {
    it(`gives half of the slots to a new partition of ${members.length} nodes`, async () => {
      const cluster = new SmallCluster({ members, values: { partitions: 1 } });
      const nodes = [];
      for (const name of members) nodes.push(await cluster.start(name));
      await cluster.ready(...nodes);
      const client = await cluster.client('n1');
      for (let i = 0; i < KEYS; i++) assert.deepEqual(await client.call('SET', `k${i}`, `v${i}`), OK);
      assert.deepEqual(await client.call('PEXPIRE', 'k1', '1000000'), 1);
      assert.deepEqual(await client.call('KAHUNA.CLUSTER', 'SPLIT', '1'), OK);
      const seen = await partitionsOf(cluster, nodes, 2);
      assert.deepEqual(
        seen,
        members.map(() => '1: 0-8191, 2: 8192-16383'),
      );
      for (let i = 0; i < KEYS; i++) assert.equal(await client.call('GET', `k${i}`), `v${i}`);
      assert.equal(await client.call('DBSIZE'), KEYS);
      assert.deepEqual(await client.call('MSET', 'k0', 'a', 'k1', 'b', 'k2', 'c'), OK);
      assert.deepEqual(await client.call('MGET', 'k0', 'k1', 'k2'), ['a', 'b', 'c']);
      assert.deepEqual(await client.call('FLUSHALL'), OK);
      assert.equal(await client.call('DBSIZE'), 0);
      assert.deepEqual(cluster.failures, []);
      await Promise.all(nodes.map((node) => cluster.finished(node.close(0))));
    });
  }

  it('shortens no lease when the wall clocks are ahead of the partition', async () => {
    const members = ['n1', 'n2', 'n3'];
    const cluster = new SmallCluster({ members, values: { partitions: 1 } });
    const nodes = [];
    for (const name of members) nodes.push(await cluster.start(name));
    await cluster.ready(...nodes);
    const client = await cluster.client('n1');
    // One lies in each half of the slots.
    const resources = ['lock:a', 'lock:b'];
    const acquire = (resource, owner) => client.call('KAHUNA.LOCK', 'ACQUIRE', resource, owner, 'PX', '600000');
    for (const resource of resources) assert.equal(await acquire(resource, 'first'), 1);
    cluster.time.stepWall(3_600_000);
    assert.deepEqual(await client.call('KAHUNA.CLUSTER', 'SPLIT', '1'), OK);
    await partitionsOf(cluster, nodes, 2);
    for (const resource of resources) assert.equal(await acquire(resource, 'second'), null, resource);
    await Promise.all(nodes.map((node) => cluster.finished(node.close(0))));
  });

  it('waits while the leader stores a key that no entry has written', async () => {
    const cluster = new SmallCluster({ members: ['n1'], values: { partitions: 1 } });
    const node = await cluster.start('n1');
    await cluster.ready(node);
    const client = await cluster.client('n1');
    const { device } = cluster.machine('n1');
    const stray = encodeRecordKey(16_000, 0, 'stray');
    device.add(stray, sealRecord(stray, 1, encodeKeyRecord('back again', 0)));
    assert.deepEqual(await client.call('KAHUNA.CLUSTER', 'SPLIT', '1'), OK);
    await cluster.time.until(() => cluster.events.some((line) => line.endsWith('a partition could not be split')));
    assert.equal(await client.call('DBSIZE'), 0);
    device.loseKey(stray);
    await partitionsOf(cluster, [node], 2);
    assert.deepEqual(cluster.failures, []);
    await cluster.finished(node.close(0));
  });

  it('stops counting keys, without a warning, at a node that no longer leads', async () => {
    const scene = await Scene.start({ members: THREE, values: { partitions: 1 } });
    await scene.ask('KAHUNA.CLUSTER TRANSFER 1 n1');
    await scene.client.call('MSET', ...Array.from({ length: 2_000 }, (_, i) => [`k${i}`, 'v']).flat());
    const { data } = scene.nodes.get('n1').cluster.engine.replicas.get(1);
    const gate = Promise.withResolvers();
    const counted = { reads: 0, isReleased: false };
    const restore = method(data, 'snapshot', (take) => (concurrency) => {
      const snapshot = take.call(data, concurrency);
      if (concurrency !== SCAN_CONCURRENCY) return snapshot;
      const iterate = (range) => {
        const iterator = snapshot.iterate(range);
        const next = (...limits) => {
          counted.reads++;
          return gate.promise.then(() => iterator.next(...limits));
        };
        return { next, close: () => iterator.close() };
      };
      const release = () => {
        counted.isReleased = true;
        snapshot.release();
      };
      return { historyFloor: snapshot.historyFloor, iterate, release };
    });
    await scene.ask('KAHUNA.CLUSTER SPLIT 1');
    await scene.cluster.time.until(() => counted.reads > 0);
    await scene.lead('n2', 1);
    gate.resolve();
    await scene.cluster.time.until(() => counted.isReleased);
    restore();
    assert.equal(counted.reads, SCAN_CONCURRENCY);
    await scene.until('1: 0-8191', '2: 8192-16383');
    assert.ok(!scene.cluster.events.some((line) => line.endsWith('a partition could not be split')));
    await scene.close();
  });

  it('hands on all answers at a follower that applies the last writes and the split in one batch', async () => {
    const scene = await Scene.start({ members: THREE, values: { partitions: 1 } });
    await scene.ask('KAHUNA.CLUSTER TRANSFER 1 n1');
    const goOn = scene.cluster.machine('n3').device.stall();
    for (let i = 0; i < KEYS; i++) await scene.ask(`INCR ${RIGHT}n`);
    await scene.ask('KAHUNA.CLUSTER SPLIT 1');
    const replicaAt = (name: string) => scene.nodes.get(name).cluster.engine.replicas.get(2);
    await scene.cluster.time.until(() => replicaAt('n2') !== undefined);
    goOn();
    await scene.cluster.time.until(() => replicaAt('n3') !== undefined);
    for (const name of THREE) assert.equal(replicaAt(name).reader.carriedAnswers(2).count, KEYS, name);
    await scene.close();
  });

  for (const damaged of ['n1', 'n3']) {
    it(`rebuilds both halves at ${damaged} if the answers that it must pass on are damaged there`, async () => {
      const scene = await Scene.start({ members: THREE, values: { partitions: 1 } });
      await scene.ask(`SET ${RIGHT}k v`);
      await scene.ask('KAHUNA.CLUSTER SPLIT 1');
      await scene.until('1: 0-8191', '2: 8192-16383');
      await scene.ask('KAHUNA.CLUSTER TRANSFER 2 n1');
      scene.cluster.machine(damaged).device.flipBit(carriedAnswersKey(2), 100);
      await scene.ask('KAHUNA.CLUSTER SPLIT 2');
      await scene.until('1: 0-8191', '2: 8192-12287', '3: 12288-16383');
      await scene.untilLogged(`${damaged} info this replica was rebuilt`);
      const { replicas } = scene.nodes.get(damaged).cluster.engine;
      await scene.cluster.time.until(() => replicas.get(3)?.applier.state.keyCounts[0] === 1);
      assert.equal(await scene.ask(`GET ${RIGHT}k`), 'v');
      const failures = scene.cluster.failures.splice(0);
      assert.ok(failures.every((line) => line.startsWith(`${damaged} the data of this replica is damaged`)));
      await scene.close();
    });
  }

  it('counts the keys between two long commands', async () => {
    const scene = await Scene.start({ values: { partitions: 1 } });
    const { time } = scene.cluster;
    const replica = scene.replicaAt('n1', 1);
    let outcome;
    const isPauseDue = (): boolean => {
      const host = { timers: time, adopt: () => Promise.resolve(false) };
      outcome ??= Promise.resolve().then(() => splitPartition(replica, { at: 100, group: 2 }, host));
      return true;
    };
    Object.assign(time, { isPauseDue });
    for (let i = 0; i < 3; i++) scene.client.send('EXISTS', ...'k'.repeat(200));
    await time.until(() => scene.client.replies.length === 3);
    assert.deepEqual(await scene.cluster.finished(outcome), { reason: 'the member list could not be changed' });
    await scene.close();
  });

  it('does not wait for a node without replicas of the partition', async () => {
    const scene = await Scene.start({ members: [...THREE, 'n4'], values: { partitions: 1 } });
    await scene.stop('n4');
    await scene.cluster.time.pass(1_000);
    assert.deepEqual(await scene.ask('KAHUNA.CLUSTER SPLIT 1'), OK);
    await scene.until('1: 0-8191', '2: 8192-16383');
    await scene.start('n4');
    await scene.until('1: 0-8191', '2: 8192-16383');
    await scene.close();
  });

  it('is refused while a node is away', async () => {
    const cluster = new SmallCluster({ members: ['n1', 'n2', 'n3'], values: { partitions: 1 } });
    const nodes = [await cluster.start('n1'), await cluster.start('n2')] as const;
    const away = await cluster.start('n3');
    await cluster.ready(...nodes, away);
    const client = await cluster.client('n1');
    assert.deepEqual(await client.call('SET', 'k', 'v'), OK);
    await cluster.finished(away.close(0));
    await cluster.time.until(() => nodes[0].cluster.nodes().some(({ isConnected }) => !isConnected));
    const reply = await client.call('KAHUNA.CLUSTER', 'SPLIT', '1');
    assert.ok(reply instanceof ErrorReply);
    assert.equal(reply.text, 'TRYAGAIN a member is away');
    await Promise.all(nodes.map((node) => cluster.finished(node.close(0))));
  });

  it('is refused where there is nothing to split', async () => {
    const cluster = new SmallCluster({ values: { partitions: 2 } });
    const node = await cluster.start('n1');
    await cluster.ready(node);
    const client = await cluster.client('n1');
    const refused = async (...words: readonly string[]): Promise<string> => {
      const reply = await client.call('KAHUNA.CLUSTER', 'SPLIT', ...words);
      return reply instanceof ErrorReply ? reply.text : String(reply);
    };
    assert.equal(await refused('3'), 'ERR there is no partition 3');
    assert.equal(await refused('x'), 'ERR value is not an integer or out of range');
    assert.equal(await refused('1', '0'), 'ERR partition 1 has slots 0 to 8191, and cannot be split there');
    await cluster.finished(node.close(0));
  });
});

describe('a split that would separate a held version of a renamed value from its elements', () => {
  const GIVEN_UP = 'gives up splitting a partition';
  const ELEMENTS = Array.from({ length: 200 }, (_, i) => `e${i}`);

  const logged = ({ cluster }: Scene, event: string): number =>
    cluster.events.filter((line) => line.endsWith(event)).length;

  /** Returns the id and the timestamp of the hold. */
  async function renameAndHold(scene: Scene): Promise<readonly string[]> {
    await scene.ask(`RPUSH ${LEFT}a ${ELEMENTS.join(' ')}`);
    await scene.ask(`RENAME ${LEFT}a ${RIGHT}b`);
    const [, id, , at] = (await scene.ask('KAHUNA.HOLD ACQUIRE report 0 PX 3600000')) as readonly number[];
    return [String(id), String(at)];
  }

  it('happens if the hold ends soon', async () => {
    const scene = await Scene.start({ values: { partitions: 1 } });
    const [id] = await renameAndHold(scene);
    await scene.ask('KAHUNA.CLUSTER SPLIT 1');
    await scene.cluster.time.pass(5_000);
    await scene.until('1: 0-16383');
    await scene.ask(`KAHUNA.HOLD RELEASE ${id}`);
    await scene.until('1: 0-8191', '2: 8192-16383');
    assert.deepEqual(await scene.ask(`LRANGE ${RIGHT}b 0 -1`), ELEMENTS);
    await scene.close();
  });

  it('is given up after a minute, so that other splits are possible', async () => {
    const scene = await Scene.start({ values: { partitions: 1 } });
    const [, at] = await renameAndHold(scene);
    await scene.ask('KAHUNA.CLUSTER SPLIT 1');
    await scene.cluster.time.until(() => logged(scene, GIVEN_UP) === 1, 70_000);
    await scene.cluster.time.pass(1_000);
    assert.equal(scene.replicaAt('n1', 1).leadership.activeLeaderState().view.splitAt, null);
    assert.deepEqual(await scene.ask('KAHUNA.CLUSTER SPLIT 1 16001'), OK);
    await scene.until('1: 0-16000', '2: 16001-16383');
    await scene.ask(`KAHUNA.ASOF ${at}`);
    assert.deepEqual(await scene.ask(`LRANGE ${RIGHT}b 0 -1`), ELEMENTS);
    await scene.close();
  });

  it('is not begun again and again by the balancer', async () => {
    const scene = await Scene.start({ values: { partitions: 1, 'balance-interval': 500 } });
    // The balancer waits 30 rounds, because RENAME has used both names together.
    await renameAndHold(scene);
    for (const key of ['a', 'b']) await scene.ask(`SET ${key} ${'x'.repeat(100_000)}`);
    await scene.ask('CONFIG SET split-size 150000');
    await scene.cluster.time.until(() => logged(scene, GIVEN_UP) === 1, 90_000);
    await scene.cluster.time.pass(15_000);
    assert.equal(logged(scene, 'the balancer takes a step'), 1);
    await scene.close();
  });

  it('is neither given up nor logged by a leader if a later one has adopted it', async () => {
    const scene = await Scene.start({ values: { partitions: 1 } });
    const [id] = await renameAndHold(scene);
    const term = scene.replicaAt('n1', 1).core.term + 1;
    const mend = method(Members.prototype, 'change', (change) => {
      return function (this: Members) {
        return change.call(this, (list) => ({ ...list, splitting: { from: 1, at: 8192, to: 2, term } }));
      };
    });
    await scene.ask('KAHUNA.CLUSTER SPLIT 1').finally(mend);
    await scene.cluster.time.pass(70_000);
    await scene.ask(`KAHUNA.HOLD RELEASE ${id}`);
    await scene.cluster.time.pass(10_000);
    assert.deepEqual([logged(scene, GIVEN_UP), logged(scene, 'splits a partition')], [0, 0]);
    await scene.close();
  });
});
