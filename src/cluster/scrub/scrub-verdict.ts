/**
 * Decides from the hashes of several replicas which of them are wrong: a pure function.
 *
 * A strict majority of all voters decides, including those without a result, because acknowledged data is what a
 * majority holds, and a missing replica might agree with either side. During a change of membership, both majorities
 * must agree. A learner does not count, but may be wrong.
 */
import type { NodeId } from '../../base/ids.ts';
import type { ConfState } from '../../raft/types.ts';
import { isMajority } from '../topology.ts';

export type Agreement =
  /** All replicas with a result agree. */
  | { readonly kind: 'equal' }
  /** These replicas differ from most voters. */
  | { readonly kind: 'minority'; readonly nodes: readonly NodeId[] }
  /** Replicas differ, and no majority agrees. */
  | { readonly kind: 'undecided' };

/**
 * `said`: the content of each replica as a string that is equal for equal content; replicas without a result are left
 * out.
 */
export function compareReplicas(
  said: ReadonlyMap<NodeId, string>,
  members: Pick<ConfState, 'voters' | 'votersOutgoing'>,
): Agreement {
  const opinions = new Set(said.values());
  if (opinions.size <= 1) return { kind: 'equal' };
  for (const opinion of opinions) {
    const holds = (node: NodeId): boolean => said.get(node) === opinion;
    if (!isMajority(members.voters, holds)) continue;
    if (members.votersOutgoing.length > 0 && !isMajority(members.votersOutgoing, holds)) continue;
    return { kind: 'minority', nodes: [...said.keys()].filter((node) => !holds(node)).sort((a, b) => a - b) };
  }
  return { kind: 'undecided' };
}
