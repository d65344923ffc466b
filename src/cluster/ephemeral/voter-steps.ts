/**
 * Brings the voters of the ephemeral class to the wanted nodes, as rebalancing/replica-reconciler.ts does for partitions. Unlike theirs, each
 * change of voters is stored in the metadata group before it is proposed, and always completed (generation.ts).
 */
import type { NodeId } from '../../base/ids.ts';
import type { ConfChange } from '../../raft/types.ts';
import { changing, type GroupNow, nextStep, type Step } from '../rebalancing/replica-reconciler.ts';
import { areSameNodes } from '../topology.ts';
import type { Generation } from './generation.ts';

/** The leader's next step, while no change is under way in its log; null if nothing is possible or needed now. */
export function nextVoterStep(
  generation: Generation,
  now: GroupNow,
  wanted: readonly NodeId[],
): Step | { readonly store: Generation } | null {
  const { voters } = now.conf;
  const { nextVoters } = generation;
  // A deposed leader may have these voters from an earlier change.
  if (now.commitIndex < generation.votersIndex) return null;
  if (nextVoters !== undefined && areSameNodes(voters, nextVoters))
    return { store: { ...generation, voters, votersIndex: now.commitIndex, nextVoters: undefined } };
  // This node has not read the latest record yet.
  if (!areSameNodes(voters, generation.voters)) return null;
  if (nextVoters !== undefined) {
    const added = nextVoters.filter((id) => !voters.includes(id)).map((node) => ({ kind: 'addVoter', node }) as const);
    const removed = voters.filter((id) => !nextVoters.includes(id)).map((node) => ({ kind: 'remove', node }) as const);
    return changing([...added, ...removed]);
  }
  const step = nextStep(now, wanted);
  if (step === null || !('change' in step)) return step;
  const after = votersAfter(voters, step.change);
  return areSameNodes(after, voters) ? step : { store: { ...generation, nextVoters: after } };
}

function votersAfter(voters: readonly NodeId[], { changes }: ConfChange): readonly NodeId[] {
  const added = changes.filter(({ kind }) => kind === 'addVoter').map(({ node }) => node);
  return [...voters, ...added].filter((id) => !changes.some(({ kind, node }) => kind === 'remove' && node === id));
}
