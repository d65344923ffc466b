/** The room that the records of KAHUNA.ONCE may take, and their deletion. Complete nodes in virtual time. */
import { strict as assert } from 'node:assert';
import { OK } from '../../src/resp/reply.ts';
import { LEFT, RIGHT, Scene, THREE } from './scene.ts';
import type { TestClient } from './small-cluster.ts';

const MB = 1024 * 1024;

describe('the limits of KAHUNA.ONCE', () => {
  let scene: Scene;
  let alice: TestClient;

  async function connect(user: string): Promise<TestClient> {
    await scene.ask(`ACL SETUSER ${user} on nopass ~* +@all -@admin`);
    const client = await scene.cluster.client('n1');
    await scene.ask(`AUTH ${user} any`, client);
    return client;
  }

  async function lead(node: string): Promise<void> {
    await scene.lead(node, 1, 2);
    await scene.cluster.time.pass(1_500);
  }

  beforeEach(async () => {
    scene = await Scene.start({ members: THREE });
    await lead('n1');
    alice = await connect('alice');
  });
  afterEach(() => scene.close());

  /** Adds records of 40 kB until one is refused, and returns the code of that error. */
  async function fill(client: TestClient): Promise<string> {
    for (let i = 0; i < 40; i++) {
      const reply = String(await scene.ask(`KAHUNA.ONCE ${LEFT}${i} GETEX ${LEFT}page`, client));
      if (!reply.startsWith('x')) return reply.split(' ')[0];
    }
    return 'none';
  }

  async function bound(): Promise<void> {
    await scene.ask('CONFIG SET max-data-size 1mb');
    await scene.ask(`SET ${LEFT}page ${'x'.repeat(40_000)}`);
    await scene.cluster.time.pass(1_500);
  }

  const dataSize = async (): Promise<number> => Number(/\bdata_size:(\d+)/.exec(String(await scene.ask('INFO')))[1]);

  it('bound the number of records for each user, also at a new leader and across partitions', async () => {
    await scene.ask('CONFIG SET once-max-records 2');
    for (const n of [1, 2]) assert.equal(await scene.ask(`KAHUNA.ONCE ${LEFT}${n} INCR n`, alice), n);
    for (const node of ['n1', 'n2']) {
      await lead(node);
      for (const key of [LEFT, RIGHT])
        assert.match(String(await scene.ask(`KAHUNA.ONCE ${LEFT}3 INCR ${key}`, alice)), /^ONCEFULL /);
      assert.equal(await scene.ask(`KAHUNA.ONCE ${LEFT}${node} INCR ${node}`), 1);
    }
  });

  it('count records towards max-data-size, of which one user leaves room for the others', async () => {
    await bound();
    assert.equal(await fill(alice), 'ONCEFULL');
    const size = await dataSize();
    assert.ok(size > 0.5 * MB && size < 0.6 * MB, String(size));
    await lead('n2');
    assert.equal(await fill(alice), 'ONCEFULL');
    assert.equal(await dataSize(), size);
    assert.deepEqual(await scene.ask(`KAHUNA.ONCE ${LEFT}id SET k v`), OK);
    await scene.ask('KAHUNA.FORGET USER alice');
    await scene.cluster.time.pass(1_500);
    assert.ok((await dataSize()) < 50_000);
    assert.deepEqual(await scene.ask(`KAHUNA.ONCE ${LEFT}id SET k v`, alice), OK);
  });

  it('keep the records of many users within max-data-size', async () => {
    await bound();
    let refusal = '';
    for (let i = 0; i < 6; i++) refusal = await fill(await connect(`user${i}`));
    assert.equal(refusal, 'OOM');
    assert.ok((await dataSize()) < 1.05 * MB);
  });

  it('let only administrators delete records, of one user or of all, in memory or not', async () => {
    for (let i = 0; i < 250; i++) alice.send('KAHUNA.ONCE', `é${i}`, 'INCR', `é${i}`);
    await scene.cluster.time.until(() => alice.replies.length === 250);
    alice.take();
    await scene.ask('KAHUNA.ONCE id INCR n');
    await lead('n2');
    assert.match(String(await scene.ask('KAHUNA.FORGET ALL', alice)), /^NOPERM /);
    for (const words of ['USER', 'ALL alice', 'alice'])
      assert.equal(await scene.ask(`KAHUNA.FORGET ${words}`), 'ERR syntax error');
    assert.equal(await scene.ask('KAHUNA.FORGET USER ali'), 0);
    assert.equal(await scene.ask('KAHUNA.FORGET USER alice'), 250);
    assert.equal(await scene.ask('KAHUNA.ONCE é0 INCR é0', alice), 2);
    assert.equal(await scene.ask('KAHUNA.ONCE id INCR n'), 1);
    assert.equal(await scene.ask('KAHUNA.FORGET ALL'), 2);
    assert.equal(await scene.ask('KAHUNA.ONCE id INCR n'), 2);
  });
});
