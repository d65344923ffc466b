/**
 * Evaluates the members of a batch one after the other on one overlay, each on top of the changes of those before it. A
 * member that cannot share the commit is rolled back, and affects no other.
 */
import { isPauseDue, sleep } from '../../base/pause.ts';
import type { NotResident } from '../../commands/framework/view.ts';
import type { WrittenKey } from '../../partition/evaluate/overlay/write-set.ts';
import type { KeyName } from '../../partition/records/transaction-parts.ts';
import { isCollection } from '../../values/codec.ts';
import type { Attempt } from '../commit/attempt.ts';
import { Evaluator } from '../evaluation/evaluator.ts';
import { NotFetched, ScopeNeeded } from '../evaluation/needs.ts';
import type { TransactionView } from '../evaluation/transaction-view.ts';
import type { TransactionTools } from '../commit/two-phase-client.ts';
import type { KeyAccess } from '../fetch/fetcher.ts';
import type { TransactionHost } from '../host.ts';
import { DISCOVERY_TIMEOUTS_MAX } from '../limits.ts';
import { withAnswer } from './forwarding.ts';
import {
  BATCH_BYTES_MAX,
  BATCH_TIMEOUTS_MAX,
  MEMBER_BYTES_MAX,
  MEMBER_KEYS_MAX,
  MEMBER_ROUNDS_MAX,
  MEMBER_SLICES_MAX,
} from './limits.ts';
import type { EvaluatedMember, Member, Outcome } from './member.ts';
import type { MemberWrites } from './member-writes.ts';

interface Context extends TransactionTools {
  readonly attempt: Attempt;
  readonly access: KeyAccess;
  /** Null if the members share a revision. */
  readonly memberWrites: MemberWrites | null;
}

/**
 * Evaluates the members in `outcomes`, and returns those whose changes are in the overlay. It sets the outcome of those that
 * need another scope. Throws ReplyError.
 */
export async function evaluateBatch(context: Context, outcomes: Map<Member, Outcome>): Promise<EvaluatedMember[]> {
  const { host, attempt, memberWrites } = context;
  const { view } = attempt;
  const { writes } = view;
  const members = [...outcomes.keys()];
  const evaluated: EvaluatedMember[] = [];
  const untilMs = host.clock.monotonicMs() + BATCH_TIMEOUTS_MAX * host.commandTimeoutMs;
  let sliceMs = host.clock.monotonicMs();
  // This batch may not change these keys again, so members that name one wait for the next batch.
  const finalKeys: KeyName[] = [];
  for (const [at, member] of members.entries()) {
    if (finalKeys.some((name) => member.keys.has(name))) continue;
    if (at > 0 && (host.clock.monotonicMs() > untilMs || writes.bytes > BATCH_BYTES_MAX)) break;
    if (at > 0 && isPauseDue(host.clock, sliceMs)) {
      await sleep(host, 0);
      sliceMs = host.clock.monotonicMs();
    }
    const [start, bytesBefore] = [writes.savepoint(), writes.bytes];
    const versions = host.keepsHistory && memberWrites === null ? writes.keys().filter(needsOwnRevision) : [];
    const result = await evaluateMember(context, member, () => members.slice(at));
    const isTooLarge = start > 0 && writes.bytes - bytesBefore > MEMBER_BYTES_MAX;
    const replaced = versions.find(({ namespace, key, written }) => writes.at(namespace, key) !== written);
    if (typeof result === 'string') {
      writes.rollback(start);
      outcomes.set(member, result);
    } else if (isTooLarge || replaced !== undefined) {
      writes.rollback(start);
      if (replaced === undefined || !member.keys.has(replaced)) break;
      finalKeys.push(replaced);
    } else {
      const { hits, misses, outbox } = view;
      const mayHaveWritten = writes.savepoint() > start;
      evaluated.push(withAnswer({ member, result, mayHaveWritten, publications: outbox.takeAll(), hits, misses }));
      memberWrites?.take();
      if (memberWrites?.isClosed === true) break;
    }
  }
  attempt.trace?.lap('evaluate');
  return evaluated;
}

/** `rest` returns the member and those after it. Their needs are predicted together, so they share the round trips. */
async function evaluateMember(context: Context, member: Member, rest: () => readonly Member[]): Promise<Outcome> {
  const { host, twoPhase, attempt, access } = context;
  const { view } = attempt;
  const { isShared } = view;
  const { request } = member;
  let [sliceCount, roundCount] = [0, 0];
  let suppliedMs = 0;
  const mayGoOn = (): boolean => twoPhase.prolong(attempt) === null;
  const supply = async (need: NotResident, realWork: number): Promise<void> => {
    attempt.trace?.lap('evaluate');
    if (isShared && roundCount === MEMBER_ROUNDS_MAX) throw new ScopeNeeded('alone');
    // The first need of a batch may be the time, for which it fetches the key of any member.
    const isOwn = !isShared || attempt.participants.size > 0;
    if (need instanceof NotFetched && isOwn) member.keys.addAll(access.retryKeys(need.names));
    if (isShared && need instanceof NotFetched && need.names.length > MEMBER_KEYS_MAX) throw new ScopeNeeded('alone');
    if (attempt.participants.size > 0) twoPhase.mustProlong(attempt);
    const requests = rest().map((one) => one.request);
    await access.supply(need, { requests, earlier: isShared ? view.writes : null, realWork, isWanted: mayGoOn });
    const nowMs = host.clock.monotonicMs();
    if (++roundCount > 1 && member.origin === null) extendDeadline(host, member, nowMs - suppliedMs);
    suppliedMs = nowMs;
  };
  const isWanted = (): boolean => mayGoOn() && !(isShared && ++sliceCount > MEMBER_SLICES_MAX);
  const hooks = { begin: () => begin(view, member), isWanted, supply, mustRestart: isShared };
  try {
    const evaluation = await new Evaluator(request, view, host, hooks).run();
    if (sliceCount > MEMBER_SLICES_MAX) return 'alone';
    if ('reply' in evaluation) return evaluation;
    const { keys, type, consumerGroup } = evaluation.waitsFor;
    member.first = { ms: view.firstRunMs, remembered: view.remembered };
    return { waitsFor: { keys: view.source.checksOf(keys), type, consumerGroup } };
  } catch (thrown) {
    if (thrown instanceof ScopeNeeded) return thrown.kind;
    throw thrown;
  }
}

/** Prepares the view for a run of the member from its start. */
function begin(view: TransactionView, { request, first, turns, prepareBudgetMs }: Member): void {
  if (view.isShared) view.next(request.protocol);
  else view.begin(request.protocol);
  view.outbox.clear();
  view.client = request.mark.client;
  view.mayWait = request.call !== null;
  view.firstAttemptMs = first.ms;
  view.remembered = first.remembered;
  view.turns = turns;
  view.prepareBudgetMs = prepareBudgetMs;
}

/** A long discovery of keys must leave time for the attempt that locks them. */
function extendDeadline(host: TransactionHost, { request, sinceMs }: Member, ms: number): void {
  const lastMs = sinceMs + DISCOVERY_TIMEOUTS_MAX * host.commandTimeoutMs;
  request.deadlineMs = Math.max(request.deadlineMs, Math.min(request.deadlineMs + ms, lastMs));
}

/**
 * Before cluster version 6, a batch writes one version of each key. History and the change feed show each value of a
 * string and each deletion, so while history is kept, no later member may replace these.
 */
function needsOwnRevision({ written: { object } }: WrittenKey): boolean {
  return object === null || !isCollection(object.value);
}
