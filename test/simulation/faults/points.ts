/**
 * Strikes at named points of the code (points.ts): the node that reaches a point is killed, is paused, loses its
 * leaderships or links, or has to wait for its disk; or that happens to another node. So windows that last only
 * microseconds, which random strikes rarely hit, are hit often.
 */
import type { SimMachine } from '../../doubles/sim-platform.ts';
import type { PointName } from '../points.ts';
import { stallDisk, stallStore } from './disks.ts';
import type { Fault, Strike } from './fault.ts';
import { pause } from './processes.ts';

/** Number of passes before the strike: some points are passed all the time, others once in a run. */
const SKIPPED = [0, 0, 1, 3, 10, 30];
const CUT_MIN_MS = 50;
const CUT_MAX_MS = 3_000;

type Deed = (strike: Strike, machine: SimMachine) => void;

/**
 * Transfers the node's leaderships. The process cannot be called while it is at the point, so this happens as soon as
 * it has continued.
 */
function loseOffice(strike: Strike, machine: SimMachine): void {
  strike.later(0, 0, () => {
    machine.boot?.enter(() => {
      for (const replica of strike.world.running(machine)?.cluster.engine.durable.replicas.values() ?? []) {
        const { voters } = replica.core.confState;
        // A node that has just joined does not know the members yet.
        if (voters.length === 0) continue;
        const to = strike.random.pick(voters);
        if (to !== replica.node && replica.isServing && replica.leadership.transfer(to)) strike.did();
      }
    });
  });
}

/**
 * Usually a point that this run has passed: half of the points belong to workloads and faults that the run does not
 * include.
 */
function drawPoint({ world, random }: Strike): PointName {
  const { points } = world.profile;
  const passed = points.filter((point) => world.points.passes.has(point));
  return random.pick(passed.length > 0 && random.chance(0.8) ? passed : points);
}

/** By the names that the run's report uses. */
const DEEDS: Readonly<Record<string, Deed>> = {
  kill: (strike, machine) => strike.kill(machine),
  'power off': (strike, machine) => strike.powerOff(machine),
  pause: (strike, machine) => pause(strike, machine),
  isolate: (strike, machine) => strike.cutFor(CUT_MIN_MS, CUT_MAX_MS, strike.around([machine])),
  'lose office': loseOffice,
  'stall disk': (strike, machine) => stallDisk(strike, machine),
  'stall store': (strike, machine) => stallStore(strike, machine),
};
const DEED_NAMES = Object.keys(DEEDS);

export const POINT_FAULTS = [
  {
    name: 'atPoint',
    endsProcesses: true,
    strike: (strike) => {
      const { world, random } = strike;
      const point = drawPoint(strike);
      const name = random.pick(DEED_NAMES);
      // At the point itself, or while its consequences are under way.
      const delayMs = random.pick([0, 0, 0, 0.2, 2]);
      const hitsAnother = random.chance(0.25);
      world.points.once(point, random.pick(SKIPPED), (passer) => {
        const machine = hitsAnother ? random.pick(world.machines) : passer;
        const deed = (): void => {
          if (machine.boot === null || machine.boot.isPaused) return;
          world.trace(`${name} ${machine.name}, as ${passer.name} was where ${point}`);
          world.mark(`at a point: ${name}`);
          DEEDS[name]?.(strike.part(point), machine);
        };
        if (delayMs === 0) deed();
        else strike.later(delayMs, delayMs, deed);
      });
    },
  },
] as const satisfies readonly Fault[];
