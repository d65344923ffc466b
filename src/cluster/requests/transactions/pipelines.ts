/**
 * Commits the pipelined cross-partition writes of a session together.
 *
 * A session has one cross-partition request under way at most, so each request of a pipeline would pay for a two-phase
 * commit of its own. Consecutive ones that wait for their turn are therefore *combined* into one `EXEC`, whose reply is
 * divided among them. They get the replies of an order in which nothing came between them, because a command that fails
 * within `EXEC` affects none of the others, or all. No blocked client is served between them, so the `EXEC` fails if one
 * request takes an element that another has pushed to an absent key (txn/evaluation/filled-keys.ts).
 *
 * An error of the whole `EXEC` may be the fault of one request. Unless the outcome is unknown, nothing was applied, and
 * the requests then run one by one.
 */
import type { Timers } from '../../../base/platform.ts';
import { keyNamesIfValid } from '../../../commands/framework/key-indices.ts';
import { guardSpec } from '../../../commands/once/once.ts';
import { callsOf } from '../../../partition/evaluate/job.ts';
import { ErrorReply, type Reply } from '../../../resp/reply.ts';
import { CommitDelay, type LastCommit } from '../../../txn/batch/commit-delay.ts';
import { MEMBER_BYTES_MAX, MEMBER_KEYS_MAX } from '../../../txn/batch/limits.ts';
import { mayShareCommit } from '../../../txn/batch/member.ts';
import type { Request } from '../../../txn/host.ts';
import { KeySet } from '../../../txn/keys.ts';
import { isUncertain } from '../../../txn/step-replies.ts';
import { EPHEMERAL_DATABASE } from '../../../values/value.ts';
import type { QueuedWork, Work, WriteMark } from '../../work.ts';
import { decodedReply, UNREADABLE } from '../decoded-reply.ts';

/** Commands of the requests that are combined. */
const CALLS_MAX = 128;
/** The share of the remaining time that the combined request gets. The rest is for running the requests one by one. */
const TIME_SHARE = 0.75;

/** The requests at the front of a session's queue that can be combined, within the limits of a batch's member. */
export function combinable(waiting: readonly QueuedWork[], isAcross: (work: Work) => boolean): readonly Work[] {
  const works: Work[] = [];
  const keys = new KeySet([]);
  let [callCount, bytes] = [0, 0];
  for (const { work, run } of waiting) {
    const { protocol, isNoTouch } = works[0] ?? work;
    if (run !== null || work.protocol !== protocol || work.isNoTouch !== isNoTouch) break;
    if (!isSameWithinExec(work) || !isAcross(work)) break;
    for (const { command, argv, database } of callsOf(work)) {
      keys.addAll(keyNamesIfValid(command, argv, database));
      callCount++;
      for (const word of argv) bytes += word.length;
    }
    if (callCount > CALLS_MAX || keys.names.length > MEMBER_KEYS_MAX || bytes > MEMBER_BYTES_MAX) break;
    works.push(work);
  }
  return works;
}

function isSameWithinExec(work: Work): boolean {
  if (!mayShareCommit(work) || (work.transaction?.watched.length ?? 0) > 0) return false;
  // The guard of KAHUNA.ONCE covers the whole transaction that it is in.
  return callsOf(work).every(
    ({ command, database }) => !command.mayBlock && command !== guardSpec && database !== EPHEMERAL_DATABASE,
  );
}

export function combined(works: readonly [Work, ...Work[]], nowMs: number): Request {
  const [{ protocol, isNoTouch, mark }] = works;
  const leftMs = Math.min(...works.map(({ deadlineMs }) => deadlineMs)) - nowMs;
  return {
    call: null,
    transaction: { calls: works.flatMap(callsOf), watched: [] },
    isCombined: true,
    protocol,
    isNoTouch,
    deadlineMs: nowMs + Math.floor(TIME_SHARE * leftMs),
    mark,
  };
}

/** The reply of each request; null if they must run one by one. */
export function divided(works: readonly Work[], answer: Reply): readonly Reply[] | null {
  const reply = decodedReply(answer);
  if (reply instanceof ErrorReply) return isUncertain(reply) ? works.map(() => reply) : null;
  if (!Array.isArray(reply)) return works.map(() => UNREADABLE);
  const replies: readonly Reply[] = reply;
  let end = 0;
  return works.map((work): Reply => {
    const start = end;
    end += callsOf(work).length;
    if (work.call === null) return replies.slice(start, end);
    return replies[start] ?? null;
  });
}

/**
 * A client that keeps its pipeline full sends a request for each reply. This waits for them as a batch does
 * (txn/batch/commit-delay.ts), but not once the session has a request that cannot be combined.
 */
export function untilRefilled(
  mark: WriteMark,
  last: LastCommit,
  { timers, isAcross }: { readonly timers: Pick<Timers, 'after'>; readonly isAcross: (work: Work) => boolean },
): Promise<void> | null {
  if (combinable(mark.waiting, isAcross).length < mark.waiting.length) return null;
  return new Promise((resolve) => {
    const delay = new CommitDelay();
    // If the function were assigned directly, V8 would allocate it in the old generation.
    const onWaiting = (): void => {
      const mayCombine = combinable(mark.waiting.slice(-1), isAcross).length > 0;
      delay.noteWaiting(mayCombine ? mark.waiting.length : Number.POSITIVE_INFINITY);
    };
    mark.onWaiting = onWaiting;
    delay.begin(timers, last, mark.waiting.length, () => {
      mark.onWaiting = null;
      resolve();
    });
  });
}
