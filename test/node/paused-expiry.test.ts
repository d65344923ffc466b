/** Expiry during CLIENT PAUSE, on complete nodes. */
import assert from 'node:assert/strict';
import { NULL_ARRAY } from '../../src/resp/reply.ts';
import { Pause } from '../../src/server/clients/pause.ts';
import { plain } from '../server/harness.ts';
import { method } from '../simulation/planted/patch.ts';
import { LEFT, Scene, THREE } from './scene.ts';

describe('CLIENT PAUSE', () => {
  let scene: Scene;
  const expired = async (): Promise<string> =>
    (String(plain(await scene.ask('INFO stats'))).match(/expired_(sub)?keys:\d+/g) ?? []).sort().join(' ');

  afterEach(() => scene.close());

  it('hides keys that expire, and deletes them and unread fields only after its end', async () => {
    scene = await Scene.start();
    for (const words of ['SET read v PX 500', 'SET unread v PX 500', 'HSET h a 1 b 1', 'HPEXPIRE h 500 FIELDS 1 a'])
      await scene.ask(words);
    await scene.ask('CONFIG SET notify-keyspace-events AKE');
    const listener = await scene.cluster.client('n1');
    await listener.call('PSUBSCRIBE', '__keyevent*');
    await scene.ask('CLIENT PAUSE 5000 WRITE');
    await scene.cluster.time.pass(1_000);
    assert.equal(await scene.ask('GET read'), null);
    assert.match(String(await scene.ask('XINFO STREAM read')), /no such key/);
    await scene.cluster.time.pass(1_000);
    assert.equal(await scene.ask('DBSIZE'), 3);
    assert.equal(await expired(), 'expired_keys:0 expired_subkeys:0');
    assert.deepEqual(listener.take(), []);
    await scene.cluster.time.pass(4_000);
    assert.equal(await scene.ask('DBSIZE'), 1);
    assert.equal(await expired(), 'expired_keys:2 expired_subkeys:1');
    assert.equal(listener.take().length, 3);
  });

  it('ends during a Sentinel switchover, which holds writes, but neither reads nor expiry', async () => {
    scene = await Scene.start();
    await scene.ask('SET unread v PX 500');
    const [reader, writer] = [await scene.cluster.client('n1'), await scene.cluster.client('n1')];
    const withSwitchover = (begin) =>
      function (this: Pause, ...args) {
        begin.apply(this, args);
        this.holdForSwitchover(true);
      };
    const restore = method(Pause.prototype, 'begin', withSwitchover);
    await scene.ask('CLIENT PAUSE 100 ALL').finally(restore);
    reader.send('GET', 'other');
    writer.send('SET', 'other', 'v');
    await scene.cluster.time.pass(600);
    assert.deepEqual([reader.replies, writer.replies], [[null], []]);
    assert.equal(await expired(), 'expired_keys:1 expired_subkeys:0');
  });

  it('logs the time at which it has hidden a key, so that no later leader shows the key again', async () => {
    scene = await Scene.start();
    await scene.ask(`SET ${LEFT}1 v PX 900`);
    await scene.ask(`SET ${LEFT}2 v PX 1900`);
    await scene.ask('CLIENT PAUSE 100000 WRITE');
    for (const read of [`GET ${LEFT}1`, `XINFO STREAM ${LEFT}2`]) {
      await scene.cluster.time.pass(1_000);
      const { core } = scene.replicaAt('n1', 1);
      const before = core.lastIndex;
      await scene.ask(read);
      assert.ok(core.commitIndex > before, read);
      const logged = core.lastIndex;
      await scene.ask(read);
      assert.equal(core.lastIndex, logged, `${read} is logged only once`);
    }
  });

  for (const isWatchedLate of [false, true]) {
    const rule = isWatchedLate ? 'commits if a field expired before WATCH' : 'aborts if a field expired after WATCH';
    it(`${rule}, and a read has found it gone`, async () => {
      scene = await Scene.start();
      const watcher = await scene.cluster.client('n1');
      for (const words of ['HSET h a 1 b 1', 'HPEXPIRE h 500 FIELDS 1 a']) await scene.ask(words);
      if (!isWatchedLate) await scene.ask('WATCH h', watcher);
      await scene.ask('CLIENT PAUSE 100000 WRITE');
      await scene.cluster.time.pass(1_000);
      assert.equal(await scene.ask('HGET h a'), null);
      if (isWatchedLate) await scene.ask('WATCH h', watcher);
      for (const words of ['MULTI', 'HGET h b']) await scene.ask(words, watcher);
      assert.deepEqual(await scene.ask('EXEC', watcher), isWatchedLate ? ['1'] : NULL_ARRAY);
    });
  }

  it('lets the clients of other nodes replace expired keys and take lapsed locks', async () => {
    scene = await Scene.start({ members: THREE });
    await scene.lead('n1', 1, 2);
    const other = await scene.cluster.client('n2');
    await scene.ask(`SET ${LEFT} 5 PX 500`);
    await scene.ask('KAHUNA.LOCK ACQUIRE resource first PX 500');
    await scene.ask('CLIENT PAUSE 100000 WRITE');
    assert.equal(typeof (await scene.ask('KAHUNA.LOCK ACQUIRE resource second PX 500 WAIT 3000', other)), 'number');
    assert.equal(await scene.ask(`INCR ${LEFT}`, other), 1);
  });
});
