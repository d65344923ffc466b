/**
 * Delivers the decisions of this node's transactions to their participants, after the client has its answer. Any of
 * these steps may be lost: recovery.ts then repeats it.
 */
import type { GroupId } from '../../base/ids.ts';
import { forgetSpec, resolveSpec } from '../../partition/evaluate/steps/participant.ts';
import type { ResolveRequest } from '../../partition/records/transaction-messages.ts';
import type { TransactionId } from '../../partition/records/transaction-parts.ts';
import { ErrorReply } from '../../resp/reply.ts';
import { RESOLVE_TRIES_MAX, SETTLED_MAX } from '../limits.ts';
import { type Participants, stepAlone } from '../host.ts';

export class Decisions {
  readonly #participants: Participants;
  /** Decisions that are carried out everywhere; their anchors forget them with the next commit. */
  readonly #settled = new Map<GroupId, TransactionId[]>();

  constructor(participants: Participants) {
    this.#participants = participants;
  }

  /** Sends a commit to the participants besides the anchor, then notes that the anchor may forget it. */
  commit(decision: ResolveRequest, anchor: GroupId, others: readonly GroupId[]): void {
    if (others.length === 0) return;
    Promise.all(others.map((group) => this.#resolve(group, decision))).then(
      (known) => {
        if (known.every((isKnown) => isKnown)) this.addSettled(anchor, [decision.id]);
      },
      (error: unknown) => {
        this.#participants.log.error('settling a transaction failed', { error });
      },
    );
  }

  abort(id: TransactionId, others: readonly GroupId[]): void {
    for (const group of others) {
      this.#resolve(group, { id, timestamp: 0 }).catch((error: unknown) => {
        this.#participants.log.error('aborting a transaction failed', { error });
      });
    }
  }

  async #resolve(group: GroupId, decision: ResolveRequest): Promise<boolean> {
    for (let tries = 0; tries < RESOLVE_TRIES_MAX; tries++) {
      const reply = await stepAlone(this.#participants, group, resolveSpec, decision);
      if (!(reply instanceof ErrorReply)) return true;
    }
    return false;
  }

  /** The decisions that a commit can tell the anchor to forget. If it fails, they must be added again. */
  takeSettled(anchor: GroupId): readonly TransactionId[] {
    const settled = this.#settled.get(anchor) ?? [];
    this.#settled.delete(anchor);
    return settled;
  }

  addSettled(anchor: GroupId, ids: readonly TransactionId[]): void {
    if (ids.length === 0) return;
    const settled = this.#settled.get(anchor) ?? [];
    settled.push(...ids);
    this.#settled.set(anchor, settled);
    if (settled.length >= SETTLED_MAX) this.forgetSettled();
    else this.#participants.settledLater();
  }

  /** Tells anchors to forget the decisions that no commit has mentioned. */
  forgetSettled(): void {
    for (const [anchor, ids] of this.#settled) void stepAlone(this.#participants, anchor, forgetSpec, ids);
    this.#settled.clear();
  }
}
