/** The version of a cluster whose nodes run different builds (test/doubles/builds.ts). */
import { strict as assert } from 'node:assert';
import type { KnownVersions } from '../../src/cluster/versions.ts';
import { OK } from '../../src/resp/reply.ts';
import { BUILD_5, BUILD_6, BUILD_7, formatOn } from '../doubles/builds.ts';
import { LEFT, Scene, THREE } from './scene.ts';
import { CLUSTER_PORT } from './small-cluster.ts';

const NEWER = 'KAHUNA.LOCK LIST 0 WITHIN *';
const JOINING = { 'initial-cluster': [], 'cluster-host': 'n4', 'cluster-port': CLUSTER_PORT };
const BY_N1 = { ...JOINING, join: [{ host: 'n1', port: CLUSTER_PORT }] };

describe('the version of a cluster', () => {
  let scene: Scene;

  const begin = async (n1: KnownVersions, n2: KnownVersions, n3: KnownVersions): Promise<void> => {
    scene = await Scene.start({ members: THREE, builds: { n1, n2, n3 } });
  };
  const versions = (): readonly number[] => [...scene.nodes.values()].map(({ cluster }) => cluster.version);
  const formats = (): readonly number[] => THREE.map((name) => formatOn(scene.cluster.machine(name).device));
  const reaches = (version: number): Promise<void> =>
    scene.cluster.time.until(() => versions().every((one) => one === version));
  const restart = async (name: string, build: KnownVersions): Promise<void> => {
    if (scene.nodes.has(name)) await scene.stop(name);
    scene.cluster.builds.set(name, build);
    await scene.start(name);
    await scene.heal();
  };

  it('stays while one member runs the earlier build, and so do the formats and the features', async () => {
    await begin(BUILD_6, BUILD_6, BUILD_5);
    await scene.cluster.time.pass(5_000);
    assert.deepEqual(
      [versions(), formats()],
      [
        [5, 5, 5],
        [8, 8, 8],
      ],
    );
    for (const words of [NEWER, "EVAL return(redis.call('KAHUNA.LOCK','LIST',0,'WITHIN','*')) 0"])
      assert.match(String(await scene.ask(words)), /needs cluster version 6/);
    await restart('n2', BUILD_5);
    assert.deepEqual(await scene.ask('SET k v'), OK);
    await scene.close();
  });

  it('stays while a member is down, whichever build that ran last', async () => {
    await begin(BUILD_6, BUILD_5, BUILD_6);
    await scene.stop('n3');
    await restart('n2', BUILD_6);
    await scene.cluster.time.pass(5_000);
    assert.deepEqual(formats(), [8, 8, 8]);
    await restart('n3', BUILD_5);
    assert.deepEqual(versions(), [5, 5, 5]);
    await scene.close();
  });

  it('rises to the newest one that all members know, and brings its format and its features', async () => {
    await begin(BUILD_7, BUILD_7, BUILD_5);
    await restart('n3', BUILD_6);
    await reaches(6);
    assert.deepEqual(formats(), [9, 9, 9]);
    assert.ok(Array.isArray(await scene.ask(NEWER)));
    assert.match(String(await scene.ask('INFO kahuna')), /\r\ncluster_version:6\r\nnode_newest_version:7\r\n/);
    assert.deepEqual(
      scene.nodes
        .get('n1')
        .cluster.nodes()
        .map(({ newestVersion }) => newestVersion),
      [7, 7, 6],
    );
    await restart('n3', BUILD_7);
    await reaches(7);
    await scene.close();
  });

  it('is known after a power cut, before any other node is', async () => {
    await begin(BUILD_7, BUILD_7, BUILD_7);
    await reaches(7);
    for (const name of THREE) await scene.stop(name);
    scene.cluster.machine('n2').disk.crash('none');
    await scene.start('n2');
    assert.deepEqual(versions(), [7]);
    await scene.close();
  });

  it('is at once the newest one on a single node', async () => {
    scene = await Scene.start({ builds: { n1: BUILD_5 } });
    await restart('n1', BUILD_7);
    assert.deepEqual([versions(), formatOn(scene.cluster.machine('n1').device)], [[7], 9]);
    await scene.close();
  });

  it('is stored by a node before that takes anything which was written at it', async () => {
    await begin(BUILD_6, BUILD_6, BUILD_5);
    await scene.stop('n3');
    const { disk } = scene.cluster.machine('n3');
    const release = disk.holdNext({ kind: 'writeFileAtomically' });
    await restart('n3', BUILD_6);
    await scene.cluster.time.until(() => scene.nodes.get('n1').cluster.version === 6);
    await scene.cluster.time.pass(500);
    const { lastIndex } = scene.replicaAt('n3', 1);
    assert.deepEqual(await scene.ask(`SET ${LEFT}k v`), OK);
    await scene.cluster.time.pass(500);
    assert.deepEqual([formats(), scene.replicaAt('n3', 1).lastIndex], [[9, 9, 8], lastIndex]);
    release();
    await scene.cluster.time.until(() => scene.replicaAt('n3', 1).lastIndex > lastIndex);
    assert.deepEqual(formats(), [9, 9, 9]);
    await scene.close();
  });

  it('is stored when the disk works again', async () => {
    await begin(BUILD_6, BUILD_6, BUILD_5);
    scene.cluster.machine('n2').disk.failNext({ kind: 'writeFileAtomically', code: 'ENOSPC' });
    await restart('n3', BUILD_6);
    await reaches(6);
    assert.ok(scene.cluster.events.includes('n2 warn the version of the cluster was not stored'));
    await scene.close();
  });

  it('reaches a node that has lost its disk', async () => {
    await begin(BUILD_6, BUILD_6, BUILD_6);
    await reaches(6);
    await scene.stop('n3');
    scene.cluster.wipe('n3');
    await restart('n3', BUILD_6);
    assert.deepEqual(
      [versions(), formats()],
      [
        [6, 6, 6],
        [9, 9, 9],
      ],
    );
    await scene.close();
  });

  describe('keeps out a build that does not know it', () => {
    const OUTDATED = /the cluster has version 7, and this build knows versions up to 6: upgrade this node/;

    beforeEach(async () => {
      await begin(BUILD_7, BUILD_7, BUILD_7);
      await reaches(7);
      await scene.stop('n3');
      scene.cluster.builds.set('n3', BUILD_6).set('n4', BUILD_6);
    });

    afterEach(async () => {
      await scene.heal();
      assert.deepEqual(await scene.ask('SET k v'), OK);
      assert.deepEqual(
        scene.cluster.failures.splice(0).filter((line) => !line.startsWith('n3 ended')),
        [],
      );
      await scene.close();
    });

    it('on the directory of a member, even if the data format is the same', async () => {
      await assert.rejects(scene.start('n3'), { reason: 'wrongDirectory', message: OUTDATED });
    });

    it('on an empty directory, which stays empty', async () => {
      scene.cluster.wipe('n3');
      await assert.rejects(scene.start('n3'), { reason: 'incompatible', message: OUTDATED });
      assert.deepEqual(scene.cluster.machine('n3').disk.paths(), []);
    });

    it('that finds the others only after its start', async () => {
      scene.cluster.wipe('n3');
      scene.isolate('n3');
      const node = await scene.cluster.start('n3');
      scene.cluster.network.healAll();
      await scene.cluster.time.until(() => scene.cluster.failures.length > 0);
      assert.match(scene.cluster.failures[0], /^n3 ended: incompatible/);
      assert.equal(node.cluster.engine.replicas.get(0).lastIndex, 0);
      await scene.cluster.finished(node.close(0));
    });

    it('that wants to join', async () => {
      await assert.rejects(scene.cluster.start('n4', {}, BY_N1), /earlier build, which does not know version 7/);
      scene.cluster.wipe('n4');
      scene.cluster.builds.set('n4', BUILD_7);
      scene.nodes.set('n4', await scene.cluster.start('n4', {}, BY_N1));
      assert.deepEqual(versions(), [7, 7, 7]);
    });
  });
});
