/** A cluster that has grown from one node comes back at other addresses. */
import assert from 'node:assert/strict';
import { Scene, THREE } from './scene.ts';

const listAt = (port: number) => THREE.map((name) => ({ name, host: name, port }));

describe('a cluster that has grown by join', () => {
  let scene: Scene;

  async function restartAll(port: number, listed: ReturnType<typeof listAt>): Promise<void> {
    await scene.close();
    for (const name of THREE) {
      const join = name === 'n1' ? [] : [{ host: 'n1', port }];
      const values = { 'cluster-host': name, 'cluster-port': port, 'initial-cluster': listed, join };
      scene.nodes.set(name, await scene.cluster.start(name, {}, values));
    }
    await scene.heal();
    await scene.cluster.time.pass(5_000);
    scene.client = await scene.cluster.client('n3');
  }

  beforeEach(async () => {
    scene = new Scene({ members: THREE });
    await restartAll(7101, []);
    assert.equal(await scene.ask('INCR k'), 1);
  });
  afterEach(() => scene.close());

  it('finds its members at the addresses of initial-cluster, and remembers them', async () => {
    await restartAll(7202, listAt(7202));
    assert.equal(await scene.ask('INCR k'), 2);
    await restartAll(7202, []);
    assert.equal(await scene.ask('INCR k'), 3);
  });

  it('is not misled by the entry of a node that was replaced', async () => {
    await scene.stop('n3');
    scene.cluster.wipe('n3');
    await scene.ask('KAHUNA.CLUSTER REPLACE n3', await scene.cluster.client('n1'));
    await restartAll(7101, []);
    await restartAll(7101, [...listAt(7101).slice(0, 2), { name: 'n3', host: 'lost', port: 7101 }]);
    for (const { cluster } of scene.nodes.values()) assert.equal(cluster.nodes()[2].clientHost, 'n3');
  });
});
