/**
 * Sends requests to one coordinator, so that those of all nodes share its batches.
 *
 * The request travels as a step to the leader of a partition (contended-keys.ts). That node coordinates it, with the
 * partition as the anchor. The router repeats the step at the next leader if it gets no answer, as it does any write.
 *
 * Why the request is applied exactly once:
 * - The entry of the decision has the answer under the id of the step, so a repetition finds it in the log.
 * - The anchor accepts the commit only in the term in which its leader took the step. So if a later leader finds no
 *   answer, there will never be one. The same leader looks only when its own attempt has ended
 *   (cluster/requests/transactions/forwarded-transactions.ts).
 *
 * A request returns to its entry node if it blocks, queues too long, runs too long, or needs a commit of its own.
 */
import type { GroupId } from '../../base/ids.ts';
import { encode } from '../../base/schema.ts';
import type { Announcement } from '../../commands/framework/publication.ts';
import { callsOf } from '../../partition/evaluate/job.ts';
import { forwardSpec } from '../../partition/evaluate/steps/participant.ts';
import type { RecordedAnswer } from '../../partition/records/entry-format.ts';
import { splitPublications, withPublications } from '../../partition/records/publications.ts';
import {
  FORWARD_ANSWER,
  type ForwardAnswer,
  type ForwardRequest,
} from '../../partition/records/transaction-messages.ts';
import { encodeReply } from '../../resp/encode.ts';
import { fail, transactionTooLarge, uncertain } from '../../resp/errors.ts';
import { EncodedReply, ErrorReply, type Reply, Status } from '../../resp/reply.ts';
import type { Forwarded } from '../commit/committer.ts';
import type { TransactionHost } from '../host.ts';
import { answerOf, isUncertain } from '../step-replies.ts';
import type { Trace } from '../trace.ts';
import { ANSWER_MARGIN_TIMEOUTS, BATCH_BYTES_MAX, TIME_LEFT_TIMEOUTS_MIN } from './limits.ts';
import type { EvaluatedMember, Member, Outcome } from './member.ts';

const UNREADABLE = uncertain('what the coordinator answered cannot be read');

// ---------------------------------------------------------------------------------------------------------------
// At the entry node

/** True if another node leads the partition, and the request has time to go there. */
export function mayForward(host: TransactionHost, { request }: Member, group: GroupId): boolean {
  const { node, clock, commandTimeoutMs } = host;
  const leader = host.partitions.leaderOf(group);
  if (leader === 0 || leader === node) return false;
  const leftMs = request.deadlineMs - clock.monotonicMs();
  return leftMs > (TIME_LEFT_TIMEOUTS_MIN + ANSWER_MARGIN_TIMEOUTS) * commandTimeoutMs;
}

/** Throws ReplyError. */
export async function forward(
  host: TransactionHost,
  member: Member,
  group: GroupId,
  isIndependent: boolean,
): Promise<{ readonly outcome: Outcome; readonly hasMetOthers?: boolean }> {
  const { request, sinceMs, trace } = member;
  // The step gets a whole timeout, because its outcome stays unknown if it cannot be repeated after a failover.
  const deadlineMs = host.clock.monotonicMs() + host.commandTimeoutMs;
  const mark = host.leaders.newMark();
  mark.client = request.mark.client;
  const options = { deadlineMs, mark, sinceMs };
  host.stats.forwarded++;
  const answered = await host.leaders.step(group, forwardSpec, sentOf(member, isIndependent), options);
  const [reply = null, steps] = Array.isArray(answered) ? (answered as readonly Reply[]) : [answered];
  trace?.lap(`forward to partition ${group}`);
  if (trace !== undefined && steps instanceof Status) trace.remoteSteps = steps.text;
  if (reply instanceof ErrorReply) return { outcome: isUncertain(reply) ? { reply } : 'alone' };
  const answer = answerOf(FORWARD_ANSWER, reply, UNREADABLE);
  switch (answer.outcome) {
    case 'reply':
      if (mark.index > 0) request.mark.wrote(mark.group, mark.index);
      return { outcome: { reply: new EncodedReply(answer.reply) }, hasMetOthers: answer.hasMetOthers };
    case 'waits':
      member.first = answer.first;
      return { outcome: { waitsFor: { keys: answer.keys, type: answer.type, consumerGroup: answer.consumerGroup } } };
    case 'alone':
      return { outcome: 'alone' };
    case 'lost':
      return { outcome: 'conflict' };
  }
}

function sentOf({ request, keys, first }: Member, isIndependent: boolean): ForwardRequest {
  const { transaction, protocol, isNoTouch, isCombined = false } = request;
  const calls = callsOf(request).map(({ command, argv, database }) => ({ name: command.name, argv, database }));
  const watched = (transaction?.watched ?? []).map(({ database, key, version }) => ({
    namespace: database,
    key: key.toString('latin1'),
    version,
  }));
  const isExec = transaction !== null;
  return { isExec, isNoTouch, isCombined, isIndependent, protocol, calls, watched, keys: keys.names, first };
}

// ---------------------------------------------------------------------------------------------------------------
// At the coordinator

/**
 * Replaces the reply of a forwarded member by the answer for its entry node. The answer carries the member's messages,
 * which that node publishes, so they keep their order with the client's others.
 */
export function withAnswer(evaluated: EvaluatedMember): EvaluatedMember {
  const { member, result, mayHaveWritten, publications, hits, misses } = evaluated;
  if (member.origin === null || !('reply' in result)) return evaluated;
  const reply = encodeReply(result.reply, member.request.protocol);
  const answer = encoded({ outcome: 'reply', hasMetOthers: member.origin.hasMetOthers, reply }, publications);
  return { member, result: { reply: answer }, mayHaveWritten, publications: [], hits, misses };
}

/** The answers that the decision must log, after `withAnswer`. Throws ReplyError if they are too long. */
export function forwardedOf(evaluated: readonly EvaluatedMember[]): Forwarded | undefined {
  const origin = evaluated.find(({ member }) => member.origin !== null)?.member.origin ?? null;
  if (origin === null) return undefined;
  const answers: RecordedAnswer[] = [];
  for (const { member, result, mayHaveWritten } of evaluated) {
    const reply = 'reply' in result ? result.reply : null;
    if (member.origin === null || !mayHaveWritten || !(reply instanceof EncodedReply)) continue;
    const { node, epoch, counter } = member.origin.id;
    answers.push({ node, epoch, counter, reply: reply.bytes });
  }
  const bytes = answers.reduce((sum, { reply }) => sum + reply.length, 0);
  if (bytes > BATCH_BYTES_MAX) fail(transactionTooLarge(BATCH_BYTES_MAX));
  return { group: origin.group, term: origin.term, answers };
}

/** The answer for the entry node once the member has its result; null if the outcome is unknown. */
export function answerFor({ first, trace }: Member, result: Outcome): Reply {
  if (typeof result === 'string') return traced(encoded({ outcome: result === 'conflict' ? 'lost' : 'alone' }), trace);
  if ('waitsFor' in result) return traced(encoded({ outcome: 'waits', ...result.waitsFor, first }), trace);
  return result.reply instanceof EncodedReply ? traced(result.reply, trace) : null;
}

/** The answer is logged with the commit, before the last step has ended. So the steps are sent beside it. */
function traced(answer: EncodedReply, trace: Trace | undefined): EncodedReply {
  const steps = trace?.describe() ?? null;
  if (steps === null) return answer;
  const { reply, publications } = splitPublications(answer);
  return carrying([reply, new Status(steps)], publications);
}

function encoded(answer: ForwardAnswer, publications: readonly Announcement[] = []): EncodedReply {
  return carrying(encode(FORWARD_ANSWER, answer), publications);
}

function carrying(reply: Reply, publications: readonly Announcement[]): EncodedReply {
  const bytes = encodeReply(reply, 3);
  return publications.length === 0 ? new EncodedReply(bytes) : withPublications(publications, bytes);
}
