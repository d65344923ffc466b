/** Rate limits and updates of sequences on complete nodes, in virtual time. */
import { strict as assert } from 'node:assert';
import { OK, type Reply } from '../../src/resp/reply.ts';
import { LEFT, RIGHT, Scene } from './scene.ts';

const limitOf = (key: string): string => `KAHUNA.THROTTLE ${key} 1 1 3600`;

describe('rate limits and updates of sequences', () => {
  let scene: Scene;
  const last = async (...requests: readonly string[]): Promise<Reply> => {
    let reply: Reply = null;
    for (const words of requests) reply = await scene.ask(words);
    return reply;
  };
  const remaining = async (key: string): Promise<unknown> => (await scene.ask(`${limitOf(key)} 0`))[2];
  afterEach(() => scene.close());

  it('commit and roll back with a transaction across partitions, and count once under KAHUNA.ONCE', async () => {
    scene = await Scene.start();
    const writes = [limitOf(LEFT), limitOf(RIGHT), `KAHUNA.SEQ UPDATE ${RIGHT} AFTER 10`];
    await last(`KAHUNA.SEQ CREATE ${RIGHT}`, 'KAHUNA.TX BEGIN', ...writes, 'KAHUNA.TX ROLLBACK');
    const state = async () => [await remaining(LEFT), await remaining(RIGHT), await last(`KAHUNA.SEQ NEXT ${RIGHT}`)];
    assert.deepEqual(await state(), [2, 2, 1]);
    await last('MULTI', ...writes, 'EXEC');
    assert.deepEqual(await state(), [1, 1, 11]);
    await last(`KAHUNA.ONCE id ${limitOf('k')}`, `KAHUNA.ONCE id ${limitOf('k')}`);
    assert.equal(await remaining('k'), 1);
  });

  it('are not mistaken for locks', async () => {
    scene = await Scene.start();
    await last(limitOf('limit'));
    for (const words of ['PING', 'PEXPIRE limit 9000000', 'CONFIG SET lock-keys lim*', 'PEXPIRE limit 8000000'])
      assert.deepEqual([await last(words, 'KAHUNA.LOCK BREAK limit'), await remaining('limit')], [0, 1], words);
  });

  it('get no token, even if lock-keys matches them', async () => {
    scene = await Scene.start();
    await last('CONFIG SET lock-keys lim*', limitOf('limit'), 'PEXPIRE limit 9000000', 'SET limit:lock me NX PX 9000');
    assert.equal(await last(`KAHUNA.LOCK TOKEN limit OWNER ${await last('GET limit')}`), null);
    assert.ok((await last('KAHUNA.LOCK TOKEN limit:lock OWNER me')) > 0);
  });

  it('are distinguished from a lock whose owner looks like the state of one', async () => {
    scene = await Scene.start();
    await last(limitOf('limit'));
    await last(`SET lock ${await last('GET limit')} NX PX 9000`);
    const [, listed] = await last('KAHUNA.LOCK LIST 0');
    assert.equal(listed.length, 1);
    assert.match(String(listed), /lock/);
  });

  it('need the right to write the name', async () => {
    scene = await Scene.start();
    await last('KAHUNA.SEQ CREATE own', 'ACL SETUSER ada on >secret ~own %R~seen +@kahuna', 'AUTH ada secret');
    assert.equal(await remaining('own'), 2);
    assert.deepEqual(await scene.ask('KAHUNA.SEQ UPDATE own NOMAX'), OK);
    for (const words of [limitOf('seen'), 'CL.THROTTLE seen 1 1 1', 'KAHUNA.SEQ UPDATE seen NOMAX'])
      assert.match(String(await scene.ask(words)), /^NOPERM .*key/);
  });
});
