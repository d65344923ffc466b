/** The records of KAHUNA.ONCE go wherever keys go. Complete nodes in virtual time. */
import { strict as assert } from 'node:assert';
import { mustFindChain, readBackup } from '../../src/backup/catalog.ts';
import { loadEntries } from '../../src/backup/load.ts';
import { OK } from '../../src/resp/reply.ts';
import { ONCE_NAMESPACE } from '../../src/values/value.ts';
import { open } from '../backup/virtual-cluster.ts';
import { Disaster } from '../recovery/disaster.ts';
import { LEFT, RIGHT, Scene, THREE } from './scene.ts';

type Call = (...argv: readonly string[]) => Promise<unknown>;

/** Long enough for a record with pages. */
const LONG = 'x'.repeat(40_000);

/** Sends requests with ids in both partitions. Their replies are the same only if each runs once. */
async function mustRunOnce(call: Call): Promise<void> {
  assert.equal(await call('KAHUNA.ONCE', `${LEFT}id`, 'INCR', `${LEFT}k`), 1);
  assert.equal(await call('KAHUNA.ONCE', `${RIGHT}id`, 'INCR', `${LEFT}k`), 2);
  assert.deepEqual(await call('KAHUNA.ONCE', 'set', 'SET', 'long', LONG), OK);
  assert.equal(await call('KAHUNA.ONCE', 'take', 'GETDEL', 'long'), LONG);
  assert.deepEqual(await call('MGET', `${LEFT}k`, 'long'), ['2', null]);
}

describe('the records of KAHUNA.ONCE', () => {
  it('answer through any node after a failover, a snapshot, a merge, a split and a restart, and then expire', async () => {
    const scene = await Scene.start({
      members: THREE,
      values: { 'log-memory-size': 1_500, 'checkpoint-interval': 200 },
    });
    const through = async (name: string): Promise<void> => {
      const client = await scene.cluster.client(name);
      await mustRunOnce((...argv) => client.call(...argv));
    };
    await scene.lead('n1', 1, 2);
    await through('n2');
    await scene.stop('n1');
    await scene.cluster.time.pass(3_000);
    await through('n3');
    scene.cluster.wipe('n1');
    await scene.start('n1');
    await scene.heal();
    await scene.lead('n1', 1, 2);
    await through('n1');
    scene.client = await scene.cluster.client('n1');
    await scene.merge();
    await through('n2');
    await scene.ask('KAHUNA.CLUSTER SPLIT 3');
    await scene.until('3: 0-8191', '4: 8192-16383');
    await through('n3');
    await scene.ask('KAHUNA.ONCE short PX 4000 INCR other');
    await scene.close();
    await scene.startAll();
    await through('n1');
    const count = (): number =>
      [3, 4].reduce((sum, group) => sum + scene.replicaAt('n2', group).appliedState.keyCounts[ONCE_NAMESPACE], 0);
    await scene.cluster.time.until(() => count() === 5);
    await scene.cluster.time.until(() => count() === 4);
    await scene.close();
  });

  it('are in backups', async () => {
    const { call, backup, target: store } = await open({ values: { partitions: 3 } });
    await mustRunOnce(call);
    const { id } = await backup({});
    const restored = await open({ values: { partitions: 2 } });
    await restored.cluster.finished(
      loadEntries(restored.node.backups, readBackup(store, await mustFindChain(store, id))),
    );
    await mustRunOnce(restored.call);
    assert.equal(await restored.call('DBSIZE'), 1);
  });

  it('are recovered from the directory of a survivor', async () => {
    const old = await Disaster.start();
    await mustRunOnce(old.call);
    await old.pass(1_000);
    await mustRunOnce((await old.recover(['n2'])).call);
  });
});
