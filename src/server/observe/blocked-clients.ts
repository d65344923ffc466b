/** What the blocked clients of this node wait for, as INFO counts it. */
import { keyIndicesIfValid, keyNamespace, keyUse } from '../../commands/framework/key-indices.ts';
import { textAt } from '../arguments.ts';
import type { ClusterSlot } from '../session/pending.ts';
import type { Session } from '../session/session.ts';

interface BlockedCounts {
  /** Clients whose wait has a timeout. */
  readonly timed: number;
  readonly keys: number;
  /** The keys whose deletion ends a wait too. */
  readonly keysOfConsumerGroups: number;
}

export function countBlocked(sessions: Iterable<Session>): BlockedCounts {
  const keys = new Set<string>();
  const keysOfConsumerGroups = new Set<string>();
  let timed = 0;
  for (const { blockedWork: work, database } of sessions) {
    if (work === null) continue;
    const { spec, data } = work.entry;
    if (Number.isFinite(spec.waitMsOf?.(work.argv))) timed++;
    for (const key of awaitedKeys(work)) {
      const name = `${keyNamespace(spec, database)} ${key}`;
      keys.add(name);
      if (data?.wakesOnDeletion === true) keysOfConsumerGroups.add(name);
    }
  }
  return { timed, keys: keys.size, keysOfConsumerGroups: keysOfConsumerGroups.size };
}

/** The destination of a move is used in another way than the first key, and is not waited for. */
function awaitedKeys({ entry: { spec }, argv }: ClusterSlot): readonly string[] {
  return keyIndicesIfValid(spec, argv)
    .filter((_, i) => keyUse(spec, argv, i) === keyUse(spec, argv, 0))
    .map((at) => textAt(argv, at));
}
