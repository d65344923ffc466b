/** `min-replicas-to-write` on complete nodes. */
import assert from 'node:assert/strict';
import { OK } from '../../src/resp/reply.ts';
import { LEFT, RIGHT, Scene, THREE } from './scene.ts';

const REFUSAL = 'NOREPLICAS Not enough good replicas to write.';

describe('min-replicas-to-write', () => {
  it('refuses every kind of write, and no read, while a partition has too few followers', async () => {
    const scene = await Scene.start({ members: THREE, values: { 'min-replicas-to-write': 2 } });
    await scene.cluster.time.pass(30_000);
    assert.deepEqual(await scene.ask(`MSET ${LEFT} 1 ${RIGHT} 1`), OK);
    await scene.stop('n3');
    await scene.cluster.time.pass(15_000);
    for (const write of [`SET ${LEFT} 2`, `DEL ${RIGHT}`, `MSET ${LEFT} 2 ${RIGHT} 2`, 'FLUSHALL']) {
      assert.equal(await scene.ask(write), REFUSAL, write);
    }
    assert.match(String(await scene.ask(`EVAL redis.call('incr',KEYS[1]) 1 ${LEFT}`)), /^NOREPLICAS/);
    for (const words of ['MULTI', `INCR ${LEFT}`]) await scene.ask(words);
    assert.equal(await scene.ask('EXEC'), `EXECABORT Transaction discarded because of: ${REFUSAL}`);
    assert.equal(await scene.ask(`EVAL return(redis.call('get',KEYS[1])) 1 ${LEFT}`), '1');
    assert.deepEqual(await scene.ask(`MGET ${LEFT} ${RIGHT}`), ['1', '1']);
    await scene.start('n3');
    await scene.cluster.time.pass(15_000);
    assert.equal(await scene.ask(`INCR ${LEFT}`), 2);
    await scene.close();
  });

  it('lets a single node start, and follows CONFIG SET', async () => {
    const scene = await Scene.start({ values: { 'min-replicas-to-write': 1 } });
    assert.equal(await scene.ask('SET k v'), REFUSAL);
    await scene.ask('CONFIG SET min-slaves-max-lag 0');
    assert.deepEqual(await scene.ask('SET k v'), OK);
    await scene.ask('CONFIG SET min-replicas-max-lag 10 min-replicas-to-write 0');
    assert.deepEqual(await scene.ask('SET k v'), OK);
    await scene.close();
  });
});
