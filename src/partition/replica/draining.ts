/** Before a split or a merge, a leader lets no new transaction begin, and waits a short time for the open ones. */
import { sleep } from '../../base/pause.ts';
import type { Timers } from '../../base/platform.ts';
import type { Replica } from './replica.ts';

/** Interval between two checks for open transactions, and the least time for which no new ones may begin, in ms. */
const LOOK_MS = 5;
const DRAIN_MS = 500;

/**
 * Repeats `attempt` while it returns null, because transactions are open. Resolves with its result, or with null if
 * they stay open.
 */
export async function whileDraining<T>(
  replicas: readonly Replica[],
  timers: Timers,
  attempt: () => T | null,
): Promise<T | null> {
  const latenciesMs = replicas.map(({ leadership }) => leadership.activeLeaderState()?.host.baseLatencyMs ?? 0);
  // A transaction that has just got its locks needs two round trips each to prepare, to commit and to resolve.
  const limitMs = DRAIN_MS + 6 * Math.max(...latenciesMs);
  try {
    for (let waitedMs = 0; waitedMs < limitMs; waitedMs += LOOK_MS) {
      const result = attempt();
      if (result !== null) return result;
      for (const replica of replicas) replica.leadership.activeLeaderState()?.admitTransactions(false);
      await sleep({ timers }, LOOK_MS);
    }
    return null;
  } finally {
    for (const replica of replicas) replica.leadership.activeLeaderState()?.admitTransactions(true);
  }
}
