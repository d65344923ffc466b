/**
 * The ephemeral class may be lost only when no majority of its voters has kept its memory, or when those that have cannot
 * reach each other. An observer of all nodes knows which processes have had the memory of a generation.
 */
import type { EphemeralStatus } from '../../src/cluster/status.ts';
import type { SimMachine } from '../doubles/sim-platform.ts';

import type { World } from './world.ts';

export const LOST = 'the ephemeral keys and locks are lost: too many of their replicas have restarted or are away';

export class EphemeralLosses {
  readonly #world: World;
  /** By generation: the processes that have had its memory, and the number of its voters. */
  readonly #generations = new Map<number, { readonly keepers: Map<SimMachine, number>; voterCount: number }>();

  constructor(world: World) {
    this.#world = world;
  }

  look(machine: SimMachine, { generation, voters, isRestoring }: EphemeralStatus, node: number): void {
    if (!voters.includes(node) || isRestoring) return;
    const seen = this.#generations.get(generation) ?? { keepers: new Map<SimMachine, number>(), voterCount: 0 };
    this.#generations.set(generation, seen);
    seen.keepers.set(machine, machine.bootCount);
    seen.voterCount = voters.length;
  }

  lost(generation: number): void {
    const { profile, isGrowing } = this.#world;
    const seen = this.#generations.get(generation);
    const onlyCrashes = profile.faults.every((name) => /^(kill|powerOff|shutdown|crashLoop)/.test(name));
    if (seen === undefined || !onlyCrashes || isGrowing) return;
    const alive = [...seen.keepers].filter(
      ([machine, boot]) => machine.bootCount === boot && this.#world.isUp(machine),
    );
    if (alive.length * 2 > seen.voterCount)
      this.#world.violation(
        'ephemeral',
        `the ephemeral class is given up, although ${alive.length} voters have its memory`,
      );
  }
}
