/** Shared locks and semaphores whose holders are stored in pages, on complete nodes. */
import { strict as assert } from 'node:assert';
import { slotOfKey } from '../../src/base/slots.ts';
import { NULL_ARRAY, OK, type Reply } from '../../src/resp/reply.ts';
import { encodePageKey, encodeRecordKey } from '../../src/storage/data/keys.ts';
import { LOCK_NAMESPACE } from '../../src/values/value.ts';
import { LEFT, RIGHT, Scene, THREE } from './scene.ts';
import type { TestClient } from './small-cluster.ts';
import { getter } from '../simulation/planted/patch.ts';
import { Grants } from '../../src/values/locks/grants.ts';

const R = `${LEFT}r`;
/** So many that a new leader reads their pages in the background. */
const COUNT = 160;
const APPLIED_MS = 1_000;
const permit = (owner: string, options = ''): string =>
  `KAHUNA.SEMAPHORE ACQUIRE ${R} ${owner} PX 600000 LIMIT ${COUNT} ${options}`.trim();
const range = (from: number, to: number): number[] => Array.from({ length: to - from + 1 }, (_, i) => from + i);

describe('a resource with many holders', () => {
  let scene: Scene;
  afterEach(() => scene.close());

  async function askAll(requests: readonly string[]): Promise<readonly Reply[]> {
    for (const words of requests) scene.client.send(...words.split(' '));
    await scene.cluster.time.until(() => scene.client.replies.length === requests.length);
    return scene.client.take();
  }

  /** The owner `o<n>` gets the n-th token. */
  const fill = (request: (owner: string) => string): Promise<readonly Reply[]> =>
    askAll(range(1, COUNT).map((n) => request(`o${n}`)));

  /** The numbers in the names of the holders, oldest first. */
  async function holders(options = ''): Promise<number[]> {
    const info = (await scene.ask(`KAHUNA.LOCK INFO ${R} ${options}`.trim())) as Reply[];
    return (info[info.indexOf('holders') + 1] as string[][]).map(([, owner]) => Number(owner.slice(1)));
  }

  async function waiter(owner: string): Promise<TestClient> {
    const client = await scene.cluster.client('n1');
    client.send(...permit(owner, 'WAIT 600000').split(' '));
    await scene.cluster.time.pass(APPLIED_MS);
    return client;
  }

  async function hasPages(node: string): Promise<boolean> {
    await scene.cluster.time.pass(APPLIED_MS);
    const key = encodePageKey(encodeRecordKey(slotOfKey(R), LOCK_NAMESPACE, R), 1);
    return scene.cluster.machine(node).device.read(key) !== undefined;
  }

  it('keeps them and its queue through a failover, a merge, a split and a snapshot', async () => {
    scene = await Scene.start({ members: THREE });
    await scene.lead('n2', 1);
    await fill(permit);
    const waiters = [await waiter(`o${COUNT + 1}`), await waiter(`o${COUNT + 2}`)];
    await scene.stop('n2');
    assert.equal(await scene.ask(`KAHUNA.SEMAPHORE RELEASE ${R} o1`), 1);
    await scene.start('n2');
    await scene.heal();
    await scene.merge();
    assert.equal(await scene.ask(`KAHUNA.SEMAPHORE RELEASE ${R} o2`), 1);
    assert.deepEqual(await scene.ask('KAHUNA.CLUSTER SPLIT 3'), OK);
    await scene.until('3: 0-8191', '4: 8192-16383');
    await scene.stop('n3');
    scene.cluster.wipe('n3');
    await scene.start('n3');
    await scene.heal();
    await scene.untilLogged('n3 info installed a snapshot');
    await scene.lead('n3', 3);
    assert.deepEqual(
      waiters.flatMap(({ replies }) => replies),
      [COUNT + 1, COUNT + 2],
    );
    assert.deepEqual(await holders(), range(3, COUNT + 2));
    assert.equal(await scene.ask(permit('late')), null);
  });

  it('is changed by transactions and MACQUIRE across partitions, and leaves no page behind', async () => {
    scene = await Scene.start({ members: THREE });
    const share = (owner: string): string => `KAHUNA.LOCK ACQUIRE ${R} ${owner} PX 600000 SHARED`;
    const release = (n: number): string => `KAHUNA.LOCK RELEASE ${R} o${n}`;
    await scene.lead('n2', 1);
    await fill(share);
    await scene.lead('n3', 1);
    const exec = await askAll(['MULTI', `SET ${RIGHT}k v`, `KAHUNA.FENCE ${R} 77`, release(1), 'EXEC']);
    assert.deepEqual(exec.at(-1), [OK, OK, 1]);
    const macquire = `KAHUNA.LOCK MACQUIRE 2 ${RIGHT}r ${R} o${COUNT + 1} PX 600000 SHARED`;
    assert.deepEqual(await scene.ask(macquire), [1, COUNT + 1]);
    await askAll(['KAHUNA.TX BEGIN', release(2), share(`o${COUNT + 2}`), 'KAHUNA.TX COMMIT']);
    await askAll(['KAHUNA.TX BEGIN', release(3), 'KAHUNA.TX ROLLBACK']);
    await scene.lead('n1', 1);
    assert.deepEqual(await holders(), range(3, COUNT + 2));
    assert.equal(await hasPages('n1'), true);
    await askAll(range(3, COUNT).map(release));
    assert.deepEqual(await holders(), [COUNT + 1, COUNT + 2]);
    assert.equal(await hasPages('n1'), false);
  });

  it('answers all waiting requests of an owner once one of them has the permit', async () => {
    scene = await Scene.start();
    await fill(permit);
    const waiters = [await waiter('a'), await waiter('b'), await waiter('a')];
    await scene.ask(`KAHUNA.SEMAPHORE EXTEND ${R} o9 PX 600000`);
    await scene.ask(`KAHUNA.SEMAPHORE RELEASE ${R} o1`);
    await scene.cluster.time.pass(APPLIED_MS);
    assert.deepEqual(
      waiters.map(({ replies }) => replies),
      [[COUNT + 1], [], [COUNT + 1]],
    );
  });

  it('is kept in memory with EPHEMERAL, through a failover and until the last lease ends', async () => {
    scene = await Scene.start({ members: THREE });
    await fill((owner) => `KAHUNA.LOCK ACQUIRE ${R} ${owner} PX 30000 SHARED EPHEMERAL`);
    const [leader = ''] = THREE.filter((name) =>
      [...scene.nodes.get(name).cluster.engine.replicas].some(([group, replica]) => group > 2 && replica.isServing),
    );
    await scene.cluster.time.pass(2 * APPLIED_MS);
    await scene.stop(leader);
    scene.client = await scene.cluster.client(leader === 'n1' ? 'n2' : 'n1');
    assert.equal(await scene.ask(`KAHUNA.LOCK RELEASE ${R} o1 EPHEMERAL`), 1);
    assert.deepEqual(await holders('EPHEMERAL'), range(2, COUNT));
    const usedBytes = (): number =>
      Math.max(...[...scene.nodes.values()].map(({ cluster }) => cluster.ephemeral.usedBytes));
    const fullBytes = usedBytes();
    await scene.cluster.time.until(() => usedBytes() < fullBytes / 4);
    assert.deepEqual(await scene.ask(`KAHUNA.LOCK INFO ${R} EPHEMERAL`), NULL_ARRAY);
  });

  it('gets pages with its first change if release 0.3.0 has stored it without', async () => {
    scene = await Scene.start({ members: THREE });
    await scene.lead('n1', 1);
    const restore = getter(Grants.prototype, 'isBalanced', () => () => true);
    await fill(permit).finally(restore);
    assert.equal(await hasPages('n1'), false);
    assert.equal(await scene.ask(`KAHUNA.SEMAPHORE EXTEND ${R} o9 PX 600000`), 9);
    assert.equal(await hasPages('n1'), true);
    await scene.lead('n3', 1);
    assert.deepEqual(await holders(), range(1, COUNT));
  });
});
