/** `lock-max-records`. Complete nodes in virtual time. */
import { strict as assert } from 'node:assert';
import { tagOfSlot } from '../../src/base/slots.ts';
import { OK, type Reply } from '../../src/resp/reply.ts';
import { floorNameOfSlot } from '../../src/values/locks/floors.ts';
import { Lock } from '../../src/values/locks/lock.ts';
import { LOCK_NAMESPACE } from '../../src/values/value.ts';
import { LEFT, RIGHT, Scene, THREE } from './scene.ts';

const RECORDS_MAX = 20;
const values = { 'lock-max-records': RECORDS_MAX };
/** All share one slot, and so one floor. */
const names = (count: number, tag = LEFT): string[] => Array.from({ length: count }, (_, i) => `${tag}order:${i}`);

describe('the records of locks', () => {
  let scene: Scene;
  afterEach(() => scene.close());

  async function askAll(requests: readonly string[]): Promise<readonly Reply[]> {
    for (const words of requests) scene.client.send(...words.split(' '));
    await scene.cluster.time.until(() => scene.client.replies.length === requests.length);
    return scene.client.take();
  }

  async function recordCount(): Promise<number> {
    await scene.cluster.time.pass(3_000);
    return scene.replicaAt(scene.leadersOf(1)[0], 1).leadership.leaderState.view.namespaces.keyCount(LOCK_NAMESPACE);
  }

  const useOnce = (all: readonly string[]): Promise<readonly Reply[]> =>
    askAll(all.flatMap((name) => [`KAHUNA.LOCK ACQUIRE ${name} me PX 9000`, `KAHUNA.LOCK RELEASE ${name} me`]));

  it('are bounded, whichever command has taken the locks', async () => {
    scene = await Scene.start({ values });
    await useOnce(names(700));
    assert.ok((await recordCount()) < 2 * RECORDS_MAX);
    await askAll(names(700).flatMap((name) => [`SET ${name} me NX PX 9000`, `DEL ${name}`]));
    assert.ok((await recordCount()) < 2 * RECORDS_MAX);
  });

  it('are deleted after many locks were held at once, without a further request', async () => {
    scene = await Scene.start({ values });
    await askAll(names(200).map((name) => `SET ${name} me NX PX 9000`));
    assert.equal(await recordCount(), 200);
    await scene.cluster.time.pass(10 * 60_000);
    assert.ok((await recordCount()) < RECORDS_MAX);
  });

  it('are deleted gradually once they are within their bound', async () => {
    scene = await Scene.start({ values: { 'lock-max-records': 1_000 } });
    await useOnce(names(1_000));
    const { namespaces } = scene.replicaAt('n1', 1).leadership.leaderState.view;
    await scene.cluster.time.pass(100);
    await useOnce([`${LEFT}last`]);
    await scene.cluster.time.pass(150);
    const count = namespaces.keyCount(LOCK_NAMESPACE);
    assert.ok(count > 500 && count < 1_000, `${count} records`);
    assert.ok((await recordCount()) < 100);
  });

  it('are left to the new partition if a split takes them from a walk', async () => {
    scene = await Scene.start({ values: { 'lock-max-records': 1_000 } });
    const moved = names(1_001, `{${tagOfSlot(8_000)}}`);
    await useOnce(moved);
    await scene.cluster.time.pass(100);
    assert.deepEqual(await scene.ask('KAHUNA.CLUSTER SPLIT 1'), OK);
    assert.equal(await recordCount(), 0);
    assert.ok((await scene.ask(`KAHUNA.LOCK ACQUIRE ${moved[0]} me PX 9000`)) > 1);
  });

  it('all stay while they are few', async () => {
    scene = await Scene.start({ values });
    await useOnce(names(RECORDS_MAX));
    assert.equal(await recordCount(), RECORDS_MAX);
    assert.equal(await scene.ask(`KAHUNA.LOCK ACQUIRE ${LEFT}new me PX 9000`), 1);
  });

  it('stay while their locks are held', async () => {
    scene = await Scene.start({ values });
    await askAll(['SELECT 3', `SET ${LEFT}key me NX PX 90000`, `KAHUNA.LOCK ACQUIRE ${LEFT}own me PX 90000`]);
    const tokens = (): Promise<readonly Reply[]> =>
      askAll(['key', 'own'].map((name) => `KAHUNA.LOCK TOKEN ${LEFT}${name} OWNER me`));
    const before = await tokens();
    await useOnce(names(100));
    assert.ok((await recordCount()) < 2 * RECORDS_MAX);
    assert.deepEqual(await tokens(), before);
    assert.deepEqual(await scene.ask(`KAHUNA.FENCE ${LEFT}key ${before[0]}`), OK);
    assert.equal(await scene.ask(`KAHUNA.LOCK ACQUIRE ${LEFT}own other PX 9000`), null);
  });

  it('leave a floor for tokens, which survives a merge and a restart', async () => {
    scene = await Scene.start({ members: THREE, values: { 'lock-max-records': 0 } });
    const [counted, byKey] = [`${LEFT}counted`, `${RIGHT}key`];
    await useOnce([counted, counted, counted]);
    const [, keyToken] = await askAll([`SET ${byKey} me NX PX 9000`, `KAHUNA.LOCK TOKEN ${byKey}`, `DEL ${byKey}`]);
    await useOnce([...names(50), ...names(50, RIGHT)]);
    assert.ok((await recordCount()) < 10);
    assert.match(String(await scene.ask(`KAHUNA.FENCE ${counted} 3`)), /^FENCED /);
    assert.ok(Number(await scene.ask(`KAHUNA.LOCK TOKEN ${counted}`)) >= 3);
    await scene.merge();
    await scene.close();
    await scene.startAll();
    const [next, afterKey] = (await scene.ask(`KAHUNA.LOCK MACQUIRE 2 ${counted} ${byKey} me PX 9000`)) as number[];
    assert.ok(next > 3 && afterKey > Number(keyToken), `${next}, ${afterKey}`);
  });

  it('leave a floor that binds a script whose timestamp is older, as that of a long one is', async () => {
    scene = await Scene.start();
    const floor = (await scene.ask('KAHUNA.TIME')) + 1e9;
    const { leaderState } = scene.replicaAt('n1', 1).leadership;
    leaderState.beginInBackground();
    leaderState.view.put(LOCK_NAMESPACE, floorNameOfSlot(1), new Lock(floor), 0);
    leaderState.view.commit();
    const script = "for _, key in ipairs(KEYS) do redis.call('SET', key, 'me', 'NX', 'PX', 9000) end";
    await scene.client.call('EVAL', script, '2', `${RIGHT}first`, `${LEFT}second`);
    assert.equal(await scene.ask(`KAHUNA.LOCK TOKEN ${LEFT}second OWNER me`), floor + 1);
  });

  it('leave a floor that a transaction over several partitions reads', async () => {
    scene = await Scene.start({ values: { 'lock-max-records': 0 } });
    const both = [`${LEFT}a`, `${RIGHT}b`];
    await useOnce(both);
    assert.equal(await recordCount(), 1);
    assert.deepEqual(await scene.ask(`KAHUNA.LOCK MACQUIRE 2 ${both.join(' ')} me PX 9000`), [2, 2]);
  });
});
