/**
 * Delays the start of a group, so that it gets more members (as `commit_delay` does in PostgreSQL).
 *
 * Clients usually send their next request soon after a reply. If a group began as soon as the last one ended, they
 * would just miss it: they would form two groups that take turns, and pay for two commits. So after a large group, the
 * next one waits until as many requests have arrived as were answered, but at most twice as long as that group took.
 * Meanwhile the keys are free for commands in one partition, which those clients often send in between.
 *
 * A worker that has taken a job with a blocking command acknowledges it before it asks for the next, which takes
 * another commit. So the delay after such commands may be longer.
 */
import { COMMIT_DELAY_BLOCKING_FACTOR, COMMIT_DELAY_MEMBERS_MIN, COMMIT_DELAY_MS_MAX, MEMBERS_MAX } from './limits.ts';

export interface CommitDelay {
  /** The group starts when this many requests wait, or after `ms`. */
  readonly untilCount: number;
  readonly ms: number;
}

export interface LastCommit {
  /** The requests that it has answered. */
  readonly count: number;
  /** One of them stood for several (cluster/requests/pipelines.ts), which makes the group large. */
  readonly hasCombined?: boolean;
  /** One of them was a blocking command. */
  readonly hasBlocking?: boolean;
  readonly ms: number;
}

/** Null if the next group starts at once. */
export function commitDelay(last: LastCommit, waitingCount: number): CommitDelay | null {
  const untilCount = Math.min(MEMBERS_MAX, waitingCount + last.count);
  const factor = last.hasBlocking === true ? COMMIT_DELAY_BLOCKING_FACTOR : 1;
  const ms = Math.floor(factor * Math.min(2 * last.ms, COMMIT_DELAY_MS_MAX));
  const isLarge = last.count >= COMMIT_DELAY_MEMBERS_MIN || last.hasCombined === true;
  return !isLarge || untilCount <= waitingCount || ms === 0 ? null : { untilCount, ms };
}
