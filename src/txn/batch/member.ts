/** A cross-partition request, with what its attempts have learned about it. */
import type { GroupId, Term } from '../../base/ids.ts';
import type { Announcement } from '../../commands/framework/publication.ts';
import { callsOf, tellsTime } from '../../partition/evaluate/job.ts';
import { LOCK_GRACE_TIMEOUTS } from '../../partition/limits.ts';
import type { RequestId } from '../../partition/records/entry-format.ts';
import type { KeyName } from '../../partition/records/transaction-parts.ts';
import type { Reply } from '../../resp/reply.ts';
import { LOCK_NAMESPACE, SEQUENCE_NAMESPACE } from '../../values/value.ts';
import type { Attempt } from '../commit/attempt.ts';
import { type Evaluated, isReadOnly, keysOfCall } from '../evaluation/evaluate.ts';
import type { Request, TransactionHost } from '../host.ts';
import { keysByGroup, KeySet, NO_KEYS, readByFence } from '../keys.ts';
import { PREPARE_MARGIN_MS } from '../limits.ts';
import type { Trace } from '../trace.ts';
import type { Awaited } from '../waiting.ts';
import { MEMBER_BYTES_MAX, MEMBER_CONFLICTS_MAX, MEMBER_KEYS_MAX } from './limits.ts';

/** The reply of a request, or the keys for which it must wait. */
export type Result = { readonly reply: Reply } | { readonly waitsFor: Awaited };

/**
 * The outcome of one attempt. After a string, nothing of the request was applied: it had a conflict, it is left to a later
 * batch, it needs a commit of its own, or it needs the global lock.
 */
export type Outcome = Result | 'conflict' | 'later' | 'alone' | 'all keys';

/** Where a forwarded request came from (forwarding.ts). */
export interface Origin {
  readonly id: RequestId;
  /** The partition to which it was sent, and the term in which this node led it then. */
  readonly group: GroupId;
  readonly term: Term;
  /** True once that term is over, or the request has waited here for too long. */
  readonly mustReturn: () => boolean;
  /** See FORWARD_REQUEST and FORWARD_ANSWER. */
  readonly isIndependent: boolean;
  hasMetOthers: boolean;
}

/** What a member gets if its batch commits. */
export interface EvaluatedMember {
  readonly member: Member;
  readonly result: Result;
  /** False if it has certainly changed nothing. */
  readonly mayHaveWritten: boolean;
  readonly publications: readonly Announcement[];
  readonly hits: number;
  readonly misses: number;
}

export class Member {
  readonly request: Request;
  /** The keys that it names, and those that its evaluations have used. */
  readonly keys: KeySet;
  /** Those of the keys that only its fences use, as far as is known. */
  fencedKeys = NO_KEYS;
  readonly trace: Trace | undefined;
  /** Monotonic ms at which it began. Each attempt queues for locks as if it had come then. */
  sinceMs: number;
  /** Null for a request of this node's own clients. */
  origin: Origin | null = null;
  scope: 'shared' | 'alone' | 'all keys';
  /** The number of its attempts that had a conflict. */
  conflicts = 0;
  isRetry = false;
  /** See TransactionView. */
  prepareBudgetMs: number;
  /** An attempt has exceeded that budget. */
  wasLate = false;
  /** For a blocking request: the partition time of its first evaluation, and View.remembered. */
  first = { ms: 0, remembered: '' };
  /** What its last wait has brought (waiting.ts). */
  reservation: Attempt | null = null;
  turns: readonly string[] = [];
  /** Is set while the scheduler has the request. */
  caller: { resolve(outcome: Outcome): void; reject(error: unknown): void } | null = null;

  constructor(request: Request, keys: readonly KeyName[], host: TransactionHost, trace?: Trace) {
    this.request = request;
    this.keys = new KeySet(keys);
    this.trace = trace;
    this.sinceMs = request.sinceMs ?? host.clock.monotonicMs();
    this.prepareBudgetMs = PREPARE_MARGIN_MS + Math.round(host.distances.nearestMs);
    this.scope = mayShareCommit(request) ? 'shared' : 'alone';
    const calls = callsOf(request);
    // The leaders of 0.4.0 would let readers starve a renewal.
    if (!calls.some(({ command }) => command.isFence) || !host.hasFeature('sharedFences')) return;
    const fenced = calls
      .filter(({ command }) => command.isFence)
      .flatMap((call) => readByFence(keysOfCall(call), call.database));
    const used = new KeySet(calls.filter(({ command }) => !command.isFence).flatMap(keysOfCall));
    this.keys.addAll(fenced);
    this.fencedKeys = new KeySet(fenced.filter((name) => !used.has(name)));
  }

  /** The keys for which it competes with other requests. */
  get exclusiveKeys(): readonly KeyName[] {
    const { keys, fencedKeys } = this;
    return fencedKeys === NO_KEYS ? keys.names : keys.names.filter((name) => !fencedKeys.has(name));
  }

  /** The running batch may be waiting for a reserved key, so the holder of the reservation cannot wait for that batch. */
  get mayJoin(): boolean {
    const keyCount = this.keys.names.length;
    if (keyCount === 0 || keyCount > MEMBER_KEYS_MAX || this.conflicts > MEMBER_CONFLICTS_MAX) return false;
    return this.scope === 'shared' && this.reservation === null;
  }

  /**
   * A request waits for a batch as it would wait at a leader (partition/leader/waiting/key-waits.ts): longer while its
   * partitions make progress. Only the entry node can extend the deadline of a forwarded request.
   */
  allowForProgress({ clock, partitions, commandTimeoutMs }: TransactionHost): void {
    const { request } = this;
    if (this.origin !== null || request.deadlineMs - clock.monotonicMs() > commandTimeoutMs / 2) return;
    // It has expired behind an earlier request of its pipeline.
    if (request.deadlineMs <= this.sinceMs) return;
    const latestMs = this.sinceMs + LOCK_GRACE_TIMEOUTS * commandTimeoutMs;
    const needsAll = this.scope === 'all keys' || callsOf(request).some(({ command }) => command.allKeys !== null);
    for (const group of needsAll ? partitions.groups : keysByGroup(this.keys.names, partitions).keys()) {
      const progressMs = Math.min(latestMs, partitions.lastProgressMs(group));
      request.deadlineMs = Math.max(request.deadlineMs, progressMs + commandTimeoutMs);
    }
  }

  /** True if it may renew or fence a lease. */
  get mayNeedLease(): boolean {
    return callsOf(this.request).some((call) => {
      const { isFence, isReadonly, mayBlock, namespace } = call.command;
      // MACQUIRE may block, but it also renews.
      return isFence || (!isReadonly && (!mayBlock || namespace === LOCK_NAMESPACE) && tellsTime(call));
    });
  }

  /** True if it was forwarded, and has now gone back to its entry node. No attempt may commit it afterwards. */
  returnIfDue(): boolean {
    if (this.origin?.mustReturn() !== true) return false;
    this.caller?.resolve('conflict');
    return true;
  }

  wake(reservation: Attempt | null, turns: readonly string[]): void {
    this.reservation = reservation;
    this.turns = turns;
    this.conflicts = 0;
    if (mayShareCommit(this.request)) this.scope = 'shared';
  }

  /** Takes note of why an attempt has failed. */
  retry(reason: Exclude<Outcome, Result>): void {
    this.isRetry = true;
    if (reason === 'conflict') this.conflicts++;
    else if (reason !== 'later') this.scope = reason;
  }
}

/**
 * Reads are left out, because by themselves they take no locks and never get UNCERTAIN. So are commands for locks and
 * sequences other than fences, because their watchers must see each change. Of the requests that block, only those that
 * move an element qualify.
 */
export function mayShareCommit(request: Evaluated): boolean {
  if (isReadOnly(request) || (request.call?.command.mayBlock === true && request.call.command.byKey === null))
    return false;
  let bytes = 0;
  for (const { command, argv } of callsOf(request)) {
    const isLockOrSequence = command.namespace === LOCK_NAMESPACE || command.namespace === SEQUENCE_NAMESPACE;
    if (command.allKeys !== null || (isLockOrSequence && !command.isFence)) return false;
    for (const word of argv) bytes += word.length;
  }
  return bytes <= MEMBER_BYTES_MAX;
}
