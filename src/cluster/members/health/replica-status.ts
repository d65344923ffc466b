import type { Replica } from '../../../partition/replica/replica.ts';
import type { ReplicaStatus } from '../../status.ts';

/** The state of a replica on this node, for INFO and metrics. */
export function statusOf(replica: Replica): ReplicaStatus {
  const { leaderState } = replica.leadership;
  return {
    group: replica.group,
    role: replica.role,
    leader: replica.leader,
    term: replica.term,
    commitIndex: replica.commitIndex,
    appliedIndex: replica.appliedIndex,
    lastIndex: replica.lastIndex,
    logBytes: replica.window.memoryBytes,
    residentKeys: leaderState?.residentKeys ?? 0,
    residentKeyCounts: leaderState?.residentKeyCounts ?? [],
    residentBytes: leaderState?.residentBytes ?? 0,
    isQuarantined: replica.isQuarantined,
    wallAheadMs: Math.round(replica.time.wallAheadMs),
  };
}
