/** Nodes that meet release 0.1.0, which is played here; compat/packaging/upgrade runs the real one. */
import { strict as assert } from 'node:assert';
import { firstMembers } from '../../src/cluster/topology.ts';
import { VERSIONS } from '../../src/cluster/versions.ts';
import { silentLogger } from '../../src/base/log.ts';
import { OK } from '../../src/resp/reply.ts';
import { Transport } from '../../src/transport/transport.ts';
import { formatOn } from '../doubles/builds.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { Scene, THREE } from './scene.ts';
import { CLUSTER_PORT, SECRET } from './small-cluster.ts';
import { kindNamed } from '../cluster/all-messages.ts';

const WAITING = 'this directory is converted once a majority of the members runs the new build';

describe('release 0.1.0 as a member', () => {
  let scene: Scene;

  /** It links like any node, sends its address in the layout of its time, and no greeting. */
  async function playRelease(node: number): Promise<Transport> {
    const { time, network } = scene.cluster;
    const members = THREE.map((name) => ({ name, host: name, port: CLUSTER_PORT }));
    const { clusterId, nodes } = firstMembers({ members, partitions: 2, replicationFactor: 3 });
    const ignore = (): undefined => undefined;
    const linkUp = (to: number): void => {
      transport
        .begin(to, kindNamed('address'), false)
        .bytes(Buffer.from('\x07\0\0\0\0\0\0\0\xeb\x18\0\0host', 'latin1'));
      transport.end(to);
      transport.flush();
    };
    const transport = new Transport({
      platform: { clock: time, timers: time, random: new SeededRandom(node), network: network.host(`n${node}`) },
      identity: { clusterId, node, bootEpoch: 7 },
      secret: SECRET,
      listen: { host: `n${node}`, port: CLUSTER_PORT },
      peers: nodes.map((member) => ({ ...member, node: member.id })),
      log: silentLogger,
      events: { message: ignore, linkUp, linkDown: ignore, snapshotConnection: ignore },
    });
    await transport.start();
    return transport;
  }

  const formats = (): readonly number[] => THREE.map((name) => formatOn(scene.cluster.machine(name).device));

  /** Three stopped nodes whose directories have format 1 and no version file. */
  beforeEach(async () => {
    const first = [{ ...VERSIONS[0], dataFormat: 1 }] as const;
    scene = await Scene.start({ members: THREE, builds: { n1: first, n2: first, n3: first } });
    assert.deepEqual(await scene.ask('SET k v'), OK);
    await scene.close();
    for (const name of THREE) scene.cluster.machine(name).disk.lose('/data/version');
    scene.cluster.builds.clear();
  });

  it('ends a new node before that opens its directory', async () => {
    await playRelease(3);
    const message = /^cannot work with n3 at n3:7101: .* upgrade all nodes to 0\.4\.0 first .* or stop them all/;
    const openedCount = (): number => scene.cluster.events.filter((line) => line.endsWith('was opened')).length;
    const before = openedCount();
    await assert.rejects(scene.start('n2'), { reason: 'incompatible', message });
    assert.deepEqual([formats(), openedCount()], [[1, 1, 1], before]);
  });

  it('ends a new node that has not reached it at first', async () => {
    const starting = scene.start('n2');
    await scene.untilLogged(WAITING);
    await playRelease(1);
    await assert.rejects(starting, { reason: 'incompatible' });
    assert.deepEqual(formats(), [1, 1, 1]);
  });

  it('is replaced by a full stop, with any delay between the starts', async () => {
    const starting = scene.start('n3');
    await scene.untilLogged(WAITING);
    assert.deepEqual(formats(), [1, 1, 1]);
    await Promise.all([starting, scene.start('n1')]);
    await scene.heal();
    assert.deepEqual(formats(), [8, 1, 8]);
    await scene.start('n2');
    await scene.heal();
    assert.equal(await scene.ask('GET k', await scene.cluster.client('n2')), 'v');
    await scene.close();
  });

  it('costs the running nodes one warning each, and does not keep them from restarting', async () => {
    const starting = scene.start('n1');
    await scene.untilLogged(WAITING);
    await Promise.all([starting, scene.start('n3')]);
    await scene.heal();
    const old = await playRelease(2);
    const from = scene.cluster.events.length;
    await scene.cluster.time.pass(30_000);
    const lines = scene.cluster.events.slice(from).filter((line) => / (warn|error|info link)/.test(line));
    assert.deepEqual(
      lines.sort(),
      ['n1', 'n3'].map((name) => `${name} warn a member of the cluster cannot be connected`),
    );
    await scene.stop('n1');
    await scene.start('n1');
    await scene.heal();
    assert.equal(await scene.ask('GET k', await scene.cluster.client('n1')), 'v');
    await old.close();
    await scene.close();
  });
});
