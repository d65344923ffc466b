/**
 * Clients of Redis Cluster ask every master for its keys and join the answers. For clients that the setting
 * `cluster-clients` counts as such, DBSIZE, KEYS, SCAN, RANDOMKEY, CLUSTER SLOT-STATS, the keyspace in INFO and keyspace
 * events cover only the slots that the map shows for this node. All other clients see all keys on any node. The requests
 * of a client do not reveal its kind: cluster clients read the map through one connection and scan through others. A
 * plain client that was mistaken for a cluster client would silently miss keys.
 */
import type { GroupId } from '../base/ids.ts';
import { slotOfKey } from '../base/slots.ts';
import type { PartitionDescription } from '../cluster/status.ts';
import type { DataCommand } from '../commands/framework/spec.ts';
import { ClusterView } from './cluster-view.ts';
import type { SessionState } from './session/session-state.ts';

/** The partitions that this node covers for the client; null = all of them. */
export function partitionsFor(session: SessionState): readonly PartitionDescription[] | null {
  if (!session.isClusterClient) return null;
  const view = new ClusterView(session);
  return view.nodes.filter((node) => node.isSelf).flatMap((self) => view.partitionsOf(view.masterOf(self)));
}

/** By server, the result of `partitionsFor` in this tick, because one tick may bring thousands of events. */
const partitionsOfTick = new WeakMap<object, ReadonlySet<GroupId>>();

/** True if this node covers the key for the client. */
export function coversKey(session: SessionState, key: string): boolean {
  if (!session.isClusterClient) return true;
  const { context } = session;
  let partitions = partitionsOfTick.get(context);
  if (partitions === undefined) {
    partitions = new Set(partitionsFor(session)?.map(({ id }) => id));
    partitionsOfTick.set(context, partitions);
    context.platform.timers.endOfTick(() => partitionsOfTick.delete(context));
  }
  return partitions.has(context.cluster.partitionOfSlot(slotOfKey(key)).id);
}

/**
 * As `partitionsFor`, for a command. A scan keeps the partitions with which it began: if one moves to another master
 * meanwhile, a client that scans the first masters neither misses it nor reads it twice.
 */
export function partitionsForCommand(
  session: SessionState,
  { allKeys }: DataCommand,
  argv: readonly Buffer[],
): readonly PartitionDescription[] | null {
  if (!session.isClusterClient) return null;
  if (allKeys?.kind !== 'paged' || allKeys.isPerMaster !== true) return partitionsFor(session);
  if (session.scanned === null || argv[allKeys.cursorAt]?.toString('latin1') === '0')
    session.scanned = partitionsFor(session);
  return session.scanned;
}
