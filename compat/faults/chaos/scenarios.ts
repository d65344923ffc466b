/**
 * The combinations of faults. Each scenario runs on a cluster of its own.
 */
import { DATA_BYTES_MAX } from '../../../test/simulation/workloads/eviction.ts';
import type { WorkloadName } from '../../../test/simulation/workloads/names.ts';
import type { ClockKind } from './fake-clocks.ts';

export interface Scenario {
  readonly name: string;
  readonly nodes: 3 | 5;
  /** Drawn in rounds: each fault occurs once before one is repeated, in random order. */
  readonly faults: readonly string[];
  /** The first round is completed even if the time is over. */
  readonly hasAllFaults?: boolean;
  /** A workload that always runs; the others are drawn. */
  readonly workload?: WorkloadName;
  /**
   * If set, exactly these workloads run, and the speed of the nodes is not judged: a request may time out, as long as no
   * rule is broken and the cluster recovers. Such a scenario also passes on a machine that is busy with other work.
   */
  readonly untimedWorkloads?: readonly WorkloadName[];
  /** Least changes of leader, beyond the first election. */
  readonly leaderChangesMin: number;
  /** Nodes run under libfaketime. */
  readonly clocks?: ClockKind;
  /** Each node is in a zone of its own name, this far from the others. */
  readonly roundTripMs?: number;
  /** One node has its data on a disk of some megabytes. */
  readonly hasSmallDisk?: boolean;
  /** The nodes begin with the last release. The faults occur once, because an upgrade ends for good. */
  readonly isUpgrade?: boolean;
  /** Flags for every node, after the randomly drawn ones. */
  readonly args?: readonly string[];
}

const WITH_SPLITS = {
  nodes: 3,
  faults: ['split', 'kill-leader', 'pause-leader'],
  hasAllFaults: true,
  leaderChangesMin: 1,
} as const;

/** In the order of a run: the scenarios that find most bugs come first. */
export const SCENARIOS: readonly Scenario[] = [
  { name: 'leader', nodes: 3, faults: ['kill-leader'], leaderChangesMin: 1 },
  {
    name: 'partitions',
    nodes: 5,
    faults: ['isolate-leader', 'isolate-minority', 'isolate-follower', 'cut-leader'],
    leaderChangesMin: 1,
  },
  { name: 'pause', nodes: 3, faults: ['pause-leader', 'pause-leader', 'pause-follower'], leaderChangesMin: 1 },
  {
    name: 'one-way',
    nodes: 5,
    faults: ['deaf-leader', 'mute-leader', 'bridge', 'ring', 'swizzle'],
    leaderChangesMin: 0,
  },
  { name: 'all-at-once', nodes: 3, faults: ['kill-all', 'kill-majority'], leaderChangesMin: 1 },
  {
    name: 'rolling',
    nodes: 3,
    faults: ['rolling-restart', 'kill-each'],
    hasAllFaults: true,
    leaderChangesMin: 1,
    workload: 'once',
  },
  {
    name: 'wipe',
    nodes: 3,
    faults: ['wipe-follower', 'wipe-leader'],
    leaderChangesMin: 1,
    args: ['--log-memory-size', '1mb', '--log-segment-size', '1mb'],
  },
  {
    name: 'clock-steps',
    nodes: 3,
    faults: ['step-clock-leader', 'kill-leader', 'step-clock-all'],
    leaderChangesMin: 0,
    clocks: 'steps',
  },
  { name: 'clock-rates', nodes: 3, faults: ['kill-leader', 'pause-leader'], leaderChangesMin: 1, clocks: 'rates' },
  {
    name: 'full-disk',
    nodes: 3,
    faults: ['full-disk'],
    leaderChangesMin: 0,
    hasSmallDisk: true,
    args: [
      ...['--log-memory-size', '1mb', '--log-segment-size', '1mb'],
      ...['--data-write-buffer-size', '1mb', '--checkpoint-interval', '1s'],
    ],
  },
  { name: 'links', nodes: 3, faults: ['slow-links', 'resets', 'narrow-links'], leaderChangesMin: 0 },
  {
    name: 'regions',
    nodes: 3,
    faults: ['kill-leader', 'isolate-leader', 'pause-leader'],
    hasAllFaults: true,
    leaderChangesMin: 1,
    workload: 'fence',
    roundTripMs: 40,
    args: ['--leader-zones', 'n2,n3'],
  },
  { name: 'follower', nodes: 3, faults: ['kill-follower'], leaderChangesMin: 0 },
  {
    name: 'mixed',
    nodes: 5,
    faults: [
      ...['kill-leader', 'pause-leader', 'kill-minority', 'isolate-leader', 'rolling-restart', 'kill-follower'],
      ...['isolate-minority', 'kill-all', 'swizzle', 'pause-majority', 'resets', 'wipe-follower', 'bridge'],
    ],
    leaderChangesMin: 1,
  },
  { name: 'locks', ...WITH_SPLITS, untimedWorkloads: ['fence', 'libraryLock', 'keepAlive', 'semaphore', 'sharedLock'] },
  {
    name: 'lock-records',
    ...WITH_SPLITS,
    untimedWorkloads: ['libraryLock'],
    args: ['--lock-max-records', '0', '--lock-keys', 'library:?'],
  },
  {
    name: 'eviction',
    ...WITH_SPLITS,
    untimedWorkloads: ['eviction'],
    args: ['--max-data-size', String(DATA_BYTES_MAX), '--maxmemory-policy', 'allkeys-lru'],
  },
  {
    name: 'order',
    ...WITH_SPLITS,
    faults: [...WITH_SPLITS.faults, 'kill-each', 'kill-all'],
    clocks: 'skewed',
    untimedWorkloads: ['feed'],
    args: ['--version-retention', '1h'],
  },
  {
    name: 'upgrade',
    nodes: 3,
    faults: ['upgrade'],
    isUpgrade: true,
    leaderChangesMin: 1,
    untimedWorkloads: [
      'counter',
      'register',
      'fence',
      'libraryLock',
      'semaphore',
      'sequence',
      'append',
      'transaction',
      'once',
    ],
  },
  {
    name: 'kill',
    nodes: 3,
    faults: ['kill-leader', 'kill-each', 'kill-all'],
    hasAllFaults: true,
    leaderChangesMin: 1,
    untimedWorkloads: [
      'counter',
      'register',
      'fence',
      'libraryLock',
      'keepAlive',
      'sequence',
      'append',
      'transaction',
      'once',
    ],
  },
];

export function isTimed({ untimedWorkloads }: Scenario): boolean {
  return untimedWorkloads === undefined;
}

/** Rates of clocks under `rates`: up to this fraction too fast or too slow. Real clocks are far more exact. */
export const RATE_MAX = 0.005;
