/** The planted bugs of both simulators, in the form that a hunt needs. */
import { AssertionFailure } from '../../src/base/assert.ts';
import { Violation } from '../raft/simulation/ghost.ts';
import { PLANTED_BUGS as RAFT_CORE_BUGS, type PlantedBug as RaftCoreBug } from '../raft/simulation/planted-bugs.ts';
import { World } from '../raft/simulation/world.ts';
import type { PlantedBug } from '../simulation/planted/bug.ts';
import { plantedBugs } from '../simulation/planted-bugs.ts';
import { runSeed } from '../simulation/run.ts';
import type { HuntedBug } from './hunt.ts';

/** A seed of a whole cluster takes about a second, and one of the Raft core a few milliseconds. */
const SEEDS_MAX = { cluster: 200, raftCore: 10_000 };

function inCluster({ name, plant, options, caughtBy }: PlantedBug): HuntedBug {
  return {
    name,
    caughtBy: [caughtBy].flat(),
    seedsMax: SEEDS_MAX.cluster,
    run: async (seed) => {
      const undo = plant?.();
      try {
        return [...(await runSeed(seed, options)).failedCheckers];
      } finally {
        undo?.();
      }
    },
  };
}

function inRaftCore({ name, options, caughtBy }: RaftCoreBug): HuntedBug {
  return {
    name: `Raft core: ${name}`,
    caughtBy: [caughtBy],
    seedsMax: SEEDS_MAX.raftCore,
    run: async (seed) => {
      try {
        new World(seed, options).run();
        return [];
      } catch (error) {
        if (error instanceof Violation) return [error.rule];
        return [error instanceof AssertionFailure ? 'an assertion' : 'an exception'];
      }
    },
  };
}

export const ALL_BUGS: readonly HuntedBug[] = [...plantedBugs.map(inCluster), ...RAFT_CORE_BUGS.map(inRaftCore)];
