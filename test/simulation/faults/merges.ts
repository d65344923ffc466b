/** Partitions are merged, and nodes fail between the steps. Only runs of `withMerges` (topology.ts) have these faults. */
import type { ClusterNode } from '../../../src/cluster/node/cluster-node.ts';
import type { SimMachine } from '../../doubles/sim-platform.ts';
import { stallDisk, stallStore } from './disks.ts';
import type { Fault, Strike } from './fault.ts';
import { pause } from './processes.ts';
import { command, countsAfter } from './topology.ts';

export const MERGED = 'merged two partitions';
/** What nodes log when they have frozen the partitions, decided, and replaced their replicas. */
const STEPS = [
  'freezes two partitions to merge them',
  'freezes two partitions to merge them',
  MERGED,
  'merged two replicas',
];

const DEEDS: readonly ((strike: Strike, machine: SimMachine) => void)[] = [
  (strike, machine) => strike.kill(machine),
  (strike, machine) => strike.powerOff(machine),
  (strike) => {
    for (const machine of strike.world.machines) strike.powerOff(machine);
  },
  (strike, machine) => strike.cutFor(50, 3_000, strike.around([machine])),
  pause,
  stallDisk,
  stallStore,
];

export const MERGE_FAULTS = [
  {
    // Any two neighbours become one, on the nodes of either.
    name: 'merge',
    strike: (strike) => {
      const { random } = strike;
      const merge = async (cluster: ClusterNode): Promise<void> => {
        const groups = cluster.partitions().map(({ id }) => id);
        const at = random.below(Math.max(1, groups.length - 1));
        const [left = 0, right = 0] = groups.slice(at);
        await (random.chance(0.5) ? cluster.rebalancing.merge(left, right) : cluster.rebalancing.merge(right, left));
      };
      command(strike, merge, countsAfter(strike, `log: ${MERGED}`));
    },
  },
  {
    name: 'breakMerge',
    endsProcesses: true,
    strike: (strike) => {
      const { world, random } = strike;
      const { diskMs, storeMs, latencyMs } = world.profile;
      const stepMs = diskMs.max + storeMs.max + latencyMs.max;
      world.onceLogged(random.pick(STEPS), (logger) => {
        strike.later(0, random.pick([0, 1, 3, 6]) * stepMs, () => {
          const machine = random.chance(0.5) ? logger : strike.any();
          if (machine.boot !== null && !machine.boot.isPaused) random.pick(DEEDS)(strike, machine);
        });
      });
    },
  },
] as const satisfies readonly Fault[];
