/**
 * A fault is a spec with a name and an action. A strike is one occurrence of it, at a time given by the run's plan,
 * with a random stream of its own. So strikes can be removed from a plan without changing the others, as shrinking
 * requires.
 *
 * A fault without effect proves nothing: `did` is called only when there is evidence of an effect, and only such
 * strikes count.
 */
import type { SimMachine } from '../../doubles/sim-platform.ts';
import { SeededRandom } from '../../doubles/seeded-random.ts';
import type { PlannedStrike } from '../profile.ts';
import type { World } from '../world.ts';

export interface Fault<Name extends string = string> {
  readonly name: Name;
  /** The fault ends processes. */
  readonly endsProcesses?: true;
  /** The fault loses or damages data of a replica: one replica at a time, and only where others can restore it. */
  readonly damages?: true;
  readonly strike: (strike: Strike) => void;
}

export class Strike {
  readonly world: World;
  readonly random: SeededRandom;
  readonly #planned: PlannedStrike;
  readonly #isOver: () => boolean;
  readonly #whole: Strike | null;
  #hasDone = false;

  /** `isOver`: all faults have ended, and later parts of the strike must not happen. */
  constructor(world: World, planned: PlannedStrike, isOver: () => boolean, whole: Strike | null = null) {
    this.world = world;
    this.random = new SeededRandom(planned.seed);
    this.#planned = planned;
    this.#isOver = isOver;
    this.#whole = whole;
  }

  /** A part of the strike that is also counted by a name of its own. */
  part(name: string): Strike {
    const { atMs, fault } = this.#planned;
    return new Strike(this.world, { atMs, fault: `${fault}: ${name}`, seed: this.random.u32() }, this.#isOver, this);
  }

  /** Reports that the strike had an effect. */
  readonly did = (): void => {
    if (this.#hasDone) return;
    this.#hasDone = true;
    const { fault } = this.#planned;
    this.world.mark(`fault: ${fault}`);
    this.world.trace(`fault: ${fault} did something`);
    this.#whole?.did();
  };

  /** Does the work later, unless all faults have ended by then. */
  later(minMs: number, maxMs: number, work: () => void): void {
    this.world.scheduler.after(minMs + this.random.float() * (maxMs - minMs), () => {
      if (!this.#isOver()) work();
    });
  }

  any(): SimMachine {
    return this.random.pick(this.world.machines);
  }

  /** A node that leads a partition, or any node. */
  leader(): SimMachine {
    return this.world.leaderOf(this.group())?.machine ?? this.any();
  }

  /** Rarely the metadata group, because clients notice little of it. */
  group(): number {
    const { groups } = this.world;
    return this.random.chance(0.15) ? 0 : this.random.pick(groups.slice(1));
  }

  kill(machine: SimMachine): void {
    if (machine.boot === null) return;
    this.world.kill(machine);
    this.did();
    this.startLater(machine);
  }

  powerOff(machine: SimMachine): void {
    if (machine.boot === null) return;
    this.world.powerOff(machine);
    this.did();
    this.startLater(machine);
  }

  startLater(machine: SimMachine): void {
    const longMs = this.random.chance(0.3) ? 12_000 : 1_500;
    this.later(0, longMs, () => {
      if (machine.boot === null) this.world.start(machine);
    });
  }

  /** Blocks these directed paths for a while. Counts as an effect if a message was blocked. */
  cutFor(minMs: number, maxMs: number, paths: readonly Path[]): void {
    const { network } = this.world;
    const before = network.blockedCount;
    for (const [from, to] of paths) network.cut(from, to);
    this.later(minMs, maxMs, () => {
      if (network.blockedCount > before) this.did();
      for (const [from, to] of paths) network.heal(from, to);
    });
  }

  /** Both directions between each node of `side` and each other node. */
  around(side: readonly SimMachine[]): readonly Path[] {
    return between(
      side,
      this.world.machines.filter((other) => !side.includes(other)),
    );
  }
}

export type Path = readonly [from: string, to: string];

/** Both directions between each node of one list and each of the other. */
export function between(some: readonly SimMachine[], others: readonly SimMachine[]): readonly Path[] {
  return some.flatMap((a) =>
    others.flatMap((b): Path[] => [
      [a.name, b.name],
      [b.name, a.name],
    ]),
  );
}
