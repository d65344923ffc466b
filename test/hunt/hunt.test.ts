import { strict as assert } from 'node:assert';
import { plantedBugs } from '../simulation/planted-bugs.ts';
import { describeHunt, hunt, type HuntedBug } from './hunt.ts';
import { ALL_BUGS } from './bugs.ts';

/** The named checker catches it with every tenth seed, and another checker with every second one. */
const rare: HuntedBug = {
  name: 'a rare bug',
  caughtBy: ['named'],
  seedsMax: 25,
  run: async (seed) => (seed % 10 === 0 ? ['named'] : seed % 2 === 0 ? ['other'] : []),
};

describe('a hunt', () => {
  it('stops at the wanted number of catches, and reports how many seeds they took', async () => {
    assert.equal(
      describeHunt(rare, await hunt(rare, 1, 2)),
      'PASSED  a rare bug: caught by named with 2 of 20 seeds (10, 20); by other with 8',
    );
  });

  it('fails at the end of its budget, although another checker has found violations', async () => {
    const bug = { ...rare, seedsMax: 9 };
    assert.equal(
      describeHunt(bug, await hunt(bug, 1, 1)),
      'FAILED  a rare bug: caught by named with 0 of 9 seeds; by other with 4',
    );
  });

  it('finds the methods and getters that planted bugs patch on prototypes', () => {
    for (const { name, plant } of plantedBugs) assert.doesNotThrow(() => plant?.()(), name);
  });

  it('can select each planted bug by its name', () => {
    const names = ALL_BUGS.map(({ name }) => name);
    assert.deepEqual([...new Set(names)], names);
  });
});
