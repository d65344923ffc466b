/** Before a split or a merge, a leader lets no new transaction begin, and waits a short time for the open ones. */
import { sleep } from '../../base/pause.ts';
import type { Timers } from '../../base/platform.ts';
import type { Replica } from './replica.ts';

/** Interval between two checks for open transactions, and the number of checks during which no new ones may begin. */
const LOOK_MS = 5;
const LOOKS_MAX = 100;

/**
 * Repeats `attempt` while it returns null, because transactions are open. Resolves with its result, or with null if
 * they stay open.
 */
export async function whileDraining<T>(
  replicas: readonly Replica[],
  timers: Timers,
  attempt: () => T | null,
): Promise<T | null> {
  try {
    for (let looks = 0; looks < LOOKS_MAX; looks++) {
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
