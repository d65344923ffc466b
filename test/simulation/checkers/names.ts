/** The checkers of a simulated run. Each violation names the one that found it. */
import type { WorkloadName } from '../workloads/names.ts';

export type Checker =
  /** A workload checks what its clients saw. */
  | WorkloadName
  /** The rules of Raft (ghost.ts). */
  | 'raft'
  /** No node fails an assertion, or ends without a fault that explains it. */
  | 'process'
  /** After the faults have ended, the cluster recovers and answers every request. */
  | 'progress'
  /** Clients get no reply that they cannot expect. */
  | 'replies'
  /** The replicas of a partition hold the same records, and only their own. */
  | 'replicas'
  /** The indexes lack no record (indexes.ts, change-index.ts). */
  | 'indexes'
  /** The cache accounts for its memory (recount.ts). */
  | 'memory'
  /** The rules in the files of these names. */
  | 'punctuality'
  | 'quiescence'
  | 'upgrades'
  /** The simulator itself has failed. */
  | 'simulator';
