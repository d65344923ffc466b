/** The requests of this node that may wait for a key at a leader, so that they can be cancelled or unblocked. */
import type { GroupId, NodeId } from '../../base/ids.ts';
import { TransientMap } from '../../base/maps/transient-map.ts';
import type { Unblocking } from '../../partition/evaluate/job.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import type { EntryJob } from '../route.ts';
import type { Work } from '../work.ts';

/** Writes the messages that end a wait on another node. */
export interface WaitSender {
  /** Must arrive after the request itself, so it uses the request's session order. */
  sendCancel(to: NodeId, counter: number, sessionOrder: number): void;
  /** Asks the node that has the job to end its wait. Without an answer, `wasWaiting` is false. */
  sendUnblock(job: EntryJob, how: Unblocking, timeoutMs: number, answered: (wasWaiting: boolean) => void): void;
}

export interface BlockingHost {
  readonly commandTimeoutMs: () => number;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly peers: WaitSender;
}

export class BlockingJobs {
  readonly #host: BlockingHost;
  readonly #jobs = new TransientMap<Work, EntryJob>();
  /** Jobs that another node was asked to unblock. */
  readonly #unblocking = new Set<EntryJob>();

  constructor(host: BlockingHost) {
    this.#host = host;
  }

  add(job: EntryJob): void {
    this.#jobs.set(job.work, job);
  }

  delete(job: EntryJob): void {
    if (this.#jobs.size !== 0) this.#jobs.delete(job.work);
  }

  /** Returns the cancelled job, or null if the work is not one of these requests. */
  cancel(work: Work): EntryJob | null {
    const job = this.#jobs.get(work);
    if (job === undefined) return null;
    this.#jobs.delete(work);
    job.isCancelled = true;
    const { route } = job;
    if (route.inflight.delete(job.counter)) this.#host.peers.sendCancel(job.sentTo, job.counter, job.sessionOrder);
    else this.#host.replicas.get(route.group)?.requests.cancel(job);
    return job;
  }

  /** See Cluster.unblock. A request that waits for a leader, not for a key, continues to wait: it ends by itself. */
  unblock(work: Work, how: Unblocking): Promise<boolean> {
    const job = this.#jobs.get(work);
    if (job === undefined || this.#unblocking.has(job)) return Promise.resolve(false);
    const { route, counter, sentTo, sentTerm } = job;
    if (!route.inflight.has(counter))
      return Promise.resolve(this.#host.replicas.get(route.group)?.requests.unblock(job, how) ?? false);
    this.#unblocking.add(job);
    return new Promise((resolve) => {
      this.#host.peers.sendUnblock(job, how, this.#host.commandTimeoutMs(), (wasWaiting) => {
        this.#unblocking.delete(job);
        // Another leader may have the job by now, and was not asked.
        const hasEnded = wasWaiting && job.sentTo === sentTo && job.sentTerm === sentTerm;
        if (hasEnded) job.isUnblocked = true;
        resolve(hasEnded);
      });
    });
  }
}
