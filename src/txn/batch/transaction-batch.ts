/**
 * One attempt of one or more requests: it evaluates them in order of arrival, and commits them as one transaction.
 *
 * Why this is strictly serializable: no member is answered before the decision, and each had arrived before the batch
 * read anything. So all members take effect at the decision, in the order of their evaluation. A session has at most one
 * cross-partition request under way, so any order is permitted.
 */
import { mustExist } from '../../base/assert.ts';
import { sleep } from '../../base/pause.ts';
import type { TimerHandle } from '../../base/platform.ts';
import { callsOf } from '../../partition/evaluate/job.ts';
import { WriteSet } from '../../partition/evaluate/overlay/write-set.ts';
import { fail } from '../../resp/errors.ts';
import { ErrorReply } from '../../resp/reply.ts';
import { GlobalLock } from '../all-keys/global-lock.ts';
import { LockedKeyspace } from '../all-keys/locked-keyspace.ts';
import type { Attempt } from '../commit/attempt.ts';
import type { TransactionTools } from '../commit/two-phase-client.ts';
import { hasScript, isReadOnly } from '../evaluation/evaluate.ts';
import { FetchedKeys } from '../evaluation/fetched-keys.ts';
import { TransactionView } from '../evaluation/transaction-view.ts';
import { Fetcher, type KeyAccess } from '../fetch/fetcher.ts';
import { KeySet, NO_KEYS } from '../keys.ts';
import { CONFLICT_PAUSE_MAX_MS, CONFLICT_PAUSE_STEP_MS, LOCK_FREE_READS_MS, READ_ROUNDS_MAX } from '../limits.ts';
import { CONFLICT, isUncertain, replyOfError } from '../step-replies.ts';
import { Trace } from '../trace.ts';
import { evaluateBatch } from './batch-evaluation.ts';
import { expectsMore } from './commit-delay.ts';
import { forwardedOf } from './forwarding.ts';
import { FOREIGN_LOCK_TIMEOUTS, INDEPENDENT_PREPARE_MS } from './limits.ts';
import type { EvaluatedMember, Member, Outcome, Result } from './member.ts';
import { MemberWrites } from './member-writes.ts';
import type { KeyName } from '../../partition/records/transaction-parts.ts';
import { allowTimeForRetry, outcomesAfter } from './retries.ts';

type Outcomes = ReadonlyMap<Member, Outcome>;

export class TransactionBatch {
  /** The keys that its members are known to use, other than by fences. */
  readonly keys = new KeySet([]);
  /** True after a conflict, an error or a wait that has ended the attempt for all members. */
  hasFailed = false;
  readonly #tools: TransactionTools;
  readonly #allKeys: readonly KeyName[];
  /** Forwarded members may leave while the batch waits for its first locks, because none is evaluated yet. */
  #members: readonly Member[];
  #phase: 'locking' | 'running' = 'locking';
  readonly #isIndependent: boolean;
  readonly #isContended: boolean;
  readonly #conflicts: number;
  readonly #attempt: Attempt;
  readonly #access: KeyAccess;
  #timer: TimerHandle | null = null;

  /** `members` begins with the oldest. `isIndependent`: they need not have a key in common. */
  constructor(tools: TransactionTools, members: readonly Member[], isIndependent: boolean) {
    const { host, twoPhase } = tools;
    const first = mustExist(members[0], 'a batch has a member');
    const { request, scope, sinceMs, reservation } = first;
    const nowMs = host.clock.monotonicMs();
    this.#tools = tools;
    this.#members = members;
    this.#isIndependent = isIndependent;
    this.#isContended = members.length > 1 ? !isIndependent : first.origin?.isIndependent === false;
    this.#conflicts = Math.max(...members.map(({ conflicts }) => conflicts));
    for (const { exclusiveKeys } of members) this.keys.addAll(exclusiveKeys);
    const fenced = members.flatMap(({ keys }) => keys.names.filter((name) => !this.keys.has(name)));
    const readOnlyKeys = new KeySet(fenced);
    this.#allKeys = [...readOnlyKeys.names, ...this.keys.names];

    const writes = new WriteSet();
    const locked = scope === 'all keys' ? new LockedKeyspace(host, writes) : null;
    const view = new TransactionView(host, locked ?? new FetchedKeys(host, this.#allKeys[0]), writes);
    view.isShared = members.length > 1 || first.origin !== null;
    // A read takes no locks, unless its keys keep changing.
    const isEarly =
      this.#conflicts === 0 || (this.#conflicts < READ_ROUNDS_MAX && nowMs < sinceMs + LOCK_FREE_READS_MS);
    const isConfirmed = locked === null && isEarly && isReadOnly(request);
    const deadlineMs = Math.min(nowMs + host.commandTimeoutMs, ...members.map((one) => one.request.deadlineMs));
    const sessionMark = view.isShared ? host.leaders.newMark() : request.mark;
    first.reservation = null;
    if (reservation !== null) twoPhase.renew(reservation);
    this.#attempt = reservation?.over(view) ?? twoPhase.begin(view, { sessionMark, sinceMs, deadlineMs, isConfirmed });
    this.#attempt.readOnlyKeys = readOnlyKeys;
    this.#access =
      locked === null ? new Fetcher(tools, this.#attempt, request) : new GlobalLock(tools, this.#attempt, locked);
  }

  async run(): Promise<Outcomes> {
    for (const { trace } of this.#members) trace?.lap('queue');
    const trace = new Trace(this.#tools.host.clock);
    this.#attempt.trace = trace;
    const outcomes = await new Promise<Outcomes>((resolve, reject) => {
      if (this.#attempt.view.isShared) this.#watch(resolve);
      this.#run().then(resolve, reject);
    });
    if (this.hasFailed) trace.lap('abort');
    const { view, readOnlyKeys } = this.#attempt;
    const writesShared = this.hasFailed && view.writes.keys().some((name) => readOnlyKeys.has(name));
    for (const [member, outcome] of outcomes) {
      member.trace?.addAttempt(trace, this.#members.length);
      // Two attempts that write a key of which they share the lock would fail each other again.
      if (writesShared) member.fencedKeys = NO_KEYS;
      if (typeof outcome !== 'string' || view.isShared) continue;
      // The next attempt of a lone request queues for all keys that this one has used.
      member.keys.addAll(this.#access.retryKeys([...view.source.reads(), ...view.writes.keys()]));
      allowTimeForRetry(this.#tools.host, member, this.#attempt);
    }
    return outcomes;
  }

  /**
   * True if a request would have to wait for this batch at the leaders anyway. That is so if the batch has one of its keys,
   * or will get one without first waiting for a key that the request does not need.
   */
  blocks({ keys, exclusiveKeys }: Member): boolean {
    const { view, participants } = this.#attempt;
    if (exclusiveKeys.some((name) => view.source.has(name))) return true;
    const awaited = [...participants.values()].find(({ isWaiting }) => isWaiting)?.requested ?? [];
    return keys.names.some((name) => this.keys.has(name)) && awaited.every((name) => keys.has(name));
  }

  /**
   * Returns forwarded members that are due. Lets the rest continue alone if some of them are held up by a key or a
   * partition that only others need.
   */
  #watch(resolve: (outcomes: Outcomes) => void, waitedMs = 0): void {
    const { host, twoPhase } = this.#tools;
    const ms = Math.ceil(FOREIGN_LOCK_TIMEOUTS * host.commandTimeoutMs);
    // Locking takes one round trip, and preparing two.
    const prepareMs = INDEPENDENT_PREPARE_MS + Math.ceil(3 * host.distances.baseLatencyMs);
    this.#timer = host.timers.after(this.#isIndependent ? Math.min(ms, prepareMs) : ms - waitedMs, () => {
      if (this.#phase === 'locking') this.#members = this.#members.filter((member) => !member.returnIfDue());
      const awaited = [...this.#attempt.participants.values()].flatMap(({ requested }) => requested);
      const isCommon = this.#members.every(({ keys }) => awaited.every((name) => keys.has(name)));
      // An attempt that has moved on to another partition is slow, but not held up.
      const lastWaitMs = Math.ceil(host.clock.monotonicMs() - this.#attempt.lockRequestedAtMs);
      const hasMoved = lastWaitMs < ms;
      const mayGoOn = !this.#isIndependent && this.#members.length > 0 && (isCommon || hasMoved);
      if (mayGoOn) this.#watch(resolve, hasMoved ? lastWaitMs : 0);
      else if (twoPhase.abandon(this.#attempt)) resolve(this.#failAll(() => 'alone'));
    });
  }

  async #run(): Promise<Outcomes> {
    const { host, twoPhase } = this.#tools;
    const attempt = this.#attempt;
    try {
      // Attempts that interfere with each other drift apart.
      const pauseMsMax = Math.min(CONFLICT_PAUSE_MAX_MS, this.#conflicts * CONFLICT_PAUSE_STEP_MS);
      if (this.#conflicts > 1) await sleep(host, host.random.u32() % (pauseMsMax + 1));
      const willRead =
        attempt.isConfirmed || this.#isContended || this.#members.some(({ request }) => hasScript(request));
      await this.#access.open(this.#allKeys, this.#conflicts > 0, willRead);
      if (attempt.isAbandoned) fail(CONFLICT);
      this.#phase = 'running';
      const outcomes = new Map<Member, Outcome>(this.#members.map((member) => [member, 'later']));
      const hasOwnRevisions = outcomes.size > 1 && host.keepsHistory && host.hasFeature('revisionOrder');
      const memberWrites = hasOwnRevisions ? new MemberWrites(attempt.view.writes) : null;
      const evaluated = await evaluateBatch({ host, twoPhase, attempt, access: this.#access, memberWrites }, outcomes);
      const uncertain = await this.#commit(evaluated, memberWrites);
      for (const one of evaluated) {
        if (uncertain === null) outcomes.set(one.member, this.#announce(one));
        // A member without writes may have seen changes that were not committed, and can safely run again.
        else if (one.mayHaveWritten) outcomes.set(one.member, { reply: uncertain });
      }
      return outcomes;
    } catch (thrown) {
      twoPhase.release(attempt);
      const [members, isIndependent] = [this.#members, this.#isIndependent];
      return this.#failAll(outcomesAfter({ host, attempt, members, isIndependent, reply: replyOfError(thrown) }));
    } finally {
      this.#timer?.cancel();
      twoPhase.remoteRequester.free(attempt);
    }
  }

  /** Returns the error if the outcome is unknown. Throws ReplyError if nothing was applied. */
  async #commit(evaluated: readonly EvaluatedMember[], memberWrites: MemberWrites | null): Promise<ErrorReply | null> {
    const { host, twoPhase } = this.#tools;
    const attempt = this.#attempt;
    const { reads, writes: merged, at } = await this.#access.changes();
    const writes = memberWrites?.all(host.order?.stride ?? 1) ?? merged;
    if (attempt.isConfirmed || writes.length === 0) {
      // A request that goes on to wait reveals nothing of what it has read.
      if (evaluated.some(({ result }) => 'reply' in result)) await this.#access.confirm(reads);
      attempt.trace?.lap('confirm');
      if (!attempt.conclude()) fail(CONFLICT);
      twoPhase.release(attempt);
      return null;
    }
    const isFollowed = expectsMore(evaluated.map(({ member }) => member.request));
    const forwarded = forwardedOf(evaluated);
    const timestamp = await twoPhase.committer.commit(attempt, { reads, writes, at, isFollowed, forwarded });
    const error = timestamp instanceof ErrorReply ? timestamp : null;
    if (error !== null && !isUncertain(error)) fail(error);
    // The commit has counted one transaction.
    host.stats[error === null ? 'committed' : 'uncertain'] += evaluated.filter((one) => one.mayHaveWritten).length - 1;
    if (this.#isContended) host.stats.noteContended(attempt.participants.keys(), requestCountOf(this.#members));
    return error;
  }

  /** Makes the effects of a committed member known, and returns its result. */
  #announce({ member, result, mayHaveWritten, publications, hits, misses }: EvaluatedMember): Result {
    const { host } = this.#tools;
    const { group, index } = this.#attempt.sessionMark;
    if (mayHaveWritten && index > 0) member.request.mark.wrote(group, index);
    if ('reply' in result) host.keyspaceStats.count({ hits, misses });
    host.clients.publish(publications);
    return result;
  }

  #failAll(outcomeOf: (member: Member) => Outcome): Outcomes {
    this.hasFailed = true;
    return new Map(this.#members.map((member) => [member, outcomeOf(member)]));
  }
}

/** A combined pipeline counts as the requests that its client has sent. */
function requestCountOf(members: readonly Member[]): number {
  return members.reduce((sum, { request }) => sum + (request.isCombined === true ? callsOf(request).length : 1), 0);
}
