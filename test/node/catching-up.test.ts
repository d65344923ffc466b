/**
 * A node returns after a long absence while clients continue to write: complete nodes over a slow network.
 */
import assert from 'node:assert/strict';
import type { RunningNode } from '../../src/node/compose.ts';
import { LOG_BYTES_MAX } from '../../src/partition/limits.ts';
import { fieldsOf, OK, Status } from '../../src/resp/reply.ts';
import { describeLagging } from '../../src/server/health/lagging-replicas.ts';
import { LEFT, RIGHT, Scene } from './scene.ts';
import { SmallCluster } from './small-cluster.ts';

const MEMBERS = ['n1', 'n2', 'n3'];
const PARTITION = 1;

describe('a node that comes back', () => {
  it('has not caught up until each of its partitions has', async () => {
    const scene = await Scene.start({ members: MEMBERS, latencyMs: 20, values: { partitions: 1 } });
    await scene.ask('KAHUNA.CLUSTER SPLIT 1');
    await scene.stop('n3');
    for (let i = 0; i < 20; i++) await scene.ask(`SET k${i} v`);
    await scene.start('n3');
    const { cluster } = scene.nodes.get('n3');
    await scene.cluster.time.until(() => cluster.hasCaughtUp);
    const counts = cluster.partitions().map(({ id }) => scene.replicaAt('n3', id).appliedState.keyCounts[0]);
    assert.equal(counts[0] + counts[1], 20);
    await scene.close();
  });

  it('has not caught up while it lacks entries of a partition that moves between two other nodes', async () => {
    const scene = await Scene.start({ members: [...MEMBERS, 'n4'], latencyMs: 20, values: { partitions: 1 } });
    await scene.ask(`SET long ${'x'.repeat(100_000)}`);
    await scene.ask('CONFIG SET snapshot-rate 1000');
    await scene.stop('n2');
    assert.deepEqual(await scene.ask('KAHUNA.CLUSTER MOVE 1 FROM n3 TO n4'), OK);
    await scene.ask('SET k v');
    await scene.start('n2');
    const { core } = scene.replicaAt('n2', PARTITION);
    core.step = () => undefined;
    await scene.cluster.time.pass(5_000);
    const { cluster } = scene.nodes.get('n2');
    assert.deepEqual([cluster.isReady, cluster.hasCaughtUp], [true, false]);
    delete core.step;
    await scene.cluster.time.until(() => cluster.hasCaughtUp);
    await scene.close();
  });

  it('needs one snapshot, though clients go on writing @slow', async () => {
    const world = new SmallCluster({
      members: MEMBERS,
      latencyMs: 100,
      // Entries younger than six seconds stay in any case.
      values: { 'log-memory-size': 256 * 1024, 'command-timeout': 1_000, 'checkpoint-interval': 1_000 },
    });
    const nodes: RunningNode[] = [];
    for (const name of MEMBERS) nodes.push(await world.start(name));
    await world.ready(...nodes);
    const [first, , last] = nodes;
    assert.ok(first !== undefined && last !== undefined);
    await world.finished(last.close(1_000));
    const client = await world.client('n1');
    for (let i = 0; i < 60; i++) assert.ok((await client.call('SET', `k${i}`, 'x'.repeat(100_000))) instanceof Status);
    await world.time.pass(20_000);
    world.events.length = 0;
    const again = await world.start('n3');
    const indexOf = (node: RunningNode): number => node.cluster.engine.replicas.get(PARTITION)?.appliedIndex ?? 0;
    const isBehind = (): boolean => indexOf(again) + 20 < indexOf(first);
    for (let i = 0; i < 600 && isBehind(); i++) {
      assert.ok((await client.call('SET', 'busy', 'x'.repeat(12_000))) instanceof Status);
      await world.time.pass(20);
    }
    assert.equal(isBehind(), false, 'it has caught up');
    const snapshots = world.events.filter((event) => event.endsWith('sending a snapshot'));
    assert.equal(snapshots.length, 1, snapshots.join());
    assert.deepEqual(world.failures, []);
  });
});

describe('a node that gets a snapshot while clients write more than the log keeps @slow', () => {
  const LOG_BYTES = 64 * 1024;
  const SNAPSHOT_BYTES = 3_000_000;
  /** The snapshot takes 30 s. */
  const RATE = 100_000;
  const WRITE_GAP_MS = 100;
  const FILES = `/data/snapshots/${PARTITION}`;
  const SENDS = 'n1 info sends the entries that follow a snapshot';

  let scene: Scene;
  let writeCount: number;
  let most: { logBytes: number; fileBytes: number };

  const replicaAt = (name: string) => scene.nodes.get(name)?.cluster.engine.replicas.get(PARTITION);
  const countOf = (event: string): number => scene.cluster.events.filter((line) => line.endsWith(event)).length;
  const hasCaughtUp = (): boolean => (replicaAt('n3')?.appliedIndex ?? 0) + 5 >= replicaAt('n1').appliedIndex;

  beforeEach(async () => {
    const values = { partitions: 1, 'log-memory-size': LOG_BYTES, 'snapshot-rate': RATE };
    scene = await Scene.start({
      members: MEMBERS,
      latencyMs: 20,
      values: { ...values, 'command-timeout': 1_000, 'checkpoint-interval': 1_000 },
    });
    await scene.cluster.time.pass(5_000);
    await scene.stop('n3');
    for (let i = 0; i < 30; i++) await scene.ask(`SET k${i} ${'x'.repeat(SNAPSHOT_BYTES / 30)}`);
    await scene.cluster.time.pass(10_000);
    scene.nodes.set('n3', await scene.cluster.start('n3'));
    writeCount = 0;
    most = { logBytes: 0, fileBytes: 0 };
  });

  /** Writes so many bytes a second, and notes the most that the leader has kept. */
  async function writeUntil(bytesPerSecond: number, isDone: () => boolean): Promise<void> {
    const { disk } = scene.cluster.machine('n1');
    const value = 'x'.repeat((bytesPerSecond * WRITE_GAP_MS) / 1_000);
    for (let left = 900; !isDone(); left--) {
      assert.ok(left > 0, 'it takes too long');
      scene.client.send('SET', `w${writeCount++}`, value);
      await scene.cluster.time.pass(WRITE_GAP_MS);
      const fileBytes = disk.names(FILES).reduce((sum, name) => sum + disk.content(`${FILES}/${name}`).length, 0);
      most.fileBytes = Math.max(most.fileBytes, fileBytes);
      most.logBytes = Math.max(most.logBytes, replicaAt('n1').window.memoryBytes);
    }
  }

  async function endsWithAllKeys(): Promise<void> {
    const { time } = scene.cluster;
    await time.until(() => replicaAt('n3').applier.state.keyCounts[0] === 30 + writeCount, 200_000);
    await time.until(() => scene.cluster.machine('n1').disk.names(FILES).length === 0);
    assert.equal(replicaAt('n3').applier.state.rollingHash, replicaAt('n1').applier.state.rollingHash);
    assert.ok(scene.client.take().every((reply) => reply instanceof Status));
    await scene.close();
  }

  it('needs one snapshot: the leader keeps the entries on its disk, not in memory', async () => {
    await writeUntil(0.9 * RATE, hasCaughtUp);
    assert.deepEqual([countOf('sending a snapshot'), countOf(SENDS)], [1, 1]);
    // Entries younger than six seconds stay in any case, until a checkpoint.
    assert.ok(most.logBytes < 9 * RATE && most.fileBytes > 25 * RATE, JSON.stringify(most));
    await endsWithAllKeys();
  });

  it('says that it has caught up only when it can stand in for another node', async () => {
    await writeUntil(0.5 * RATE, () => scene.nodes.get('n3').cluster.hasCaughtUp);
    assert.ok(replicaAt('n3').applier.state.keyCounts[0] >= 30 + writeCount - 1_000 / WRITE_GAP_MS);
    await scene.stop('n2');
    await endsWithAllKeys();
  });

  it('is named by the other nodes, with its progress and an estimate', async () => {
    const { cluster } = scene.nodes.get('n2');
    await writeUntil(0.1 * RATE, () => cluster.lags.some(({ percent }) => percent > 0));
    const partitions = (await scene.ask('KAHUNA.CLUSTER PARTITIONS', await scene.cluster.client('n2'))).map(fieldsOf);
    const expected = /^n3 is behind in partition 1: receiving a snapshot, \d\d% done, about \d+ s left$/;
    assert.match(describeLagging(partitions).join(), expected);
    await writeUntil(0.1 * RATE, () => cluster.lags.length === 0);
    await endsWithAllKeys();
  });

  it('is named without a gap while the leader changes', async () => {
    const { cluster } = scene.nodes.get('n2');
    await scene.cluster.time.until(() => cluster.lags.length > 0);
    await scene.ask('CONFIG SET snapshot-rate 1000');
    for (const name of ['n1', 'n2']) scene.nodes.get(name).components.snapshotSender.send = () => undefined;
    for (const name of ['n2', 'n1', 'n2']) {
      await scene.ask(`KAHUNA.CLUSTER TRANSFER ${PARTITION} ${name}`);
      for (let ms = 0; ms < 3_300; ms += 50) {
        assert.notDeepEqual(cluster.lags, []);
        await scene.cluster.time.pass(50);
      }
    }
    await scene.close();
  });

  it('gets the rest of the entries if it starts again in between', async () => {
    await writeUntil(0.9 * RATE, () => countOf(SENDS) > 0);
    await scene.stop('n3');
    await scene.cluster.time.pass(2_000);
    scene.nodes.set('n3', await scene.cluster.start('n3'));
    await writeUntil(0.9 * RATE, hasCaughtUp);
    assert.equal(countOf('sending a snapshot'), 1);
    await endsWithAllKeys();
  });

  it('gets that of a new leader without waiting for the rest of the old one, which it would refuse', async () => {
    const { lags } = scene.nodes.get('n2').components;
    await writeUntil(0.1 * RATE, () => lags.phaseOf(PARTITION, 3) === 'receiving a snapshot');
    await scene.ask(`KAHUNA.CLUSTER TRANSFER ${PARTITION} n2`, await scene.cluster.client('n2'));
    await scene.cluster.time.until(hasCaughtUp, (1.5 * 1_000 * SNAPSHOT_BYTES) / RATE);
    await endsWithAllKeys();
  });

  it('catches up although the coordinator of transactions changes more often than a snapshot takes', async () => {
    const coordinatorNow = () => 1 + (Math.floor(scene.cluster.time.monotonicMs() / 20_000) % 2);
    await scene.untilLogged('sending a snapshot');
    for (const { components } of scene.nodes.values()) components.colocation.leaderFor = coordinatorNow;
    await writeUntil(0.1 * RATE, hasCaughtUp);
    assert.equal(countOf('sending a snapshot'), 1);
    await scene.untilLogged('hands leadership to the coordinator of its transactions');
    await endsWithAllKeys();
  });

  it('gets another snapshot if a file of the entries is damaged', async () => {
    const { disk } = scene.cluster.machine('n1');
    await writeUntil(0.9 * RATE, () => disk.names(FILES).length > 30);
    disk.flip(`${FILES}/${disk.names(FILES)[0]}`, 1_000);
    await scene.untilLogged('cannot keep the entries that follow a snapshot');
    await endsWithAllKeys();
  });

  it('gets another snapshot if the files would pass their bound', async () => {
    await writeUntil(6 * RATE, () => countOf('cannot keep the entries that follow a snapshot') > 0);
    assert.ok(most.fileBytes <= 16 * LOG_BYTES + 2 * SNAPSHOT_BYTES, JSON.stringify(most));
    await endsWithAllKeys();
  });

  it('does not keep the files at the leader if it is gone for good', async () => {
    await writeUntil(0.9 * RATE, () => countOf(SENDS) > 0);
    await scene.stop('n3');
    await scene.cluster.time.until(() => scene.cluster.machine('n1').disk.names(FILES).length === 0);
    await scene.close();
  });
});

describe('a node that needs two large snapshots from one leader @slow', () => {
  let scene: Scene;
  const sentCount = () => scene.cluster.events.filter((line) => line === 'n1 info sending a snapshot').length;

  /** Each transfer takes ten seconds. */
  beforeEach(async () => {
    const values = { 'log-memory-size': 64 * 1024, 'snapshot-rate': 500_000, 'command-timeout': 1_000 };
    scene = await Scene.start({ members: MEMBERS, latencyMs: 2, values: { ...values, 'checkpoint-interval': 1_000 } });
    for (const partition of [1, 2]) await scene.ask(`KAHUNA.CLUSTER TRANSFER ${partition} n1`);
    await scene.stop('n3');
    for (const tag of [LEFT, RIGHT]) for (let i = 0; i < 25; i++) await scene.ask(`SET ${tag}${i} ${'x'.repeat(2e5)}`);
    await scene.cluster.time.pass(10_000);
    await scene.start('n3');
  });

  async function untilUnderWay(): Promise<void> {
    await scene.untilLogged('sending a snapshot');
    await scene.cluster.time.pass(3_000);
  }

  afterEach(async () => {
    await scene.cluster.time.until(() => scene.nodes.get('n3').cluster.hasCaughtUp);
    await scene.close();
  });

  it('gets one after the other', async () => {
    await untilUnderWay();
    const phases = scene.nodes.get('n2').cluster.lags.map(({ phase }) => phase);
    assert.deepEqual([sentCount(), ...phases], [1, 'receiving a snapshot', 'receiving a snapshot']);
  });

  it('gets the second while it refuses the first', async () => {
    await scene.ask('CONFIG SET snapshot-rate 0');
    const { snapshotInstaller } = scene.nodes.get('n3').components;
    const admit = snapshotInstaller.admit.bind(snapshotInstaller);
    snapshotInstaller.admit = () => null;
    await untilUnderWay();
    snapshotInstaller.admit = (header) => (header.group === 1 ? null : admit(header));
    const isInstalled = () => scene.replicaAt('n3', 2).appliedState.keyCounts[0] === 25;
    await scene.cluster.time.until(isInstalled, 5_000).finally(() => (snapshotInstaller.admit = admit));
  });

  it('does not wait for one that restores a majority', async () => {
    await untilUnderWay();
    await scene.stop('n2');
    await scene.cluster.time.pass(500);
    assert.equal(sentCount(), 2);
  });
});

describe('a node that has lost its disk after a split @slow', () => {
  let scene: Scene;
  const keyCountAt = (group) => scene.replicaAt('n3', group)?.appliedState.keyCounts[0];

  /** The transfer of the first partition takes twenty seconds. Another node sends the second, which is small. */
  beforeEach(async () => {
    const values = { 'log-memory-size': 64 * 1024, 'snapshot-rate': 100_000, 'command-timeout': 1_000, partitions: 1 };
    const members = [...MEMBERS, 'n4', 'n5'];
    scene = await Scene.start({ members, values: { ...values, 'checkpoint-interval': 1_000 } });
    await scene.ask('KAHUNA.CLUSTER BALANCE PAUSE');
    await scene.ask('KAHUNA.CLUSTER SPLIT 1');
    await scene.until('1: 0-8191', '2: 8192-16383');
    for (const partition of [1, 2]) await scene.ask(`KAHUNA.CLUSTER TRANSFER ${partition} n${partition}`);
    for (let i = 0; i < 40; i++) await scene.ask(`SET ${LEFT}${i} ${'x'.repeat(50_000)}`);
    await scene.ask(`SET ${RIGHT} v`);
    await scene.cluster.time.pass(10_000);
    await scene.stop('n3');
    scene.cluster.wipe('n3');
  });

  async function expectSmallOneFirst(): Promise<void> {
    await scene.start('n3');
    await scene.cluster.time.until(() => keyCountAt(2) === 1);
    assert.equal(scene.replicaAt('n3', 1).lastIndex, 0);
    await scene.cluster.time.until(() => [1, 2].every((group) => scene.replicaAt('n3', group).role !== 'learner'));
    assert.equal(keyCountAt(1), 40);
    await scene.close();
  }

  it('rebuilds the new partition without waiting for the one that it comes from', expectSmallOneFirst);

  it('does so while the metadata group has no majority', async () => {
    for (const name of ['n4', 'n5']) await scene.stop(name);
    await expectSmallOneFirst();
  });
});

describe('a replica that waits for a copy of its damaged data', () => {
  it('does not get the rest of a copy whose sender turns out to be damaged', async () => {
    const members = [...MEMBERS, 'n4', 'n5'];
    const scene = await Scene.start({
      members,
      values: { partitions: 1, 'replication-factor': 5, 'snapshot-rate': 10_000 },
    });
    await scene.ask('KAHUNA.CLUSTER TRANSFER 1 n1');
    await scene.ask(`SET long ${'x'.repeat(50_000)}`);
    await scene.cluster.time.pass(100);
    scene.replicaAt('n3', PARTITION).replacement.quarantine('by the test');
    await scene.cluster.time.pass(2_000);
    // No other copy can come.
    for (const { components } of scene.nodes.values()) components.snapshotSender.sendCopy = () => undefined;
    scene.replicaAt('n1', PARTITION).replacement.quarantine('by the test');
    await scene.cluster.time.pass(20_000);
    assert.equal(scene.replicaAt('n3', PARTITION).isQuarantined, true);
    scene.cluster.failures.length = 0;
    await scene.close();
  });

  it('takes no more entries when its log is full, and gets them afterwards', async () => {
    const scene = await Scene.start({ members: MEMBERS, values: { partitions: 1, 'snapshot-rate': 1_000 } });
    const { time } = scene.cluster;
    await scene.ask('KAHUNA.CLUSTER TRANSFER 1 n1');
    await scene.ask(`SET long ${'x'.repeat(10_000)}`);
    await time.pass(100);
    const replica = scene.nodes.get('n3').cluster.engine.replicas.get(PARTITION);
    replica.replacement.quarantine('by the test');
    Object.defineProperty(replica.window, 'excessBytes', { configurable: true, value: LOG_BYTES_MAX + 1 });
    await time.pass(1_000);
    const { lastIndex } = replica;
    await scene.ask('SET k v');
    await time.pass(1_000);
    assert.deepEqual([replica.isQuarantined, replica.lastIndex], [true, lastIndex]);
    await time.until(() => replica.appliedState.keyCounts[0] === 2);
    assert.ok(scene.cluster.failures.splice(0).every((line) => line.startsWith('n3 the data of this replica')));
    await scene.close();
  });
});
