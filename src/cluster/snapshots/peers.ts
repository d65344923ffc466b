/** What a replica knows about the other members of its group, whether it leads them or not. */
import type { GroupId, NodeId } from '../../base/ids.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import type { FollowerProgress } from '../../raft/progress.ts';
import type { ReplicaLag } from '../status.ts';

export interface Peers {
  isUp(node: NodeId): boolean;
  /** Undefined unless the node's replica is known to be behind. */
  lagOf(group: GroupId, node: NodeId): ReplicaLag['phase'] | undefined;
}

/** Undefined unless the replica leads that member. */
export function followerOf({ core }: Replica, member: NodeId): FollowerProgress | undefined {
  return core.followers().find(({ id }) => id === member);
}

/** A leader knows whether a member answers. Other replicas know only whether its node is connected. */
export function isPresent(replica: Replica, member: NodeId, peers: Peers): boolean {
  return member === replica.node || (peers.isUp(member) && followerOf(replica, member)?.isThere !== false);
}

/** True if the group cannot commit before this member has its snapshot or its backlog. */
export function isNeededForMajority(replica: Replica, member: NodeId, peers: Peers): boolean {
  const { voters } = replica.core.confState;
  // A voter that has lost its disk counts again only after a commit without it (raft/amnesia.ts).
  const counted = voters.filter((id) => followerOf(replica, id)?.hasMemory !== false);
  const others = counted.filter((id) => {
    const phase = peers.lagOf(replica.group, id);
    const needsSnapshot = id === member || phase === 'receiving a snapshot' || phase === 'installing a snapshot';
    // The state is also `snapshot` while a member gets a backlog. Only the leader sees it.
    return !needsSnapshot && followerOf(replica, id)?.state !== 'snapshot' && isPresent(replica, id, peers);
  });
  return counted.includes(member) && 2 * others.length <= voters.length;
}
