/**
 * Evaluates the request of one attempt at its coordinator, and fetches the keys that it turns out to need.
 *
 * Only the first round of an attempt may wait for locks, in the global order. A key that is discovered later is locked
 * without waiting, so no cycle of waiters can form. Locks only avoid conflicts, because the commit compares versions:
 * - Keys that are merely predicted (reconnaissance.ts) are read without locks. So a wrong guess blocks nobody.
 * - If a lock is refused after many rounds, the remaining keys are read without locks too. The attempt may fail at its
 *   commit then, but it has discovered all keys, and the next one queues for all of them in its first round. Otherwise
 *   each contended key would cost an attempt.
 */
import type { ChangeNeed } from '../partition/evaluate/evaluation-interrupts.ts';
import { callsOf } from '../partition/evaluate/job.ts';
import type { KeyName } from '../partition/records/transaction-parts.ts';
import type { Reply } from '../resp/reply.ts';
import type { Attempt, KeySet } from './commit/attempt.ts';
import { type Evaluation, isReadOnly } from './evaluation/evaluate.ts';
import { Evaluator } from './evaluation/evaluator.ts';
import { ANY_KEY } from './evaluation/fetched-keys.ts';
import { DISCOVERY_TIMEOUTS_MAX, ROUNDS_BEFORE_RECONNAISSANCE } from './limits.ts';
import type { Participants, Request } from './host.ts';
import { Prefetch } from './fetch/fetcher.ts';
import { Reconnaissance, roundsBeforeReconnaissance } from './fetch/reconnaissance.ts';
import type { RemoteRequest } from './evaluation/remote-calls.ts';
import { CONFLICT, type TwoPhaseClient } from './commit/two-phase-client.ts';

/** An attempt that fetches the keys of its request. It takes no locks if `attempt.isConfirmed`. */
export interface FetchingAttempt {
  readonly attempt: Attempt;
  /** The keys that the request names, and those that its attempts have discovered. */
  readonly keys: KeySet;
  /** An earlier attempt had a conflict, so this one waits in the queues of its keys, in their order. */
  readonly isOrdered: boolean;
}

/** An evaluation that lacks nothing. */
type CompleteEvaluation = Extract<Evaluation, { readonly reply: Reply } | { readonly waitsFor: ChangeNeed }>;

/** Fetches what the evaluation lacks, until it lacks nothing. */
export function evaluateCompletely(
  participants: Participants,
  twoPhase: TwoPhaseClient,
  request: Request,
  fetching: FetchingAttempt,
): Promise<CompleteEvaluation | typeof CONFLICT> {
  return new KeyDiscovery(participants, twoPhase, request, fetching).run();
}

class KeyDiscovery {
  readonly #participants: Participants;
  readonly #twoPhase: TwoPhaseClient;
  readonly #request: Request;
  readonly #attempt: Attempt;
  readonly #keys: KeySet;
  readonly #isOrdered: boolean;
  readonly #evaluator: Evaluator;
  readonly #reconnaissance: Reconnaissance;
  readonly #prefetch: Prefetch;
  #rounds = 0;
  #isLockRefused = false;

  constructor(participants: Participants, twoPhase: TwoPhaseClient, request: Request, fetching: FetchingAttempt) {
    const { view } = fetching.attempt;
    this.#participants = participants;
    this.#twoPhase = twoPhase;
    this.#request = request;
    this.#attempt = fetching.attempt;
    this.#keys = fetching.keys;
    this.#isOrdered = fetching.isOrdered;
    this.#reconnaissance = new Reconnaissance(view, participants, roundsBeforeReconnaissance(request));
    this.#prefetch = new Prefetch(participants, twoPhase, fetching.attempt);
    this.#evaluator = new Evaluator(request, view, participants, {
      begin: () => view.begin(request.protocol),
      isWanted: this.#prolong,
    });
  }

  async run(): Promise<CompleteEvaluation | typeof CONFLICT> {
    const { clock } = this.#participants;
    let firstFetchedMs = 0;
    try {
      let evaluation: Evaluation;
      if (this.#attempt.isConfirmed) evaluation = { missing: this.#keys.names };
      else if (this.#isOrdered) evaluation = { missing: [this.#keys.names[0] ?? ANY_KEY] };
      // A request that only sets keys needs none of their values, unless it must queue for them.
      else evaluation = await this.#evaluator.next();
      for (; 'missing' in evaluation || 'remoteRequests' in evaluation; this.#rounds++) {
        const isMet = await ('missing' in evaluation
          ? this.#fetch(evaluation.missing)
          : this.#ask(evaluation.remoteRequests));
        if (!isMet) return CONFLICT;
        if (this.#rounds === 0) firstFetchedMs = clock.monotonicMs();
        evaluation = await this.#evaluator.next();
      }
      return evaluation;
    } finally {
      if (this.#rounds > 1 || callsOf(this.#request).some(({ command }) => command.script !== null))
        this.#rememberKeys();
      if (this.#rounds > ROUNDS_BEFORE_RECONNAISSANCE) this.#extendDeadline(clock.monotonicMs() - firstFetchedMs);
      this.#evaluator.close();
    }
  }

  /** A long discovery must leave time for the attempt that locks what it has found. */
  #extendDeadline(ms: number): void {
    const request = this.#request;
    const lastMs = this.#attempt.sinceMs + DISCOVERY_TIMEOUTS_MAX * this.#participants.commandTimeoutMs;
    request.deadlineMs = Math.max(request.deadlineMs, Math.min(request.deadlineMs + ms, lastMs));
  }

  /** The next attempt also queues for the predicted keys that were used, and for those that were only set. */
  #rememberKeys(): void {
    const { source, writes } = this.#attempt.view;
    this.#keys.addAll(source.reads());
    this.#keys.addAll(writes.keys());
  }

  readonly #prolong = (): boolean => {
    this.#twoPhase.prolong(this.#attempt);
    return true;
  };

  /** False after a conflict. */
  async #fetch(missing: readonly KeyName[]): Promise<boolean> {
    const keys = this.#keys;
    const isFirst = this.#rounds === 0;
    if (!isFirst || keys.names.length === 0) keys.addAll(missing);
    if (!isFirst) this.#prolong();
    const names = isFirst ? keys.names : missing;
    if (this.#attempt.isConfirmed) await this.#twoPhase.read(this.#attempt, names);
    else if (
      !(await (isFirst && this.#isOrdered ? this.#twoPhase.lockInOrder(this.#attempt, names) : this.#lock(names)))
    )
      return false;
    if (isFirst && this.#isOrdered) this.#twoPhase.leaveTimeToCommit(this.#attempt);
    await this.#predict();
    return true;
  }

  async #lock(names: readonly KeyName[]): Promise<boolean> {
    if (!this.#isLockRefused && (await this.#twoPhase.lockAtOnce(this.#attempt, names))) return true;
    if (this.#rounds < ROUNDS_BEFORE_RECONNAISSANCE) return false;
    this.#isLockRefused = true;
    return this.#prefetch.fetch(names, [], this.#attempt.deadlineMs);
  }

  /** False after a conflict. */
  async #ask(remoteRequests: readonly RemoteRequest[]): Promise<boolean> {
    this.#prolong();
    if (!(await this.#twoPhase.remoteRequester.ask(this.#attempt, remoteRequests, () => this.#unlockCopied())))
      return false;
    if (remoteRequests.some(({ kind }) => kind !== 'copy')) await this.#predict();
    return true;
  }

  /** Reads what the request is expected to need. It may not need it, so a failure only ends the predictions. */
  async #predict(): Promise<void> {
    const request = this.#request;
    const run = { requests: [request], realWork: this.#evaluator.work, goesOn: this.#prolong };
    const prediction = await this.#reconnaissance.predict(run);
    if (prediction !== null && !(await this.#prefetch.predicted(prediction, request.protocol)))
      this.#reconnaissance.stop();
  }

  /**
   * Called once collections were copied, because fetching them may take long. No locks are held meanwhile, unless a
   * concurrent change has made an earlier attempt fail. A read needs no locks once the present instant is confirmed as
   * the snapshot of all that it has read. False if something has changed.
   */
  async #unlockCopied(): Promise<boolean> {
    const attempt = this.#attempt;
    if (isReadOnly(this.#request)) {
      attempt.isOfOneSnapshot ||= await this.#twoPhase.confirm(attempt, attempt.view.source.allFetched());
      if (!attempt.isOfOneSnapshot) return false;
    } else if (this.#isOrdered) return true;
    this.#twoPhase.release(attempt);
    return true;
  }
}
