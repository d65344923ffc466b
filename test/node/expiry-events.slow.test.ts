/** Complete nodes in virtual time announce an expiry within 100 ms, although its key is no longer in memory. */
import { strict as assert } from 'node:assert';
import { EPHEMERAL_GROUP } from '../../src/base/ids.ts';
import { OK, type Reply } from '../../src/resp/reply.ts';
import { EPHEMERAL_DATABASE } from '../../src/values/value.ts';
import { LEFT, RIGHT, Scene, THREE } from './scene.ts';
import { VERSIONS } from '../../src/cluster/versions.ts';

const TTL_MS = 20_000;
const LATE_MS_MAX = 100;
const FIELDS = Array.from({ length: 200 }, (_, i) => `f${i} v`).join(' ');

const CHANGES: Readonly<Record<string, (scene: Scene) => Promise<void>>> = {
  'a change of leader': (scene) => scene.lead('n2', 1, 2),
  'a restart of all nodes': async (scene) => {
    await scene.close();
    await scene.startAll();
  },
  'a split': async (scene) => {
    assert.deepEqual(await scene.ask('KAHUNA.CLUSTER SPLIT 2'), OK);
    await scene.untilLogged('splits a partition');
  },
  'a merge': (scene) => scene.merge(),
};

describe('an expiry is announced on time by idle partitions', () => {
  for (const [name, change] of Object.entries(CHANGES)) {
    it(`after ${name}`, async () => {
      const values = { 'notify-keyspace-events': 'Ehx', 'balance-interval': 0 };
      const scene = await Scene.start({ members: THREE, values });
      const { time } = scene.cluster;
      await scene.lead('n1', 1, 2);
      for (const tag of [LEFT, RIGHT]) {
        await scene.ask(`HSET ${tag}large ${FIELDS}`);
        await scene.ask(`HSET ${tag}small f0 v f1 v`);
        await scene.ask(`SET ${tag}string v PX ${TTL_MS}`);
        for (const hash of ['large', 'small']) await scene.ask(`HPEXPIRE ${tag}${hash} ${TTL_MS} FIELDS 1 f0`);
      }
      const dueMs = time.monotonicMs() + TTL_MS;
      await change(scene);
      const listener = await scene.cluster.client('n3');
      await listener.call('SUBSCRIBE', '__keyevent@0__:expired', '__keyevent@0__:hexpired');
      await time.pass(dueMs - LATE_MS_MAX - time.monotonicMs());
      const heard = (): string[] =>
        listener.take().flatMap((reply) => {
          const [kind, , key] = reply as readonly Reply[];
          return String(kind) === 'message' ? String(key) : [];
        });
      assert.deepEqual(heard(), []);
      const replicas = [...scene.nodes.values()].flatMap(({ cluster }) => [...cluster.engine.replicas.values()]);
      assert.ok(replicas.every(({ quiescence }) => quiescence.isQuiesced));
      await time.pass(2 * LATE_MS_MAX);
      const keys = [LEFT, RIGHT].flatMap((tag) => ['large', 'small', 'string'].map((key) => tag + key));
      assert.deepEqual(heard().sort(), keys.sort());
      assert.equal(await scene.ask('DBSIZE'), 4);
      await scene.close();
    });
  }
});

describe('an expiry is announced on time', () => {
  const values = { 'notify-keyspace-events': 'Ex', 'balance-interval': 0 };

  async function mustAnnounce(scene: Scene, dueMs: number, database: number): Promise<void> {
    const { time } = scene.cluster;
    const listener = await scene.cluster.client('n3');
    await listener.call('SUBSCRIBE', `__keyevent@${database}__:expired`);
    await time.pass(dueMs - LATE_MS_MAX - time.monotonicMs());
    assert.equal(listener.take().length, 0);
    await time.pass(2 * LATE_MS_MAX);
    assert.equal(listener.take().length, 1);
    await scene.close();
  }

  it('if its key was stored before the cluster had an index', async () => {
    const old = [{ ...VERSIONS[0], dataFormat: 6 }] as const;
    const scene = await Scene.start({ members: THREE, values, builds: { n1: old, n2: old, n3: old } });
    await scene.ask(`SET k v PX ${TTL_MS}`);
    const dueMs = scene.cluster.time.monotonicMs() + TTL_MS;
    await scene.close();
    for (const name of THREE) scene.cluster.builds.set(name, [...old, VERSIONS[1]]);
    await scene.startAll();
    await mustAnnounce(scene, dueMs, 0);
  });

  it('by the next leader of the ephemeral class', async () => {
    const scene = await Scene.start({ members: THREE, values });
    await scene.ask(`SELECT ${EPHEMERAL_DATABASE}`);
    assert.deepEqual(await scene.ask(`SET k v PX ${TTL_MS}`), OK);
    const dueMs = scene.cluster.time.monotonicMs() + TTL_MS;
    await scene.lead(scene.leadersOf(EPHEMERAL_GROUP)[0] === 'n2' ? 'n1' : 'n2', EPHEMERAL_GROUP);
    await mustAnnounce(scene, dueMs, EPHEMERAL_DATABASE);
  });
});
