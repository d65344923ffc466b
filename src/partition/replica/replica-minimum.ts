/**
 * `min-replicas-to-write`: whether a leader has enough followers in good order to accept writes. As in Redis, this is
 * checked before a write, and the write does not wait for these followers. It always waits for a majority.
 */
import type { NodeId } from '../../base/ids.ts';
import type { RaftCore } from '../../raft/core.ts';

export interface ReplicaMinimum {
  readonly settings: { readonly values: Readonly<Record<'min-replicas-to-write' | 'min-replicas-max-lag', number>> };
  /** Idle groups send no heartbeats of their own, so the link tells whether a follower is alive. */
  readonly transport: { isUp(node: NodeId): boolean; silenceMs(node: NodeId): number };
}

/** Hot path: asked for each write. */
export function lacksReplicas({ settings, transport }: ReplicaMinimum, core: RaftCore): boolean {
  const wanted = settings.values['min-replicas-to-write'];
  if (wanted === 0) return false;
  const lagMsMax = settings.values['min-replicas-max-lag'] * 1_000;
  if (lagMsMax === 0) return false;
  const { voters } = core.confState;
  let count = 0;
  for (const { id, hasMemory, isFull } of core.followers()) {
    const takesEntries = voters.includes(id) && hasMemory && !isFull;
    if (takesEntries && transport.isUp(id) && transport.silenceMs(id) <= lagMsMax) count++;
  }
  return count < wanted;
}
