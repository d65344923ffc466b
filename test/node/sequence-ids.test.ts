/** The idempotency ids of sequences on complete nodes, in virtual time. */
import { strict as assert } from 'node:assert';
import type { Reply } from '../../src/resp/reply.ts';
import { IDEMPOTENCY_IDS_MAX } from '../../src/values/sequences/idempotency.ts';
import { BUILD_5, BUILD_6 } from '../doubles/builds.ts';
import { LEFT, RIGHT, Scene, THREE } from './scene.ts';
import type { SmallClusterOptions } from './small-cluster.ts';

const S = `${LEFT}s`;

describe('the idempotency ids of a sequence', () => {
  let scene: Scene;
  afterEach(() => scene.close());

  async function start(options: SmallClusterOptions = {}): Promise<void> {
    scene = await Scene.start(options);
    await scene.ask(`KAHUNA.SEQ CREATE ${S}`);
  }

  const request = (id: string | number): string => `KAHUNA.SEQ NEXT ${S} IDEMPOTENCY ${id}`;
  const requests = (length: number): readonly string[] => Array.from({ length }, (_, i) => request(i));
  const next = (id: string | number): Promise<Reply> => scene.ask(request(id));

  async function lastReplyTo(lines: readonly string[]): Promise<Reply> {
    const { client, cluster } = scene;
    for (const line of lines) client.send(...line.split(' '));
    await cluster.time.until(() => client.replies.length === lines.length);
    return client.take().at(-1);
  }

  const across = (lines: readonly string[]): Promise<Reply> =>
    lastReplyTo(['MULTI', ...lines, `INCR ${RIGHT}`, 'EXEC']);

  it('may be more than a window holds @slow', async () => {
    await start();
    assert.equal(await lastReplyTo(requests(IDEMPOTENCY_IDS_MAX + 1)), IDEMPOTENCY_IDS_MAX + 1);
    assert.equal(await next(0), 1);
  });

  it('belong to no user, and outlast a flush, KAHUNA.FORGET ALL, a merge and a change of leader', async () => {
    await start({ members: THREE });
    await next('a');
    await scene.merge();
    await lastReplyTo(['FLUSHALL', 'KAHUNA.FORGET ALL', 'ACL SETUSER ann on nopass ~* +@all', 'AUTH ann any']);
    for (const node of THREE) {
      await scene.lead(node, 3);
      assert.equal(await next('a'), 1);
    }
  });

  it('commit and roll back with a transaction, however many it has', async () => {
    await start();
    await lastReplyTo(['KAHUNA.TX BEGIN', request('a'), 'KAHUNA.TX ROLLBACK']);
    assert.equal((await across(requests(1_500)))[1_499], 1_500);
    assert.deepEqual([await next(7), await next('a')], [8, 1_501]);
    assert.equal(await scene.ask(`EVAL return(redis.call(unpack(ARGV))+1) 0 ${request(7)}`), 9);
  });

  it('are refused at once-max-records without taking a value, until some expire or are forgotten', async () => {
    await start({ values: { 'once-max-records': 2 } });
    await lastReplyTo([request('a'), request('b PX 1000')]);
    for (const reply of [await next('c'), await across([request('c')])])
      assert.match(JSON.stringify(reply), /ONCEFULL the idempotency ids/);
    assert.deepEqual([await next('a'), await scene.ask(`KAHUNA.ONCE ${LEFT} KAHUNA.SEQ NEXT ${S}`)], [1, 3]);
    await scene.cluster.time.pass(2_000);
    assert.deepEqual([await next('c'), await scene.ask('KAHUNA.FORGET SEQUENCES'), await next('a')], [4, 2, 5]);
  });

  it('stay in the sequence beside the last release, and are answered from there after the upgrade', async () => {
    await start({ members: THREE, builds: { n1: BUILD_6, n2: BUILD_6, n3: BUILD_5 } });
    await lastReplyTo(requests(100));
    for (const words of [request('a PX 5'), `KAHUNA.SEQ RESERVE ${S} 2 IDEMPOTENCY a PX 5`])
      assert.match(String(await scene.ask(words)), /needs cluster version 6/);
    await scene.stop('n3');
    scene.cluster.builds.set('n3', BUILD_6);
    await scene.start('n3');
    await scene.cluster.time.until(() => [...scene.nodes.values()].every(({ cluster }) => cluster.version === 6));
    assert.deepEqual([await next('a'), await next(0), await next(99), await next('a')], [101, 1, 100, 101]);
    assert.equal(await scene.ask('KAHUNA.FORGET SEQUENCES'), 1);
  });
});
