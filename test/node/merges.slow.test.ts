/**
 * Partitions that are merged while clients continue. Complete nodes in virtual time; the simulation adds random faults.
 */
import { strict as assert } from 'node:assert';
import { MergeIn } from '../../src/cluster/node/merge-in.ts';
import { COLD_ROUNDS } from '../../src/cluster/rebalancing/cold-pairs.ts';
import { MERGE_STAGES } from '../../src/cluster/rebalancing/merge-stages.ts';
import type { RunningNode } from '../../src/node/compose.ts';
import { OK, type Reply } from '../../src/resp/reply.ts';
import { method } from '../simulation/planted/patch.ts';
import { LEFT, RIGHT, Scene, THREE } from './scene.ts';
import { answersIn } from '../support/answers.ts';

async function mergeUntilPrepared(scene: Scene, name: string): Promise<void> {
  const { mergeIn } = scene.nodes.get(name).components.replicas;
  await scene.ask('KAHUNA.CLUSTER MERGE 1 2');
  await scene.cluster.time.until(() => mergeIn.stageOf({ left: 1, right: 2, to: 3 }) === MERGE_STAGES.prepared);
}

describe('a merge', () => {
  for (const members of [['n1'], THREE]) {
    it(`keeps keys, locks, sequences and the held past of ${members.length} nodes, also over a restart`, async () => {
      const scene = await Scene.start({ members });
      await scene.ask(`MSET ${LEFT}flushed v ${RIGHT}flushed v`);
      await scene.ask('FLUSHALL');
      await scene.ask('SWAPDB 0 5');
      const fields = Array.from({ length: 300 }, (_, i) => `f${i} v`).join(' ');
      for (const tag of [LEFT, RIGHT]) {
        await scene.ask(`SET ${tag}k old PX 1000000`);
        await scene.ask(`HSET ${tag}h ${fields}`);
        await scene.ask(`KAHUNA.SEQ CREATE ${tag}s`);
        assert.equal(await scene.ask(`KAHUNA.LOCK ACQUIRE ${tag}l first PX 1000000`), 1);
      }
      const number = Number(await scene.ask(`KAHUNA.SEQ NEXT ${RIGHT}s`));
      const [, , , heldAt] = (await scene.ask('KAHUNA.HOLD ACQUIRE test 0 PX 1000000')) as readonly number[];
      await scene.ask(`SET ${RIGHT}k new KEEPTTL`);
      await scene.merge();
      const looksRight = async (): Promise<void> => {
        assert.deepEqual(await scene.ask(`MGET ${LEFT}k ${RIGHT}k ${RIGHT}flushed`), ['old', 'new', null]);
        assert.match(String(await scene.ask('INFO keyspace')), /db0:keys=4,expires=2/);
        assert.equal(await scene.ask(`HLEN ${RIGHT}h`), 300);
        assert.equal(await scene.ask(`KAHUNA.LOCK ACQUIRE ${RIGHT}l second PX 1000`), null);
        await scene.ask(`KAHUNA.ASOF ${heldAt}`);
        assert.equal(await scene.ask(`GET ${RIGHT}k`), 'old');
        await scene.ask('KAHUNA.ASOF OFF');
      };
      await looksRight();
      await scene.close();
      await scene.startAll();
      await looksRight();
      assert.equal(await scene.ask(`KAHUNA.SEQ NEXT ${RIGHT}s`), number + 1);
      await scene.ask(`KAHUNA.LOCK RELEASE ${RIGHT}l first`);
      assert.equal(await scene.ask(`KAHUNA.LOCK ACQUIRE ${RIGHT}l second PX 1000`), 2);
      await scene.close();
    });
  }

  it('leaves a partition that can be flushed within EXEC, and split again under a new number', async () => {
    const scene = await Scene.start();
    await scene.merge();
    for (const words of ['MULTI', `SET ${RIGHT}k v`, 'FLUSHALL', `SET ${LEFT}k v`]) await scene.ask(words);
    assert.deepEqual(await scene.ask('EXEC'), [OK, OK, OK]);
    await scene.ask('KAHUNA.CLUSTER SPLIT 3');
    await scene.until('3: 0-8191', '4: 8192-16383');
    assert.equal(await scene.ask('DBSIZE'), 1);
    assert.deepEqual(await scene.ask('FLUSHALL'), OK);
    await scene.close();
  });

  it('keeps clients waiting, keys watched, and what WAIT asks for', async () => {
    const scene = await Scene.start({ members: THREE });
    const [waiting, watching] = [await scene.cluster.client('n3'), await scene.cluster.client('n2')];
    await scene.ask(`SET ${RIGHT}k v`);
    waiting.send('BLPOP', `${RIGHT}list`, '0');
    await watching.call('WATCH', `${RIGHT}k`);
    await scene.merge();
    assert.equal(await scene.ask('WAIT 2 1000'), 2);
    await scene.ask(`RPUSH ${RIGHT}list x`);
    await scene.cluster.time.until(() => waiting.replies.length > 0);
    assert.deepEqual(waiting.take(), [[`${RIGHT}list`, 'x']]);
    await watching.call('MULTI');
    await watching.call('GET', `${RIGHT}k`);
    assert.deepEqual(await watching.call('EXEC'), ['v']);
    await scene.close();
  });

  it('serves clients that wait for keys of both partitions, and those that wait for a lock in their order', async () => {
    const scene = await Scene.start({ members: THREE });
    const { time } = scene.cluster;
    const [popping, second, third] = await Promise.all(THREE.map((name) => scene.cluster.client(name)));
    await scene.ask(`KAHUNA.LOCK ACQUIRE ${RIGHT}l first PX 100000`);
    popping.send('BLPOP', `${LEFT}list`, `${RIGHT}list`, '0');
    for (const [client, owner] of [
      [third, 'early'],
      [second, 'late'],
    ] as const) {
      client.send('KAHUNA.LOCK', 'ACQUIRE', `${RIGHT}l`, owner, 'PX', '100000', 'WAIT', '100000');
      await time.pass(100);
    }
    await scene.merge();
    for (const words of ['MULTI', `RPUSH ${LEFT}list x`, `RPUSH ${RIGHT}list y`, 'EXEC']) await scene.ask(words);
    await scene.ask(`KAHUNA.LOCK RELEASE ${RIGHT}l first`);
    await time.until(() => popping.replies.length > 0 && third.replies.length > 0);
    assert.deepEqual([popping.take(), third.take(), second.take()], [[[`${LEFT}list`, 'x']], [2], []]);
    assert.equal(await scene.ask(`LPOP ${RIGHT}list`), 'y');
    await scene.close();
  });

  it('answers each request of a pipeline once and in order, and soon', async () => {
    const scene = await Scene.start({ members: THREE, latencyMs: 1 });
    const { time } = scene.cluster;
    const client = await scene.cluster.client('n3');
    await client.call('GET', 'k');
    await scene.ask('KAHUNA.CLUSTER MERGE 1 2');
    let longestMs = 0;
    for (let round = 1, left = 3; left > 0; round++) {
      const startMs = time.monotonicMs();
      client.send('INCR', `${LEFT}n`);
      client.send('MSET', `${LEFT}m`, String(round), `${RIGHT}m`, String(round));
      client.send('INCR', `${RIGHT}n`);
      await time.until(() => client.replies.length === 3);
      assert.deepEqual(client.take(), [round, OK, round]);
      longestMs = Math.max(longestMs, time.monotonicMs() - startMs);
      if (scene.nodes.get('n3').cluster.partitions().length === 1) left--;
    }
    assert.ok(longestMs <= 100, `${longestMs} ms`);
    await scene.close();
  });

  it('hands on the answers that may still be asked for, and no others, however often it follows a split', async () => {
    const scene = await Scene.start({ members: THREE, values: { partitions: 1 } });
    const { time } = scene.cluster;
    const writtenMs: number[] = [];
    for (let id = 1; id < 24; id += 2) {
      await scene.ask(`INCR ${RIGHT}n`);
      writtenMs.push(time.monotonicMs());
      await scene.ask(`KAHUNA.CLUSTER SPLIT ${id}`);
      await scene.until(`${id}: 0-8191`, `${id + 1}: 8192-16383`);
      await scene.ask(`KAHUNA.CLUSTER MERGE ${id} ${id + 1}`);
      await scene.until(`${id + 2}: 0-16383`);
      const { reader, window } = scene.replicaAt('n3', id + 2);
      const { requestWindowMs } = window;
      const counts = answersIn(reader.carriedAnswers(id + 2)).map(({ reply }) =>
        Number(Buffer.from(reply).toString().slice(1)),
      );
      writtenMs.forEach((atMs, i) => {
        const ageMs = time.monotonicMs() - atMs;
        const found = counts.filter((count) => count === i + 1).length;
        // Both halves of a split pass on what was written just before it.
        assert.ok(found >= (ageMs < requestWindowMs ? 1 : 0), `${i} is missing after ${ageMs} ms`);
        assert.ok(found <= (ageMs < requestWindowMs + 2_000 ? 2 : 0), `${i} is there ${found} times after ${ageMs} ms`);
      });
      await time.pass(2_000);
    }
    await scene.close();
  });

  it('first brings the second partition to the nodes of the first', async () => {
    const scene = await Scene.start({ members: [...THREE, 'n4'], values: { 'replication-factor': 2 } });
    await scene.ask(`MSET ${LEFT}k a ${RIGHT}k b`);
    await scene.ask('KAHUNA.CLUSTER MERGE 2 1');
    await scene.until('3: 0-16383');
    const groupsAt = (): string[] =>
      [...scene.nodes.values()].map(({ cluster }) => [...cluster.engine.replicas.keys()].join());
    await scene.cluster.time.until(() => groupsAt().join(' ') === '0 0,3 0,3 0');
    assert.deepEqual(await scene.ask(`MGET ${LEFT}k ${RIGHT}k`), ['a', 'b']);
    await scene.close();
  });

  for (const ahead of ['n1', 'n2']) {
    it(`ends no lease early and turns no clock back if the clock of ${ahead} is ahead`, async () => {
      const LEASE_MS = 30_000;
      const scene = await Scene.start({ members: THREE });
      const { time } = scene.cluster;
      await time.until(
        () =>
          scene.nodes
            .get('n1')
            .cluster.partitions()
            .map(({ leader }) => leader)
            .join() === '1,2',
      );
      setAhead(scene.nodes.get(ahead), 400);
      const startMs = time.monotonicMs();
      for (const tag of [LEFT, RIGHT]) await scene.ask(`KAHUNA.LOCK ACQUIRE ${tag}l first PX ${LEASE_MS}`);
      const before = Number(await scene.ask('KAHUNA.TIME'));
      await scene.merge();
      assert.ok(Number(await scene.ask('KAHUNA.SET k v')) > before);
      await time.pass(startMs + LEASE_MS - 5 - time.monotonicMs());
      for (const tag of [LEFT, RIGHT])
        assert.equal(await scene.ask(`KAHUNA.LOCK ACQUIRE ${tag}l second PX 1000`), null);
      await time.pass(500);
      for (const tag of [LEFT, RIGHT]) assert.equal(await scene.ask(`KAHUNA.LOCK ACQUIRE ${tag}l second PX 1000`), 2);
      await scene.close();
    });
  }

  it('lets both partitions serve again if a node goes while they are frozen, and goes on when it is back', async () => {
    const scene = await Scene.start({ members: THREE, latencyMs: 1 });
    await scene.ask('KAHUNA.CLUSTER MERGE 1 2');
    await scene.untilLogged('freezes two partitions to merge them');
    await scene.stop('n3');
    assert.deepEqual(await scene.ask(`MSET ${LEFT}k a ${RIGHT}k b`), OK);
    assert.equal(scene.nodes.get('n1').cluster.rebalancing.placementOf(1).state, 'merging');
    scene.nodes.set('n3', await scene.cluster.start('n3'));
    await scene.until('4: 0-16383');
    assert.deepEqual(await scene.ask(`MGET ${LEFT}k ${RIGHT}k`), ['a', 'b']);
    await scene.close();
  });

  it('rebuilds the new replica on a node where one of the partitions turns out damaged after the node has prepared', async () => {
    const scene = await Scene.start({ members: THREE, latencyMs: 1 });
    const { cluster } = scene.nodes.get('n3');
    await mergeUntilPrepared(scene, 'n3');
    cluster.engine.replicas.get(2).replacement.quarantine('by the test');
    await scene.until('3: 0-16383');
    await scene.untilLogged('n3 info this replica was rebuilt');
    assert.ok(
      scene.cluster.failures.splice(0).every((line) => line.startsWith('n3 the data of this replica is damaged')),
    );
    await scene.close();
  });

  it('keeps the records at a node that has prepared, however late that node replaces its replicas', async () => {
    const scene = await Scene.start({ members: THREE, latencyMs: 1 });
    const { cluster } = scene.nodes.get('n3');
    await scene.ask(`MSET ${LEFT}k a ${RIGHT}k b`);
    await mergeUntilPrepared(scene, 'n3');
    const goOn = method(MergeIn.prototype, 'look', () => () => undefined);
    await scene.cluster.time.pass(5_000).finally(goOn);
    assert.deepEqual([...cluster.engine.replicas.keys()], [0, 1, 2]);
    await scene.ask('KAHUNA.CLUSTER TRANSFER 3 n3');
    assert.deepEqual(await scene.ask(`MGET ${LEFT}k ${RIGHT}k`), ['a', 'b']);
    assert.ok(cluster.engine.replicas.get(3).isServing);
    await scene.close();
  });

  it('lets a node that stops before the decision keep its vote', async () => {
    const scene = await Scene.start({ members: THREE, latencyMs: 1 });
    const { cluster } = scene.nodes.get('n3');
    await scene.ask(`MSET ${LEFT}k a ${RIGHT}k b`);
    await mergeUntilPrepared(scene, 'n3');
    for (const other of ['n1', 'n2']) scene.cluster.network.cut(other, 'n3');
    await scene.cluster.time.until(() => scene.leadersOf(3).length > 0);
    assert.equal(cluster.engine.replicas.has(3), false);
    await scene.stop('n3');
    await scene.stop('n2');
    scene.cluster.network.healAll();
    await scene.start('n3');
    await scene.until('3: 0-16383');
    assert.deepEqual(await scene.ask(`MGET ${LEFT}k ${RIGHT}k`), ['a', 'b']);
    await scene.close();
  });

  it('is no obstacle to a first member that has lost its disk, and begins with the first partitions', async () => {
    const scene = await Scene.start({ members: THREE });
    await scene.ask(`MSET ${LEFT}k a ${RIGHT}k b`);
    await scene.merge();
    await scene.stop('n3');
    scene.cluster.wipe('n3');
    scene.nodes.set('n3', await scene.cluster.start('n3'));
    const { replicas } = scene.nodes.get('n3').cluster.engine;
    await scene.cluster.time.until(() => replicas.get(3)?.role === 'follower');
    assert.deepEqual([[...replicas.keys()], replicas.get(3).applier.state.keyCounts[0]], [[0, 3], 2]);
    await scene.close();
  });

  it('is given up if an operator sends the partitions to different nodes', async () => {
    const scene = await Scene.start({ members: [...THREE, 'n4'] });
    await scene.ask('KAHUNA.CLUSTER MERGE 1 2');
    await scene.ask('KAHUNA.CLUSTER MOVE 2 FROM n1 TO n4');
    await scene.cluster.time.until(() => scene.nodes.get('n1').cluster.rebalancing.placementOf(1).state === 'steady');
    assert.deepEqual(await scene.ask('KAHUNA.CLUSTER SPLIT 1'), OK);
    await scene.until('1: 0-4095', '4: 4096-8191', '2: 8192-16383');
    await scene.close();
  });

  it('is given up if a transaction stays in doubt, and can be requested again afterwards', async () => {
    const scene = await Scene.start();
    const { locks } = scene.replicaAt('n1', 1).leadership.activeLeaderState();
    Object.defineProperty(locks, 'preparedCount', { value: 1, configurable: true });
    await scene.ask('KAHUNA.CLUSTER MERGE 1 2');
    await scene.cluster.time.until(() => scene.nodes.get('n1').cluster.rebalancing.placementOf(1).state === 'steady');
    delete locks.preparedCount;
    await scene.ask('KAHUNA.CLUSTER MERGE 1 2');
    await scene.until('4: 0-16383');
    await scene.close();
  });

  it('is refused with the reason', async () => {
    const scene = await Scene.start({ members: THREE, latencyMs: 20, values: { partitions: 4 } });
    const merge = (ids: string): Promise<Reply> => scene.ask(`KAHUNA.CLUSTER MERGE ${ids}`);
    assert.equal(await merge('1 5'), 'ERR there is no partition 5');
    assert.equal(await merge('0 1'), 'ERR there is no partition 0');
    assert.equal(await merge('1 1'), 'ERR a partition cannot be merged with itself');
    assert.equal(await merge('3 1'), 'ERR partitions 1 and 3 are no neighbours: slots 4096 to 8191 lie between them');
    await scene.ask('KAHUNA.CLUSTER REPLICATION 2 PARTITION 4');
    assert.match(
      String(await merge('3 4')),
      /^ERR partitions 3 and 4 have different replication factors; set the same/,
    );
    assert.deepEqual(await merge('1 2'), OK);
    assert.equal(await merge('2 3'), 'TRYAGAIN partitions 1 and 2 are being merged');
    assert.equal(await scene.ask('KAHUNA.CLUSTER SPLIT 3'), 'TRYAGAIN partitions 1 and 2 are being merged');
    await scene.stop('n3');
    await scene.cluster.time.until(() =>
      scene.nodes
        .get('n1')
        .cluster.nodes()
        .some(({ isConnected }) => !isConnected),
    );
    assert.equal(await merge('2 3'), 'TRYAGAIN a member is away');
    await scene.close();
  });

  it('is refused if the clocks of the partitions differ much', async () => {
    const scene = await Scene.start({ members: THREE });
    await scene.cluster.time.until(
      () =>
        scene.nodes
          .get('n1')
          .cluster.partitions()
          .map(({ leader }) => leader)
          .join() === '1,2',
    );
    setAhead(scene.nodes.get('n2'), 900);
    assert.match(
      String(await scene.ask('KAHUNA.CLUSTER MERGE 1 2')),
      /cannot be merged: their clocks differ by \d+ ms/,
    );
    await scene.close();
  });
});

describe('the balancer', () => {
  const INTERVAL_MS = 1_000;

  it('merges only with merge-size, after many cold rounds, and down to the first number of partitions', async () => {
    const scene = await Scene.start({ values: { 'balance-interval': INTERVAL_MS } });
    const { time } = scene.cluster;
    const count = (): number => scene.nodes.get('n1').cluster.partitions().length;
    await scene.ask('KAHUNA.CLUSTER SPLIT 2');
    await time.pass(2 * COLD_ROUNDS * INTERVAL_MS);
    await scene.ask('CONFIG SET merge-size 1mb');
    await time.pass((COLD_ROUNDS - 2) * INTERVAL_MS);
    assert.equal(count(), 3);
    await time.until(() => count() === 2);
    await time.pass(2 * COLD_ROUNDS * INTERVAL_MS);
    assert.equal(count(), 2);
    await scene.close();
  });
});

/** Moves the time of the partitions that this node leads, as if their first leader's wall clock had been ahead. */
function setAhead({ cluster }: RunningNode, ms: number): void {
  for (const { time, isServing, group } of cluster.engine.replicas.values()) {
    if (!isServing || group === 0) continue;
    time.logged(time.now() + ms);
    time.anchor();
  }
}
