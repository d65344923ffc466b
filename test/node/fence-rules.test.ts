/** The rules of fences that fence-model.slow.test.ts does not reach. Complete nodes in virtual time. */
import { strict as assert } from 'node:assert';
import { VERSIONS } from '../../src/cluster/versions.ts';
import { OK, type Reply } from '../../src/resp/reply.ts';
import { LEFT, RIGHT, Scene, THREE } from './scene.ts';

const LOCK = `${LEFT}lock`;
const FENCE = `KAHUNA.FENCE ${LOCK}`;

describe('fences', () => {
  let scene: Scene;
  afterEach(() => scene.close());

  /** Returns the last reply. */
  async function ask(...requests: readonly string[]): Promise<Reply> {
    let reply: Reply = null;
    for (const request of requests) reply = await scene.ask(request);
    return reply;
  }

  const tokenOf = (owner: string): Promise<Reply> => ask(`KAHUNA.LOCK TOKEN ${LOCK} OWNER ${owner}`);
  const passes = async (proof: Reply): Promise<boolean> => typeof (await ask(`${FENCE} ${proof}`)) !== 'string';
  const take = (owner: string): Promise<Reply> =>
    ask(`SET ${LOCK} ${owner} NX PX 600000`, `KAHUNA.LOCK TOKEN ${LOCK} OWNER ${owner}`);

  it('undo a script that passes them nil, even if it catches the error', async () => {
    scene = await Scene.start();
    const words = "'KAHUNA.FENCE', KEYS[1], redis.call('KAHUNA.LOCK', 'TOKEN', KEYS[1], 'OWNER', 'ann')";
    for (const call of [`redis.call(${words})`, `redis.pcall(${words})`, `pcall(redis.call, ${words})`]) {
      for (const key of [LEFT, RIGHT]) {
        const script = `redis.call('INCR', KEYS[2]) ${call} redis.call('INCR', KEYS[2])`;
        assert.match((await scene.client.call('EVAL', script, '2', LOCK, key)).text, /must be strings/);
        assert.equal(await ask(`GET ${key}`), null, call);
      }
    }
  });

  it('undo their transaction if they are refused before they run', async () => {
    scene = await Scene.start();
    await take('ann');
    await ask('ACL SETUSER app on nopass ~* +@all -kahuna.fence');
    const fence = `${FENCE} OWNER ann`;
    const inTx = (request: string): string[] => ['KAHUNA.TX BEGIN', 'INCR n', request, 'INCR n', 'KAHUNA.TX COMMIT'];
    for (const requests of [
      inTx(`${fence} EPHEMERAL`),
      inTx(`KAHUNA.ONCE id ${fence}`),
      ['MULTI', `${fence} EPHEMERAL`, 'INCR n', 'EXEC'],
      ['MULTI', 'AUTH app any', fence, 'INCR n', 'EXEC'],
      ['AUTH app any', ...inTx(fence)],
      [`EVAL redis.pcall('KAHUNA.FENCE',KEYS[1],'OWNER','ann');redis.call('INCR','n') 1 ${LOCK}`],
    ]) {
      assert.equal(typeof (await ask(...requests)), 'string');
      assert.equal(await ask('GET n'), null, requests.join());
    }
  });

  it('guard the messages of transactions that read a snapshot', async () => {
    scene = await Scene.start({ values: { 'version-retention': 3_600_000 } });
    const [listener, rival] = [await scene.cluster.client('n1'), await scene.cluster.client('n1')];
    await listener.call('SUBSCRIBE', 'news');
    for (const mode of ['SNAPSHOT', 'SNAPSHOT READONLY']) {
      for (const fence of [FENCE, `EVAL_RO return(redis.call('KAHUNA.FENCE',KEYS[1],ARGV[1])) 1 ${LOCK}`]) {
        for (const isLost of [false, true]) {
          assert.deepEqual(await ask(`KAHUNA.TX BEGIN ${mode}`, `${fence} ${await take('ann')}`), OK);
          if (isLost) await rival.call('DEL', LOCK);
          assert.equal(typeof (await ask('PUBLISH news hello', 'KAHUNA.TX COMMIT')), isLost ? 'string' : 'number');
          await scene.cluster.time.pass(100);
          assert.equal(listener.take().length, isLost ? 0 : 1, `${mode} ${fence}`);
        }
      }
    }
    const token = await take('ann');
    await ask(`KAHUNA.ASOF ${await ask(`KAHUNA.SET ${LEFT} v`)}`);
    assert.match(await ask('MULTI', `${FENCE} ${token}`, 'PUBLISH news hello', 'EXEC'), /present state/);
  });

  it('follow KAHUNA.LOCK while it is held, and then the key again', async () => {
    scene = await Scene.start({ members: THREE });
    await scene.lead('n1', 1);
    const granted = await ask(`KAHUNA.LOCK ACQUIRE ${LOCK} new PX 600000`);
    assert.equal(await take('old'), null);
    const keyToken = await ask(`KAHUNA.LOCK TOKEN ${LOCK}`);
    await scene.lead('n2', 1);
    const proofs = [granted, 'OWNER new', keyToken, 'OWNER old'];
    for (const [i, proof] of proofs.entries()) assert.equal(await passes(proof), i < 2);
    await ask(`KAHUNA.LOCK RELEASE ${LOCK} new`);
    for (const [i, proof] of proofs.entries()) assert.equal(await passes(proof), i >= 2);
  });

  it('never take the data under the name of a KAHUNA.LOCK for a lock', async () => {
    scene = await Scene.start({ values: { 'lock-max-records': 0 } });
    await ask(`KAHUNA.LOCK ACQUIRE ${LOCK} ann PX 1000`, `SET ${LOCK} ann`);
    await scene.cluster.time.pass(2_000);
    for (let i = 0; i < 10; i++) await ask(`KAHUNA.LOCK ACQUIRE ${LOCK}${i} bob PX 1`);
    await scene.cluster.time.pass(2_000);
    assert.equal(await passes('OWNER ann'), false);
    await ask('SELECT 1', `SET ${LOCK} bob NX PX 9000`, 'SELECT 0');
    assert.equal(await passes('OWNER ann'), false);
  });

  it('refuse the last token of a free KAHUNA.LOCK while the key of its name is held', async () => {
    scene = await Scene.start();
    const [old, granted] = [await take('old'), await ask(`KAHUNA.LOCK ACQUIRE ${LOCK} new PX 100`)];
    await scene.cluster.time.pass(101);
    assert.deepEqual([await passes(old), await passes(granted)], [true, false]);
  });

  it('let a holder renew its lock beside a transaction that runs scripts', async () => {
    scene = await Scene.start();
    const watchdog = await scene.cluster.client('n1');
    const write = `EVAL redis.call('KAHUNA.FENCE',KEYS[1],ARGV[1]);redis.call('INCR','n') 1 ${LOCK} ${await take('ann')}`;
    for (const mode of ['SERIALIZABLE', 'SNAPSHOT']) {
      await ask(`KAHUNA.TX BEGIN ${mode}`, write);
      await scene.ask(`PEXPIRE ${LOCK} 700000`, watchdog);
      assert.equal(typeof (await ask('KAHUNA.TX COMMIT')), 'number', mode);
    }
  });

  it('accept a holder that has renewed its key unread in the same transaction', async () => {
    scene = await Scene.start();
    const token = await take('ann');
    assert.deepEqual(await ask('KAHUNA.TX BEGIN', `SETEX ${LOCK} 900 ann`, `${FENCE} ${token}`), OK);
    await ask(`MSET ${LOCK} bob`, `MSET ${LOCK} ann`, 'KAHUNA.TX COMMIT');
    assert.equal(await passes(token), false);
  });

  for (const size of [1, 2_000]) {
    it(`refuse the token of a field that has expired or was deleted, even if it returns (${size} bytes)`, async () => {
      scene = await Scene.start({ values: { 'lock-keys': LOCK } });
      await ask(`HSET ${LOCK} ann 1 bob 1 eve 1`, `HSET ${LOCK} more ${'x'.repeat(size)}`);
      const tokens = [await tokenOf('ann'), await tokenOf('bob'), await tokenOf('eve')];
      await ask('MULTI', `HDEL ${LOCK} bob`, `HSET ${LOCK} bob 1`, `INCR ${RIGHT}`, 'EXEC');
      await ask(`HPEXPIRE ${LOCK} 10 FIELDS 1 ann`);
      await scene.cluster.time.pass(20);
      await ask(`HSET ${LOCK} ann 1`);
      await scene.close();
      await scene.startAll();
      for (const [i, token] of tokens.entries()) assert.equal(await passes(token), i === 2);
    });
  }

  it('accept a holder throughout an upgrade, and refuse it once it is replaced', async () => {
    scene = await Scene.start({ members: THREE, builds: { n3: VERSIONS.filter(({ number }) => number <= 5) } });
    const first = await take('ann');
    await ask(`SET ${LOCK} bob XX PX 600000`);
    const second = await tokenOf('bob');
    assert.deepEqual([await passes(first), await passes(second)], [false, true]);
    await scene.stop('n3');
    scene.cluster.builds.delete('n3');
    await scene.start('n3');
    await scene.cluster.time.until(() => [...scene.nodes.values()].every(({ cluster }) => cluster.version >= 6));
    await ask(`PEXPIRE ${LOCK} 700000`, 'MULTI', `SET ${LOCK} bob PX 800000`, `INCR ${RIGHT}`, 'EXEC');
    assert.deepEqual([await tokenOf('bob'), await passes(second)], [second, true]);
    await ask(`DEL ${LOCK}`, `SETNX ${LOCK} eve`, 'MULTI', `SETEX ${LOCK} 900 eve`, `SET ${RIGHT} v`, 'EXEC');
    assert.equal(await passes(second), false);
  });

  it('and BREAK see only the key of the selected database', async () => {
    scene = await Scene.start({ members: THREE });
    await scene.lead('n2', 1);
    const token = await take('ann');
    assert.equal(await ask('SELECT 255', `KAHUNA.LOCK BREAK ${LOCK}`), 0);
    assert.equal(await passes(token), false);
    assert.deepEqual(await ask(`KAHUNA.LOCK MACQUIRE 2 ${LEFT} ${RIGHT} ann PX 1000`), [1, 1]);
    assert.equal(await ask('SELECT 1', `SET ${LOCK} bob NX PX 9000`, `KAHUNA.LOCK BREAK ${LOCK}`), 1);
    await ask('SELECT 0');
    assert.equal(await passes(token), true);
  });
});
