/**
 * The procedure of docs/operations/troubleshooting.md for a damaged or lost replica: the node starts with an empty
 * directory, and nothing else is done. Leaders restore it, even if other faults strike meanwhile, as long as no other
 * node loses its disk before this one votes again.
 */
import type { SimMachine } from '../doubles/sim-platform.ts';
import type { World } from './world.ts';

const POLL_MS = 20;

export async function rebuild(world: World, machine: SimMachine, afterMs: number): Promise<void> {
  if (machine.boot !== null) world.kill(machine);
  machine.wipe();
  world.ghost.forget(machine.name);
  world.trace(`${machine.name} gets empty disks`);
  if (afterMs > 0) await world.scheduler.sleep(afterMs);
  if (machine.boot === null) world.start(machine);
  while (!votesAgain(world, machine)) await world.scheduler.sleep(POLL_MS);
  world.trace(`${machine.name} votes again`);
  world.mark('rebuilt');
}

function votesAgain(world: World, machine: SimMachine): boolean {
  const running = world.running(machine);
  if (running === undefined) return false;
  const { cluster } = running;
  const open = cluster.engine.durable.replicas;
  // While an outdated replica is being removed, those of its slots are not open.
  const isMissing = cluster
    .partitions()
    .some(({ id, replicas }) => replicas.includes(cluster.self.id) && !open.has(id));
  return !isMissing && [...open.values()].every(({ role }) => role !== 'learner');
}
