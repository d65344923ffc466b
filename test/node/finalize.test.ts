/** `finalize-upgrades no`. compat/packaging/upgrade goes back to the real release. */
import assert from 'node:assert/strict';
import { OK } from '../../src/resp/reply.ts';
import { BUILD_5, BUILD_6, formatOn } from '../doubles/builds.ts';
import { Scene, THREE } from './scene.ts';

const HELD = { 'finalize-upgrades': false };
const FINALIZE = 'KAHUNA.CLUSTER FINALIZE';

describe('an upgrade that an operator finalizes', () => {
  let scene: Scene;
  afterEach(() => scene.close());

  const begin = async (members: readonly string[]): Promise<void> => {
    scene = await Scene.start({ members, builds: { n1: BUILD_5, n2: BUILD_5, n3: BUILD_5 } });
  };
  const formats = () => [...new Set(scene.cluster.members.map((name) => formatOn(scene.cluster.machine(name).device)))];

  async function install(names: readonly string[], build: typeof BUILD_5, values = {}): Promise<void> {
    for (const name of names) {
      if (scene.nodes.has(name)) await scene.stop(name);
      scene.cluster.builds.set(name, build);
      scene.nodes.set(name, await scene.cluster.start(name, {}, values));
      await scene.heal();
    }
    await scene.cluster.time.pass(2_000);
    scene.client = await scene.cluster.client('n1');
  }

  for (const members of [['n1'], THREE]) {
    it(`lets ${members.join(', ')} go back with all writes until then`, async () => {
      await begin(members);
      await install(members, BUILD_6, HELD);
      const sentMs = scene.cluster.time.monotonicMs();
      assert.equal(await scene.ask('INCR k'), 1);
      assert.ok(scene.cluster.time.monotonicMs() - sentMs < 1_000, 'no request waits for the version');
      assert.match(String(await scene.ask('KAHUNA.CLUSTER NODES')), /awaits-finalize,1/);
      assert.deepEqual([formats(), await scene.ask('KAHUNA.BACKUP FORMAT')], [[8], 1]);
      await install(members, BUILD_5);
      assert.equal(await scene.ask('INCR k'), 2);
      await install(members, BUILD_6, HELD);
      for (let i = 0; i < 2; i++) assert.deepEqual(await scene.ask(FINALIZE), OK);
      assert.equal(await scene.ask('KAHUNA.BACKUP FORMAT'), 2);
      await install(members, BUILD_6, HELD);
      assert.doesNotMatch(String(await scene.ask('KAHUNA.CLUSTER NODES')), /awaits-finalize,1/);
      assert.deepEqual(formats(), [9]);
    });

    it(`does not hold back a new cluster of ${members.join(', ')}`, async () => {
      scene = await Scene.start({ members, values: HELD });
      await scene.cluster.time.until(() => formats().join() === '9');
    });
  }

  it('stays open if only a follower has the setting, and loses its disk', async () => {
    await begin(THREE);
    await install(['n1', 'n2'], BUILD_6);
    await install(['n3'], BUILD_6, HELD);
    await scene.lead('n1', 0);
    await scene.stop('n3');
    scene.cluster.wipe('n3');
    await install(['n3'], BUILD_6, HELD);
    assert.deepEqual(formats(), [8]);
  });

  it('is not finalized while a member is old or down', async () => {
    await begin(THREE);
    await install(['n1', 'n2'], BUILD_6, HELD);
    assert.match(String(await scene.ask(FINALIZE)), /^ERR n3 runs an earlier release/);
    await scene.stop('n3');
    assert.match(String(await scene.ask(FINALIZE)), /^ERR n3 is not connected/);
    assert.deepEqual(formats(), [8]);
  });
});
