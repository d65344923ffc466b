/** The steps of two-phase commit that follow the evaluation: prepare, decide, and settle. */
import { mustExist } from '../../base/assert.ts';
import { msOfTimestamp } from '../../base/hlc.ts';
import type { GroupId, Term, Timestamp } from '../../base/ids.ts';
import { sleep } from '../../base/pause.ts';
import { elementsSize } from '../../partition/evaluate/overlay/write-set.ts';
import { commitSpec, prepareSpec, statusSpec } from '../../partition/evaluate/steps/participant.ts';
import type { Step } from '../../partition/evaluate/steps/transaction-steps.ts';
import type { RecordedAnswer } from '../../partition/records/entry-format.ts';
import type { Intent, Outcome } from '../../partition/records/transaction-messages.ts';
import type { KeyCheck, KeyWrite } from '../../partition/records/transaction-parts.ts';
import { transactionTooLarge, tryAgain } from '../../resp/errors.ts';
import { ErrorReply } from '../../resp/reply.ts';
import { blobSize } from '../../values/blob.ts';
import { type Mark, stepAlone, type TransactionHost } from '../host.ts';
import { keysByGroup } from '../keys.ts';
import { WRITTEN_BYTES_MAX } from '../limits.ts';
import { CONFLICT, isTransient, isUncertain, outcomeOf, replyOfError } from '../step-replies.ts';
import type { Attempt } from './attempt.ts';
import type { Decisions } from './decisions.ts';
import { withStagedValue } from './staging.ts';
import { NO_ORDER } from '../../partition/revision-order.ts';

/** A write of more bytes than this determines which partition is the anchor. */
const LONG_WRITE_BYTES = 64 * 1024;

export interface Changes {
  readonly reads: readonly KeyCheck[];
  readonly writes: readonly KeyWrite[];
  /** Set if the transaction has forwarded requests (batch/forwarding.ts). */
  readonly forwarded?: Forwarded | undefined;
  /** Another commit in the same partitions is expected soon, whose entries can carry out this decision. */
  readonly isFollowed?: boolean;
  /** Set if the transaction has shown its revision. It then commits at exactly this timestamp, or not at all. */
  readonly at?: Timestamp | undefined;
}

/** The anchor is this partition. It commits only in this term, and logs the answers with the decision. */
export interface Forwarded {
  readonly group: GroupId;
  readonly term: Term;
  readonly answers: readonly RecordedAnswer[];
}

const ABANDONED: Outcome = { isDone: false, timestamp: 0 };

/** See TwoPhaseClient. */
interface Locks {
  mustProlong(attempt: Attempt): void;
  release(attempt: Attempt, but?: readonly GroupId[]): void;
}

export class Committer {
  readonly #host: TransactionHost;
  readonly #decisions: Decisions;
  readonly #locks: Locks;

  constructor(host: TransactionHost, decisions: Decisions, locks: Locks) {
    this.#host = host;
    this.#decisions = decisions;
    this.#locks = locks;
  }

  /**
   * Prepares and decides; the participants carry out the decision after the answer. Returns the commit timestamp. After
   * an error such as CONFLICT, nothing of the transaction remains, except that after UNCERTAIN the outcome is unknown.
   */
  async commit(
    attempt: Attempt,
    { reads, writes: changes, forwarded, isFollowed = false, at }: Changes,
  ): Promise<Timestamp | ErrorReply> {
    const { id } = attempt;
    const staging = { host: this.#host, attempt, goesOn: () => this.#locks.mustProlong(attempt) };
    // A staged value would choose the anchor.
    const writes = forwarded === undefined ? await withStagedValue(changes, staging).catch(replyOfError) : changes;
    const isOutdated = attempt.groups !== this.#host.partitions.groups || hasOtherTerm(attempt, forwarded);
    if (writes instanceof ErrorReply || attempt.isAbandoned || isOutdated) {
      this.#locks.release(attempt);
      return writes instanceof ErrorReply ? writes : CONFLICT;
    }
    if (writes.reduce((sum, write) => sum + sizeOf(write), 0) > WRITTEN_BYTES_MAX) {
      this.#locks.release(attempt);
      return transactionTooLarge(WRITTEN_BYTES_MAX);
    }
    const checksIn = keysByGroup(reads, this.#host.partitions);
    const writesIn = keysByGroup(writes, this.#host.partitions);
    const groups = [...new Set([...checksIn.keys(), ...writesIn.keys()])];
    const anchor = forwarded?.group ?? this.#anchorOf(writes, groups);
    const others = groups.filter((group) => group !== anchor);
    const decideByMs = this.#decideBy(attempt, anchor);
    const intentOf = (group: GroupId): Intent => {
      const checks = checksIn.get(group) ?? [];
      const readTerm = checks.length === 0 ? 0 : attempt.participant(group).term;
      const term = group === forwarded?.group ? forwarded.term : readTerm;
      return { id, anchor, term, decideByMs, checks, writes: writesIn.get(group) ?? [] };
    };
    // Only a prepared participant can take a timestamp that has passed, so the anchor may have to prepare too.
    attempt.preparing = at === undefined ? others : [...others, anchor];
    const sentMs = this.#nowMs();
    const preparing = attempt.preparing.map((group) => this.#prepare(attempt, group, intentOf(group)));
    const { order } = this.#host;
    if (order?.isActive === true) preparing.push(order.learn(attempt.deadlineMs).then(outcomeOfRound));
    const prepared = await Promise.all(preparing);
    attempt.trace?.lap('prepare');
    const refusal = prepared.find((outcome) => outcome instanceof ErrorReply || !outcome.isDone);
    if (refusal !== undefined) return this.#abort(attempt, refusal);
    if (!attempt.conclude()) return this.#abort(attempt, ABANDONED);
    const preparedAt = Math.max(0, ...prepared.map((outcome) => (outcome as Outcome).timestamp));
    if (at !== undefined) {
      const aheadMs = msOfTimestamp(at) - msOfTimestamp(preparedAt);
      attempt.lateMs = Math.max(0, 1 - aheadMs);
      if (attempt.lateMs > 0) return this.#abort(attempt, ABANDONED);
      // A timestamp in the future would advance the clocks of the partitions beyond those that others have chosen.
      const waitMs = Math.min(sentMs + aheadMs - this.#nowMs(), (attempt.deadlineMs - this.#nowMs()) / 2);
      if (waitMs > 0) await sleep(this.#host, Math.ceil(waitMs));
    }
    const commitMark = this.#host.leaders.newMark();
    const settled = this.#decisions.takeSettled(anchor);
    const answers = forwarded === undefined ? null : { answers: forwarded.answers };
    const earlierByMax = writes[0]?.earlierBy ?? 0;
    const revisions = earlierByMax === 0 ? null : { answers: [], earlierByMax };
    const timestampMin = at ?? preparedAt;
    const request = { timestampMin, participants: others, settled, intent: intentOf(anchor), ...revisions, ...answers };
    const decided = await this.#stepOnce(anchor, commitSpec, request, attempt, commitMark);
    attempt.trace?.lap('commit');
    if (decided instanceof ErrorReply || !decided.isDone) {
      this.#decisions.addSettled(anchor, settled);
      if (decided instanceof ErrorReply && isUncertain(decided)) {
        this.#host.stats.uncertain++;
        this.#settleUnknown(attempt, anchor, { others, decideByMs }).catch((error: unknown) => {
          this.#host.log.error('settling a transaction failed', { error });
        });
        return decided;
      }
      return this.#abort(attempt, decided);
    }
    this.#host.stats.committed++;
    attempt.sessionMark.wrote(commitMark.group, commitMark.index);
    this.#locks.release(attempt, [...others, anchor]);
    const deferrable = isFollowed ? { isDeferrable: true as const } : null;
    this.#decisions.commit({ id, timestamp: decided.timestamp, ...deferrable }, anchor, others);
    return decided.timestamp;
  }

  /** A local anchor saves a round trip if a remote partition has to prepare anyway. */
  #anchorOf(writes: readonly KeyWrite[], groups: readonly GroupId[]): GroupId {
    const { node, partitions } = this.#host;
    const remote = groups.filter((group) => partitions.leaderOf(group) !== node);
    const local = remote.length > 1 ? writes.find(({ key }) => !remote.includes(partitions.groupOf(key))) : undefined;
    return partitions.groupOf(decisive(writes, mustExist(local ?? writes[0], 'a commit writes something')).key);
  }

  async #prepare(attempt: Attempt, group: GroupId, intent: Intent): Promise<Outcome | ErrorReply> {
    const outcome = await this.#stepOnce(group, prepareSpec, intent, attempt, attempt.mark);
    // The first abort may have overtaken this step, and the keys must not wait for the slowest partition.
    if (attempt.isAbandoned) this.#decisions.abort(attempt.id, [group]);
    return outcome;
  }

  /**
   * The deadline for the decision, in the anchor's time. If the anchor has not answered yet, it uses the local clock; a
   * wrong clock then only costs an attempt.
   */
  #decideBy(attempt: Attempt, anchor: GroupId): number {
    const participant = attempt.participants.get(anchor);
    const [thenMs, heardMs] =
      participant === undefined || participant.nowMs === 0
        ? [Math.floor(this.#host.clock.wallMs()), this.#nowMs()]
        : [participant.nowMs, participant.heardMs];
    return thenMs + Math.max(0, Math.ceil(attempt.deadlineMs - heardMs));
  }

  #abort(attempt: Attempt, why: Outcome | ErrorReply): ErrorReply {
    this.#host.stats.conflicts++;
    this.#decisions.abort(attempt.id, attempt.preparing);
    this.#locks.release(attempt, attempt.preparing);
    if (!(why instanceof ErrorReply)) return CONFLICT;
    if (isTransient(why) && this.#nowMs() < attempt.deadlineMs) return CONFLICT;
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
    const status = outcomeOf(await stepAlone(this.#host, anchor, statusSpec, { id, decideByMs }));
    this.#locks.release(attempt, others);
    if (status instanceof ErrorReply) return;
    if (status.isDone) this.#decisions.commit({ id, timestamp: status.timestamp }, anchor, others);
    else this.#decisions.abort(id, attempt.preparing);
  }

  #nowMs(): number {
    return this.#host.clock.monotonicMs();
  }

  async #stepOnce<T>(
    group: GroupId,
    step: Step<T>,
    request: NoInfer<T>,
    { deadlineMs, sinceMs }: Attempt,
    mark: Mark,
  ): Promise<Outcome | ErrorReply> {
    return outcomeOf(await this.#host.leaders.step(group, step, request, { deadlineMs, mark, sinceMs }));
  }
}

/** The commit timestamp must be above the result of the round, as it must be above that of each preparation. */
function outcomeOfRound(timestamp: Timestamp | null): Outcome | ErrorReply {
  return timestamp === null ? tryAgain(NO_ORDER) : { isDone: true, timestamp };
}

/** True if the attempt has read from another leader of the anchor than the one that took the requests. */
function hasOtherTerm({ participants }: Attempt, forwarded: Forwarded | undefined): boolean {
  const readTerm = forwarded === undefined ? 0 : (participants.get(forwarded.group)?.term ?? 0);
  return readTerm !== 0 && readTerm !== forwarded?.term;
}

/**
 * The anchor usually stores its writes once; the other participants store them in their prepare record as well. So the
 * partition with the longest write should be the anchor.
 */
function decisive(writes: readonly KeyWrite[], preferred: KeyWrite): KeyWrite {
  // The elements of a staged value are already in its partition.
  const stagedValue = writes.find(({ isStaged }) => isStaged);
  if (stagedValue !== undefined) return stagedValue;
  let chosen = preferred;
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
