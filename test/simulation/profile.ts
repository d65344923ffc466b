/** The parameters of a run: sizes, speeds, faults, workloads. draw-profile.ts derives them from a seed. */
import type { PointName } from './points.ts';
import type { WorkloadName } from './workloads/names.ts';

/** One strike of a plan. */
export interface PlannedStrike {
  /** Simulated ms since the plan began. */
  readonly atMs: number;
  readonly fault: string;
  /** Decides its target and its duration. */
  readonly seed: number;
}

export type Plan = readonly PlannedStrike[];

export interface Profile {
  readonly seed: number;
  readonly nodeCount: number;
  /** Members at the start; the other nodes join during the faults. 0 = all. */
  readonly initialMemberCount: number;
  readonly partitions: number;
  readonly replicationFactor: number;
  readonly readConsistency: 'quorum' | 'lease';
  readonly electionTimeoutMs: number;
  readonly heartbeatMs: number;
  readonly commandTimeoutMs: number;
  readonly checkpointIntervalMs: number;
  /** Interval between two comparisons of a partition's replicas; 0 = never. */
  readonly scrubIntervalMs: number;
  readonly logMemoryBytes: number;
  /**
   * Time for which older versions are kept, ms, and their number per key (0 = no limit). 0 ms = only held versions are
   * kept.
   */
  readonly retentionMs: number;
  readonly retentionCount: number;
  /** Memory for resident keys; 0 = no limit. */
  readonly residentBytes: number;
  /** Delay in one direction between two hosts. */
  readonly latencyMs: { readonly min: number; readonly max: number };
  /** Probability that a chunk of a stream takes ten times as long. */
  readonly lateChance: number;
  /** Probability that one write arrives in several chunks. */
  readonly cutChance: number;
  readonly diskMs: { readonly min: number; readonly max: number };
  /** Capacity of each disk (faults/space.ts); absent = unlimited. */
  readonly diskBytes?: number;
  readonly storeMs: { readonly min: number; readonly max: number };
  /** The stores count as large, so leaders read cold keys asynchronously. */
  readonly hasSlowReads?: boolean;
  /** Maximum error of the speed of monotonic clocks, as a fraction. */
  readonly drift: number;
  /** Maximum error of wall clocks, ms. */
  readonly wallOffsetMs: number;
  /** Names from the table in faults/index.ts. */
  readonly faults: readonly string[];
  /** Points for `atPoint` (points.ts). */
  readonly points: readonly PointName[];
  /** Mean time between faults, ms. */
  readonly faultGapMs: number;
  readonly faultTimeMs: number;
  /** The strikes, instead of those derived from the seed. */
  readonly plan?: Plan;
  /** At the end of the faults, only as many nodes return as every partition needs; the others follow later. */
  readonly isCoreFirst: boolean;
  readonly workloads: readonly WorkloadName[];
  /** Clients per workload, and a client's average pause between two requests, ms. */
  readonly clientCount: number;
  readonly thinkMs: number;
  /** All clients pause together for this time, again and again, until the faults end, ms (quiescence.ts); absent = never. */
  readonly idlePhaseMs?: number;
  /** Fraction of reads among the operations of counters. */
  readonly readChance: number;
  /** Each client always connects to the same node; otherwise it chooses a node for each connection. */
  readonly isPinned: boolean;
  /** Leaders follow the coordinators of contended transactions. */
  readonly colocatesLeaders?: boolean;
}

/** Largest difference between two wall clocks that the design tolerates, ms. */
export const CLOCK_OFFSET_MAX_MS = 500;

/**
 * Simulated time until which a lease requested at `startMs` certainly lasts. Leaders measure it by their monotonic
 * clocks, which drift. A leader that has heard from no other one since its start uses its wall clock; the former
 * leader's time may have drifted from that since the beginning.
 */
export function surelyUntil({ drift, wallOffsetMs }: Profile, startMs: number, ttlMs: number): number {
  const offsetMs = (wallOffsetMs > 0 ? CLOCK_OFFSET_MAX_MS : 0) + startMs * drift * 2;
  return startMs + ttlMs * (1 - drift * 3) - offsetMs - 5;
}
