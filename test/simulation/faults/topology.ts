/** Operators and the balancer change the topology of the cluster. Commands go to any node, and many are refused. */
import type { ClusterNode } from '../../../src/cluster/node/cluster-node.ts';
import { ReplyError } from '../../../src/resp/reply.ts';
import { DISK_FAULTS } from './disks.ts';
import type { Fault, Strike } from './fault.ts';

const REMOVED = 'log: removed a replica that has moved away';
const CHANGED = 'log: changes the members of a group';

/** Gives a command at any node, and calls `then` if it was accepted. */
export function command(strike: Strike, give: (cluster: ClusterNode) => Promise<void>, then: () => void): void {
  const machine = strike.any();
  const running = strike.world.running(machine);
  if (running === undefined) return;
  machine.boot?.enter(() => {
    give(running.cluster).then(then, (error: unknown) => {
      if (!(error instanceof ReplyError)) throw error;
    });
  });
}

/** The strike counts once this event has happened again. */
export function countsAfter(strike: Strike, mark: string): () => void {
  const before = strike.world.marks.get(mark);
  const look = (): void => {
    if (strike.world.marks.get(mark) === before) strike.later(20, 100, look);
    else strike.did();
  };
  return look;
}

export const SHAPE_FAULTS = [
  {
    // A replica moves, and often comes back before it has arrived, or while it is being deleted.
    name: 'move',
    strike: (strike) => {
      const { random } = strike;
      const move = async (cluster: ClusterNode): Promise<void> => {
        const { id, replicas } = random.pick(cluster.partitions());
        const free = cluster.nodes().filter((node) => !replicas.includes(node.id));
        if (free.length === 0) return;
        const from = random.pick(cluster.nodes().filter((node) => replicas.includes(node.id))).name;
        const to = random.pick(free).name;
        if (random.chance(0.4)) {
          strike.later(0, random.pick([300, 3_000]), () => {
            command(
              strike,
              ({ rebalancing }) => rebalancing.move(id, { from: to, to: from }),
              countsAfter(strike, REMOVED),
            );
          });
        }
        await cluster.rebalancing.move(id, { from, to });
      };
      command(strike, move, countsAfter(strike, REMOVED));
    },
  },
  {
    name: 'drain',
    strike: (strike) => {
      const { name } = strike.any();
      command(strike, ({ rebalancing }) => rebalancing.drain(name), countsAfter(strike, REMOVED));
      strike.later(100, 6_000, () => {
        command(
          strike,
          ({ rebalancing }) => rebalancing.activate(name),
          () => undefined,
        );
      });
    },
  },
  {
    name: 'replicate',
    strike: (strike) => {
      const { world, random } = strike;
      // Fewer than three replicas cannot restore a lost one.
      const losesData = [...DISK_FAULTS, { name: 'replace' }].some(({ name }) => world.profile.faults.includes(name));
      const factor = random.pick(losesData ? [3, 4, 5] : [1, 1, 2, 3, 5]);
      const partition = random.chance(0.3) ? null : strike.group();
      world.fewestReplicas = Math.min(world.fewestReplicas, factor);
      command(strike, ({ rebalancing }) => rebalancing.replicate(factor, partition), countsAfter(strike, CHANGED));
    },
  },
  {
    // A machine dies for good. If the command is refused, the new machine comes as one that has lost its disks.
    name: 'replace',
    endsProcesses: true,
    damages: true,
    strike: (strike) => {
      const { world } = strike;
      const machine = strike.any();
      if (!world.mayBeDamaged(machine)) return;
      world.replace(machine, 1_500);
      strike.later(100, 1_000, () => {
        command(strike, ({ rebalancing }) => rebalancing.replace(machine.name), strike.did);
      });
    },
  },
  {
    // With this fault the balancer is on, and runs at short intervals (topology.ts).
    name: 'balance',
    strike: (strike) => {
      command(strike, ({ rebalancing }) => rebalancing.unpin(), countsAfter(strike, 'log: the balancer takes a step'));
    },
  },
] as const satisfies readonly Fault[];
