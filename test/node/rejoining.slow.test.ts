/** Nodes that all have the same `initial-cluster` and `join`, as the pods of a StatefulSet do. */
import { strict as assert } from 'node:assert';
import type { Disk } from '../../src/base/platform.ts';
import type { RunningNode } from '../../src/node/compose.ts';
import { OK } from '../../src/resp/reply.ts';
import { CLUSTER_PORT, joined, Machine, SmallCluster } from './small-cluster.ts';

const FOUNDERS = ['n1', 'n2', 'n3'];
const FOLDERS = ['/data', '/data/log', '/data/data', '/data/quarantine'];
const DELETING = 'this node was removed from the cluster; it deletes its old replicas, and joins again';

describe('nodes with shared settings', () => {
  let cluster: SmallCluster;
  let nodes: Map<string, RunningNode>;

  const nodeOf = (name: string): RunningNode => nodes.get(name) ?? assert.fail(name);
  const stop = (name: string): Promise<void> => cluster.finished(nodeOf(name).close(0));
  const isDeleting = (): boolean => cluster.events.some((event) => event.endsWith(DELETING));

  /** The store in memory has no files, so it is emptied when the node deletes the first of them. */
  function diskOf(machine: Machine): Disk {
    return {
      ...joined(machine),
      list: (path) => joined(machine).list(path),
      syncFile: (path) => joined(machine).syncFile(path),
      remove: (path) => {
        if (path === '/data/data/CURRENT') Object.assign(machine, { device: new Machine(machine.name, 7).device });
        return machine.disk.remove(path);
      },
    };
  }

  async function start(name: string, token: string): Promise<RunningNode> {
    const values = { 'cluster-host': name, 'rejoin-token': token };
    nodes.set(name, await cluster.start(name, { disk: diskOf(cluster.machine(name)) }, values));
    return nodeOf(name);
  }

  async function settled(...names: readonly string[]): Promise<void> {
    await cluster.time.until(() =>
      names.map(nodeOf).every(({ cluster: { isReady, isRestoring } }) => isReady && !isRestoring),
    );
  }

  async function stopAndRemove(name: string, through: string): Promise<void> {
    await stop(name);
    await cluster.time.pass(5_000);
    assert.deepEqual(await (await cluster.client(through)).call('KAHUNA.CLUSTER', 'REMOVE', name), OK);
    await cluster.time.until(() => nodeOf(through).cluster.nodes().length === 3);
  }

  beforeEach(async () => {
    const join = FOUNDERS.map((host) => ({ host, port: CLUSTER_PORT }));
    cluster = new SmallCluster({ members: FOUNDERS, values: { join, 'cluster-port': CLUSTER_PORT } });
    nodes = new Map();
    for (const name of [...FOUNDERS, 'n4']) await start(name, 'first');
    await settled(...nodes.keys());
    assert.deepEqual(await (await cluster.client('n4')).call('SET', 'k', 'v'), OK);
  });

  for (const name of ['n4', 'n2']) {
    it(`${name} joins again after its removal if it has another token`, async () => {
      await stopAndRemove(name, 'n1');
      const { disk } = cluster.machine(name);
      for (const folder of FOLDERS) disk.put(`${folder}/audit.log`, Buffer.from('of the operator'));
      await start(name, 'second');
      await settled(name);
      assert.equal(nodeOf(name).cluster.self.id, 5);
      assert.equal(await (await cluster.client(name)).call('GET', 'k'), 'v');
      for (const folder of FOLDERS) assert.ok(disk.names(folder).includes('audit.log'), folder);
      await stop(name);
      assert.equal((await start(name, 'third')).cluster.self.id, 5);
      assert.deepEqual(cluster.failures, []);
    });
  }

  it('a new node joins although the folder of its log has a file of the operator', async () => {
    cluster.machine('n5').disk.put('/data/log/audit.log', Buffer.from('of the operator'));
    assert.equal((await start('n5', 'first')).cluster.self.id, 5);
  });

  it('a removed node stays out if it has the token that it had as a member', async () => {
    await stop('n4');
    await start('n4', 'second');
    await settled('n4');
    await stopAndRemove('n4', 'n1');
    await start('n4', 'second');
    assert.ok(!isDeleting());
    await cluster.time.until(() => cluster.failures.some((line) => line.startsWith('n4 ended: removed: ')));
  });

  it('members keep their data under a new token, whether or not another member answers', async () => {
    for (const name of nodes.keys()) await stop(name);
    for (const name of ['n4', ...FOUNDERS]) await start(name, 'second');
    await settled(...nodes.keys());
    assert.equal(await (await cluster.client('n4')).call('GET', 'k'), 'v');
    assert.ok(!isDeleting());
  });

  it('a member that has lost its disk is restoring until it votes again', async () => {
    await stop('n2');
    cluster.wipe('n2');
    const { cluster: restarted } = await start('n2', 'second');
    assert.ok(restarted.isRestoring);
    await settled('n2');
    assert.equal(restarted.self.id, 2);
    assert.ok([0, 1].every((group) => restarted.engine.replicas.get(group)?.core.isAmnesiac === false));
  });

  it('a node that receives a moving replica is not restoring', async () => {
    const { cluster: receiver } = nodeOf('n4');
    const client = await cluster.client('n1');
    client.send('KAHUNA.CLUSTER', 'MOVE', '1', 'FROM', 'n3', 'TO', 'n4');
    let wasEmpty = false;
    await cluster.time.until(() => {
      const isAmnesiac = receiver.engine.replicas.get(1)?.core.isAmnesiac;
      wasEmpty ||= isAmnesiac === true;
      assert.ok(!receiver.isRestoring);
      return isAmnesiac === false;
    });
    assert.ok(wasEmpty);
  });
});
