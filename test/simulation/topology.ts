/** The settings of a cluster that changes its topology, and how it must be when it has come to rest. */
import type { SettingValues } from '../../src/config/settings.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import type { SimMachine } from '../doubles/sim-platform.ts';
import type { Profile } from './profile.ts';
import type { World } from './world.ts';

const MOVING = ['leave', 'move', 'drain', 'replicate', 'replace', 'balance', 'merge'];
/** Share of the seeds whose clusters merge partitions. */
const MERGING_SHARE = 0.1;
const DAY_MS = 86_400_000;

/** The run of a seed, with merges for some seeds. */
export function withSomeMerges(profile: Profile): Profile {
  const isDrawn = new SeededRandom(profile.seed).fork('has merges').chance(MERGING_SHARE);
  return isDrawn ? withMerges(profile) : profile;
}

/** More than half of all strikes merge or split partitions, or hit a merge. */
export function withMerges(profile: Profile): Profile {
  const random = new SeededRandom(profile.seed).fork('merges');
  // Clock steps and restarts cannot be combined (draw-profile.ts).
  const breaking = profile.faults.includes('stepClock') ? [] : ['breakMerge'];
  const own = ['merge', 'merge', 'merge', 'split', ...breaking];
  // Merges wait while a node is away, so few other faults stay. A stray record that all replicas have got would hold up
  // a split for good.
  const others = profile.faults.filter((name) => random.chance(4 / profile.faults.length) && name !== 'strayRecord');
  return {
    ...profile,
    partitions: profile.partitions === 1 ? 2 : profile.partitions,
    faults: [...others, ...own],
    faultGapMs: 500,
  };
}

/** The run of a seed that aims at snapshots, with slow ones for half of the seeds. */
export function withSomeSlowSnapshots(profile: Profile): Profile {
  const isDrawn = new SeededRandom(profile.seed).fork('has slow snapshots').chance(0.5);
  const isAimed = profile.faults.includes('absent') && profile.faults.includes('killInstalling');
  return isDrawn && isAimed ? withSlowSnapshots(profile) : profile;
}

/** Nodes need snapshots, and clients write more than the log keeps while those are installed. */
export function withSlowSnapshots(profile: Profile): Profile {
  const random = new SeededRandom(profile.seed).fork('slow snapshots');
  const others = profile.faults.filter((name) => random.chance(3 / profile.faults.length) && name !== 'stepClock');
  return {
    ...profile,
    nodeCount: Math.max(3, profile.nodeCount),
    commandTimeoutMs: 500,
    logMemoryBytes: 8_000,
    checkpointIntervalMs: 200,
    faultTimeMs: 30_000,
    faultGapMs: 4_000,
    faults: [...others, 'absent', 'slowInstall', 'slowInstall'],
  };
}

export function movesReplicas({ faults }: Profile): boolean {
  return faults.some((name) => MOVING.includes(name));
}

/** The run of a seed, in which leaders follow coordinators for half of the seeds. */
export function withSomeColocation(profile: Profile): Profile {
  const isDrawn = new SeededRandom(profile.seed).fork('colocates leaders').chance(0.5);
  return isDrawn ? { ...profile, colocatesLeaders: true } : profile;
}

export function balancerSettings({ profile, isHealed }: World, machine: SimMachine): Partial<SettingValues> {
  const colocates = profile.colocatesLeaders === true && !isHealed;
  const colocation = { 'colocate-load': colocates ? 1 : 0 };
  // Colocation needs a balancer that is enabled, even if none of its rounds is ever due.
  if (!profile.faults.includes('balance')) return { ...colocation, 'balance-interval': colocates ? DAY_MS : 0 };
  const random = new SeededRandom(profile.seed).fork('balancer');
  return {
    ...colocation,
    'balance-interval': isHealed ? 0 : 500,
    'repair-after': random.pick([1_000, 4_000]),
    'split-size': random.pick([0, 0, 4_000]),
    'split-load': random.pick([0, 20]),
    'merge-size': profile.faults.includes('merge') ? 100_000 : 0,
    'leader-zones': random.pick(['', 'east', 'north,west']),
    zone: random.fork(machine.name).pick(['', 'east', 'west', 'north']),
  };
}

/** Each machine is a member, and each group has all its voters, and no replica anywhere else. */
export function isAtRest(world: World): boolean {
  const cluster = world.running(world.leaderOf(0)?.machine)?.cluster;
  const nodes = cluster?.nodes() ?? [];
  if (cluster === undefined || nodes.length !== world.machines.length) return false;
  if (nodes.some(({ state }) => state === 'leaving')) return false;
  const isOn = (group: number, wanted: readonly number[]): boolean => {
    const conf = world.leaderOf(group)?.replica.core.confState;
    if (conf?.voters.length !== wanted.length || conf.votersOutgoing.length > 0) return false;
    const others = nodes.filter(({ id }) => !wanted.includes(id)).map(({ id }) => world.machineOf(id));
    return wanted.every((id) => conf.voters.includes(id)) && others.every((one) => !world.replicaOn(one, group));
  };
  const { length: activeCount } = nodes.filter(({ state }) => state === 'active');
  const areSteady = cluster.partitions().every(({ id, replicas }) => {
    const { state, factor } = cluster.rebalancing.placementOf(id);
    const areEnough = replicas.length >= Math.min(factor, activeCount) && replicas.length <= factor;
    return state === 'steady' && areEnough && isOn(id, replicas);
  });
  const hasMergedOne = (machine: SimMachine): boolean =>
    [...(world.running(machine)?.cluster.engine.durable.replicas.keys() ?? [])].some(
      (id) => !world.groups.includes(id),
    );
  return (
    areSteady &&
    !(world.profile.faults.includes('merge') && world.machines.some(hasMergedOne)) &&
    isOn(
      0,
      nodes.map(({ id }) => id),
    )
  );
}
