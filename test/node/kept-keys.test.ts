/** KAHUNA.SET … KEEPALIVE on complete nodes, in virtual time. The holder is a client of the last node, and n2 leads. */
import { strict as assert } from 'node:assert';
import { uncertain } from '../../src/resp/errors.ts';
import type { Reply } from '../../src/resp/reply.ts';
import { BUILD_5, BUILD_6 } from '../doubles/builds.ts';
import { LEFT, Scene, THREE } from './scene.ts';
import type { SmallClusterOptions, TestClient } from './small-cluster.ts';

const K = `${LEFT}k`;
const PX = 1_000;
const KEEP = `KAHUNA.SET ${K} v PX ${PX} KEEPALIVE`;

describe('a key with KEEPALIVE', () => {
  let scene: Scene;
  let holder: TestClient;
  afterEach(() => scene.close());

  async function start(options: SmallClusterOptions = {}): Promise<void> {
    scene = await Scene.start(options);
    if (scene.nodes.size > 1) await scene.lead('n2', 1, 2);
    await scene.cluster.ready(...scene.nodes.values());
    holder = await scene.cluster.client(scene.cluster.members.at(-1));
  }

  const pass = (ms: number): Promise<void> => scene.cluster.time.pass(ms);
  const ask = (words: string): Promise<Reply> => scene.ask(words, holder);

  async function assertAfter(ms: number, value: string | null, connection: 'open' | 'closed'): Promise<void> {
    await pass(ms);
    assert.deepEqual([await scene.ask(`GET ${K}`), holder.isClosed ? 'closed' : 'open'], [value, connection]);
  }

  for (const database of [0, 3, 255]) {
    it(`lasts in database ${database} while the connection is open, and PX longer`, async () => {
      await start({ members: THREE });
      for (const client of [holder, scene.client]) await scene.ask(`SELECT ${database}`, client);
      assert.equal(await ask(`${KEEP} NX`), (await scene.ask(`KAHUNA.GET ${K}`))[3]);
      await ask('SELECT 1');
      await ask(`DEL ${K}`);
      await assertAfter(3 * PX, 'v', 'open');
      holder.connection.destroy();
      await assertAfter(PX - 30, 'v', 'closed');
      await assertAfter(60, null, 'closed');
    });
  }

  it('outlasts a merge, KAHUNA.FORGET and the loss of the leader', async () => {
    await start({ members: THREE });
    await ask(`KAHUNA.SET ${K} v PX 10000 KEEPALIVE`);
    await pass(3_000);
    await scene.merge();
    assert.equal(await scene.ask('KAHUNA.FORGET ALL'), 0);
    await scene.lead('n2', 3);
    scene.isolate('n2');
    await assertAfter(15_000, 'v', 'open');
    await scene.heal();
  });

  it('is left to anyone else who writes it, even with the same value, and its connection is closed', async () => {
    await start();
    for (const heldMs of [0, PX]) {
      for (const [words, value] of [
        [`SET ${K} v`, 'v'],
        [`SET ${K} v KEEPTTL`, null],
        [`PERSIST ${K}`, 'v'],
        [`DEL ${K}`, null],
        ['FLUSHALL', null],
        ['SWAPDB 0 1', null],
        [KEEP, 'v'],
      ]) {
        holder = await scene.cluster.client('n1');
        await ask(KEEP);
        await pass(heldMs);
        await scene.ask(words);
        await assertAfter(2 * PX, value, 'closed');
        await scene.ask(`DEL ${K}`);
      }
    }
  });

  it('is not renewed for an earlier holder after its successor has renewed it', async () => {
    await start();
    await ask(`KAHUNA.SET ${K} v PX ${10 * PX} KEEPALIVE`);
    await scene.ask(KEEP);
    await assertAfter(3 * PX, 'v', 'closed');
  });

  for (const isWritten of [false, true]) {
    it(`tells an uncertain renewal from ${isWritten ? 'a later' : 'no'} write of the same value`, async () => {
      await start();
      await ask(KEEP);
      const { cluster } = scene.nodes.get('n1');
      const submit = cluster.submit.bind(cluster);
      cluster.submit = (work) => {
        cluster.submit = submit;
        submit({ ...work, complete: () => work.complete(uncertain('the reply was lost')) });
      };
      await scene.cluster.time.until(() => cluster.submit === submit);
      if (isWritten) await scene.ask(`SET ${K} v KEEPTTL`);
      await assertAfter(3 * PX, isWritten ? null : 'v', isWritten ? 'closed' : 'open');
    });
  }

  it('takes new values from its connection at any moment, and stays if their condition fails', async () => {
    await start({ members: THREE, latencyMs: 20 });
    for (let i = 0; i < 10; i++) {
      assert.match(String(await ask(`KAHUNA.SET ${K} ${i} PX ${PX} KEEPALIVE`)), /^\d+$/);
      await pass(20 * i);
    }
    assert.equal(await ask(`${KEEP} NX`), null);
    await assertAfter(3 * PX, '9', 'open');
  });

  it('ends with any other write of its connection, which stays open', async () => {
    await start();
    for (const [value, ...form] of [
      [null, `DEL other ${K}`],
      ['w', `KAHUNA.SET ${K} w`],
      [null, `KAHUNA.ONCE id UNLINK ${K}`],
      [null, 'SELECT 1', 'MULTI', 'SELECT 0', `DEL ${K}`, 'EXEC'],
      ['v', `COPY ${K} other`, `KAHUNA.SEQ CREATE ${K}`],
    ]) {
      for (const words of [KEEP, ...form]) holder.send(...words.split(' '));
      await assertAfter(2 * PX, value, 'open');
    }
  });

  it('needs only the right to KAHUNA.SET, for as long as it lasts', async () => {
    await start();
    await scene.ask('ACL SETUSER ann on nopass ~* +kahuna.set');
    await ask('AUTH ann any');
    await ask(KEEP);
    await assertAfter(2 * PX, 'v', 'open');
    await scene.ask('ACL SETUSER ann resetkeys');
    await assertAfter(2 * PX, null, 'closed');
  });

  it('tells the option from values that look like it', async () => {
    await start();
    await ask(`KAHUNA.SET ${K} KEEPALIVE PX ${PX}`);
    await ask(`KAHUNA.SET ${K} KEEPALIVE KEEPALIVE PX ${PX} IFEQ KEEPALIVE`);
    await assertAfter(2 * PX, 'KEEPALIVE', 'open');
    await ask(`KAHUNA.SET ${K} v PX ${PX} IFEQ KEEPALIVE`);
    await assertAfter(2 * PX, null, 'open');
  });

  it('is refused in transactions and scripts, and with wrong arguments', async () => {
    await start();
    for (const [words, expected] of [
      [`EVAL return(redis.pcall(unpack(ARGV))) 0 ${KEEP}`, /KEEPALIVE is not allowed/],
      [`KAHUNA.ONCE id ${KEEP}`, /KEEPALIVE is not allowed/],
      [`KAHUNA.SET ${K} v KEEPALIVE`, /syntax/],
      [`${KEEP} KEEPALIVE`, /syntax/],
      [`KAHUNA.SET ${K} v PX soon KEEPALIVE`, /not an integer/],
      [`KAHUNA.SET ${K} v PX 499 KEEPALIVE`, /PX must be from 500/],
      [`KAHUNA.SET ${'k'.repeat(1025)} v PX 500 KEEPALIVE`, /a key may have at most 1024 bytes/],
      [`%RENEW ${K} 1 1`, /unknown command/],
      ['MULTI', /./],
      [KEEP, /KEEPALIVE is not allowed/],
    ] as const)
      assert.match(String(await ask(words)), expected, words);
    await assertAfter(0, null, 'open');
  });

  it('is refused beside the last release', async () => {
    await start({ members: THREE, builds: { n1: BUILD_5, n2: BUILD_6, n3: BUILD_6 } });
    assert.match(String(await ask(KEEP)), /needs cluster version 6/);
    assert.equal(await ask(`KAHUNA.SET ${K} v IFEQ KEEPALIVE`), null);
  });
});
