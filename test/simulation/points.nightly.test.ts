/**
 * Runs pass each named point, and a strike there has an effect. Each run strikes only at the points that are left, in
 * addition to the faults needed to reach them, until none is left.
 */
import type { FaultName } from './faults/index.ts';
import { POINT_NAMES, type PointName } from './points.ts';
import type { Profile } from './profile.ts';
import { runUntilMarked } from './seeds.ts';
import { SIZES } from './sizes.ts';

const COMMON: Partial<Profile> = {
  ...SIZES['dense'],
  nodeCount: 3,
  initialMemberCount: 0,
  partitions: 3,
  electionTimeoutMs: 200,
  heartbeatMs: 40,
  commandTimeoutMs: 500,
  faultTimeMs: 12_000,
  faultGapMs: 250,
  checkpointIntervalMs: 500,
  logMemoryBytes: 3_000,
  clientCount: 2,
  thinkMs: 60,
  isPinned: false,
};

interface Group {
  readonly name: string;
  readonly points: RegExp;
  readonly faults: readonly FaultName[];
  readonly change: Partial<Profile>;
}

/** The conditions that points need; the first matching entry applies. */
const GROUPS: readonly Group[] = [
  {
    name: 'of damage, and of the comparison of replicas',
    points: /quarantine|copy|compared/,
    faults: ['strayRecord', 'loseSynced'],
    change: { scrubIntervalMs: 300, workloads: ['counter', 'register'] },
  },
  {
    name: 'of snapshots',
    points: /snapshot|applier/,
    faults: ['atPoint', 'atPoint', 'absent'],
    change: {
      workloads: ['counter', 'register'],
      faultTimeMs: 25_000,
      faultGapMs: 1_000,
      logMemoryBytes: 1_500,
      checkpointIntervalMs: 200,
    },
  },
  {
    name: 'of moves',
    points: /members of a group|moved replica/,
    faults: ['move'],
    change: { nodeCount: 4, workloads: ['counter'] },
  },
  {
    name: 'of the past',
    points: /old versions|the past/,
    faults: ['kill'],
    change: { retentionMs: 500, retentionCount: 1, workloads: ['past'] },
  },
  {
    name: 'of the log, of leaderships and of transactions',
    points: /./,
    faults: ['transfer'],
    change: { workloads: ['transaction', 'flush', 'append', 'catalog', 'counter', 'vault'] },
  },
];

function pointsOf(group: Group): readonly PointName[] {
  return POINT_NAMES.filter((name) => GROUPS.find(({ points }) => points.test(name)) === group);
}

const markOf = (point: PointName): string => `fault: atPoint: ${point}`;

describe('the named points', function () {
  this.timeout(600_000);

  for (const group of GROUPS) {
    it(`${group.name} are passed and struck`, () => {
      const points = pointsOf(group);
      const faults = ['atPoint', 'atPoint', ...group.faults];
      return runUntilMarked(Object.fromEntries(points.map((point) => [markOf(point), 1])), (drawn, missing) => {
        const left = points.filter((point) => missing.includes(markOf(point)));
        return { ...drawn, ...COMMON, ...group.change, points: left, faults };
      });
    });
  }
});
