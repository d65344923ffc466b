/**
 * Strikes according to a plan, which contains the fault, the time and a random seed of each strike. The plan is data,
 * derived from the seed before the run, so that a failing run can be repeated with parts of it.
 */
import { Strike } from './faults/fault.ts';
import { faultNamed } from './faults/index.ts';
import type { Plan } from './profile.ts';
import { hasSleepingPartition, STRUCK_ASLEEP } from './quiescence.ts';
import type { World } from './world.ts';

/** Schedules every strike of the plan that comes before the end of the faults. */
export function startNemesis(world: World, plan: Plan): void {
  for (const planned of plan) {
    const fault = faultNamed(planned.fault);
    world.scheduler.after(planned.atMs, () => {
      if (world.isHealed) return;
      world.trace(`strike: ${planned.fault}`);
      if (hasSleepingPartition(world)) world.mark(STRUCK_ASLEEP);
      fault.strike(new Strike(world, planned, () => world.isHealed));
    });
  }
}
