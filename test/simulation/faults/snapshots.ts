/** Slow snapshots, and copies for data that is damaged around a split. Only runs that aim at them have these faults. */
import type { Replica } from '../../../src/partition/replica/replica.ts';
import type { SimMachine } from '../../doubles/sim-platform.ts';
import type { PointName } from '../points.ts';
import type { Fault, Strike } from './fault.ts';
import { countsAfter } from './topology.ts';

export const BACKLOG_SENT = 'log: sends the entries that follow a snapshot';

const STEPS_OF_REBUILD: readonly PointName[] = [
  'a replica goes into quarantine',
  'records of a snapshot go to the store',
  'a snapshot has been installed',
  'a replica gets a copy',
  'a quarantine ends',
];

/** The replica finds damage, and its node often fails during the rebuild. */
function findDamage(strike: Strike, machine: SimMachine, replica: Replica | undefined): void {
  const { world, random } = strike;
  if (replica === undefined || !world.mayBeDamaged(machine)) return;
  if (random.chance(0.6)) {
    world.points.once(random.pick(STEPS_OF_REBUILD), 0, (passer) => {
      strike.later(0, random.pick([0, 5, 50]), () => {
        if (random.chance(0.7)) strike.powerOff(passer);
        else strike.kill(passer);
      });
    });
  }
  machine.boot?.enter(() => replica.replacement.quarantine('the simulator says so'));
  strike.did();
}

export const SNAPSHOT_FAULTS = [
  {
    // The store of the receiver stalls for longer than the log keeps entries by their age.
    name: 'slowInstall',
    strike: (strike) => {
      const { world, random } = strike;
      world.onceSnapshotSent((_from, to) => {
        if (world.isHealed) return;
        world.scheduler.after(6_000 + random.below(2_000), to.device.stall());
        countsAfter(strike, BACKLOG_SENT)();
      });
    },
  },
  {
    // One of the two partitions turns out damaged while a node applies their split, or soon after.
    name: 'damageSplit',
    endsProcesses: true,
    damages: true,
    strike: (strike) => {
      const { world, random } = strike;
      const machine = strike.any();
      const splitOff = world.running(machine)?.components.replicas.splitOff;
      if (splitOff === undefined) return;
      const { begin } = splitOff;
      splitOff.begin = (replica, entry) => {
        splitOff.begin = begin;
        const group = random.chance(0.7) ? replica.group : entry.split.group;
        strike.later(0, random.pick([0, 5, 50, 500]), () => {
          if (machine.boot?.isPaused === false) findDamage(strike, machine, world.replicaOn(machine, group));
        });
        return begin.call(splitOff, replica, entry);
      };
    },
  },
] as const satisfies readonly Fault[];
