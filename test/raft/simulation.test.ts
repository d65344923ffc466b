/**
 * Complete groups under faults, one run a seed; see simulation/world.ts. RAFT_SEEDS sets the number of runs,
 * RAFT_FIRST_SEED the first seed. A failure prints the command that replays it.
 */
import assert from 'node:assert/strict';
import { leased } from './simulation/planted-bugs.ts';
import { crowded, wiping } from './simulation/profile.ts';
import { World } from './simulation/world.ts';
import type { WorldOptions } from './simulation/world.ts';

const SEEDS = Number(process.env['RAFT_SEEDS'] ?? 2000);
const WIPING_SEEDS = Math.ceil(SEEDS / 10);
const FIRST_SEED = Number(process.env['RAFT_FIRST_SEED'] ?? 1);

/** Events that must occur in the runs of all seeds together; otherwise the runs prove nothing. */
const EVIDENCE = [
  'leader elected',
  'log truncated',
  'log compacted',
  'snapshot installed',
  'configuration changed',
  'joint configuration entered',
  'configuration rolled back',
  'transfer started',
  'read confirmed',
  'read dropped',
  'crash',
  'recovery without a voter',
];

/** The first seed that ends in an error, and that error. */
function firstFailure(options: WorldOptions, seedsMax: number): { seed: number; error: unknown } | null {
  for (let seed = 1; seed <= seedsMax; seed++) {
    try {
      new World(seed, options).run();
    } catch (error) {
      return { seed, error };
    }
  }
  return null;
}

describe('raft simulation', function () {
  this.timeout(300_000);

  it(`keeps every rule under faults and agrees when healed (${SEEDS} seeds) @slow`, () => {
    const marks = new Map<string, number>();
    for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
      const world = new World(seed);
      try {
        world.run();
      } catch (error) {
        throw new Error(`seed ${seed}: ${String(error)}\nreplay: npm run raft:simulate -- --seed ${seed} --trace`, {
          cause: error,
        });
      }
      for (const [mark, times] of world.marks) marks.set(mark, (marks.get(mark) ?? 0) + times);
    }
    if (SEEDS < 300) return;
    for (const mark of EVIDENCE) assert.ok((marks.get(mark) ?? 0) > 0, `never happened: ${mark}`);
  });

  it('allows no other leader while a lease is held @slow', () => {
    const failure = firstFailure({ adjust: leased }, 300);
    assert.equal(failure, null);
  });

  it('goes on though members have no room for entries, now this one, now that @slow', () => {
    const failure = firstFailure({ adjust: crowded }, 300);
    assert.equal(failure, null);
  });

  it(`survives the loss of disks of a minority, again and again (${WIPING_SEEDS} seeds) @slow`, () => {
    const marks = new Map<string, number>();
    for (let seed = FIRST_SEED; seed < FIRST_SEED + WIPING_SEEDS; seed++) {
      const world = new World(seed, { adjust: wiping });
      try {
        world.run();
      } catch (error) {
        const replay = `npm run raft:simulate -- --seed ${seed} --wipe --trace`;
        throw new Error(`seed ${seed}: ${String(error)}\nreplay: ${replay}`, { cause: error });
      }
      for (const [mark, times] of world.marks) marks.set(mark, (marks.get(mark) ?? 0) + times);
    }
    if (WIPING_SEEDS < 100) return;
    for (const mark of ['disk lost', 'founded', 'snapshot installed']) assert.ok((marks.get(mark) ?? 0) > 0, mark);
  });

  it('makes the same run of the same seed', () => {
    const runs = [1, 2].map(() => {
      const lines: string[] = [];
      new World(7, { onTrace: (line) => lines.push(line) }).run();
      return lines;
    });
    assert.ok((runs[0]?.length ?? 0) > 100);
    assert.deepEqual(runs[0], runs[1]);
  });
});
