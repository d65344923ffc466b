/** Where replicas, leaders and the Sentinel master are in a cluster with zones. */
import { strict as assert } from 'node:assert';
import { slowDisk } from '../faults/sickness.ts';
import { ACQUIRE, fenced, keyIn, ROUND_TRIP_MS, startDistant } from './distant-cluster.ts';

/** The nodes get the letters of `zones` in order. */
async function start(zones: string, changes = {}) {
  const settings = (name: string) => ({ zone: zones[Number(name[1]) - 1] });
  const { cluster } = await startDistant({ nodeCount: zones.length, settings, ...changes });
  const { world } = cluster;
  const masterAt = async (at) => (await cluster.mustCall(at, 'SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'mymaster'))[0];
  const leadsAll = (machine) => [0, ...world.groups].every((group) => world.leaderOf(group)?.machine === machine);
  const settleAt = async (machine) => {
    await cluster.until(`${machine.name} leads all groups`, () => leadsAll(machine));
    const { leaderCount } = world.ghost;
    await cluster.pass(40_000);
    assert.deepEqual([world.ghost.leaderCount, await masterAt(machine)], [leaderCount, machine.name]);
  };
  const prefer = (list: string) => cluster.mustCall(world.machines[0], 'CONFIG', 'SET', 'leader-zones', list);
  await masterAt(world.machines[0]);
  return { cluster, world, leadsAll, settleAt, prefer };
}

describe('leader-zones', () => {
  for (const partitions of [1, 8]) {
    it(`brings leaders and the master to the first healthy zone, and back: ${partitions} partitions`, async () => {
      const { cluster, world, settleAt, prefer } = await start('abc', { partitions });
      const [, b, c] = world.machines;
      await prefer('c,b');
      await settleAt(c);
      assert.ok((await cluster.timed(c, ACQUIRE)) < 1.25 * ROUND_TRIP_MS);
      assert.ok((await cluster.timed(c, ...fenced(keyIn(2), 'OWNER', 'o'))) < 2.4 * ROUND_TRIP_MS);
      world.kill(c);
      await settleAt(b);
      world.start(c);
      await settleAt(c);
    });
  }

  it('gives nothing to a node that keeps crashing', async () => {
    const { cluster, world, settleAt, prefer } = await start('abc');
    const [, b, c] = world.machines;
    world.kill(c);
    await prefer('c,b');
    await settleAt(b);
    const { leaderCount } = world.ghost;
    for (let i = 0; i < 5; i++) {
      world.start(c);
      await cluster.pass(2_500);
      world.kill(c);
      await cluster.pass(500);
    }
    assert.equal(world.ghost.leaderCount, leaderCount);
  });

  it('leaves a sick node for the next zone', async () => {
    const { cluster, world, leadsAll, settleAt, prefer } = await start('abc');
    const [, b, c] = world.machines;
    await prefer('c,b');
    await settleAt(c);
    slowDisk(c, 300);
    cluster.keepBusy(
      1,
      () => b,
      () => [['INCR', 'count']],
    );
    await cluster.until('the next zone leads', () => leadsAll(b));
  });

  it('leaves a pinned partition where the operator has put it', async () => {
    const { cluster, world, settleAt, prefer } = await start('abc');
    const [a, , c] = world.machines;
    await prefer('c');
    await settleAt(c);
    assert.equal(await cluster.call(c, 'KAHUNA.CLUSTER', 'TRANSFER', 2, a.name), 'OK');
    await cluster.pass(40_000);
    assert.equal(cluster.rolesOf(2).machine.name, a.name);
  });
});

describe('a new cluster', () => {
  it('survives the loss of a zone without a round of the balancer, whatever the order of its members', async () => {
    const { cluster, world } = await start('aabbcc');
    for (const machine of world.machines.slice(0, 2)) world.kill(machine);
    for (let partition = 1; partition <= 8; partition++)
      assert.equal(await cluster.call(world.machines[2], 'INCR', keyIn(partition)), 1);
  });
});
