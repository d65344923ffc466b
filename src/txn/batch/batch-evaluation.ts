/**
 * Evaluates the members of a group one after the other on one overlay, each on top of the changes of those before it.
 *
 * A member that cannot share the commit is rolled back and affects no other. It either continues alone, or is left to
 * the next group.
 *
 * When a member lacks keys or elements, it and all members after it run ahead (reconnaissance.ts), and what they will
 * need is fetched together. So the number of round trips does not grow with the size of the group.
 */
import { mustExist } from '../../base/assert.ts';
import type { Args } from '../../commands/framework/args.ts';
import type { Announcement } from '../../commands/framework/publication.ts';
import type { Runnable } from '../../commands/framework/view.ts';
import type { WrittenKey } from '../../partition/evaluate/overlay/write-set.ts';
import type { Reply } from '../../resp/reply.ts';
import { isCollection } from '../../values/codec.ts';
import { AllKeysNeeded } from '../all-keys/interrupts.ts';
import { type Attempt, KeySet } from '../commit/attempt.ts';
import { type Result, waitAfter } from '../attempt-result.ts';
import type { Evaluation, Lack } from '../evaluation/evaluate.ts';
import { Evaluator } from '../evaluation/evaluator.ts';
import { clientOf, type Participants } from '../host.ts';
import { Prefetch } from '../fetch/fetcher.ts';
import { Reconnaissance } from '../fetch/reconnaissance.ts';
import { showsRevisions, TransactionView } from '../evaluation/transaction-view.ts';
import { CONFLICT, type TwoPhaseClient } from '../commit/two-phase-client.ts';
import {
  GROUP_BYTES_MAX,
  GROUP_EVALUATION_MS,
  GROUP_FETCH_TIMEOUTS,
  MEMBER_BYTES_MAX,
  MEMBER_KEYS_MAX,
  MEMBER_ROUNDS_MAX,
  MEMBER_SLICES_MAX,
} from './limits.ts';
import { ALONE, type Member, originOf } from './member.ts';

/** The member is left to the next group. */
const LATER = Symbol('later');

/** What a member gets if the group commits. */
export interface Evaluated {
  readonly member: Member;
  readonly result: Result;
  /** False if it has certainly changed nothing. */
  readonly mayHaveWritten: boolean;
  readonly publications: readonly Announcement[];
  readonly hits: number;
  readonly misses: number;
}

/** Locks the keys of the members. False after a conflict. */
export type Lock = () => Promise<boolean>;

export interface GroupTools {
  readonly participants: Participants;
  readonly twoPhase: TwoPhaseClient;
}

/** The overlay of a group. It notices a script that calls a command which `mayJoin` keeps out of groups. */
export class GroupView extends TransactionView {
  hasRunOwnCommand = false;

  override run(command: Runnable, args: Args): Reply {
    if (showsRevisions(command)) this.hasRunOwnCommand = true;
    return super.run(command, args);
  }
}

export class GroupEvaluation {
  /** The members whose changes are in the overlay, in their order. */
  readonly evaluated: Evaluated[] = [];
  /** The members that must continue alone. */
  readonly alone: Member[] = [];
  readonly #tools: GroupTools;
  readonly #attempt: Attempt;
  readonly #view: GroupView;
  /** Null once the keys of the members are locked. */
  #lock: Lock | null = null;
  readonly #reconnaissance: Reconnaissance;
  readonly #prefetch: Prefetch;
  /** Units of work of the last evaluation of a member. */
  #work = 0;
  /** Time of all evaluations, without the round trips between them. */
  #evaluatedMs = 0;
  #hasForwarded = false;

  /** `view` is that of the attempt. */
  constructor(tools: GroupTools, attempt: Attempt, view: GroupView) {
    this.#tools = tools;
    this.#attempt = attempt;
    this.#view = view;
    this.#reconnaissance = new Reconnaissance(view, tools.participants, 0);
    this.#prefetch = new Prefetch(tools.participants, tools.twoPhase, attempt);
  }

  /**
   * Evaluates members, and returns those that are left to the next group. Their keys are locked, or else `lock` locks
   * them when the first one is needed. Throws ReplyError.
   */
  async run(members: readonly Member[], lock: Lock | null): Promise<readonly Member[] | typeof CONFLICT> {
    this.#lock = lock;
    this.#hasForwarded = originOf(members) !== null;
    const { clock, commandTimeoutMs } = this.#tools.participants;
    const untilMs = clock.monotonicMs() + GROUP_FETCH_TIMEOUTS * commandTimeoutMs;
    let at = 0;
    while (at < members.length) {
      const isLate = this.#evaluatedMs > GROUP_EVALUATION_MS || clock.monotonicMs() > untilMs;
      if (at > 0 && (isLate || this.#view.writes.bytes > GROUP_BYTES_MAX)) break;
      const member = mustExist(members[at], 'a member is left');
      const outcome = await this.#evaluateCompletely(member, () => members.slice(at));
      if (outcome === CONFLICT) return CONFLICT;
      if (outcome === LATER) break;
      if (outcome === ALONE) this.alone.push(member);
      else this.evaluated.push(outcome);
      at++;
    }
    return members.slice(at);
  }

  /**
   * Fetches what the evaluation of the member lacks and repeats it. The members before it are not evaluated again.
   * `rest` returns the member and those after it.
   */
  async #evaluateCompletely(
    member: Member,
    rest: () => readonly Member[],
  ): Promise<Evaluated | typeof ALONE | typeof LATER | typeof CONFLICT> {
    const { participants, twoPhase } = this.#tools;
    const startMs = participants.clock.monotonicMs();
    this.#view.remote.forget();
    for (let rounds = 0; ; rounds++) {
      const outcome = await this.#evaluate(member);
      if (typeof outcome === 'symbol' || 'result' in outcome) return outcome;
      if (this.#lock !== null) {
        if (!(await this.#lock())) return CONFLICT;
        this.#lock = null;
        continue;
      }
      if (rounds === MEMBER_ROUNDS_MAX) {
        // The discovery of keys does not count against the deadline (key-discovery.ts).
        member.request.deadlineMs += participants.clock.monotonicMs() - startMs;
        return ALONE;
      }
      if (await this.#fetchPredicted(rest(), outcome)) continue;
      if ('missing' in outcome) {
        if (outcome.missing.length > MEMBER_KEYS_MAX) return ALONE;
        member.keys.addAll(outcome.missing);
        if (!(await twoPhase.lockAtOnce(this.#attempt, outcome.missing))) return CONFLICT;
      } else {
        // Copying a collection takes long, and is done without locks.
        if (outcome.remoteRequests.some(({ kind }) => kind === 'copy')) return ALONE;
        if (!(await twoPhase.remoteRequester.ask(this.#attempt, outcome.remoteRequests))) return CONFLICT;
      }
    }
  }

  /** Fetches what the members are expected to need. True if that has probably met the lack of the first one. */
  async #fetchPredicted(members: readonly Member[], lack: Lack): Promise<boolean> {
    const { participants, twoPhase } = this.#tools;
    const { source, writes, protocol } = this.#view;
    const prediction = await this.#reconnaissance.predict({
      requests: members.map(({ request }) => request),
      earlier: writes,
      realWork: this.#work,
      goesOn: () => {
        twoPhase.prolong(this.#attempt);
      },
    });
    if (prediction === null) return false;
    if (!(await this.#prefetch.predicted(prediction, protocol))) this.#reconnaissance.stop();
    if ('missing' in lack) return lack.missing.some((name) => source.has(name));
    const predicted = new KeySet(participants.mayFetchParts ? prediction.parts.map(({ name }) => name) : []);
    return lack.remoteRequests.some(({ names }) => names.some((name) => predicted.has(name)));
  }

  /** Evaluates the member once. The overlay keeps its changes only if the outcome has a result. */
  async #evaluate(member: Member): Promise<Evaluated | Lack | typeof ALONE | typeof LATER> {
    const { participants, twoPhase } = this.#tools;
    const { request } = member;
    const view = this.#view;
    const { writes } = view;
    const [start, bytesBefore, isFirstWriter] = [writes.savepoint(), writes.bytes, !view.hasChanged];
    const versions = participants.keepsHistory ? writes.keys().filter(needsOwnRevision) : [];
    const startMs = participants.clock.monotonicMs();
    const run = { sliceCount: 0, isTooLong: false };
    const evaluator = new Evaluator(request, view, participants, {
      begin: () => {
        this.#begin(member);
      },
      isWanted: () => {
        twoPhase.prolong(this.#attempt);
        run.isTooLong = this.#hasForwarded && ++run.sliceCount > MEMBER_SLICES_MAX;
        return !run.isTooLong;
      },
    });
    let evaluation: Evaluation;
    try {
      evaluation = await evaluator.next();
    } catch (thrown) {
      if (thrown instanceof AllKeysNeeded) return ALONE;
      throw thrown;
    } finally {
      evaluator.close();
      this.#work = evaluator.work;
      this.#evaluatedMs += participants.clock.monotonicMs() - startMs;
    }
    if (run.isTooLong) {
      writes.rollback(start);
      return ALONE;
    }
    if ('missing' in evaluation || 'remoteRequests' in evaluation) return evaluation;
    // As the first writer of a later group, it sees only committed revisions, and no other change adds to its size.
    const mustBeFirst = view.hasRunOwnCommand || writes.bytes - bytesBefore > MEMBER_BYTES_MAX;
    const replaces = versions.some(({ namespace, key, written }) => writes.at(namespace, key) !== written);
    if (replaces || (mustBeFirst && !isFirstWriter)) {
      writes.rollback(start);
      return LATER;
    }
    return {
      member,
      result: 'reply' in evaluation ? evaluation : waitAfter(view, member.first, evaluation.waitsFor),
      mayHaveWritten: writes.savepoint() > start,
      publications: view.outbox.takeAll(),
      hits: view.hits,
      misses: view.misses,
    };
  }

  #begin({ request, first }: Member): void {
    const view = this.#view;
    view.next(request.protocol);
    view.client = clientOf(this.#tools.participants, request.mark);
    view.outbox.clear();
    view.mayWait = request.call !== null;
    view.firstAttemptMs = first.ms;
    view.remembered = first.remembered;
    view.hasRunOwnCommand = false;
  }
}

/**
 * A group writes one version of each key. History and the change feed show each value of a string and each deletion, so
 * while history is kept, no later member may replace these.
 */
function needsOwnRevision({ written: { object } }: WrittenKey): boolean {
  return object === null || !isCollection(object.value);
}
