/**
 * Clients of a surviving node see latency but no errors, as long as a majority survives. All clients connect to one
 * node, while the other leaders are struck repeatedly.
 */
import { strict as assert } from 'node:assert';
import type { SimMachine } from '../doubles/sim-platform.ts';
import type { Profile } from './profile.ts';
import { ScriptedCluster } from './scripted-cluster.ts';
import { createSimStage } from './sim-stage.ts';
import type { WorkloadName } from './workloads/names.ts';
import { createWorkload } from './workloads/index.ts';
import type { World } from './world.ts';

const STRIKES = 2;
/** Duration of a strike, and the pause before the next one. */
const LASTS_MS = 1_500;
const PAUSE_MS = 2_500;
const WORKLOADS: readonly WorkloadName[] = ['counter', 'append', 'watch', 'sequence', 'script'];

const profile: Partial<Profile> = {
  partitions: 1,
  electionTimeoutMs: 400,
  heartbeatMs: 50,
  commandTimeoutMs: 5_000,
  checkpointIntervalMs: 1_000,
  cutChance: 0.02,
  drift: 0.001,
  faults: ['kill'],
  workloads: WORKLOADS,
  clientCount: 2,
  thinkMs: 100,
};

/** Each one strikes a machine, and returns a function that ends the fault. */
const STRIKE: Readonly<Record<string, (world: World, machine: SimMachine) => () => void>> = {
  'is killed': (world, machine) => {
    world.kill(machine);
    return () => world.start(machine);
  },
  'loses its power': (world, machine) => {
    world.powerOff(machine);
    return () => world.start(machine);
  },
  'is shut down': (world, machine) => {
    world.shutDown(machine, 500);
    return () => {
      if (machine.boot !== null) world.kill(machine);
      world.start(machine);
    };
  },
  'stands still': (_world, machine) => {
    const { boot } = machine;
    boot?.pause();
    return () => boot?.resume();
  },
  'is cut off': ({ network, machines }, machine) => {
    const others = machines.filter((other) => other !== machine);
    for (const { name } of others) {
      network.cut(name, machine.name);
      network.cut(machine.name, name);
    }
    return () => network.healAll();
  },
};

describe('clients of a node that lives on', function () {
  this.timeout(600_000);

  for (const [what, strike] of Object.entries(STRIKE)) {
    it(`see no error when a leader on another node ${what}`, () => play(strike));
  }
});

async function play(strike: (world: World, machine: SimMachine) => () => void): Promise<void> {
  const cluster = await ScriptedCluster.start(profile);
  const { world } = cluster;
  const { scheduler, machines } = world;
  const [home, ...others] = machines;
  const workloads = WORKLOADS.map((name) => createWorkload(name, createSimStage(world, name, home.name)));
  const clients = Promise.all(workloads.flatMap((workload) => workload.start()));
  for (let strikes = 0; strikes < STRIKES; strikes++) {
    await scheduler.run(PAUSE_MS);
    const victim = others[strikes % others.length];
    await cluster.lead(victim, 1);
    const end = strike(world, victim);
    await scheduler.run(LASTS_MS);
    end();
  }
  await scheduler.run(PAUSE_MS);
  world.isStopping = true;
  let isSilent = false;
  void clients.then(() => {
    isSilent = true;
  });
  assert.ok(await scheduler.run(20_000, () => isSilent));
  const finished = Promise.all(workloads.map((workload) => workload.finish()));
  let isFinished = false;
  void finished.then(() => {
    isFinished = true;
  });
  assert.ok(await scheduler.run(20_000, () => isFinished));
  for (const workload of workloads) assert.deepEqual(workload.check(), []);
  assert.deepEqual(world.violations, []);
  assert.ok((world.marks.get('ok') ?? 0) > 300, `${world.marks.get('ok') ?? 0} operations`);
  // NOSCRIPT is expected once, before the script is loaded; and interactive transactions may conflict or deadlock.
  const isExpected = (line: string): boolean =>
    line.includes('NOSCRIPT') || /CONFLICT (something that|.* a deadlock)/.test(line);
  const errors = world.lines.filter((line) => /-> (failed|unknown)/.test(line) && !isExpected(line));
  assert.deepEqual(errors.slice(0, 5), []);
  assert.equal(world.marks.get('unknown') ?? 0, 0);
}
