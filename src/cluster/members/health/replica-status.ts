import type { Replica } from '../../../partition/replica/replica.ts';
import { DATABASE_COUNT } from '../../../values/value.ts';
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
    keyCount: replica.appliedState.keyCounts.slice(0, DATABASE_COUNT).reduce((sum, count) => sum + count, 0),
    residentKeys: leaderState?.residentKeys ?? 0,
    residentKeyCounts: leaderState?.residentKeyCounts ?? [],
    residentBytes: leaderState?.residentBytes ?? 0,
    isQuarantined: replica.isQuarantined,
    wallAheadMs: Math.round(replica.time.wallAheadMs),
  };
}
