/** A node stops while it installs a snapshot of a partition that is split at about the same time. */
import assert from 'node:assert/strict';
import { tagOfSlot } from '../../src/base/slots.ts';
import { Replica } from '../../src/partition/replica/replica.ts';
import { OK } from '../../src/resp/reply.ts';
import { LEFT, RIGHT, Scene, THREE } from './scene.ts';

async function begin(members: readonly string[]): Promise<Scene> {
  const values = { partitions: 1, 'log-memory-size': 64 * 1024, 'command-timeout': 1_000, 'snapshot-rate': 100_000 };
  const scene = await Scene.start({ members, values });
  await scene.ask('KAHUNA.CLUSTER BALANCE PAUSE');
  await scene.ask(`MSET ${LEFT} left ${RIGHT} right`);
  return scene;
}

/** Splits the first partition, and waits until every node knows of it. */
async function split(scene: Scene, at: number): Promise<void> {
  const counts = () => [...scene.nodes.values()].map(({ cluster }) => cluster.partitions().length);
  const [before] = counts();
  await scene.ask(`KAHUNA.CLUSTER SPLIT 1 ${at}`);
  await scene.cluster.time.until(() => counts().every((count) => count > before));
  await scene.cluster.time.pass(1_000);
}

/** Holds the node's installation of a partition once its range is empty. The result stops the node there. */
async function holdInstallation(scene: Scene, name: string, held = 1): Promise<() => Promise<void>> {
  const { data } = scene.nodes.get(name).cluster.engine.durable;
  const beginInstall = data.beginInstall.bind(data);
  let release = null;
  data.beginInstall = async (group, ...others) => {
    const install = await beginInstall(group, ...others);
    if (group === held) await new Promise((resolve) => (release = resolve));
    return install;
  };
  await scene.cluster.time.until(() => release !== null);
  return async () => {
    const stopping = scene.stop(name);
    await scene.cluster.time.pass(50);
    release();
    await stopping;
  };
}

/** The node must have the keys of both partitions. */
async function expectKeysAt(scene: Scene, name: string, groups: readonly number[]): Promise<void> {
  const isVoter = (replica) => replica !== undefined && replica.role !== 'learner' && !replica.isQuarantined;
  await scene.cluster.time.until(() => groups.every((group) => isVoter(scene.replicaAt(name, group))));
  await scene.lead(name, ...groups);
  assert.deepEqual(await scene.ask(`MGET ${LEFT} ${RIGHT}`), ['left', 'right']);
}

async function closeAfterDamage(scene: Scene): Promise<void> {
  assert.ok(scene.cluster.failures.splice(0).every((line) => line.startsWith('n3 the data of this replica')));
  await scene.close();
}

describe('a new replica that stops while it installs a snapshot from before a split', () => {
  async function interrupt(scene: Scene): Promise<void> {
    await scene.ask('KAHUNA.CLUSTER MOVE 1 FROM n3 TO n4');
    const stop = await holdInstallation(scene, 'n4');
    await split(scene, 8_192);
    await stop();
  }

  for (const earlierSplits of [0, 1]) {
    it(`finishes it with the slots that it covers, after ${earlierSplits} earlier splits`, async () => {
      const scene = await begin([...THREE, 'n4']);
      if (earlierSplits > 0) await split(scene, 16_383);
      await interrupt(scene);
      await scene.start('n4');
      assert.equal(scene.replicaAt('n4', 1).slots.last, 16_383 - earlierSplits);
      await expectKeysAt(scene, 'n4', [1, 2 + earlierSplits]);
      await scene.close();
    });
  }

  it('gets both partitions anew if its files are damaged', async () => {
    const scene = await begin([...THREE, 'n4']);
    // The other partition is smaller, so its snapshot arrives first.
    for (let i = 0; i < 20; i++) await scene.ask(`SET ${LEFT}${i} ${'x'.repeat(50_000)}`);
    await interrupt(scene);
    const path = `${scene.cluster.settings.get('n4').values.dir}/snapshots/1/whole`;
    await scene.cluster.finished(scene.cluster.machine('n4').disk.writeFileAtomically(path, Buffer.from('damaged')));
    await scene.start('n4');
    await expectKeysAt(scene, 'n4', [1, 2]);
    await scene.close();
  });
});

describe('a node that starts', () => {
  it('deletes the staged files of a group that has left it, and no files of the operator', async () => {
    const scene = await Scene.start({ members: THREE });
    const { disk } = scene.cluster.machine('n3');
    await scene.merge();
    await scene.stop('n3');
    for (const file of ['2/backlog-1-8', '20300101/dump.rdb'])
      await scene.cluster.finished(disk.writeFileAtomically(`/data/snapshots/${file}`, Uint8Array.of(1)));
    await scene.start('n3');
    assert.deepEqual([disk.names('/data/snapshots/2'), disk.names('/data/snapshots/20300101')], [[], ['dump.rdb']]);
    await scene.close();
  });
});

const checkpointAt = (scene: Scene, name: string) =>
  scene.cluster.finished(scene.nodes.get(name).cluster.engine.checkpointAll());

/** Cuts n3 off until the other nodes have dropped the entries that it has missed of the partition with this tag. */
async function leaveBehind(scene: Scene, tag: string): Promise<void> {
  scene.isolate('n3');
  await scene.cluster.time.pass(3_000);
  for (let i = 0; i < 100; i++) await scene.ask(`SET ${tag}${i % 5} ${'x'.repeat(50_000)}`);
  // A log keeps its entries until they are old enough.
  for (let round = 0; round < 4; round++) {
    await scene.cluster.time.pass(4_000);
    await scene.ask(`SET ${tag}0 v`);
    for (const name of ['n1', 'n2']) await checkpointAt(scene, name);
  }
}

describe('a replica whose checkpoint precedes a split, and that stops while it installs a snapshot', () => {
  let scene: Scene;

  beforeEach(async () => {
    scene = await begin(THREE);
    await split(scene, 16_383);
    await checkpointAt(scene, 'n3');
    await split(scene, 8_192);
    await leaveBehind(scene, LEFT);
  });

  async function interruptAndResume(): Promise<void> {
    const holding = holdInstallation(scene, 'n3');
    scene.cluster.network.healAll();
    await (await holding)();
    await scene.start('n3');
    assert.ok(scene.cluster.events.includes('n3 info finished the installation of a snapshot'));
  }

  it('leaves the records of the new partition alone', async () => {
    await interruptAndResume();
    assert.equal(scene.replicaAt('n3', 3).isQuarantined, false);
    await expectKeysAt(scene, 'n3', [1, 3]);
    await scene.close();
  });

  it('rebuilds the new partition if the installation has deleted its records', async () => {
    // A damaged replica starts at its checkpoint, so it has the slots of both partitions again.
    scene.replicaAt('n3', 1).replacement.quarantine('by the test');
    await scene.stop('n3');
    await scene.start('n3');
    assert.equal(scene.replicaAt('n3', 3), undefined);
    // Only the snapshot that Raft sends is resumed, not a copy that the replica has asked for.
    scene.nodes.get('n3').components.quarantine.tick = () => undefined;
    await interruptAndResume();
    await expectKeysAt(scene, 'n3', [1, 3]);
    await closeAfterDamage(scene);
  });
});

describe('a split that is applied again after a power cut', () => {
  const { step } = Replica.prototype;

  /** The replicas of these groups at n3 get no Raft messages, even those that are opened later. */
  function deafen(...groups: readonly number[]): void {
    Replica.prototype.step = function (message) {
      if (this.node !== 3 || !groups.includes(this.group)) step.call(this, message);
    };
  }

  afterEach(() => {
    Replica.prototype.step = step;
  });

  async function cutPower(scene: Scene): Promise<void> {
    await scene.stop('n3');
    scene.cluster.machine('n3').bootId = 'next';
    await scene.start('n3');
  }

  it('gives no vote in a later partition, in which the node had one before it lost its disk', async () => {
    const scene = await begin(THREE);
    await split(scene, 8_192);
    assert.deepEqual(await scene.ask('KAHUNA.CLUSTER SPLIT 2 12000'), OK);
    await scene.cluster.time.pass(1_000);
    await scene.lead('n1', 0, 1, 2, 3);
    await leaveBehind(scene, `{${tagOfSlot(9_000)}}`);
    await scene.stop('n3');
    scene.cluster.wipe('n3');
    scene.cluster.network.healAll();
    deafen(0, 2);
    await scene.start('n3');
    await scene.cluster.time.until(() => scene.replicaAt('n3', 1)?.core.isAmnesiac === false);
    await scene.cluster.time.pass(100);
    await cutPower(scene);
    deafen(3);
    await scene.cluster.time.until(() => scene.replicaAt('n3', 3) !== undefined);
    assert.equal(scene.replicaAt('n3', 3).core.isAmnesiac, true);
    deafen();
    await expectKeysAt(scene, 'n3', [1, 2, 3]);
    await scene.close();
  });

  /** n3 is about to ask for a copy of partition 1, which has been split since its data was damaged. */
  async function damageBeforeSplit(): Promise<Scene> {
    const scene = await begin(THREE);
    await scene.lead('n1', 0, 1);
    await checkpointAt(scene, 'n3');
    const { quarantine } = scene.nodes.get('n3').components;
    quarantine.tick = () => undefined;
    scene.replicaAt('n3', 1).replacement.quarantine('by the test');
    await split(scene, 8_192);
    delete quarantine.tick;
    return scene;
  }

  it('is not one that a copy for damaged data has passed', async () => {
    const scene = await damageBeforeSplit();
    deafen(2);
    await scene.cluster.time.until(() => scene.replicaAt('n3', 2) !== undefined);
    await scene.cluster.time.pass(5);
    await cutPower(scene);
    deafen();
    await expectKeysAt(scene, 'n3', [1, 2]);
    await closeAfterDamage(scene);
  });

  it('is not one that such a copy has passed while the log was slow', async () => {
    const scene = await damageBeforeSplit();
    const { engine } = scene.nodes.get('n3').cluster;
    const replica = scene.replicaAt('n3', 1);
    const before = replica.window.checkpointIndex;
    const held = [];
    engine.flushed = (done) => held.push(done);
    await scene.cluster.time.until(() => replica.window.checkpointIndex > before);
    await scene.cluster.time.pass(100);
    // Until the checkpoint is durable, only the quarantine prevents the replay.
    assert.equal(replica.isQuarantined, true);
    delete engine.flushed;
    for (const done of held) engine.flushed(done);
    await expectKeysAt(scene, 'n3', [1, 2]);
    await closeAfterDamage(scene);
  });

  it('leaves the new partition in its quarantine', async () => {
    const scene = await begin(THREE);
    await scene.lead('n1', 0, 1);
    await checkpointAt(scene, 'n3');
    await split(scene, 8_192);
    scene.nodes.get('n3').components.quarantine.tick = () => undefined;
    scene.replicaAt('n3', 2).replacement.quarantine('by the test');
    await scene.cluster.time.pass(200);
    await cutPower(scene);
    await scene.cluster.time.until(() => scene.replicaAt('n3', 2) !== undefined);
    assert.equal(scene.replicaAt('n3', 2).isQuarantined, true);
    await expectKeysAt(scene, 'n3', [1, 2]);
    await closeAfterDamage(scene);
  });

  it('does not hide that the installation of the new partition was interrupted', async () => {
    const scene = await begin(THREE);
    await scene.cluster.time.pass(1_000);
    await checkpointAt(scene, 'n3');
    await split(scene, 8_192);
    await leaveBehind(scene, RIGHT);
    const holding = holdInstallation(scene, 'n3', 2);
    scene.cluster.network.healAll();
    await (await holding)();
    const machine = scene.cluster.machine('n3');
    machine.bootId = 'next';
    await scene.cluster.finished(machine.disk.writeFileAtomically('/data/snapshots/2/backlog-1-8', Uint8Array.of(1)));
    await scene.start('n3');
    const files = machine.disk.names('/data/snapshots/2');
    assert.deepEqual([files.includes('whole'), files.includes('backlog-1-8')], [true, false], 'recover needs the copy');
    await scene.cluster.time.until(() => scene.replicaAt('n3', 2) !== undefined);
    // Otherwise a leader that still has the whole log would send it, and the records from before would be missing.
    assert.equal(scene.replicaAt('n3', 2).isQuarantined, true);
    await expectKeysAt(scene, 'n3', [1, 2]);
    await closeAfterDamage(scene);
  });
});

describe('a replica that turns out damaged while it applies a split', () => {
  it('gets the new partition anew, because its copy has deleted those records too', async () => {
    const scene = await begin(THREE);
    await scene.lead('n1', 0, 1);
    const { data } = scene.nodes.get('n3').cluster.engine.durable;
    const apply = data.apply.bind(data);
    data.apply = (group, ...others) => {
      if (group === 2) {
        data.apply = apply;
        scene.replicaAt('n3', 1).replacement.quarantine('by the test');
      }
      apply(group, ...others);
    };
    await split(scene, 8_192);
    await expectKeysAt(scene, 'n3', [1, 2]);
    await closeAfterDamage(scene);
  });
});

describe('a node that gets past a split by a snapshot', () => {
  /** The leader has not noticed yet that n3 is gone. */
  async function missSplit(members = THREE): Promise<Scene> {
    const scene = await begin(members);
    await scene.lead('n1', 0, 1);
    scene.isolate('n3');
    assert.deepEqual(await scene.ask('KAHUNA.CLUSTER SPLIT 1 8192'), OK);
    await leaveBehind(scene, LEFT);
    assert.equal(scene.replicaAt('n3', 2), undefined);
    return scene;
  }

  for (const isInterrupted of [false, true]) {
    it(`votes in the new partition after a disk loss elsewhere${isInterrupted ? ' and a restart' : ''}`, async () => {
      const scene = await missSplit();
      await scene.stop('n2');
      scene.cluster.wipe('n2');
      await scene.start('n2');
      const holding = isInterrupted ? holdInstallation(scene, 'n3') : null;
      scene.cluster.network.healAll();
      if (holding !== null) {
        await (await holding)();
        await scene.start('n3');
      }
      await expectKeysAt(scene, 'n3', [1, 2]);
      await expectKeysAt(scene, 'n2', [1, 2]);
      await scene.close();
    });
  }

  it('keeps its vote there over a restart, although it has heard of no leader', async () => {
    const scene = await missSplit();
    scene.cluster.network.healAll();
    await scene.cluster.time.until(() => scene.replicaAt('n3', 2) !== undefined);
    scene.isolate('n3');
    await scene.cluster.time.pass(100);
    assert.equal(scene.replicaAt('n3', 2).core.term, 0);
    await scene.stop('n3');
    await scene.start('n3');
    assert.equal(scene.replicaAt('n3', 2).core.isAmnesiac, false);
    await scene.heal();
    await expectKeysAt(scene, 'n3', [1, 2]);
    await scene.close();
  });

  it('has no vote there when it gets that partition for the second time', async () => {
    const scene = await missSplit([...THREE, 'n4']);
    await scene.heal();
    await expectKeysAt(scene, 'n3', [1, 2]);
    await scene.ask('KAHUNA.CLUSTER MOVE 2 FROM n3 TO n4');
    await scene.untilLogged('n3 info removed a replica that has moved away');
    await scene.ask('KAHUNA.CLUSTER MOVE 2 FROM n4 TO n3');
    await scene.cluster.time.until(() => scene.replicaAt('n3', 2) !== undefined);
    assert.equal(scene.replicaAt('n3', 2).core.isAmnesiac, true);
    await scene.close();
  });
});
