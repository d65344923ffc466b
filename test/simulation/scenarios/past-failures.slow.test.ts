/** Failures that the simulator has found. The seed that found one does not replay it after a change of the code. */
import { strict as assert } from 'node:assert';
import { tagOfSlot } from '../../../src/base/slots.ts';
import type { SimMachine } from '../../doubles/sim-platform.ts';
import { SimClient } from '../client.ts';
import { ScriptedCluster } from '../scripted-cluster.ts';

const FIELD_COUNT = 2_000;

async function checkpoint(cluster: ScriptedCluster, machine: SimMachine): Promise<void> {
  let isDone = false;
  machine.boot.enter(() => {
    void cluster.world
      .running(machine)
      .cluster.engine.durable.checkpoint()
      .then(() => {
        isDone = true;
      });
  });
  await cluster.until('a checkpoint ends', () => isDone);
}

describe('a simulated cluster', () => {
  it('rebuilds a replica whose snapshot is overwritten by the replay of a split', async () => {
    const changes = { partitions: 1, checkpointIntervalMs: 3_600_000, logMemoryBytes: 20_000, commandTimeoutMs: 500 };
    const cluster = await ScriptedCluster.start(changes);
    const { world } = cluster;
    const { machine: leader, others } = cluster.rolesOf(1);
    const [follower] = others;
    const key = `{${tagOfSlot(16_383)}}key`;
    await cluster.mustCall(leader, 'SET', key, 'before the split');
    await cluster.mustCall(leader, 'KAHUNA.CLUSTER', 'SPLIT', 1);
    await cluster.until('all have the new partition', () => world.groups.includes(2) && world.areAllVoting);
    await cluster.lead(leader, 2);

    // The follower needs a snapshot of the new partition, but keeps the log of the old one.
    cluster.isolate(follower);
    for (let i = 0; i < 40; i++) await cluster.mustCall(leader, 'SET', `${key}${i}`, 'x'.repeat(10_000));
    await cluster.mustCall(leader, 'SET', key, 'after the split');
    await cluster.pass(20_000);
    for (const machine of world.machines) if (machine !== follower) await checkpoint(cluster, machine);
    await cluster.pass(20_000);
    world.network.healAll();
    await cluster.until('it installs the snapshot', () => world.marks.has('log: installed a snapshot'));
    await cluster.pass(1_000);

    world.powerOff(follower);
    world.start(follower);
    await cluster.until('it is back', () => cluster.isReady && world.areAllLinked && !world.hasQuarantine);
    await cluster.lead(follower, 2);
    assert.equal(await cluster.mustCall(follower, 'GET', key), 'after the split');
  });

  it('restarts a node whose new data store fails to sync during the start', async () => {
    const cluster = await ScriptedCluster.start({ partitions: 1 });
    const { world } = cluster;
    const [follower] = cluster.rolesOf(1).others;
    await cluster.mustCall(follower, 'SET', 'key', 'written');
    // Only a new store is synced while it opens.
    world.kill(follower);
    follower.wipe();
    world.ghost.forget(follower.name);
    follower.device.failSync(1);
    let hasEnded = false;
    world.expectEnd(follower, { reasons: ['dataWrite'], onEnd: () => void (hasEnded = true) });
    world.start(follower);
    await cluster.until('it exits with the code of a failed write', () => hasEnded);
    world.start(follower);
    assert.equal(await cluster.mustCall(follower, 'GET', 'key'), 'written');
  });

  it('serves a write that waits behind the deadlock of a pessimistic transaction and an optimistic commit', async () => {
    const cluster = await ScriptedCluster.start({ partitions: 1, commandTimeoutMs: 5_000 });
    const { machine: leader, others } = cluster.rolesOf(1);
    await cluster.mustCall(leader, 'SET', 'b', '');
    const pessimist = new SimClient(cluster.world, 'pessimist', others[0].name);
    void pessimist.pipeline([
      ['KAHUNA.TX', 'BEGIN', 'PESSIMISTIC'],
      ['APPEND', 'b', 'p'],
    ]);
    await cluster.pass(500);
    const write = cluster.send(leader, ['APPEND', 'b', 'w']);
    await cluster.pass(500);
    cluster.send(others[1], ['KAHUNA.TX', 'BEGIN'], ['MSET', 'a', 'o', 'b', 'o'], ['KAHUNA.TX', 'COMMIT']);
    await cluster.pass(500);
    void pessimist.pipeline([
      ['APPEND', 'a', 'p'],
      ['KAHUNA.TX', 'COMMIT'],
    ]);
    assert.equal(write.outcome, null);
    assert.equal(typeof (await cluster.answerTo(write)), 'number');
  });

  it('answers a scan of a small database beside the elements and old versions of other keys', async () => {
    const cluster = await ScriptedCluster.start({ partitions: 1, retentionMs: 600_000, commandTimeoutMs: 500 });
    const { machine: leader, others } = cluster.rolesOf(1);
    const fields = Array.from({ length: FIELD_COUNT }, (_, i) => [`field${i}`, 'x'.repeat(1_000)]).flat();
    for (let version = 0; version < 3; version++) await cluster.mustCall(leader, 'HSET', 'large', ...fields);
    assert.equal(await cluster.answerTo(cluster.send(leader, ['SELECT', 1], ['SET', 'small', 'x'])), 'OK');
    // A new leader has no keys in memory.
    const [successor] = others;
    await cluster.lead(successor, 1);
    const before = successor.device.iteratedCount;
    assert.deepEqual(await cluster.answerTo(cluster.send(successor, ['SELECT', 1], ['KEYS', '*'])), ['small']);
    const readCount = successor.device.iteratedCount - before;
    assert.ok(readCount < FIELD_COUNT / 2, `${readCount} records were read`);
  });
});
