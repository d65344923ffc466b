/**
 * The work of a cluster without requests, counted in events of the simulation: timers, ticks, network chunks, and
 * operations of disk and store.
 */
import { strict as assert } from 'node:assert';
import { ScriptedCluster } from './scripted-cluster.ts';

/** Leaderships move to the preferred nodes, and the groups quiesce. */
const SETTLING_MS = 15_000;
const SECONDS = 20;
/** A node that wakes up every five milliseconds is polling. */
const POLLING_RATE = 200;

/** Events a second, for each node. */
async function idleRate(partitions: number): Promise<number> {
  const cluster = await ScriptedCluster.start({ partitions });
  const { scheduler, machines } = cluster.world;
  await cluster.pass(SETTLING_MS);
  const before = scheduler.count;
  await cluster.pass(SECONDS * 1_000);
  return (scheduler.count - before) / SECONDS / machines.length;
}

describe('an idle cluster', () => {
  it('does not poll, and does hardly more work with more partitions', async () => {
    const [one, twenty] = [await idleRate(1), await idleRate(20)];
    assert.ok(one < POLLING_RATE, `${one} events a second`);
    assert.ok(twenty < one * 1.25, `${twenty} events a second with 20 partitions, and ${one} with one`);
  });
});
