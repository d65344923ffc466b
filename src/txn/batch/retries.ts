/**
 * Decides what becomes of the members of an attempt that has failed. Nothing of such an attempt was applied, so any
 * member may safely run again.
 *
 * Invariant: a member gets an error only if it would have got it alone, that is, if it ran alone on keys that it had
 * read, or if its own time is up. All others run again until their deadlines (scheduler.ts).
 */
import type { ErrorReply } from '../../resp/reply.ts';
import { isWrongPartition } from '../../resp/wrong-partition.ts';
import type { Attempt } from '../commit/attempt.ts';
import type { TransactionHost } from '../host.ts';
import { CONFLICT } from '../step-replies.ts';
import type { Member, Outcome } from './member.ts';

/** For each cause of a failure, the outcome of the members that get no error. */
const RETRY_AFTER = {
  /** A key has changed or moved. The next attempt queues for its locks. */
  conflict: 'conflict',
  /** Few members have a part in the conflict, so the keys of the others must not count as contended. */
  conflictOfIndependent: 'later',
  /** A repeated KAHUNA.ONCE must get its recorded reply, even if a new execution would fail. */
  errorWithAssumption: 'conflict',
  /** The time of some member is up. The others stay together. */
  timeout: 'later',
  /** Any member may have caused it. */
  error: 'alone',
} as const;

interface Failure {
  readonly host: TransactionHost;
  readonly attempt: Attempt;
  readonly members: readonly Member[];
  readonly isIndependent: boolean;
  readonly reply: ErrorReply;
}

export function outcomesAfter(failure: Failure): (member: Member) => Outcome {
  const { host, attempt, reply } = failure;
  const cause = causeOf(failure);
  return (member) => {
    if (cause !== 'timeout' && cause !== 'error') return RETRY_AFTER[cause];
    if (!attempt.view.isShared) return { reply };
    member.allowForProgress(host);
    // Only its entry node decides when the time of a forwarded request is up.
    return member.origin === null && isLate(host, member) ? { reply } : RETRY_AFTER[cause];
  };
}

function causeOf({ host, attempt, members, isIndependent, reply }: Failure): keyof typeof RETRY_AFTER {
  if (reply === CONFLICT || isWrongPartition(reply)) return isIndependent ? 'conflictOfIndependent' : 'conflict';
  if (members.some((member) => isLate(host, member))) return 'timeout';
  // The deadline may be that of a member that has left.
  if (attempt.view.isShared && host.clock.monotonicMs() >= attempt.deadlineMs) return 'timeout';
  return attempt.view.source.hasAssumption ? 'errorWithAssumption' : 'error';
}

function isLate({ clock }: TransactionHost, { request }: Member): boolean {
  return clock.monotonicMs() >= request.deadlineMs;
}

/** Gives a lone request the time for its next attempt. */
export function allowTimeForRetry({ clock, commandTimeoutMs }: TransactionHost, member: Member, failed: Attempt): void {
  const { lateMs, deadlineMs, isConfirmed } = failed;
  const wasTentative = member.conflicts === 0 || isConfirmed;
  const isFirstOverrun = lateMs > 0 && !member.wasLate;
  // An attempt that has not queued for its locks, or had too short a budget, must leave time for a better one.
  if (wasTentative || isFirstOverrun) member.request.deadlineMs = Math.max(member.request.deadlineMs, deadlineMs);
  if (lateMs === 0) return;
  member.wasLate = true;
  // It cannot be late by more than its age, unless a clock is ahead. The next attempt starts from that clock anyway.
  const neededMs = member.prepareBudgetMs + Math.min(lateMs, clock.monotonicMs() - member.sinceMs);
  member.prepareBudgetMs = neededMs + Math.min(neededMs, commandTimeoutMs / 4);
}
