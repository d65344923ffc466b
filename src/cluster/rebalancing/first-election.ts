/** Elects the first leader of a new group without waiting for an election timeout. */
import type { GroupId } from '../../base/ids.ts';
import type { Timers } from '../../base/platform.ts';
import type { Replica } from '../../partition/replica/replica.ts';

/** Time between two attempts, in ms, and their number: the other nodes may not have the new group yet. */
const ELECTION_GAP_MS = 10;
const ELECTIONS_MAX = 100;

interface ElectionHost {
  readonly timers: Timers;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
}

/** The replica on this node is the candidate. */
export function electFirstLeader(host: ElectionHost, group: GroupId, left = ELECTIONS_MAX): void {
  const replica = host.replicas.get(group);
  if (replica === undefined || left === 0 || replica.core.leader !== 0) return;
  if (replica.core.role !== 'candidate') replica.core.campaign();
  replica.wake();
  host.timers.after(ELECTION_GAP_MS, () => {
    electFirstLeader(host, group, left - 1);
  });
}
