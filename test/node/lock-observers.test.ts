/** KAHUNA.LOCK OBSERVE on complete nodes, in virtual time. Observers are clients of n3, and n2 leads. */
import { strict as assert } from 'node:assert';
import type { Reply } from '../../src/resp/reply.ts';
import { BUILD_5, BUILD_6 } from '../doubles/builds.ts';
import { LEFT, RIGHT, Scene, THREE } from './scene.ts';
import type { SmallClusterOptions, TestClient } from './small-cluster.ts';

const R = `${LEFT}r`;

describe('an observer of a lock', () => {
  let scene: Scene;
  afterEach(() => scene.close());

  async function start(options: SmallClusterOptions = {}): Promise<void> {
    scene = await Scene.start({ members: THREE, ...options });
    await scene.lead('n2', 1, 2);
  }

  const pass = (ms: number): Promise<void> => scene.cluster.time.pass(ms);
  const lock = (verb: string, words = ''): Promise<Reply> => scene.ask(`KAHUNA.LOCK ${verb} ${R} ${words}`.trim());

  async function blocked(verb: string, words: string): Promise<TestClient> {
    const client = await scene.cluster.client('n3');
    client.send('KAHUNA.LOCK', verb, R, ...words.split(' '));
    await pass(20);
    assert.deepEqual(client.take(), []);
    return client;
  }

  /** The owners in the replies that arrive within the time. */
  async function seen(observer: TestClient, ms = 20): Promise<readonly Reply[]> {
    await pass(ms);
    return observer.take().map((reply) => (Array.isArray(reply) ? reply[1] : (reply?.['text'] ?? 'free')));
  }

  for (const inClass of ['', ' EPHEMERAL']) {
    it(`wakes at a grant, a release and an expiry, but not at a renewal${inClass}`, async () => {
      await start();
      await lock('INFO', inClass.trim());
      let observer = await blocked('OBSERVE', `0 BLOCK 0${inClass}`);
      let token = await lock('ACQUIRE', `a PX 500${inClass}`);
      assert.deepEqual(await seen(observer), ['a']);
      observer = await blocked('OBSERVE', `${token} BLOCK 0${inClass}`);
      await lock('EXTEND', `a PX 1000${inClass}`);
      assert.deepEqual([await seen(observer, 980), await seen(observer, 40)], [[], ['free']]);
      token = await lock('ACQUIRE', `b PX 60000${inClass}`);
      observer = await blocked('OBSERVE', `${token} BLOCK 0${inClass}`);
      await lock('RELEASE', `b${inClass}`);
      assert.deepEqual(await seen(observer), ['free']);
    });
  }

  it('gets the same holder at its timeout, and at once in a transaction', async () => {
    await start();
    await lock('ACQUIRE', 'a PX 60000');
    const observer = await blocked('OBSERVE', '1 BLOCK 8000');
    assert.deepEqual([await seen(observer, 7_950), await seen(observer, 60)], [[], ['a']]);
    for (const words of ['MULTI', `KAHUNA.LOCK OBSERVE ${R} 1 BLOCK 0`, `GET ${RIGHT}`]) await scene.ask(words);
    assert.equal((await scene.ask('EXEC'))[0][1], 'a');
    await scene.ask('KAHUNA.TX BEGIN');
    assert.equal((await lock('OBSERVE', '1 BLOCK 0'))[1], 'a');
  });

  it('is no waiter, and leaves the waiters in their order through a change of leader', async () => {
    await start();
    await lock('ACQUIRE', 'a PX 60000');
    const observer = await blocked('OBSERVE', '1 BLOCK 0');
    const brief = await blocked('OBSERVE', '1 BLOCK 200');
    const waiters = [
      await blocked('ACQUIRE', 'b PX 60000 WAIT 60000'),
      await blocked('ACQUIRE', 'c PX 60000 WAIT 60000'),
    ];
    await pass(200);
    assert.deepEqual([brief.take()[0][9], (await lock('INFO'))[9]], [2, 2]);
    assert.deepEqual(
      ((await lock('WAITERS')) as Reply[]).map((waiter) => waiter[1]),
      ['b', 'c'],
    );
    await scene.lead('n1', 1);
    await lock('RELEASE', 'a');
    assert.equal((await seen(observer)).length, 1);
    assert.deepEqual(
      waiters.map((waiter) => waiter.take()),
      [[2], []],
    );
  });

  it('keeps nobody from a free lock when its node is lost', async () => {
    await start();
    await blocked('OBSERVE', '0 BLOCK 0');
    await scene.stop('n3');
    assert.equal(await lock('ACQUIRE', 'a PX 1000'), 1);
  });

  it('waits on through a merge and the loss of the leader, and after other observers have left', async () => {
    await start();
    await lock('ACQUIRE', 'a PX 600000');
    const observer = await blocked('OBSERVE', '1 BLOCK 0');
    await scene.merge();
    await scene.lead('n2', 3);
    scene.isolate('n2');
    assert.deepEqual(await seen(observer, 10_000), []);
    await lock('OBSERVE', '1 BLOCK 10');
    await lock('EXTEND', 'a PX 100');
    assert.deepEqual(await seen(observer, 120), ['free']);
    await scene.heal();
  });

  it('sees a grant across partitions, and follows the oldest holder of a shared lock', async () => {
    await start();
    let observer = await blocked('OBSERVE', '0 BLOCK 0');
    await scene.ask(`KAHUNA.LOCK MACQUIRE 2 ${R} ${RIGHT} a PX 500 SHARED`);
    assert.deepEqual(await seen(observer), ['a']);
    observer = await blocked('OBSERVE', '1 BLOCK 0');
    await lock('ACQUIRE', 'b PX 60000 SHARED');
    assert.deepEqual([await seen(observer), await seen(observer, 480)], [[], ['b']]);
  });

  it('follows the lock of a library, however it ends', async () => {
    await start();
    for (const end of [`DEL ${R}`, `PEXPIRE ${R} 5`, 'FLUSHALL', 'SWAPDB 0 1']) {
      let observer = await blocked('OBSERVE', '0 BLOCK 0');
      await scene.ask(`SET ${R} a NX PX 60000`);
      assert.deepEqual(await seen(observer), ['a']);
      observer = await blocked('OBSERVE', `${await lock('TOKEN')} BLOCK 0`);
      await scene.ask(end);
      assert.deepEqual(await seen(observer), ['free'], end);
    }
  });

  it('is not shown a value that its user may not read', async () => {
    await start();
    for (const words of [`SET ${R} secret NX PX 60000`, 'ACL SETUSER ann on nopass ~* +kahuna.lock', 'AUTH ann any'])
      await scene.ask(words);
    assert.equal((await lock('OBSERVE', '0 BLOCK 10'))[1], null);
  });

  it('is refused beside the last release', async () => {
    await start({ builds: { n1: BUILD_6, n2: BUILD_6, n3: BUILD_5 } });
    assert.match(String(await lock('OBSERVE', '0')), /needs cluster version 6/);
  });
});
