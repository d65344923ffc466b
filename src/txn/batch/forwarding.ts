/**
 * Sends the requests that contend for keys to one coordinator, so that those of all nodes share its groups.
 * Busy nodes may send other requests too (common-coordinator.ts).
 *
 * The request travels as a step to the leader of a partition (contended-keys.ts). That node coordinates it, with the
 * partition as the anchor. The router repeats the step at the next leader if it gets no answer, as it does any write.
 *
 * Why the request is applied exactly once:
 * - The entry of the decision has the answer under the id of the step, so a repetition finds it in the log.
 * - The anchor accepts the commit only in the term in which its leader took the step. So if a later leader finds no
 *   answer, there will never be one. The same leader looks only when its own attempt has ended
 *   (cluster/requests/forwarded-transactions.ts).
 *
 * The coordinator only makes attempts in groups. A request that must wait for a key, runs long, or needs a commit of
 * its own, returns to its entry node.
 */
import type { GroupId } from '../../base/ids.ts';
import { encode } from '../../base/schema.ts';
import type { Announcement } from '../../commands/framework/publication.ts';
import { callsOf } from '../../partition/evaluate/job.ts';
import { forwardSpec } from '../../partition/evaluate/steps/participant.ts';
import type { RecordedAnswer } from '../../partition/records/entry-format.ts';
import { withPublications } from '../../partition/records/publications.ts';
import {
  FORWARD_ANSWER,
  type ForwardAnswer,
  type ForwardRequest,
} from '../../partition/records/transaction-messages.ts';
import { encodeReply } from '../../resp/encode.ts';
import { uncertain } from '../../resp/errors.ts';
import { EncodedReply, ErrorReply, type Reply, ReplyError } from '../../resp/reply.ts';
import type { Result } from '../attempt-result.ts';
import type { Participants } from '../host.ts';
import { answerOf, isUncertain } from '../step-replies.ts';
import { CONFLICT } from '../commit/two-phase-client.ts';
import type { Evaluated } from './batch-evaluation.ts';
import { ANSWER_MARGIN_TIMEOUTS, TIME_LEFT_TIMEOUTS_MIN } from './limits.ts';
import { ALONE, type Candidate, mayJoin } from './member.ts';

const UNREADABLE = uncertain('what the coordinator answered cannot be read');

// ---------------------------------------------------------------------------------------------------------------
// At the entry node

/** True if another node leads the partition, and would take the request into a group. */
export function mayForward(participants: Participants, candidate: Candidate, group: GroupId): boolean {
  const { node, clock, commandTimeoutMs } = participants;
  const leader = participants.leaderOf(group);
  if (!participants.mayForward || leader === 0 || leader === node) return false;
  const leftMs = candidate.request.deadlineMs - clock.monotonicMs();
  return leftMs > (TIME_LEFT_TIMEOUTS_MIN + ANSWER_MARGIN_TIMEOUTS) * commandTimeoutMs && mayJoin(candidate);
}

/** Calls `metOthers` if the request has met others at the coordinator. Throws ReplyError. */
export async function forward(
  participants: Participants,
  candidate: Candidate,
  { group, isIndependent }: { readonly group: GroupId; readonly isIndependent: boolean },
  metOthers: () => void,
): Promise<Result | typeof ALONE> {
  const { request, first } = candidate;
  const deadlineMs = Math.min(request.deadlineMs, participants.clock.monotonicMs() + participants.commandTimeoutMs);
  const mark = participants.newMark();
  mark.client = request.mark.client;
  const options = { deadlineMs, mark, sinceMs: first.sinceMs };
  participants.stats.forwarded++;
  const reply = await participants.step(group, forwardSpec, sentOf(candidate, isIndependent), options);
  if (reply instanceof ErrorReply) return isUncertain(reply) ? { reply } : ALONE;
  const answer = answerOf(FORWARD_ANSWER, reply, UNREADABLE);
  switch (answer.outcome) {
    case 'reply':
      if (mark.index > 0) request.mark.wrote(mark.group, mark.index);
      if (answer.hasMetOthers) metOthers();
      return { reply: new EncodedReply(answer.reply) };
    case 'waits':
      first.ms = answer.first.ms;
      first.remembered = answer.first.remembered;
      return { waitsFor: { keys: answer.keys, type: answer.type, group: answer.group } };
    case 'alone':
      return ALONE;
    case 'lost':
      return CONFLICT;
  }
}

function sentOf({ request, keys, first }: Candidate, isIndependent: boolean): ForwardRequest {
  const { transaction, protocol, isNoTouch, isCombined = false } = request;
  const calls = callsOf(request).map(({ command, argv, database }) => ({ name: command.name, argv, database }));
  const watched = (transaction?.watched ?? []).map(({ database, key, version }) => ({
    namespace: database,
    key: key.toString('latin1'),
    version,
  }));
  return {
    isExec: transaction !== null,
    isNoTouch,
    isCombined,
    isIndependent,
    protocol,
    calls,
    watched,
    keys: keys.names,
    first,
  };
}

// ---------------------------------------------------------------------------------------------------------------
// At the coordinator

/**
 * Replaces the reply of a forwarded member by the answer for its entry node. The answer carries the member's messages,
 * which that node publishes, so they keep their order with the client's others.
 */
export function withAnswer(evaluated: Evaluated): Evaluated {
  const { member, result, mayHaveWritten, publications, hits, misses } = evaluated;
  if (member.origin === null || result === CONFLICT || !('reply' in result)) return evaluated;
  const reply = encodeReply(result.reply, member.request.protocol);
  const answer = encoded({ outcome: 'reply', hasMetOthers: member.origin.hasMetOthers, reply }, publications);
  return { member, result: { reply: answer }, mayHaveWritten, publications: [], hits, misses };
}

/** The answers that the decision must log, after `withAnswer`. A member that has written nothing may run again. */
export function recordedAnswers(evaluated: readonly Evaluated[]): readonly RecordedAnswer[] {
  const answers: RecordedAnswer[] = [];
  for (const { member, result, mayHaveWritten } of evaluated) {
    const reply = result !== CONFLICT && 'reply' in result ? result.reply : null;
    if (member.origin === null || !mayHaveWritten || !(reply instanceof EncodedReply)) continue;
    const { node, epoch, counter } = member.origin.id;
    answers.push({ node, epoch, counter, reply: reply.bytes });
  }
  return answers;
}

/** The answer for the entry node once the member has its result; null if the outcome is unknown. */
export async function answerAfter({ first }: Candidate, running: Promise<Result | typeof ALONE>): Promise<Reply> {
  const result = await running.catch((thrown: unknown): typeof ALONE => {
    if (thrown instanceof ReplyError) return ALONE;
    throw thrown;
  });
  if (result === ALONE) return encoded({ outcome: 'alone' });
  if (result === CONFLICT) return encoded({ outcome: 'lost' });
  if ('waitsFor' in result) return encoded({ outcome: 'waits', ...result.waitsFor, first });
  return result.reply instanceof EncodedReply ? result.reply : null;
}

function encoded(answer: ForwardAnswer, publications: readonly Announcement[] = []): EncodedReply {
  const bytes = encodeReply(encode(FORWARD_ANSWER, answer), 3);
  return publications.length === 0 ? new EncodedReply(bytes) : withPublications(publications, bytes);
}
