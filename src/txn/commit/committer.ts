/** The steps of two-phase commit that follow the evaluation: prepare, decide, and settle (see coordinator.ts). */
import { mustExist } from '../../base/assert.ts';
import type { GroupId, Term, Timestamp } from '../../base/ids.ts';
import { elementsSize } from '../../partition/evaluate/overlay/write-set.ts';
import { commitSpec, prepareSpec, statusSpec } from '../../partition/evaluate/steps/participant.ts';
import type { Step } from '../../partition/evaluate/steps/transaction-steps.ts';
import type { RecordedAnswer } from '../../partition/records/entry-format.ts';
import type { Intent, Outcome } from '../../partition/records/transaction-messages.ts';
import type { KeyCheck, KeyWrite } from '../../partition/records/transaction-parts.ts';
import { transactionTooLarge, tryAgain } from '../../resp/errors.ts';
import { ErrorReply } from '../../resp/reply.ts';
import { isWrongPartition } from '../../resp/wrong-partition.ts';
import { blobSize } from '../../values/blob.ts';
import type { Attempt } from './attempt.ts';
import type { Decisions } from './decisions.ts';
import { WRITTEN_BYTES_MAX } from '../limits.ts';
import { type Mark, type Participants, stepAlone } from '../host.ts';
import { withStagedValue } from './staging.ts';
import { isUncertain, outcomeOf } from '../step-replies.ts';

/** A write of more bytes than this determines which partition is the anchor. */
const LONG_WRITE_BYTES = 64 * 1024;

export interface Changes {
  readonly reads: readonly KeyCheck[];
  readonly writes: readonly KeyWrite[];
  /** Set if the transaction has forwarded requests (group-commit/forwarding.ts). */
  readonly forwarded?: Forwarded | undefined;
  /** Another commit in the same partitions is expected soon, whose entries can carry out this decision. */
  readonly isFollowed?: boolean;
}

/** The anchor is this partition. It commits only in this term, and logs the answers with the decision. */
export interface Forwarded {
  readonly group: GroupId;
  readonly term: Term;
  readonly answers: readonly RecordedAnswer[];
}

const ABANDONED: Outcome = { isDone: false, timestamp: 0 };
const NO_SHARE: Share = { checks: [], writes: [] };

/** The share of one partition in what a transaction read and writes. */
interface Share {
  readonly checks: KeyCheck[];
  readonly writes: KeyWrite[];
}

/** See TwoPhaseClient. */
interface Locks {
  prolong(attempt: Attempt): void;
  release(attempt: Attempt, but?: readonly GroupId[]): void;
}

export class Committer {
  readonly #participants: Participants;
  readonly #decisions: Decisions;
  readonly #locks: Locks;

  constructor(participants: Participants, decisions: Decisions, locks: Locks) {
    this.#participants = participants;
    this.#decisions = decisions;
    this.#locks = locks;
  }

  /** See TwoPhaseClient.commit. Null stands for a conflict. */
  async commit(
    attempt: Attempt,
    { reads, writes: changes, forwarded, isFollowed = false }: Changes,
  ): Promise<Timestamp | ErrorReply | null> {
    const { id, mark } = attempt;
    const goesOn = (): void => {
      this.#locks.prolong(attempt);
    };
    // A staged value would choose the anchor.
    const writes =
      forwarded === undefined
        ? await withStagedValue(changes, { participants: this.#participants, attempt, goesOn })
        : changes;
    if (writes === null || attempt.isAbandoned) {
      this.#locks.release(attempt);
      return null;
    }
    if (writes.reduce((sum, write) => sum + sizeOf(write), 0) > WRITTEN_BYTES_MAX) {
      this.#locks.release(attempt);
      return transactionTooLarge(WRITTEN_BYTES_MAX);
    }
    const shares = this.#shares(reads, writes);
    if (attempt.groups !== this.#participants.groups || (forwarded !== undefined && hasOtherTerm(attempt, forwarded))) {
      this.#locks.release(attempt);
      return null;
    }
    const anchor = forwarded?.group ?? this.#participants.groupOf(decisive(writes).key);
    const others = [...shares.keys()].filter((group) => group !== anchor);
    const decideByMs = this.#decideBy(attempt, anchor);
    const intentOf = (group: GroupId): Intent => {
      const { checks, writes: own } = shares.get(group) ?? NO_SHARE;
      const readTerm = checks.length === 0 ? 0 : attempt.participant(group).term;
      const term = group === forwarded?.group ? forwarded.term : readTerm;
      return { id, anchor, term, decideByMs, checks, writes: own };
    };
    attempt.preparing = others;
    const prepared = await Promise.all(
      others.map((group) => this.#stepOnce(group, prepareSpec, intentOf(group), attempt, mark)),
    );
    const refusal = prepared.find((outcome) => outcome instanceof ErrorReply || !outcome.isDone);
    if (refusal !== undefined) return this.#abort(attempt, others, refusal);
    if (!attempt.conclude()) return this.#abort(attempt, others, ABANDONED);
    const timestampMin = Math.max(0, ...prepared.map((outcome) => (outcome as Outcome).timestamp));
    const commitMark = this.#participants.newMark();
    const settled = this.#decisions.takeSettled(anchor);
    const answers = forwarded === undefined ? null : { answers: forwarded.answers };
    const request = { timestampMin, participants: others, settled, intent: intentOf(anchor), ...answers };
    const decided = await this.#stepOnce(anchor, commitSpec, request, attempt, commitMark);
    if (decided instanceof ErrorReply || !decided.isDone) {
      this.#decisions.addSettled(anchor, settled);
      if (decided instanceof ErrorReply && isUncertain(decided)) {
        this.#participants.stats.uncertain++;
        this.#settleUnknown(attempt, anchor, { others, decideByMs }).catch((error: unknown) => {
          this.#participants.log.error('settling a transaction failed', { error });
        });
        return decided;
      }
      return this.#abort(attempt, others, decided);
    }
    this.#participants.stats.committed++;
    attempt.sessionMark.wrote(commitMark.group, commitMark.index);
    this.#locks.release(attempt, [...others, anchor]);
    const deferrable = isFollowed && this.#participants.mayForward ? { isDeferrable: true as const } : null;
    this.#decisions.commit({ id, timestamp: decided.timestamp, ...deferrable }, anchor, others);
    return decided.timestamp;
  }

  /**
   * The deadline for the decision, in the anchor's time. If the anchor has not answered yet, it uses the local clock; a
   * wrong clock then only costs an attempt.
   */
  #decideBy(attempt: Attempt, anchor: GroupId): number {
    const participant = attempt.participants.get(anchor);
    const [thenMs, heardMs] =
      participant === undefined || participant.nowMs === 0
        ? [Math.floor(this.#participants.clock.wallMs()), this.#nowMs()]
        : [participant.nowMs, participant.heardMs];
    return thenMs + Math.max(0, Math.ceil(attempt.deadlineMs - heardMs));
  }

  #abort(attempt: Attempt, others: readonly GroupId[], why: Outcome | ErrorReply): ErrorReply | null {
    this.#participants.stats.conflicts++;
    this.#decisions.abort(attempt.id, others);
    this.#locks.release(attempt, others);
    if (!(why instanceof ErrorReply)) return null;
    if (isTransient(why) && this.#nowMs() < attempt.deadlineMs) return null;
    return isUncertain(why) ? tryAgain('a partition did not answer in time; nothing was applied') : why;
  }

  /**
   * Runs after the client was told that the outcome is unknown. Asks the anchor, which decides to abort if it has not
   * decided. So the keys are free as soon as the anchor can be reached. If it cannot, the prepared participants ask it
   * later.
   */
  async #settleUnknown(
    attempt: Attempt,
    anchor: GroupId,
    { others, decideByMs }: { readonly others: readonly GroupId[]; readonly decideByMs: number },
  ): Promise<void> {
    const { id } = attempt;
    const status = outcomeOf(await stepAlone(this.#participants, anchor, statusSpec, { id, decideByMs }));
    this.#locks.release(attempt, others);
    if (status instanceof ErrorReply) return;
    if (status.isDone) this.#decisions.commit({ id, timestamp: status.timestamp }, anchor, others);
    else this.#decisions.abort(id, others);
  }

  #nowMs(): number {
    return this.#participants.clock.monotonicMs();
  }

  #shares(reads: readonly KeyCheck[], writes: readonly KeyWrite[]): Map<GroupId, Share> {
    const shares = new Map<GroupId, Share>();
    const shareOf = (key: string): Share => {
      const group = this.#participants.groupOf(key);
      const share = shares.get(group) ?? { checks: [], writes: [] };
      shares.set(group, share);
      return share;
    };
    for (const check of reads) shareOf(check.key).checks.push(check);
    for (const write of writes) shareOf(write.key).writes.push(write);
    return shares;
  }

  async #stepOnce<T>(
    group: GroupId,
    step: Step<T>,
    request: NoInfer<T>,
    { deadlineMs }: Attempt,
    mark: Mark,
  ): Promise<Outcome | ErrorReply> {
    return outcomeOf(await this.#participants.step(group, step, request, { deadlineMs, mark }));
  }
}

/** True if the attempt has read from another leader of the anchor than the one that took the requests. */
function hasOtherTerm({ participants }: Attempt, { group, term }: Forwarded): boolean {
  const readTerm = participants.get(group)?.term ?? 0;
  return readTerm !== 0 && readTerm !== term;
}

/**
 * The anchor stores its writes once; the other participants store them in their prepare record as well. So the
 * partition with the longest write should be the anchor.
 */
function decisive(writes: readonly KeyWrite[]): KeyWrite {
  // The elements of a staged value are already in its partition.
  const stagedValue = writes.find(({ isStaged }) => isStaged);
  if (stagedValue !== undefined) return stagedValue;
  let chosen = mustExist(writes[0], 'a commit writes something');
  let most = LONG_WRITE_BYTES;
  for (const write of writes) {
    const bytes = sizeOf(write);
    if (bytes > most) [chosen, most] = [write, bytes];
  }
  return chosen;
}

/** Names count too, because they may be long. */
function sizeOf({ key, object, elements }: KeyWrite): number {
  return key.length + (object === null ? 0 : blobSize(object)) + elementsSize(elements ?? []);
}

/** True if the same step may succeed when it is retried. */
function isTransient(error: ErrorReply): boolean {
  return (
    isUncertain(error) ||
    isWrongPartition(error) ||
    error.text.startsWith('TRYAGAIN') ||
    error.text.startsWith('CLUSTERDOWN')
  );
}
