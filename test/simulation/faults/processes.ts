/** Processes that are killed, paused or shut down, or transfer leadership; machines that lose power; clocks. */
import type { SimMachine } from '../../doubles/sim-platform.ts';
import type { Fault, Strike } from './fault.ts';

const HOUR_MS = 3_600_000;
const OPERATIONS_MAX = 40;

/** SIGSTOP, and later SIGCONT. */
export function pause(strike: Strike, machine: SimMachine): void {
  const { boot } = machine;
  if (boot === null || boot.isPaused) return;
  boot.pause();
  strike.later(50, strike.random.pick([500, 8_000]), () => {
    if (boot.waitingCount > 0) strike.did();
    boot.resume();
  });
}

export const PROCESS_FAULTS = [
  { name: 'kill', endsProcesses: true, strike: (strike) => strike.kill(strike.any()) },
  { name: 'killLeader', endsProcesses: true, strike: (strike) => strike.kill(strike.leader()) },
  {
    name: 'killAll',
    endsProcesses: true,
    strike: (strike) => {
      for (const machine of strike.world.machines) strike.kill(machine);
    },
  },
  {
    // Kills the process instead of completing one of its disk or store operations, so at any `await`.
    name: 'killAtOperation',
    endsProcesses: true,
    strike: (strike) => {
      const machine = strike.random.chance(0.5) ? strike.leader() : strike.any();
      const isPower = strike.random.chance(0.5);
      machine.atOperation(strike.random.below(OPERATIONS_MAX), () => {
        if (strike.world.isHealed) return;
        if (isPower) strike.powerOff(machine);
        else strike.kill(machine);
      });
    },
  },
  {
    // The process is killed repeatedly while it starts.
    name: 'crashLoop',
    endsProcesses: true,
    strike: (strike) => {
      const machine = strike.any();
      if (machine.boot === null) return;
      strike.world.kill(machine);
      const again = (left: number): void => {
        strike.later(10, 300, () => {
          if (machine.boot !== null) return;
          strike.world.start(machine);
          if (left === 0) return;
          machine.atOperation(strike.random.below(OPERATIONS_MAX), () => {
            if (strike.world.isHealed) return;
            strike.did();
            if (strike.random.chance(0.5)) strike.world.kill(machine);
            else strike.world.powerOff(machine);
            again(left - 1);
          });
        });
      };
      again(3);
    },
  },
  { name: 'powerOff', endsProcesses: true, strike: (strike) => strike.powerOff(strike.any()) },
  {
    name: 'powerOffAll',
    endsProcesses: true,
    strike: (strike) => {
      for (const machine of strike.world.machines) strike.powerOff(machine);
    },
  },
  { name: 'pause', strike: (strike) => pause(strike, strike.any()) },
  { name: 'pauseLeader', strike: (strike) => pause(strike, strike.leader()) },
  {
    // A closed laptop, or a machine stopped by its host: its monotonic clock stands still meanwhile.
    name: 'suspend',
    strike: (strike) => {
      const machine = strike.random.chance(0.6) ? strike.leader() : strike.any();
      if (machine.boot === null || machine.boot.isPaused) return;
      machine.suspend();
      strike.did();
      strike.later(50, strike.random.pick([500, 3_000, 20_000]), () => {
        machine.wakeUp();
      });
    },
  },
  {
    name: 'transfer',
    strike: (strike) => {
      const found = strike.world.leaderOf(strike.group());
      if (found === undefined) return;
      const { machine, replica } = found;
      const to = strike.random.pick(replica.core.confState.voters);
      machine.boot?.enter(() => {
        if (to !== replica.node && replica.isServing && replica.leadership.transfer(to)) strike.did();
      });
    },
  },
  {
    // KAHUNA.CLUSTER TRANSFER, at any node.
    name: 'chooseLeader',
    strike: (strike) => {
      const { world, random } = strike;
      const machine = strike.any();
      const running = world.running(machine);
      const { name } = strike.any();
      const group = random.pick(world.groups.slice(1));
      machine.boot?.enter(() => {
        running?.cluster.rebalancing.transfer(group, name, 2_000).then(strike.did, () => undefined);
      });
    },
  },
  {
    // A node leaves the cluster. Its machine joins again with empty disks, as a new node.
    name: 'leave',
    endsProcesses: true,
    strike: (strike) => {
      const { world } = strike;
      const machine = strike.any();
      const asked = world.running(strike.any());
      const boot = world.machines.find((other) => world.running(other) === asked)?.boot;
      if (asked === undefined || world.isRebuilding || world.isInTrouble(machine) || !world.isGrown) return;
      // Damage that is found later would hit a group with too few voters to repair it.
      if (world.suspects.length > 0) return;
      world.removed.add(machine);
      boot?.enter(() => {
        asked.cluster.rebalancing.remove(machine.name).then(strike.did, () => undefined);
      });
    },
  },
  {
    // Any partition becomes two, at any slot.
    name: 'split',
    strike: (strike) => {
      const { world } = strike;
      const machine = strike.any();
      const running = world.running(machine);
      if (running === undefined) return;
      const { id, firstSlot, lastSlot } = strike.random.pick(running.cluster.partitions());
      const at = firstSlot + 1 + strike.random.below(Math.max(1, lastSlot - firstSlot));
      const { length: before } = world.groups;
      const look = (): void => {
        if (world.groups.length > before) strike.did();
        else strike.later(20, 100, look);
      };
      machine.boot?.enter(() => {
        running.cluster.rebalancing.split(id, at).then(look, () => undefined);
      });
    },
  },
  {
    name: 'shutdown',
    endsProcesses: true,
    strike: (strike) => {
      const machine = strike.any();
      if (!strike.world.shutDown(machine, strike.random.pick([0, 300, 2_000]))) return;
      strike.did();
      strike.later(2_500, 5_000, () => {
        if (machine.boot === null) strike.world.start(machine);
      });
    },
  },
  {
    // The node is away until the others have dropped the entries that it needs, so it needs a snapshot.
    name: 'absent',
    endsProcesses: true,
    strike: (strike) => {
      const machine = strike.any();
      if (machine.boot === null) return;
      strike.world.kill(machine);
      strike.did();
      strike.later(6_500, 10_000, () => {
        if (machine.boot === null) strike.world.start(machine);
      });
    },
  },
  {
    // While a snapshot is being sent or installed.
    name: 'killInstalling',
    endsProcesses: true,
    strike: (strike) => {
      const { world } = strike;
      world.onceSnapshotSent((from, to) => {
        const victim = strike.random.chance(0.8) ? to : from;
        strike.later(0, strike.random.pick([20, 200]), () => {
          if (strike.random.chance(0.5)) strike.kill(victim);
          else strike.powerOff(victim);
        });
      });
    },
  },
  {
    name: 'checkpoint',
    strike: (strike) => {
      const machine = strike.any();
      const running = strike.world.running(machine);
      machine.boot?.enter(() => {
        running?.cluster.engine.durable.checkpoint().then(strike.did, () => undefined);
      });
    },
  },
  {
    name: 'stepClock',
    strike: (strike) => {
      strike.any().wallOffsetMs += strike.random.pick([-HOUR_MS, -700, 700, HOUR_MS]);
      strike.world.clockSetMs = strike.world.scheduler.nowMs;
      strike.did();
    },
  },
  {
    // The monotonic clock runs at another speed, within the promised limits.
    name: 'driftClock',
    strike: (strike) => {
      const { drift } = strike.world.profile;
      if (drift === 0) return;
      strike.any().setClockRate(1 + strike.random.pick([-drift, 0, drift]));
      strike.did();
    },
  },
] as const satisfies readonly Fault[];
