/** The type of a planted bug, and profiles for runs that aim at one. */
import type { Checker } from '../checkers/names.ts';
import type { FaultName } from '../faults/index.ts';
import type { Profile } from '../profile.ts';
import type { RunOptions } from '../run.ts';
import type { Undo } from './patch.ts';

export interface PlantedBug {
  readonly name: string;
  /** Plants the bug; the result removes it. */
  readonly plant?: () => Undo;
  readonly options: RunOptions;
  /** The checker that must catch the bug, or several of which one must. */
  readonly caughtBy: Checker | readonly Checker[];
}

/** Without comparison of replicas and without history, unless the bug concerns them. */
const AIMED = {
  nodeCount: 3,
  initialMemberCount: 0,
  replicationFactor: 3,
  faultTimeMs: 12_000,
  scrubIntervalMs: 0,
  retentionMs: 0,
  retentionCount: 0,
};

/** Options for runs that aim at one thing. */
export function aimed(change: Partial<Profile> & { readonly faults: readonly FaultName[] }): RunOptions {
  return { adjust: (profile) => ({ ...profile, ...AIMED, ...change }) };
}

/** Counters and registers on one partition, with clients that hardly pause. */
export const counting = { workloads: ['counter', 'register'] as const, clientCount: 4, thinkMs: 20, partitions: 1 };

/** Leaders that are paused while others continue, and clients that connect to them again. */
export const stale = {
  ...counting,
  faults: ['freezeAlone'] as const,
  clientCount: 8,
  readChance: 0.7,
  commandTimeoutMs: 500,
  electionTimeoutMs: 200,
  heartbeatMs: 20,
  isPinned: false,
};

/** Machines that are suspended, and clients that hardly pause. */
export const suspended = { faults: ['suspend'] as const, faultGapMs: 1_500, clientCount: 4, thinkMs: 10, drift: 0 };
