/**
 * Decides how the work of a session runs: in one group, in all partitions, as a transaction, or as of a past timestamp.
 *
 * Hot path (bench: compat/bench, GET and SET).
 */
import type { Timestamp } from '../../base/ids.ts';
import type { Logger } from '../../base/log.ts';
import type { Unblocking } from '../../partition/evaluate/job.ts';
import { CROSS_CLASS, notEphemeral, tryAgain } from '../../resp/errors.ts';
import type { ErrorReply, Reply } from '../../resp/reply.ts';
import { EPHEMERAL_DATABASE } from '../../values/value.ts';
import type { Work } from '../work.ts';
import type { SessionTransactions } from './transactions/session-transactions.ts';
import { answerOfNoKeys, fanOut, type FanOutHost } from './fan-out.ts';
import type { RouteTable } from './route-table.ts';
import type { Router } from './router.ts';

export interface SessionRequestsHost extends FanOutHost {
  readonly log: Logger;
  readonly routes: RouteTable;
  readonly router: Router;
  readonly transactions: SessionTransactions;
  readonly ephemeral: { refusal(): ErrorReply | undefined };
}

export class SessionRequests {
  readonly #host: SessionRequestsHost;

  constructor(host: SessionRequestsHost) {
    this.#host = host;
  }

  submit(work: Work): void {
    const { router, routes } = this.#host;
    const { asOf = 0, mark } = work;
    const storage = classOf(work);
    const answer = storage === 'durable' ? undefined : storage === 'both' ? CROSS_CLASS : this.#ephemeralAnswer(work);
    if (answer !== undefined) work.complete(answer);
    else if (asOf !== 0) this.#submitAsOf(work, asOf);
    else if (mark.isHeld) mark.waitBehind(work);
    else if (storage === 'ephemeral') router.submit(work, routes.ephemeral);
    else if (routes.only !== null || router.mayHaveApplied(work) || !fanOut(work, this.#host)) router.submit(work);
  }

  /** See Cluster.cancel. */
  cancel(work: Work): void {
    const { transactions, router } = this.#host;
    transactions.blocked.cancel(work);
    work.mark.abandon(work, router.isDelayingRetries || work.call?.command.mayBlock === true);
    router.cancel(work);
  }

  /** See Cluster.unblock. */
  unblock(work: Work, how: Unblocking): Promise<boolean> {
    return this.#host.transactions.blocked.unblock(work, how)
      ? Promise.resolve(true)
      : this.#host.router.unblock(work, how);
  }

  /** Undefined if the leader of the ephemeral class must answer. */
  #ephemeralAnswer(work: Work): Reply | undefined {
    const { ephemeral, routes, random } = this.#host;
    const refusal = (work.asOf ?? 0) === 0 ? ephemeral.refusal() : notEphemeral('KAHUNA.ASOF');
    if (refusal !== undefined || work.call === null || routes.only !== null) return refusal;
    // Cluster clients add up the keys of all masters. The ephemeral ones count at the master of the first partition.
    const answer = answerOfNoKeys(work.call, random);
    return answer !== undefined && work.partitions?.some(({ firstSlot }) => firstSlot === 0) === false
      ? answer
      : undefined;
  }

  /** This node evaluates such work itself (KAHUNA.ASOF), whichever partitions it concerns. */
  #submitAsOf(work: Work, at: Timestamp): void {
    this.#host.transactions.asOfReads.run(work, at).then(
      (reply) => work.complete(reply),
      (error: unknown) => {
        this.#host.log.error('an as-of read failed', { error });
        work.complete(tryAgain('an internal error; the log of the node tells the cause'));
      },
    );
  }
}

/** The calls of the ephemeral class name its database (commands/framework/ephemeral.ts). */
export function classOf({ call, transaction }: Work): 'durable' | 'ephemeral' | 'both' {
  if (call !== null) return isEphemeral(call) ? 'ephemeral' : 'durable';
  if (transaction === null) return 'durable';
  const { calls, watched } = transaction;
  if (!calls.some(isEphemeral) && !watched.some(isEphemeral)) return 'durable';
  return calls.every(isEphemeral) && watched.every(isEphemeral) ? 'ephemeral' : 'both';
}

function isEphemeral({ database }: { readonly database: number }): boolean {
  return database === EPHEMERAL_DATABASE;
}
