/**
 * Clients that pipeline far more than a node admits at once, beside the workloads. In a run without other kinds of
 * faults, each strike also checks liveness: every request must succeed, in order.
 */
import { SimClient } from '../client.ts';
import { type Outcome, plain } from '../workloads/stage.ts';
import type { Fault, Strike } from './fault.ts';

const CONNECTIONS = 4;
const DEPTH = 250;
/** The counters of a flood stay behind if another fault interrupts it. */
export const FLOOD_PREFIX = 'flood';
export const FLOOD_SERVED = 'floods that were served without an error';

async function flood(strike: Strike): Promise<void> {
  const { world } = strike;
  const machine = strike.any();
  const admission = world.running(machine)?.server.context.admission;
  if (admission === undefined) return;
  const { delayedCount } = admission;
  const send = async (): Promise<readonly Outcome[]> => {
    const key = `${FLOOD_PREFIX}${strike.random.u32()}`;
    const client = new SimClient(world, key, machine.name);
    const outcomes = await client.pipeline([...Array.from({ length: DEPTH }, () => ['INCR', key]), ['DEL', key]]);
    client.disconnect();
    return outcomes.slice(0, DEPTH);
  };
  const pipelines = await Promise.all(Array.from({ length: CONNECTIONS }, send));
  if (admission.delayedCount > delayedCount) strike.did();
  if (world.isGrowing || world.profile.faults.some((fault) => fault !== 'flood')) return;
  for (const outcomes of pipelines) {
    const wrong = outcomes.find((outcome, i) => outcome.kind !== 'ok' || plain(outcome.reply) !== i + 1);
    if (wrong !== undefined) world.violation('progress', `no progress: a flood got ${JSON.stringify(wrong)}`);
  }
  world.mark(FLOOD_SERVED);
}

export const FLOOD_FAULTS = [
  { name: 'flood', strike: (strike) => void flood(strike) },
] as const satisfies readonly Fault[];
