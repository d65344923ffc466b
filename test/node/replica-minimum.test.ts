/** `min-replicas-to-write` on complete nodes. */
import assert from 'node:assert/strict';
import { ErrorReply, OK, type Reply } from '../../src/resp/reply.ts';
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

  it('refuses a script or function that declares flags without `no-writes`, even if it writes nothing', async () => {
    const scene = await Scene.start();
    const call = async (...argv: readonly string[]): Promise<Reply> => {
      const reply = await scene.client.call(...argv);
      return reply instanceof ErrorReply ? reply.text : reply;
    };
    await call('FUNCTION', 'LOAD', "#!lua name=l\nredis.register_function('f', function() return 1 end)");
    const sha = String(await call('SCRIPT', 'LOAD', '#!lua\nreturn 1'));
    await scene.ask('CONFIG SET min-replicas-to-write 1');
    assert.equal(await call('EVAL', '#!lua\nreturn 1', '0'), REFUSAL);
    assert.equal(await call('EVAL', '#!lua flags=allow-oom\nreturn 1', '1', LEFT), REFUSAL);
    for (const words of [`EVALSHA ${sha} 0`, 'FCALL f 0', 'KAHUNA.ONCE id FCALL f 0'])
      assert.equal(await scene.ask(words), REFUSAL, words);
    for (const words of ['MULTI', 'FCALL f 0']) await scene.ask(words);
    assert.equal(await scene.ask('EXEC'), `EXECABORT Transaction discarded because of: ${REFUSAL}`);
    assert.equal(await call('EVAL', '#!lua flags=no-writes\nreturn 1', '0'), 1);
    assert.equal(await call('EVAL', 'return 1', '0'), 1);
    await scene.close();
  });
});
