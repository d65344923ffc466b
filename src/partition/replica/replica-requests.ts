/** Passes requests to a replica's leader state, if it has one. Hot path: each request (benchmark: compat/bench). */
import type { NodeId } from '../../base/ids.ts';
import type { Call } from '../../commands/framework/call.ts';
import type { Reply } from '../../resp/reply.ts';
import type { DirectCall, Job, Unblocking } from '../evaluate/job.ts';
import type { RelatedKeys } from '../evaluate/relations/related-keys.ts';
import type { Leadership } from '../leader/leadership.ts';
import type { Quiescence } from './quiescence.ts';
import { RequestSample } from './request-sample.ts';

export class ReplicaRequests {
  readonly sample = new RequestSample();
  readonly #leadership: Leadership;
  readonly #quiescence: Quiescence;

  constructor(leadership: Leadership, quiescence: Quiescence) {
    this.#leadership = leadership;
    this.#quiescence = quiescence;
  }

  /** Null unless this replica leads. */
  get relatedKeys(): RelatedKeys | null {
    return this.#leadership.activeLeaderState()?.view.reads.related ?? null;
  }

  submit(job: Job): void {
    this.#quiescence.used();
    this.sample.note(job.call ?? job.transaction?.calls[0]);
    const leaderState = this.#leadership.activeLeaderState();
    if (leaderState === null) job.owner.retry(job);
    else leaderState.requests.submit(job);
  }

  /** See RequestRunner.answerAtOnce. */
  answerAtOnce(call: Call, supporter: NodeId): Reply | undefined {
    this.#quiescence.used();
    const reply = this.#leadership.activeLeaderState()?.requests.answerAtOnce(call, supporter);
    if (reply !== undefined) this.sample.note(call);
    return reply;
  }

  /** See RequestRunner.readAtOnce. */
  readAtOnce(call: DirectCall): Reply | undefined {
    this.#quiescence.used();
    const reply = this.#leadership.activeLeaderState()?.requests.readAtOnce(call);
    if (reply !== undefined) this.sample.note(call);
    return reply;
  }

  cancel(job: Job): void {
    job.isCancelled = true;
    this.#leadership.activeLeaderState()?.cancel(job);
  }

  /** Ends the wait of a job for a key; false if it does not wait for one here. */
  unblock(job: Job, how: Unblocking): boolean {
    return this.#leadership.activeLeaderState()?.requests.unblock(job, how) ?? false;
  }
}
