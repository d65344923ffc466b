/**
 * Freezes two partitions for a merge, on a node that leads both.
 *
 * The records of open transactions belong to their partition: others name it as anchor or participant. So no new
 * transaction may begin, and the leader waits until none is prepared and each decision has been carried out. Then it
 * writes the last entry of its term in both partitions at once. If it froze one first, the other might wait for that
 * one's decisions for ever.
 */
import type { GroupId } from '../../base/ids.ts';
import type { Timers } from '../../base/platform.ts';
import type { LeaderState } from '../leader/leader-state.ts';
import { databasesSignature } from '../records/merges.ts';
import { whileDraining } from './draining.ts';
import type { Replica } from './replica.ts';
import { areVotersReady } from './splitting.ts';

/**
 * The keys of both partitions are not served for a time equal to the gap between their clocks
 * (cluster/rebalancing/merges.ts), in ms.
 */
const CLOCK_GAP_MAX_MS = 500;

/** Two partitions can be merged only if they agree on these values. */
export interface MergeFacts {
  /** Partition time. */
  readonly nowMs: number;
  /** See databasesSignature. */
  readonly databases: string;
}

/**
 * Why two partitions cannot be merged, as a message; null if they can. `slackMs`: the time between the two readings, at
 * most.
 */
export function obstacleTo(left: MergeFacts, right: MergeFacts, slackMs = 0): string | null {
  const gapMs = Math.abs(left.nowMs - right.nowMs);
  if (gapMs > CLOCK_GAP_MAX_MS + slackMs)
    return `their clocks differ by ${gapMs} ms; set the clocks of all nodes, then stop all nodes and start them again`;
  return left.databases === right.databases
    ? null
    : 'their databases were flushed or swapped at different times; try again while nobody flushes or swaps';
}

export interface FreezingHost {
  readonly timers: Timers;
  /** Sends the open decisions of a partition to their participants, and has them forgotten. */
  readonly carryOutDecisions: (replica: Replica) => void;
}

/** 'later': it is not possible now. 'undrained': transactions have stayed open, and new ones have waited in vain. */
export type Freezing = 'frozen' | 'later' | 'undrained' | { readonly obstacle: string };

/** Resolves with 'frozen' when the entry is in both logs. */
export async function freezePartitions(
  pair: readonly [Replica, Replica],
  into: GroupId,
  { timers, carryOutDecisions }: FreezingHost,
): Promise<Freezing> {
  const outcome = await whileDraining(pair, timers, (): Freezing | null => {
    const [left, right] = pair.map(({ leadership }) => leadership.activeLeaderState());
    if (!left || !right || !pair.every(areVotersReady)) return 'later';
    if (!isDrained(left) || !isDrained(right)) {
      for (const replica of pair) carryOutDecisions(replica);
      return null;
    }
    const obstacle = obstacleTo(factsOf(left), factsOf(right));
    if (obstacle !== null) return { obstacle };
    return pair.every((replica) => replica.leadership.endTerm((leaderState) => freeze(leaderState, into)))
      ? 'frozen'
      : 'later';
  });
  return outcome ?? 'undrained';
}

function isDrained({ locks, decisions }: LeaderState): boolean {
  return locks.preparedCount === 0 && decisions.size === 0;
}

function factsOf({ host, view }: LeaderState): MergeFacts {
  return { nowMs: host.time.now(), databases: databasesSignature(view.namespaces.partitionWide) };
}

function freeze(leaderState: LeaderState, into: GroupId): boolean {
  const { batch, view, host } = leaderState;
  leaderState.interrupt();
  leaderState.closeBatch();
  if (leaderState.isOpen || !isDrained(leaderState)) return false;
  leaderState.beginInBackground();
  batch.freeze({ into, term: host.term });
  // The new group begins after every time and timestamp that this leader has shown.
  batch.promise(view.clock.last, host.time.now());
  leaderState.closeBatch();
  return true;
}
