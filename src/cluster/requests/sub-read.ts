/**
 * Evaluates one sub-read (group-reads.ts) at a replica of this node. Hot path (bench: compat/bench, MGET over several
 * partitions): usually a sub-read is answered at once, without a job.
 */
import type { NodeId } from '../../base/ids.ts';
import type { DataCommand } from '../../commands/framework/spec.ts';
import { Job, type JobOwner } from '../../partition/evaluate/job.ts';
import { stepCall } from '../../partition/evaluate/steps/transaction-steps.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { type ReadOutcome, REPEAT } from './group-reads-codec.ts';

/** Session orders of requests are positive; these are different from all of them (job.ts). */
const SESSION_ORDERS_PER_NODE = 2 ** 32;

/** What the sub-reads of one read have in common. */
export interface ReadOrigin {
  readonly command: DataCommand;
  readonly deadlineMs: number;
  /** The id of the request: the node that asks, its boot epoch, and its counter. */
  readonly node: NodeId;
  readonly epoch: number;
  readonly counter: number;
}

export interface SubRead {
  readonly replica: Replica | undefined;
  readonly payload: Buffer;
  /** The node that supports this one as the leader, or 0. */
  readonly supporter: NodeId;
}

/** Calls `finish` once, unless the job is cancelled. Returns null if the sub-read was finished at once. */
export function evaluateSubRead(
  { command, deadlineMs, node, epoch, counter }: ReadOrigin,
  { replica, payload, supporter }: SubRead,
  finish: (outcome: ReadOutcome) => void,
): Job | null {
  if (replica?.isServing !== true) {
    finish(REPEAT);
    return null;
  }
  const call = stepCall(command, payload);
  const reply = replica.requests.answerAtOnce(call, supporter);
  if (reply !== undefined) {
    finish(reply);
    return null;
  }
  const owner: JobOwner = { complete: (_, later) => finish(later), retry: () => finish(REPEAT) };
  const sessionOrder = -(node * SESSION_ORDERS_PER_NODE + (counter % SESSION_ORDERS_PER_NODE));
  const job = new Job({ owner, call, transaction: null, protocol: 3, deadlineMs, sessionOrder, node, epoch, counter });
  job.supporter = supporter;
  replica.requests.submit(job);
  return job;
}
