/**
 * Failures that other systems had while they changed their topology, each replayed with complete nodes
 * (../known-failures.md).
 */
import { strict as assert } from 'node:assert';
import { LeaderSteps } from '../../src/cluster/requests/transactions/leader-steps.ts';
import { ErrorReply, OK } from '../../src/resp/reply.ts';
import { method } from '../simulation/planted/patch.ts';
import { preparedAt } from '../support/open-transactions.ts';
import { LEFT, RIGHT, Scene, THREE } from './scene.ts';
import { CLUSTER_PORT } from './small-cluster.ts';

const FOUR = [...THREE, 'n4'];
const JOINING = {
  'initial-cluster': [],
  'cluster-host': 'n4',
  'cluster-port': CLUSTER_PORT,
  join: [{ host: 'n1', port: CLUSTER_PORT }],
};

function untilSteady({ cluster, nodes }: Scene): Promise<void> {
  const first = nodes.get('n1').cluster;
  return cluster.time.until(() =>
    first.partitions().every(({ id }) => first.rebalancing.placementOf(id).state === 'steady'),
  );
}

describe('a cluster that changes its topology', () => {
  for (const [split, after] of [
    [1, ['1: 0-0', '3: 1-8191', '2: 8192-16383']],
    [2, ['1: 0-8191', '2: 8192-8192', '3: 8193-16383']],
  ] as const) {
    it(`loses no transaction that is committed but not settled when partition ${split} is split`, async () => {
      const scene = await Scene.start({ members: THREE });
      await scene.ask(`MSET ${LEFT}k old ${RIGHT}k old`);
      await scene.cluster.time.pass(100);
      let settle = (): void => undefined;
      const settling = new Promise<void>((resolve) => {
        settle = resolve;
      });
      const mend = method(LeaderSteps.prototype, 'step', (step) => {
        return async function (this: LeaderSteps, ...sent) {
          if (sent[1].name === '%TXRESOLVE') await settling;
          return step.apply(this, sent);
        };
      });
      try {
        assert.deepEqual(await scene.ask(`MSET ${LEFT}k new ${RIGHT}k new`), OK);
        await scene.ask(`KAHUNA.CLUSTER SPLIT ${split} ${split === 1 ? 1 : 8193}`);
        await scene.cluster.time.pass(300);
        const leaders = [1, 2].map((group) => scene.replicaAt(scene.leadersOf(group)[0], group));
        assert.equal(leaders.flatMap(preparedAt).length, 1);
      } finally {
        mend();
        settle();
      }
      await scene.until(...after);
      assert.deepEqual(await scene.ask(`MGET ${LEFT}k ${RIGHT}k`), ['new', 'new']);
      await scene.close();
    });
  }

  it('lets a node lead again whose drain could not finish and was taken back', async () => {
    const scene = await Scene.start({ members: FOUR, values: { partitions: 1, 'snapshot-rate': 10 } });
    await scene.ask(`SET k ${'x'.repeat(10_000)}`);
    assert.deepEqual(await scene.ask('KAHUNA.CLUSTER DRAIN n3'), OK);
    await scene.stop('n4');
    await scene.cluster.time.pass(20_000);
    assert.equal(scene.nodes.get('n3').cluster.self.state, 'draining');
    assert.deepEqual(await scene.ask('KAHUNA.CLUSTER ACTIVATE n3'), OK);
    // Only n3 has the last entry, so only n3 can win the election.
    await scene.lead('n1', 1);
    scene.isolate('n2');
    assert.deepEqual(await scene.ask('SET k last'), OK);
    scene.isolate('n1');
    await scene.stop('n1');
    scene.cluster.events.length = 0;
    scene.cluster.network.healAll();
    await scene.cluster.time.until(() => scene.cluster.events.includes('n3 info serves as leader'));
    assert.equal(await scene.ask('GET k', await scene.cluster.client('n3')), 'last');
    await scene.close();
  });

  it('gives a new node its share with no setting changed', async () => {
    const scene = await Scene.start({ members: THREE, values: { partitions: 4 } });
    scene.nodes.set('n4', await scene.cluster.start('n4', {}, JOINING));
    await scene.cluster.time.until(() => scene.nodes.get('n4').cluster.engine.replicas.size === 1 + 3, 120_000);
    await scene.close();
  });

  it('gives out no token and no number twice over splits, moves and merges, also of a lock that is free', async () => {
    const scene = await Scene.start({ members: THREE, values: { partitions: 1, 'replication-factor': 1 } });
    await scene.ask(`KAHUNA.SEQ CREATE ${RIGHT}s`);
    let count = 0;
    const takeNext = async (): Promise<void> => {
      await untilSteady(scene);
      count++;
      assert.equal(await scene.ask(`KAHUNA.LOCK ACQUIRE ${RIGHT}l owner${count} PX 100000`), count);
      assert.equal(await scene.ask(`KAHUNA.LOCK RELEASE ${RIGHT}l owner${count}`), 1);
      assert.equal(await scene.ask(`KAHUNA.SEQ NEXT ${RIGHT}s`), count);
    };
    await takeNext();
    for (const words of ['SPLIT 1', 'MOVE 2 FROM n1 TO n2', 'MERGE 1 2', 'MOVE 3 FROM n1 TO n3']) {
      assert.deepEqual(await scene.ask(`KAHUNA.CLUSTER ${words}`), OK);
      await takeNext();
    }
    await scene.close();
  });

  it('shows nothing from before a snapshot at a node that has led, and leads again', async () => {
    const values = { partitions: 1, 'log-memory-size': 1_000, 'command-timeout': 3_000, 'checkpoint-interval': 1_000 };
    const scene = await Scene.start({ members: THREE, values });
    await scene.ask('MSET changed old deleted old');
    await scene.lead('n1', 1);
    assert.deepEqual(await scene.ask('MGET changed deleted added'), ['old', 'old', null]);
    scene.isolate('n1');
    const other = await scene.cluster.client('n2');
    await scene.cluster.time.until(() => scene.leadersOf(1).some((name) => name !== 'n1'));
    for (const words of ['SET changed new', 'DEL deleted', 'SET added new', `SET long ${'x'.repeat(20_000)}`])
      await scene.ask(words, other);
    await scene.cluster.time.pass(15_000);
    await scene.heal();
    await scene.untilLogged('n1 info installed a snapshot');
    await scene.lead('n1', 1);
    assert.deepEqual(await scene.ask('MGET changed deleted added'), ['new', null, 'new']);
    await scene.close();
  });

  it('shortens the log of the metadata, too', async () => {
    const values = { 'log-memory-size': 4_000, 'checkpoint-interval': 1_000 };
    const scene = await Scene.start({ members: THREE, values });
    for (let i = 0; i < 50; i++) await scene.ask(`KAHUNA.CLUSTER BALANCE ${i % 2 === 0 ? 'PAUSE' : 'RESUME'}`);
    const logBytes = (): number[] => THREE.map((name) => scene.replicaAt(name, 0).window.memoryBytes);
    assert.ok(Math.min(...logBytes()) > 20_000);
    await scene.cluster.time.until(() => Math.max(...logBytes()) <= 4_000);
    await scene.close();
  });

  it('answers LOADING or the truth at a node that has just joined, and has no replica', async () => {
    const scene = await Scene.start({ members: THREE, latencyMs: 5 });
    await scene.ask(`MSET ${LEFT}k a ${RIGHT}k b`);
    scene.nodes.set('n4', await scene.cluster.start('n4', {}, JOINING));
    const client = await scene.cluster.client('n4');
    const replies = new Set<string>();
    for (let i = 0; i < 100; i++) {
      replies.add(String(await scene.ask(`MGET ${LEFT}k ${RIGHT}k`, client)));
      await scene.cluster.time.pass(i);
    }
    replies.delete('LOADING Redis is loading the dataset in memory');
    assert.deepEqual([...replies], ['a,b']);
    await scene.close();
  });

  it('lets a leader that is cut off remove nobody, and acknowledge nothing', async () => {
    const scene = await Scene.start({ members: THREE, values: { partitions: 1 } });
    await scene.lead('n1', 0, 1);
    scene.isolate('n1');
    const clients = await Promise.all([1, 2, 3].map(() => scene.cluster.client('n1')));
    clients[0].send('KAHUNA.CLUSTER', 'REMOVE', 'n2');
    clients[1].send('KAHUNA.CLUSTER', 'REPLICATION', '1');
    // Even if the leader itself wanted it.
    const changes = [2, 3].map((node) => ({ kind: 'remove', node }) as const);
    scene.replicaAt('n1', 1).members.change({ changes, joint: true, context: new Uint8Array(0) });
    clients[2].send('SET', 'k', 'lost');
    await scene.cluster.time.until(() => clients.every(({ replies }) => replies.length > 0));
    assert.ok(clients.every(({ replies: [reply] }) => reply instanceof ErrorReply));
    assert.deepEqual(await scene.ask('SET k kept', await scene.cluster.client('n2')), OK);
    await scene.heal();
    assert.equal(await scene.ask('GET k'), 'kept');
    await scene.cluster.time.until(() => scene.replicaAt('n1', 1).core.confState.voters.join() === '1,2,3');
    assert.equal(scene.nodes.get('n1').cluster.nodes().length, 3);
    await scene.close();
  });

  for (const victim of ['n2', 'n3', 'n4']) {
    for (const step of ['sending a snapshot', 'splits a partition', 'changes the members of a group']) {
      it(`splits a partition that moves, though ${victim} vanishes at "${step}"`, async () => {
        const values = { partitions: 1, 'snapshot-rate': 10_000 };
        const scene = await Scene.start({ members: FOUR, latencyMs: 1, values });
        const { cluster } = scene;
        await scene.ask('KAHUNA.CLUSTER TRANSFER 1 n2');
        await scene.ask(`MSET ${LEFT}long ${'x'.repeat(5_000)} ${RIGHT}long ${'x'.repeat(5_000)}`);
        const writer = await cluster.client('n1');
        let count = 0;
        const writeUntil = async (isDone: () => boolean): Promise<void> => {
          while (!isDone()) {
            assert.ok(++count < 500, 'it takes too long');
            for (const tag of [LEFT, RIGHT]) writer.send('INCR', `${tag}n`);
            const untilMs = cluster.time.monotonicMs() + 100;
            await cluster.time.until(() => isDone() || cluster.time.monotonicMs() >= untilMs);
          }
        };
        cluster.events.length = 0;
        assert.deepEqual(await scene.ask('KAHUNA.CLUSTER MOVE 1 FROM n3 TO n4'), OK);
        scene.client.send('KAHUNA.CLUSTER', 'SPLIT', '1');
        const isAfter = (event: string): boolean => cluster.events.some((line) => line.endsWith(event));
        // The first change of the members only adds the learner.
        if (step.startsWith('changes')) {
          await writeUntil(() => isAfter('sending a snapshot'));
          cluster.events.length = 0;
        }
        await writeUntil(() => isAfter(step));
        scene.isolate(victim);
        await scene.stop(victim);
        cluster.network.healAll();
        await scene.start(victim);
        const groupsAt = (name: string): number => scene.nodes.get(name).cluster.engine.replicas.size - 1;
        await writeUntil(() => FOUR.map(groupsAt).join() === '2,2,0,2');
        await cluster.time.until(() => writer.replies.length === 2 * count);
        assert.deepEqual(scene.client.take(), [OK]);
        const wanted = Array.from({ length: 2 * count }, (_, i) => Math.floor(i / 2) + 1);
        assert.deepEqual(writer.take(), wanted);
        assert.equal(await scene.ask('DBSIZE'), 4);
        await scene.close();
      });
    }
  }
});
