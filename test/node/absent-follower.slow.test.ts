/** A node misses more entries than the log keeps in memory. */
import assert from 'node:assert/strict';
import { Scene, THREE } from './scene.ts';

const LOG_BYTES = 64 * 1024;
const VALUE = 'x'.repeat(LOG_BYTES / 16);

describe('a node that was absent', () => {
  let scene: Scene;
  let caughtUpMs: number;

  const fileCount = () => THREE.flatMap((name) => scene.cluster.machine(name).disk.names('/data/snapshots/1')).length;
  const leader = () => scene.replicaAt(scene.leadersOf(1)[0], 1);

  async function begin(latencyMs: number): Promise<void> {
    const values = { partitions: 1, 'command-timeout': 1_000, 'checkpoint-interval': 1_000 };
    scene = await Scene.start({ members: THREE, latencyMs, values: { ...values, 'log-memory-size': LOG_BYTES } });
    await scene.cluster.time.pass(5_000);
    scene.client = await scene.cluster.client('n2');
  }

  beforeEach(() => begin(5));

  async function miss(name: string, logs: number, keyCount = Infinity): Promise<void> {
    await scene.stop(name);
    await writePastLog(logs, keyCount);
  }

  async function writePastLog(logs: number, keyCount = Infinity): Promise<void> {
    await scene.cluster.time.pass(3_000);
    const { lastIndex } = leader();
    for (let i = 0; i < 16 * logs; i++) await scene.ask(`SET k${i % keyCount} ${VALUE}`);
    await scene.cluster.time.pass(10_000);
    assert.ok(leader().core.firstIndex > lastIndex + 1 && leader().window.memoryBytes <= LOG_BYTES);
  }

  /** Returns the number of snapshots that it has needed. */
  async function comeBack(name: string): Promise<number> {
    const { appliedIndex, appliedState } = leader();
    await scene.start(name);
    await scene.cluster.time.until(() => scene.replicaAt(name, 1).appliedIndex >= appliedIndex);
    caughtUpMs = scene.cluster.time.monotonicMs();
    await scene.cluster.time.until(() => fileCount() === 0);
    assert.deepEqual(scene.replicaAt(name, 1).appliedState.keyCounts, appliedState.keyCounts);
    await scene.close();
    return scene.cluster.events.filter((line) => line.endsWith('sending a snapshot')).length;
  }

  for (const [name, role] of [
    ['n3', 'a follower'],
    ['n1', 'the leader'],
  ]) {
    it(`gets what it has missed from the disk if it was ${role}`, async () => {
      await miss(name, 8);
      assert.equal(await comeBack(name), 0);
    });
  }

  for (const [why, logs, keyCount] of [
    ['it has missed more than the bound', 20, Infinity],
    ['that is smaller', 8, 2],
  ]) {
    it(`gets a snapshot if ${why}`, async () => {
      await miss('n3', logs, keyCount);
      assert.equal(fileCount(), 0);
      assert.equal(await comeBack('n3'), 1);
    });
  }

  it('gets what it has missed although the compressed tables are smaller', async () => {
    for (const name of THREE) {
      const { data } = scene.replicaAt(name, 1);
      const sizeOf = data.sizeOf.bind(data);
      data.sizeOf = async (range) => (await sizeOf(range)) / 10;
    }
    await miss('n3', 8);
    assert.equal(await comeBack('n3'), 0);
  });

  it('gets what it has missed from a leader that was a follower meanwhile', async () => {
    await miss('n3', 8);
    await scene.stop('n1');
    const { appliedIndex } = scene.replicaAt('n2', 1);
    await scene.start('n3');
    await scene.cluster.time.until(() => scene.replicaAt('n3', 1).appliedIndex > appliedIndex);
    assert.equal(await comeBack('n1'), 0);
  });

  it('gets what it has missed in several terms', async () => {
    await miss('n3', 4);
    await scene.lead('n2', 1);
    await scene.cluster.time.until(() => scene.leadersOf(1).join() === 'n1');
    await writePastLog(4);
    assert.equal(await comeBack('n3'), 0);
  });

  it('gets a snapshot at once if the files of a restarted leader begin too late', async () => {
    await miss('n3', 8);
    await scene.stop('n1');
    await scene.start('n1');
    await scene.cluster.time.until(() => scene.leadersOf(1).join() === 'n1');
    await writePastLog(4);
    assert.ok(fileCount() > 0);
    const beganMs = scene.cluster.time.monotonicMs();
    assert.equal(await comeBack('n3'), 1);
    assert.ok(caughtUpMs - beganMs < 5_000);
  });

  it('keeps no entries for the members to which it is still connecting', async () => {
    await scene.close();
    await begin(80);
    for (let i = 0; i < 32; i++) await scene.ask(`SET k${i} ${VALUE}`);
    await scene.stop('n3');
    await scene.start('n3');
    await scene.cluster.time.pass(4_000);
    assert.equal(scene.replicaAt('n3', 1).window.keptInBacklog.size, 0);
    await scene.close();
  });

  it('gets a snapshot if it has lost its disk', async () => {
    await miss('n3', 8);
    scene.cluster.wipe('n3');
    assert.equal(await comeBack('n3'), 1);
  });
});
