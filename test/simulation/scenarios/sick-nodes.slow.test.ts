/** Nodes that run, but badly: what moves, what stays, and what clients see. */
import { strict as assert } from 'node:assert';
import type { SimMachine } from '../../doubles/sim-platform.ts';
import { TEST_SEED } from '../../support/seed.ts';
import { busyCpu, SICKNESS_NAMES, slowCpu, slowDisk, stalledDisk, TAKEN_OVER } from '../faults/sickness.ts';
import { runSeed } from '../run.ts';
import { ScriptedCluster } from '../scripted-cluster.ts';
import { SIZES } from '../sizes.ts';

const GROUP = 1;
/** Several round trips, and far less than a slow sync. */
const PROMPT_MS = 100;

class SickCluster extends ScriptedCluster {
  healthOf(machine: SimMachine): string {
    return this.world.running(machine).cluster.health.state;
  }

  leads(machine: SimMachine): boolean {
    return this.world.groups.some((group) => this.world.replicaOn(machine, group).role === 'leader');
  }

  get leaderCount(): number {
    return this.world.ghost.leaderCount;
  }

  /** Each write must succeed within `withinMs`. */
  async writeFor(ms: number, machine: SimMachine, withinMs = 5_000): Promise<void> {
    const { scheduler } = this.world;
    for (const untilMs = scheduler.nowMs + ms; scheduler.nowMs < untilMs; await this.pass(200))
      assert.equal(typeof (await this.answerTo(this.send(machine, ['INCR', 'count']), withinMs)), 'number');
  }

  async masterAt(machine: SimMachine): Promise<unknown> {
    const name = this.world.running(machine).server.context.settings.values['sentinel-master-name'];
    return ((await this.mustCall(machine, 'SENTINEL', 'GET-MASTER-ADDR-BY-NAME', name)) as string[])[0];
  }
}

/** One partition, which its preferred leader leads. */
async function start(): Promise<{ cluster: SickCluster; leader: SimMachine; others: readonly SimMachine[] }> {
  const cluster = await SickCluster.start({ partitions: 1 });
  await cluster.pass(6_000);
  const { machine: leader, others } = cluster.rolesOf(GROUP);
  await cluster.mustCall(leader, 'SET', 'key', 'earlier');
  await cluster.pass(PROMPT_MS);
  return { cluster, leader, others };
}

describe('a leader whose disk does not answer', () => {
  it('acknowledges what both followers have synced, and restarts without it', async () => {
    const { cluster, leader } = await start();
    const { world } = cluster;
    const cure = stalledDisk(leader);
    await cluster.writeFor(600, leader, PROMPT_MS);
    const count = await cluster.call(leader, 'GET', 'count');
    const { replica } = cluster.rolesOf(GROUP);
    assert.ok(replica.appliedIndex <= replica.core.durableIndex);
    for (const machine of world.machines) world.powerOff(machine, 'none');
    cure();
    for (const machine of world.machines) world.start(machine);
    assert.equal(await cluster.mustCall(leader, 'GET', 'count'), count);
  });

  it('acknowledges nothing that only one follower has synced', async () => {
    const { cluster, leader, others } = await start();
    for (const machine of [leader, others[0]]) stalledDisk(machine);
    assert.equal(await cluster.call(leader, 'SET', 'key', 'written'), 'unknown');
  });

  it('reports no more copies to WAITAOF than are synced', async () => {
    const { cluster, leader } = await start();
    stalledDisk(leader);
    const sent = cluster.send(leader, ['SET', 'key', 'written'], ['WAITAOF', '1', '2', '200']);
    assert.deepEqual(await cluster.answerTo(sent), [1, 1]);
  });

  it('is no longer named by Sentinel', async () => {
    const { cluster, leader, others } = await start();
    assert.equal(await cluster.masterAt(others[0]), leader.name);
    stalledDisk(leader);
    await cluster.writeFor(4_000, others[0]);
    for (const machine of cluster.world.machines)
      assert.equal(await cluster.masterAt(machine), cluster.rolesOf(GROUP).machine.name);
    assert.equal(cluster.leads(leader), false);
  });

  it('resigns if it has not begun to serve', async () => {
    const { cluster, leader, others } = await start();
    const next = cluster.world.replicaOn(others[0], GROUP);
    leader.boot.enter(() => cluster.rolesOf(GROUP).replica.leadership.transfer(next.node));
    await cluster.until('it is elected', () => next.role === 'leader');
    stalledDisk(others[0]);
    await cluster.writeFor(1, leader);
  });

  it('hands over even if one follower is slow', async () => {
    const { cluster, leader, others } = await start();
    slowDisk(others[0]);
    await cluster.writeFor(5_000, leader);
    stalledDisk(leader);
    await cluster.writeFor(5_000, others[1]);
    assert.equal(cluster.rolesOf(GROUP).machine.name, others[1].name);
  });
});

describe('a sick node', () => {
  for (const [health, sickness, withinMs, writeMs] of [
    ['stalled-disk', stalledDisk, 2_500, PROMPT_MS],
    ['slow-disk', slowDisk, 4_000, PROMPT_MS],
    ['starved', slowCpu, 5_000, 2_000],
  ] as const) {
    it(`gives its leaderships away, and gets none until it has recovered: ${health}`, async () => {
      const { cluster, leader, others } = await start();
      const cure = sickness(leader);
      await cluster.writeFor(withinMs, others[0], writeMs);
      assert.equal(cluster.healthOf(leader), health);
      assert.equal(cluster.leads(leader), false);
      const { leaderCount } = cluster;
      await cluster.writeFor(3_000, others[0], PROMPT_MS);
      // A lack of writes is no recovery.
      await cluster.pass(15_000);
      assert.equal(cluster.healthOf(leader), health);
      cure();
      await cluster.until('it has recovered', () => cluster.healthOf(leader) === 'ok', 15_000);
      assert.equal(cluster.leaderCount, leaderCount);
      await cluster.until('it leads again', () => cluster.leads(leader), 3_000);
    });
  }

  it('gets no leadership as the Sentinel master, from an operator or from the balancer', async () => {
    const { cluster, leader, others } = await start();
    await cluster.masterAt(leader);
    await cluster.mustCall(leader, 'CONFIG', 'SET', 'balance-interval', '1000');
    slowDisk(leader);
    await cluster.writeFor(4_000, leader);
    const { leaderCount } = cluster;
    await cluster.pass(3_000);
    assert.equal(await cluster.masterAt(others[0]), leader.name);
    assert.equal(await cluster.call(others[0], 'KAHUNA.CLUSTER', 'TRANSFER', `${GROUP}`, leader.name), 'failed');
    const { state } = cluster.world.running(others[0]).cluster.rebalancing.balancePlan();
    assert.equal(state, `waiting: ${leader.name} is sick`);
    assert.deepEqual([cluster.leads(leader), cluster.leaderCount], [false, leaderCount]);
  });

  it('lets a healthy node win the next election', async () => {
    const { cluster, leader, others } = await start();
    const cure = slowDisk(others[0]);
    await cluster.writeFor(4_000, leader);
    cure();
    // Its election timeout would end first.
    others[0].setClockRate(1.45);
    await cluster.pass(500);
    cluster.isolate(leader);
    const roleOf = (machine: SimMachine): string => cluster.world.replicaOn(machine, GROUP).role;
    await cluster.until('there is a new leader', () => others.some((machine) => roleOf(machine) === 'leader'));
    assert.equal(roleOf(others[1]), 'leader');
  });

  it('stops collecting answers for a disk that stays stalled, and catches up later', async () => {
    const { cluster, leader, others } = await start();
    const replica = cluster.world.replicaOn(others[0], GROUP);
    const cure = stalledDisk(others[0]);
    await cluster.writeFor(1, leader);
    await cluster.pass(31_000);
    const { unpersistedReadies } = replica;
    await cluster.writeFor(2_000, others[0], PROMPT_MS);
    assert.equal(replica.unpersistedReadies, unpersistedReadies);
    cure();
    await cluster.until('it has caught up', () => replica.appliedIndex === cluster.world.ghost.commitIndex(GROUP));
  });

  it('is replaced if it can send but not receive', async () => {
    const { cluster, leader, others } = await start();
    cluster.cut(others, [leader]);
    await cluster.writeFor(1, others[0]);
    await cluster.writeFor(6_000, others[0], PROMPT_MS);
    assert.deepEqual([cluster.leads(leader), cluster.world.running(leader).cluster.isReady], [false, false]);
  });

  for (const fault of SICKNESS_NAMES) {
    it(`breaks no rule of a workload: ${fault}`, async () => {
      const changes = { faults: [fault], plan: [{ atMs: 1_000, fault, seed: TEST_SEED }], faultTimeMs: 7_500 };
      const report = await runSeed(TEST_SEED, { adjust: (drawn) => ({ ...drawn, ...SIZES['quiet'], ...changes }) });
      assert.deepEqual(report.violations, []);
      assert.equal(report.marks.get(TAKEN_OVER), 1);
    });
  }
});

describe('no leadership moves', () => {
  for (const [situation, sickness, isEverywhere] of [
    ['all disks are slow', slowDisk, true],
    ['all nodes lack CPU time', slowCpu, true],
    ['all nodes are busy', busyCpu, true],
    ['only the leader is busy', busyCpu, false],
  ] as const) {
    it(`if ${situation}`, async () => {
      const { cluster, leader } = await start();
      const { leaderCount, world } = cluster;
      for (const machine of isEverywhere ? world.machines : [leader]) sickness(machine);
      await cluster.writeFor(10_000, leader);
      assert.equal(cluster.leaderCount, leaderCount);
      assert.equal(world.marks.get('log: this node is sick'), undefined);
    });
  }

  it('if all disks stall, although each node reports it', async () => {
    const { cluster, leader } = await start();
    const { world } = cluster;
    for (const machine of world.machines) stalledDisk(machine);
    cluster.send(leader, ['INCR', 'count']);
    await cluster.pass(10_000);
    for (const machine of world.machines) assert.equal(cluster.healthOf(machine), 'stalled-disk');
    assert.equal(world.marks.get('log: hands leadership to a healthy node'), undefined);
    assert.equal(await cluster.call(leader, 'GET', 'key'), 'earlier');
  });
});
