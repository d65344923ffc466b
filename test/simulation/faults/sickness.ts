/**
 * Nodes that are sick for long enough to notice it. In a run without other kinds of faults, each strike also checks
 * liveness: the other nodes must have taken over while the sickness lasts.
 */
import type { SimMachine } from '../../doubles/sim-platform.ts';
import type { World } from '../world.ts';
import type { Fault, Strike } from './fault.ts';

/** Makes a machine sick, and returns the cure. */
export type Sickness = (machine: SimMachine) => () => void;

const SLOW_SYNC_MS = 300;
/** A slow process alternates between these two times. They are too short for the default election timeout. */
const STOPPED_MS = 290;
const RUNNING_MS = 10;
/** Time from the first symptom until the other nodes lead, ms. */
const TAKEN_OVER_MS = 6_000;
export const TAKEN_OVER = 'sick nodes whose groups went on without them';

export const slowDisk: Sickness = (machine) => {
  machine.extraSyncMs = SLOW_SYNC_MS;
  return () => {
    machine.extraSyncMs = 0;
  };
};

export const stalledDisk: Sickness = ({ disk }) => disk.holdNext({ kind: 'writeAndSync' });

/** The process handles its events late, because it gets no CPU time. */
export const slowCpu: Sickness = (machine) => delayEvents(machine, 0);

/** The same delays, because the process has too much work. */
export const busyCpu: Sickness = (machine) => delayEvents(machine, STOPPED_MS / 4);

function delayEvents(machine: SimMachine, workMs: number): () => void {
  const { boot, options } = machine;
  const stop = (): void => {
    boot?.pause();
    timer = options.scheduler.after(STOPPED_MS, run);
  };
  const run = (): void => {
    machine.workMs += workMs;
    boot?.resume();
    timer = options.scheduler.after(RUNNING_MS, stop);
  };
  let timer = options.scheduler.after(0, stop);
  return () => {
    timer.cancel();
    boot?.resume();
  };
}

export function areAllHealthy(world: World): boolean {
  return world.machines.every((machine) => (world.running(machine)?.cluster.health.state ?? 'ok') === 'ok');
}

function sicken(strike: Strike, sickness: Sickness): void {
  const { world } = strike;
  const machine = strike.random.chance(0.7) ? strike.leader() : strike.any();
  const node = world.running(machine);
  if (node === undefined || world.cure !== null || world.isInTrouble(machine)) return;
  const isChecked = hasOnlySickness(world) && areAllHealthy(world);
  const cure = sickness(machine);
  world.cure = cure;
  // The clients may write nothing to this node.
  if (isChecked) machine.boot?.enter(() => node.cluster.engine.probeDisk());
  strike.later(isChecked ? TAKEN_OVER_MS : TAKEN_OVER_MS / 3, TAKEN_OVER_MS, () => {
    if (node.cluster.health.state !== 'ok') strike.did();
    if (isChecked) checkTakenOver(world, machine);
    world.cure = null;
    cure();
  });
}

function hasOnlySickness({ profile, isGrowing, fewestReplicas }: World): boolean {
  const isSteady = !isGrowing && fewestReplicas >= 3 && profile.electionTimeoutMs > 2 * STOPPED_MS;
  return isSteady && profile.faults.every((fault) => SICKNESS_NAMES.includes(fault));
}

function checkTakenOver(world: World, sick: SimMachine): void {
  const others = world.machines.filter((machine) => machine !== sick);
  for (const group of world.groups) {
    // The others may be handing the group to its preferred leader.
    if (!others.some((machine) => ['leader', 'candidate'].includes(world.replicaOn(machine, group)?.role ?? '')))
      world.violation('progress', `no progress: no healthy node has taken group ${group} over from ${sick.name}`);
  }
  world.mark(TAKEN_OVER);
}

export const SICKNESS_FAULTS = [
  { name: 'slowDisk', strike: (strike) => sicken(strike, slowDisk) },
  { name: 'stallDiskLong', strike: (strike) => sicken(strike, stalledDisk) },
  { name: 'slowCpu', strike: (strike) => sicken(strike, slowCpu) },
] as const satisfies readonly Fault[];

export const SICKNESS_NAMES: readonly string[] = SICKNESS_FAULTS.map(({ name }) => name);
