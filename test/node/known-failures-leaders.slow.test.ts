/**
 * Failures that other systems had when leaders changed or links broke, each replayed with complete nodes
 * (../known-failures.md).
 */
import { strict as assert } from 'node:assert';
import { ErrorReply, OK, type Reply } from '../../src/resp/reply.ts';
import { LEFT, RIGHT, Scene, THREE } from './scene.ts';

const ONE = { members: THREE, values: { partitions: 1 } };
/** The first words of errors that say what has happened to a request. */
const CLASSIFIED = /^(TRYAGAIN|CLUSTERDOWN|UNCERTAIN) /;

/** Cuts n1 off without its noticing, and has n2 elected at once. */
async function deposeUnnoticed(scene: Scene, ...groups: readonly number[]): Promise<void> {
  await scene.lead('n1', ...groups);
  await scene.cluster.time.pass(10);
  scene.isolate('n1');
  for (const group of groups) {
    for (const name of ['n2', 'n3']) scene.replicaAt(name, group).core.forgetLeader();
    scene.replicaAt('n2', group).core.campaign();
    scene.replicaAt('n2', group).wake();
  }
  await scene.cluster.time.until(() => groups.every((group) => scene.leadersOf(group).join() === 'n1,n2'));
}

describe('a leader', () => {
  it('goes on with the tokens of the one before, also if its store lags, or it has led earlier', async () => {
    const scene = await Scene.start(ONE);
    const { time } = scene.cluster;
    let count = 0;
    const takeToken = async (): Promise<void> => {
      assert.equal(await scene.ask(`KAHUNA.LOCK ACQUIRE l owner${++count} PX 100000`), count);
      await scene.ask(`KAHUNA.LOCK RELEASE l owner${count}`);
    };
    await scene.lead('n1', 1);
    for (const [from, to] of [
      ['n1', 'n2'],
      ['n2', 'n1'],
    ]) {
      await takeToken();
      await time.pass(200);
      const goOn = scene.cluster.machine(to).device.stall();
      for (let i = 0; i < 5; i++) await takeToken();
      scene.replicaAt(from, 1).leadership.transfer(scene.nodes.get(to).cluster.self.id);
      await time.until(() => scene.replicaAt(to, 1).role === 'leader');
      time.after(300, goOn);
      await takeToken();
      assert.deepEqual(scene.leadersOf(1), [to]);
    }
    await scene.close();
  });

  it('lets no transaction commit on reads that a commit at the leader before has outdated', async () => {
    const scene = await Scene.start({ members: THREE });
    const { time } = scene.cluster;
    await scene.ask(`MSET ${LEFT}k on ${RIGHT}k on`);
    await scene.lead('n1', 1, 2);
    const clients = [await scene.cluster.client('n3'), await scene.cluster.client('n3')];
    for (const [i, tag] of [LEFT, RIGHT].entries()) {
      await scene.ask('KAHUNA.TX BEGIN', clients[i]);
      assert.deepEqual(await scene.ask(`MGET ${LEFT}k ${RIGHT}k`, clients[i]), ['on', 'on']);
      await scene.ask(`SET ${tag}k off`, clients[i]);
    }
    await time.pass(200);
    const goOn = scene.cluster.machine('n2').device.stall();
    assert.ok(!((await clients[0].call('KAHUNA.TX', 'COMMIT')) instanceof ErrorReply));
    for (const group of [1, 2]) scene.replicaAt('n1', group).leadership.transfer(2);
    time.after(300, goOn);
    assert.match(String(await scene.ask('KAHUNA.TX COMMIT', clients[1])), /^CONFLICT/);
    assert.deepEqual(await scene.ask(`MGET ${LEFT}k ${RIGHT}k`), ['off', 'on']);
    await scene.close();
  });

  it('tells nothing old of keys, locks, sequences or holds when it is deposed and does not know it', async () => {
    const scene = await Scene.start(ONE);
    const reads = ['GET k', 'KAHUNA.LOCK TOKEN l', 'KAHUNA.SEQ NEXT s', 'KAHUNA.HOLD LIST', 'KAHUNA.HOLD FLOOR'];
    await scene.ask('KAHUNA.SEQ CREATE s');
    await scene.lead('n1', 0, 1);
    for (const words of reads) assert.ok(!((await scene.client.call(...words.split(' '))) instanceof ErrorReply));
    await deposeUnnoticed(scene, 0, 1);
    const other = await scene.cluster.client('n2');
    for (const words of ['SET k v', 'KAHUNA.LOCK ACQUIRE l me PX 9999', reads[2], 'KAHUNA.HOLD ACQUIRE me 0 PX 99999'])
      assert.ok(!((await other.call(...words.split(' '))) instanceof ErrorReply));
    const clients = await Promise.all(reads.map(() => scene.cluster.client('n1')));
    assert.deepEqual([scene.leadersOf(0)[0], scene.leadersOf(1)[0]], ['n1', 'n1']);
    reads.forEach((words, i) => clients[i].send(...words.split(' ')));
    await scene.cluster.time.until(() => clients.every(({ replies }) => replies.length > 0));
    reads.forEach((words, i) => assert.match(String(clients[i].replies[0]?.text), CLASSIFIED, words));
    await scene.close();
  });

  it('ends no lease when it wakes up deposed from a slow sync', async () => {
    const scene = await Scene.start(ONE);
    const { time } = scene.cluster;
    await scene.lead('n1', 1);
    await scene.ask('KAHUNA.LOCK ACQUIRE l holder PX 500');
    await scene.ask('SET k v PX 500');
    await deposeUnnoticed(scene, 1);
    const goOn = scene.cluster.machine('n1').disk.holdNext({ kind: 'writeAndSync' });
    const other = await scene.cluster.client('n2');
    assert.equal(await scene.ask('KAHUNA.LOCK EXTEND l holder PX 100000', other), 1);
    assert.equal(await scene.ask('PEXPIRE k 100000', other), 1);
    const { lastIndex } = scene.replicaAt('n1', 1);
    await time.until(() => scene.replicaAt('n1', 1).lastIndex > lastIndex, 1_000);
    scene.cluster.network.healAll();
    await time.pass(3_000);
    goOn();
    await scene.lead('n1', 1);
    assert.deepEqual([await scene.ask('KAHUNA.LOCK ACQUIRE l other PX 1000'), await scene.ask('GET k')], [null, 'v']);
    await scene.close();
  });

  it('gives a client that has waited for a lock its whole lease, and none to one whose wait is over', async () => {
    const scene = await Scene.start(ONE);
    const { time } = scene.cluster;
    const [late, grace] = [await scene.cluster.client('n2'), await scene.cluster.client('n3')];
    await scene.ask('KAHUNA.LOCK ACQUIRE l holder PX 100000');
    late.send(...'KAHUNA.LOCK ACQUIRE l late PX 100000 WAIT 1000'.split(' '));
    grace.send(...'KAHUNA.LOCK ACQUIRE l patient PX 1000 WAIT 100000'.split(' '));
    await time.pass(5_000);
    await scene.ask('KAHUNA.LOCK RELEASE l holder');
    await time.pass(990);
    assert.deepEqual([late.take(), grace.take()], [[null], [2]]);
    assert.equal(await scene.ask('KAHUNA.LOCK ACQUIRE l other PX 1000'), null);
    await scene.close();
  });

  it('keeps its leadership in a healthy cluster, and every node knows it', async () => {
    const scene = await Scene.start({ members: THREE, latencyMs: 5 });
    await scene.cluster.time.pass(10_000);
    const terms = (): number[] => [0, 1, 2].map((group) => scene.replicaAt('n1', group).term);
    const before = terms();
    const clients = await Promise.all(THREE.map((name) => scene.cluster.client(name)));
    for (let i = 0; i < 30; i++) {
      for (const tag of [LEFT, RIGHT]) assert.equal(await scene.ask(`INCR ${tag}n`, clients[i % 3]), i + 1);
      await scene.cluster.time.pass(10 * i * i);
    }
    assert.deepEqual(terms(), before);
    await scene.close();
  });
});

describe('a node that passes requests on', () => {
  it('keeps the transactions of its clients apart, and gives each its own replies, while links break', async () => {
    const scene = await Scene.start({ ...ONE, latencyMs: 2 });
    const { time, network } = scene.cluster;
    await scene.ask('KAHUNA.CLUSTER TRANSFER 1 n1');
    const clients = await Promise.all([0, 1, 2, 3].map(() => scene.cluster.client('n3')));
    const lengths: Reply[] = [];
    for (let round = 1; round <= 12; round++) {
      const wordsOf = (i: number): string[] => ['MULTI', 'INCR n', 'RPUSH list x', `INCRBY own${i} ${i + 1}`, 'EXEC'];
      for (let at = 0; at < 5; at++) clients.forEach((client, i) => client.send(...wordsOf(i)[at].split(' ')));
      await time.pass(round);
      assert.ok(network.reset('n1', 'n3') > 0);
      await time.until(() => clients.every(({ replies }) => replies.length === 5));
      clients.forEach((client, i) => {
        const [count, length, own] = client.take()[4] as readonly Reply[];
        assert.deepEqual([count, own], [length, round * (i + 1)]);
        lengths.push(length);
      });
      await scene.cluster.time.pass(1_000);
    }
    assert.deepEqual([new Set(lengths).size, await scene.ask('GET n')], [48, '48']);
    await scene.close();
  });

  it('gives no client the reply to a request from before its restart', async () => {
    const scene = await Scene.start(ONE);
    await scene.ask('KAHUNA.CLUSTER TRANSFER 1 n1');
    // Each start counts its requests from the beginning. The answers to the earlier ones are still in the log.
    for (const start of [1, 2, 3]) {
      scene.isolate('n3');
      await scene.stop('n3');
      scene.cluster.network.healAll();
      await scene.start('n3');
      await scene.heal();
      const client = await scene.cluster.client('n3');
      // The requests are lost, so the leader looks for their repetitions in its log.
      scene.cluster.network.cut('n3', 'n1');
      for (let i = 1; i <= 10; i++) client.send('INCRBY', `n${start}`, String(start));
      await scene.cluster.time.pass(10);
      scene.cluster.network.reset('n1', 'n3');
      scene.cluster.network.healAll();
      await scene.cluster.time.until(() => client.replies.length === 10);
      assert.deepEqual(
        client.take(),
        Array.from({ length: 10 }, (_, i) => start * (i + 1)),
      );
    }
    await scene.close();
  });
});

describe('the past', () => {
  it('is complete at each of several holds, although keys keep only four versions', async () => {
    const values = { partitions: 1, 'version-retention': 1_000, 'version-retention-count': 4 };
    const scene = await Scene.start({ members: THREE, values });
    const held = new Map<Reply, string>();
    for (let i = 0; i < 40; i++) {
      await scene.ask(`SET k v${i}`);
      if (i % 10 === 5) held.set(((await scene.ask(`KAHUNA.HOLD ACQUIRE h${i} 0 PX 600000`)) as Reply[])[3], `v${i}`);
      await scene.cluster.time.pass(200);
    }
    await scene.cluster.time.pass(10_000);
    for (const name of THREE) {
      await scene.lead(name, 1);
      for (const [at, value] of held) {
        await scene.ask(`KAHUNA.ASOF ${at}`);
        assert.equal(await scene.ask('GET k'), value);
        await scene.ask('KAHUNA.ASOF OFF');
      }
    }
    await scene.close();
  });

  it('does not go back for a client that follows changes, and comes to a node that was cut off', async () => {
    const scene = await Scene.start({ members: THREE, values: { partitions: 1, 'version-retention': 600_000 } });
    type Page = readonly [upTo: number, changes: readonly (readonly Reply[])[]];
    const watch = (from: Reply, client = scene.client) => scene.ask(`KAHUNA.WATCH ${from} KEY k VALUES`, client);
    const valuesOf = ([, changes]: Page): Reply[] => changes.map((change) => change[3]);
    const [first] = (await watch('$')) as Page;
    await scene.ask('SET k 1');
    assert.deepEqual(valuesOf((await watch(first)) as Page), ['1']);
    await deposeUnnoticed(scene, 1);
    const other = await scene.cluster.client('n2');
    await scene.ask('SET k 2', other);
    const page = (await watch(first, other)) as Page;
    assert.deepEqual(valuesOf(page), ['1', '2']);
    assert.deepEqual(await scene.ask('SET k 3', other), OK);
    assert.match(String(await watch(page[0])), CLASSIFIED);
    await scene.heal();
    assert.deepEqual(valuesOf((await watch(page[0])) as Page), ['3']);
    await scene.close();
  });
});
