/**
 * The work of a cluster without requests, counted in events of the simulation: timers, ticks, network chunks, and
 * operations of disk and store.
 */
import { strict as assert } from 'node:assert';
import { runSeed } from './run.ts';
import { SIZES } from './sizes.ts';

const NODES = 3;
const SECONDS = 60;
/** Timers per second and node: a tick of Raft, and the checks of links, clients and cluster maintenance. */
const OWN_TIMERS = 10 + 2 + 1 + 2;
/** Coalesced heartbeats per second, whatever the number of groups. Each takes a network chunk and a tick. */
const PULSES = (10 / 3) * NODES * (NODES - 1);
const EVENTS_PER_PULSE = 2;
/** Events at the start and the end, and rare ones. */
const OTHERS = 2_500;

async function idleEvents(partitions: number): Promise<number> {
  const report = await runSeed(1, {
    adjust: (profile) => ({ ...profile, ...SIZES['quiet'], partitions, workloads: [], faultTimeMs: SECONDS * 1_000 }),
  });
  assert.deepEqual(report.violations, []);
  return report.events;
}

describe('an idle cluster', () => {
  it('does little work, and hardly more with more partitions', async () => {
    for (const partitions of [1, 20]) {
      const bound = SECONDS * (NODES * OWN_TIMERS + PULSES * EVENTS_PER_PULSE) + OTHERS;
      const events = await idleEvents(partitions);
      assert.ok(events < bound, `${events} events with ${partitions} partitions, ${bound} have a reason`);
    }
  });
});
