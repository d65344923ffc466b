/**
 * A scenario leads a simulated cluster into a dangerous situation, step by step. The real code must get through it. With
 * each planted bug that it names, the same steps must break a rule, which proves that they still reach the situation.
 */
import { strict as assert } from 'node:assert';
import { mustExist } from '../../../src/base/assert.ts';
import type { PlantedBug } from '../planted/bug.ts';
import { plantedBugs } from '../planted-bugs.ts';
import type { Profile } from '../profile.ts';
import { ScriptedCluster } from '../scripted-cluster.ts';

/** A bug that only a scenario can reveal needs no profile and no checker. */
export type ScenarioBug = Pick<PlantedBug, 'name'> & Partial<PlantedBug>;

export interface Scenario {
  readonly rule: string;
  /** Planted bugs. Those that `npm run hunt` knows are given by name. */
  readonly reveals: readonly (string | ScenarioBug)[];
  readonly profile?: Partial<Profile>;
  play(cluster: ScriptedCluster): Promise<void>;
}

/** Differs from a failed assertion, which may only mean that a step has not worked. */
class BrokenRule extends Error {}

export function mustHold(isTrue: boolean, observed: string): void {
  if (!isTrue) throw new BrokenRule(observed);
}

export function testScenario({ rule, reveals, profile, play }: Scenario): void {
  const changes = { partitions: 1, ...profile };
  it(rule, async () => play(await ScriptedCluster.start(changes)));

  for (const revealed of reveals) {
    const name = typeof revealed === 'string' ? revealed : revealed.name;
    it(`${rule}, but not if ${name}`, async () => {
      const bug = mustExist(
        typeof revealed === 'string' ? plantedBugs.find((planted) => planted.name === name) : revealed,
        `a bug is called '${name}'`,
      );
      const undo = bug.plant?.();
      try {
        const cluster = await ScriptedCluster.start(changes, bug.options);
        const isNoticed = (): boolean => [bug.caughtBy].flat().some((by) => cluster.world.failedCheckers.has(by));
        await assert.rejects(play(cluster), (error) => {
          if (error instanceof BrokenRule || isNoticed()) return true;
          throw error;
        });
      } finally {
        undo?.();
      }
    });
  }
}
