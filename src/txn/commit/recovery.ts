/**
 * Resolves transactions whose coordinator has failed. The leader of each partition does this for the records in its
 * partition.
 *
 * - A prepared participant is settled if its coordinator is lost or if it is older than any deadline. The leader asks
 *   the anchor for the outcome (`%TXSTATUS`); if the anchor has not decided yet, it decides to abort. Asking early is
 *   safe and costs only an attempt.
 * - A committed decision that the anchor still holds is sent to all participants again, then forgotten.
 *
 * So after the loss of any one node, everything is settled as soon as the remaining leaders serve: within about a
 * second.
 */
import type { GroupId, LogIndex } from '../../base/ids.ts';
import { forgetSpec, resolveSpec, statusSpec } from '../../partition/evaluate/steps/participant.ts';
import { type Participant, transactionName } from '../../partition/records/key-locks.ts';
import type { OpenDecision } from '../../partition/records/open-transactions.ts';
import type { TransactionId } from '../../partition/records/transaction-parts.ts';
import { ErrorReply } from '../../resp/reply.ts';
import { DECISION_GRACE_MS, SETTLE_SLACK_MS } from '../limits.ts';
import { type TransactionHost, stepAlone } from '../host.ts';
import { outcomeOf } from '../step-replies.ts';

/** A partition that this node leads. */
export interface LedPartition {
  readonly group: GroupId;
  /** Partition time, ms. */
  readonly nowMs: number;
  readonly commitIndex: LogIndex;
  readonly preparedParticipants: readonly Participant[];
  readonly openDecisions: readonly OpenDecision[];
}

export class Recovery {
  readonly #host: TransactionHost;
  /** True if, as far as this node can tell, the coordinator of a transaction cannot end it any more. */
  readonly #isLost: (id: TransactionId) => boolean;
  /**
   * Settlements under way, by partition and transaction: at most one for each open record. They share no limit, which
   * those that wait for an unavailable partition would use up.
   */
  readonly #underWay = new Set<string>();

  constructor(host: TransactionHost, isLost: (id: TransactionId) => boolean) {
    this.#host = host;
    this.#isLost = isLost;
  }

  /**
   * Starts the settlements that are due. Called every few hundred ms while any transaction is open, and after the loss
   * of a node.
   */
  settleDue(led: Iterable<LedPartition>): void {
    for (const partition of led) {
      const { group, nowMs, commitIndex } = partition;
      for (const participant of partition.preparedParticipants) {
        const isLate = nowMs - participant.preparedMs > this.#host.commandTimeoutMs + SETTLE_SLACK_MS;
        if (isLate || this.#isLost(participant.id))
          this.#start(group, participant.name, () => this.#settle(group, participant));
      }
      for (const decision of partition.openDecisions) {
        const isLate = nowMs - decision.sinceMs > DECISION_GRACE_MS;
        if (decision.index > commitIndex || (!isLate && !this.#isLost(decision.id))) continue;
        this.#startCarryingOut(group, decision);
      }
    }
  }

  /** Carries out all committed decisions of a partition now, because it is to be merged. */
  carryOutAll({ group, commitIndex, openDecisions }: LedPartition): void {
    for (const decision of openDecisions) if (decision.index <= commitIndex) this.#startCarryingOut(group, decision);
  }

  #startCarryingOut(group: GroupId, decision: OpenDecision): void {
    this.#start(group, `decision ${transactionName(decision.id)}`, () => this.#carryOut(group, decision));
  }

  #start(group: GroupId, name: string, work: () => Promise<void>): void {
    const key = `${group}:${name}`;
    if (this.#underWay.has(key)) return;
    this.#underWay.add(key);
    work()
      .catch((error: unknown) =>
        this.#host.log.error('settling a transaction failed', { group, transaction: name, error }),
      )
      .finally(() => this.#underWay.delete(key));
  }

  /** If this fails, the next call of `settleDue` finds the transaction again. */
  async #settle(group: GroupId, participant: Participant): Promise<void> {
    const { id, intent } = participant;
    if (intent === null) return;
    const status = outcomeOf(
      await stepAlone(this.#host, intent.anchor, statusSpec, { id, decideByMs: intent.decideByMs }),
    );
    if (status instanceof ErrorReply) return;
    const { isDone, timestamp } = status;
    this.#host.stats.settled++;
    this.#host.log.info('settled a transaction whose coordinator is silent', {
      group,
      transaction: participant.name,
      outcome: isDone ? 'committed' : 'aborted',
    });
    await stepAlone(this.#host, group, resolveSpec, { id, timestamp: isDone ? timestamp : 0 });
  }

  async #carryOut(anchor: GroupId, { id, timestamp, participants }: OpenDecision): Promise<void> {
    const replies = await Promise.all(
      participants.map((group) => stepAlone(this.#host, group, resolveSpec, { id, timestamp })),
    );
    if (!replies.some((reply) => reply instanceof ErrorReply)) await stepAlone(this.#host, anchor, forgetSpec, [id]);
  }
}
