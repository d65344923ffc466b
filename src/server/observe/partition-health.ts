/** How many replicas a partition has and lacks, as this node sees it. Metrics and console share the rule. */
import type { NodeDescription, PartitionDescription } from '../../cluster/status.ts';

/** A cluster with fewer nodes than the replication factor lacks nothing while each node has a replica. */
export function missingReplicas(counts: {
  readonly factor: number;
  readonly members: number;
  readonly connected: number;
}): number {
  return Math.max(0, Math.min(counts.factor, counts.members) - counts.connected);
}

export function connectedReplicas(replicas: readonly number[], nodes: readonly NodeDescription[]): number {
  return nodes.filter(({ id, isSelf, isConnected }) => (isSelf || isConnected) && replicas.includes(id)).length;
}

/** A node that has no replica of a partition may still name its last leader after that one has lost its majority. */
export function hasServingLeader(
  { leader, replicas }: PartitionDescription,
  nodes: readonly NodeDescription[],
): boolean {
  return leader !== 0 && 2 * connectedReplicas(replicas, nodes) > replicas.length;
}
