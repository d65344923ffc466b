/** Nodes that are restarted with the next build or the previous one, and die while the version of the cluster rises. */
import type { Fault, Strike } from './fault.ts';

const BACK_CHANCE = 0.25;
/** A node stores a new version within this number of operations of its disks. */
const OPERATIONS_MAX = 8;

/** The next node that learns of a new list of members dies while it stores the version in it. */
function breakRise(strike: Strike): void {
  const { world, random } = strike;
  const [operations, isPower] = [random.below(OPERATIONS_MAX), random.chance(0.5)];
  world.onceLogged('the members of the cluster', (machine) => {
    if (world.isHealed) return;
    machine.atOperation(operations, () => {
      const part = strike.part('a crash during the rise');
      if (isPower) part.powerOff(machine);
      else part.kill(machine);
    });
  });
}

export const UPGRADE_FAULTS = [
  {
    name: 'upgrade',
    endsProcesses: true,
    strike: (strike) => {
      const { world, random } = strike;
      const { upgrades } = world;
      if (upgrades.awaitsFinalize && !random.chance(BACK_CHANCE))
        return upgrades.finalizeAt(strike.any(), strike.part('finalize').did);
      const isBack = random.chance(BACK_CHANCE) || upgrades.oldest.length === 0;
      const machine = isBack ? strike.any() : random.pick(upgrades.oldest);
      if (isBack && !upgrades.mayGoBack(machine)) return;
      upgrades.install(machine, isBack ? -1 : 1);
      strike.part(isBack ? 'back' : 'forth').did();
      if (random.chance(0.5)) breakRise(strike);
      if (machine.boot !== null) world.kill(machine);
      strike.later(0, 300, () => {
        if (machine.boot === null) world.start(machine);
      });
    },
  },
] as const satisfies readonly Fault[];
