/** The cluster is lost at each step of a split, a merge, a move and the installation of a snapshot. */
import assert from 'node:assert/strict';
import { A, B, contentOf, Disaster } from './disaster.ts';

const KEYS = Array.from({ length: 40 }, (_, i) => `key${i}`);
const layoutOf = (report) => report.ranges.map(({ source }) => source?.partition).join();

async function filled(options = {}): Promise<Disaster> {
  const old = await Disaster.start({ syncMs: 1, ...options });
  await old.call('MSET', ...KEYS.flatMap((key) => [key, 'old']), `${A}key`, 'old', `${B}key`, 'old');
  await old.pass(1_000);
  return old;
}

/** Lets time pass until the disk of a node has changed `count` times. False if `isOver` came first. */
async function untilChange(old: Disaster, name: string, count: number, isOver: () => boolean): Promise<boolean> {
  const { disk } = old.scene.cluster.machine(name);
  const { engine } = old.scene.nodes.get(name).cluster;
  const stateOf = (): string => {
    const replicas = [...engine.replicas.values()].map(
      (one) => `${one.group} ${one.core.lastIndex} ${one.appliedIndex}`,
    );
    return [disk.paths(), replicas].join();
  };
  let [last, left] = [stateOf(), count];
  await old.scene.cluster.time.until(() => {
    if (stateOf() !== last) [last, left] = [stateOf(), left - 1];
    return left <= 0 || isOver();
  });
  return left <= 0;
}

describe('a recovery during a change of the partitions', () => {
  for (const [command, layouts] of [
    ['SPLIT 1', ['1,2', '1,3,2']],
    ['MERGE 1 2', ['1,2', '3']],
  ] as const) {
    it(`has all keys at each step of ${command}`, async () => {
      const seen = new Set<string>();
      for (let step = 1, isUnderWay = true; isUnderWay; step++) {
        const old = await filled();
        const content = await contentOf(old.call);
        void old.send('KAHUNA.CLUSTER', ...command.split(' '));
        isUnderWay = await untilChange(old, 'n3', step, () => old.scene.replicaAt('n3', 3)?.appliedIndex > 1);
        const { report, call } = await old.recover([old.sourceOf('n3', 'machine-rotation')]);
        assert.deepEqual(await contentOf(call), content, `step ${step}`);
        seen.add(layoutOf(report));
      }
      assert.deepEqual([...seen], layouts);
    });

    it(`prefers the survivor that has seen ${command} to the one that has missed it`, async () => {
      const old = await filled();
      await old.call('KAHUNA.CLUSTER', ...command.split(' '));
      await old.scene.cluster.time.until(() => old.scene.replicaAt('n1', 3) !== undefined);
      const behind = await filled();
      await old.call('MSET', ...KEYS.flatMap((key) => [key, 'new']));
      await old.call('DEL', `${A}key`);
      await old.pass(100);
      const content = await contentOf(old.call);
      // The simulation is deterministic, so this is the directory that n3 had before the change.
      const { report, call } = await old.recover([behind.sourceOf('n3'), 'n2']);
      assert.deepEqual(await contentOf(call), content);
      assert.equal(layoutOf(report), layouts[1]);
    });
  }

  it('does not let the replay of a split partition overwrite later changes of the new one', async () => {
    const old = await filled();
    await old.call('KAHUNA.CLUSTER', 'SPLIT', 1);
    await old.scene.until('1: 0-4095', '3: 4096-8191', '2: 8192-16383');
    await old.call('FLUSHALL');
    await old.call('MSET', ...KEYS.slice(20).flatMap((key) => [key, 'new']));
    await old.pass(100);
    const content = await contentOf(old.call);
    assert.deepEqual(await contentOf((await old.recover(['n3'])).call), content);
  });

  it('has the old or the new state at each step of a snapshot, and the new one once it has arrived', async () => {
    const seen = new Set<string>();
    for (let step = 1, isUnderWay = true; isUnderWay; step++) {
      const old = await filled({ values: { partitions: 1, 'checkpoint-interval': 1_000, 'log-memory-size': 65_536 } });
      const before = await contentOf(old.call);
      await old.scene.stop('n3');
      await old.call('DEL', `${A}key`);
      for (let i = 0; i < 60; i++) await old.call('SET', `${B}key`, `${i}`.repeat(10_000));
      const wanted = old.scene.replicaAt('n1', 1).lastIndex - 30;
      await old.scene.cluster.time.until(() => old.scene.replicaAt('n1', 1).core.firstIndex > wanted, 600_000);
      const after = await contentOf(old.call);
      await old.scene.start('n3');
      const isInstalled = () => old.scene.cluster.events.includes('n3 info installed a snapshot');
      isUnderWay = await untilChange(old, 'n3', step, isInstalled);
      const hasArrived = old.scene.cluster.machine('n3').disk.paths().includes('/data/snapshots/1/whole');
      const { call } = await old.recover(['n3']);
      const state = hasArrived ? 'arrived' : seen.has('arrived') ? 'installed' : 'before';
      assert.deepEqual(await contentOf(call), state === 'before' ? before : after, `step ${step}: ${state}`);
      seen.add(state);
    }
    assert.deepEqual([...seen], ['before', 'arrived', 'installed']);
  });
});
