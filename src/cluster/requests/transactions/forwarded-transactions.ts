/**
 * Takes the cross-partition requests that other nodes have forwarded to a leader here, and gives them to this node's
 * coordinator (txn/batch/forwarding.ts).
 *
 * Only the first copy of a request is coordinated. A repetition, and a request whose outcome the coordinator does not
 * know, go to the partition's leader, which answers from its log. That answer is final only if no attempt in the same
 * term can still commit, so a repetition waits for the first copy.
 *
 * Hot path (bench: compat/bench, the queues without hash tags).
 */
import { mustExist } from '../../../base/assert.ts';
import { KahunaError } from '../../../base/errors.ts';
import { decode } from '../../../base/schema.ts';
import { TransientMap } from '../../../base/maps/transient-map.ts';
import type { Call } from '../../../commands/framework/call.ts';
import { acceptsArguments, type DataCommand } from '../../../commands/framework/spec.ts';
import type { Job } from '../../../partition/evaluate/job.ts';
import { transactionName } from '../../../partition/records/key-locks.ts';
import { FORWARD_REQUEST, type ForwardRequest } from '../../../partition/records/transaction-messages.ts';
import type { Replica } from '../../../partition/replica/replica.ts';
import type { Reply } from '../../../resp/reply.ts';
import { ANSWER_MARGIN_TIMEOUTS } from '../../../txn/batch/limits.ts';
import { Member } from '../../../txn/batch/member.ts';
import type { Coordinator } from '../../../txn/coordinator.ts';
import type { Request, TransactionHost } from '../../../txn/host.ts';
import { Trace } from '../../../txn/trace.ts';

type Calls = Pick<Request, 'call' | 'transaction'>;
type Leader = Pick<Replica, 'group' | 'term' | 'isServing'>;

export interface ForwardedTransactionsHost {
  readonly commands: Pick<ReadonlyMap<string, DataCommand>, 'get'>;
  /** Fetches a script that this node lacks; false if it has the script. */
  readonly metadata: { mustFetch(calls: Calls, then: () => void): boolean };
  readonly transactions: { readonly host: TransactionHost; readonly coordinator: Pick<Coordinator, 'runForwarded'> };
}

export class ForwardedTransactions {
  readonly #host: ForwardedTransactionsHost;
  /** By term and id: the repetition that waits for the request, or null. Its predecessors have lost their link. */
  readonly #running = new TransientMap<string, (() => void) | null>();

  constructor(host: ForwardedTransactionsHost) {
    this.#host = host;
  }

  /** False if the leader must answer the job. Otherwise the job is completed later, or `submitAgain` is called. */
  take(job: Job, leader: Leader, submitAgain: () => void): boolean {
    const name = `${leader.term} ${transactionName(job)}`;
    if (job.isRetry) {
      if (this.#running.has(name)) this.#running.set(name, submitAgain);
      return this.#running.has(name);
    }
    const sent = sentOf(job);
    const calls = sent === null ? null : this.#callsOf(sent);
    if (sent === null || calls === null) return false;
    const { transactions, metadata } = this.#host;
    const { clock, log, leaders, commandTimeoutMs } = transactions.host;
    const { protocol, isNoTouch, isCombined } = sent;
    const deadlineMs = job.deadlineMs - ANSWER_MARGIN_TIMEOUTS * commandTimeoutMs;
    const { call, transaction } = calls;
    const request = { call, transaction, protocol, isNoTouch, isCombined, deadlineMs, mark: leaders.newMark() };
    request.mark.client = job.client;
    const trace = new Trace(clock, 'coordinator');
    const member = new Member(request, sent.keys, transactions.host, trace);
    member.sinceMs -= job.waitedMs;
    member.first = sent.first;
    const { group, term } = leader;
    // If this node fails, the entry node needs the other half of the time to learn the outcome from the next leader.
    const returnAtMs = (clock.monotonicMs() + deadlineMs) / 2;
    member.origin = {
      id: job,
      group,
      term,
      mustReturn: () => leader.term !== term || !leader.isServing || clock.monotonicMs() >= returnAtMs,
      isIndependent: sent.isIndependent,
      hasMetOthers: false,
    };
    const end = (answer: Reply): void => {
      const repeat = this.#running.get(name);
      this.#running.delete(name);
      if (answer === null) {
        job.isRetry = true;
        submitAgain();
      } else job.owner.complete(job, answer, request.mark.index);
      repeat?.();
    };
    const run = (): void => {
      transactions.coordinator.runForwarded(member).then(end, (error: unknown) => {
        log.error('a transaction failed with an internal error', { error });
        end(null);
      });
    };
    this.#running.set(name, null);
    if (!metadata.mustFetch(calls, run)) run();
    return true;
  }

  /** Null if this build cannot run the commands. */
  #callsOf({ isExec, calls: sent, watched }: ForwardRequest): Calls | null {
    const calls: Call[] = [];
    for (const { name, argv, database } of sent) {
      const command = this.#host.commands.get(name);
      if (command === undefined || !acceptsArguments(command, argv)) return null;
      calls.push({ command, argv, database });
    }
    if (!isExec) return calls[0] === undefined ? null : { call: calls[0], transaction: null };
    const watches = watched.map(({ namespace, key, version }) => ({
      database: namespace,
      key: Buffer.from(key, 'latin1'),
      version,
    }));
    return { call: null, transaction: { calls, watched: watches } };
  }
}

/** Null if it is malformed; the leader then answers with the error. */
function sentOf({ call }: Job): ForwardRequest | null {
  try {
    return decode(FORWARD_REQUEST, mustExist(call?.argv[1], 'a step has a payload'));
  } catch (error) {
    if (error instanceof KahunaError) return null;
    throw error;
  }
}
