/** Compares the memory accounting of all nodes with a recount, at intervals and at the end of a run. */
import { miscounts } from '../partition/recount.ts';
import type { World } from './world.ts';

const INTERVAL_MS = 500;

export class Recounts {
  readonly #world: World;
  #dueMs = 0;

  constructor(world: World) {
    this.#world = world;
  }

  /** It uses no timer, because an event more would change the run of every seed. */
  afterStep(): void {
    if (this.#world.scheduler.nowMs >= this.#dueMs) this.checkAll();
  }

  checkAll(): void {
    const world = this.#world;
    this.#dueMs = world.scheduler.nowMs + INTERVAL_MS;
    for (const machine of world.machines) {
      const budget = world.running(machine)?.cluster.budget;
      if (budget === undefined) continue;
      for (const text of miscounts(budget)) world.violation('memory', `${machine.name}: memory is miscounted: ${text}`);
    }
  }
}
