/**
 * Delivers the decisions of this node's transactions to their participants, after the client has its answer. Any of
 * these steps may be lost: recovery.ts then repeats it.
 */
import type { GroupId } from '../../base/ids.ts';
import type { TimerHandle } from '../../base/platform.ts';
import { forgetSpec, resolveSpec } from '../../partition/evaluate/steps/participant.ts';
import type { ResolveRequest } from '../../partition/records/transaction-messages.ts';
import type { TransactionId } from '../../partition/records/transaction-parts.ts';
import { ErrorReply } from '../../resp/reply.ts';
import { stepAlone, type TransactionHost } from '../host.ts';
import { RESOLVE_TRIES_MAX, SETTLED_KEPT_MS, SETTLED_MAX } from '../limits.ts';

export class Decisions {
  /** The node is stopping. */
  isClosed = false;
  readonly #host: TransactionHost;
  /** Decisions that are carried out everywhere; their anchors forget them with the next commit. */
  readonly #settled = new Map<GroupId, TransactionId[]>();
  #timer: TimerHandle | null = null;

  constructor(host: TransactionHost) {
    this.#host = host;
  }

  /** Sends a commit to the participants besides the anchor, then notes that the anchor may forget it. */
  commit(decision: ResolveRequest, anchor: GroupId, others: readonly GroupId[]): void {
    if (others.length === 0) return;
    void Promise.all(others.map((group) => this.#resolve(group, decision))).then((known) => {
      if (!known.includes(false)) this.addSettled(anchor, [decision.id]);
    });
  }

  abort(id: TransactionId, others: readonly GroupId[]): void {
    for (const group of others) void this.#resolve(group, { id, timestamp: 0 });
  }

  /** True if the participant has the decision. Like a step, this never rejects. */
  async #resolve(group: GroupId, decision: ResolveRequest): Promise<boolean> {
    for (let tries = 0; tries < RESOLVE_TRIES_MAX; tries++) {
      const reply = await stepAlone(this.#host, group, resolveSpec, decision);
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
    const settled = this.#settled.getOrInsert(anchor, []);
    settled.push(...ids);
    if (settled.length >= SETTLED_MAX) this.forgetSettled();
    else this.#timer ??= this.#host.timers.after(SETTLED_KEPT_MS, () => this.forgetSettled());
  }

  /** Tells anchors to forget the decisions that no commit has mentioned. */
  forgetSettled(): void {
    this.#timer?.cancel();
    this.#timer = null;
    if (this.isClosed) return;
    for (const [anchor, ids] of this.#settled) void stepAlone(this.#host, anchor, forgetSpec, ids);
    this.#settled.clear();
  }
}
