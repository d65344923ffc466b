/** Evaluates the request of one attempt at its coordinator, and fetches the keys that it turns out to need. */
import type { ChangeNeed } from '../partition/evaluate/evaluation-interrupts.ts';
import { type Reply, ReplyError } from '../resp/reply.ts';
import type { Attempt, KeySet } from './attempt.ts';
import { evaluate, type Evaluation, isReadOnly, tooManyRounds } from './evaluate.ts';
import { ANY_KEY } from './fetched-keys.ts';
import { FETCH_ROUNDS_MAX } from './limits.ts';
import type { Participants, Request } from './participants.ts';
import { CONFLICT, type TwoPhaseClient } from './two-phase-client.ts';

/** An attempt that fetches the keys of its request. It takes no locks if `attempt.isConfirmed`. */
export interface FetchingAttempt {
  readonly attempt: Attempt;
  /** The keys that the request names, and those that its attempts have discovered. */
  readonly keys: KeySet;
  /** An earlier attempt had a conflict, so this one waits in the queues of its keys, in their order. */
  readonly isOrdered: boolean;
}

/** An evaluation that lacks nothing. */
type CompleteEvaluation = Extract<Evaluation, { readonly reply: Reply } | { readonly waitsFor: ChangeNeed }>;

/** Fetches what the evaluation lacks and repeats it, until it lacks nothing. */
export async function evaluateCompletely(
  participants: Participants,
  twoPhase: TwoPhaseClient,
  request: Request,
  keyed: FetchingAttempt,
): Promise<CompleteEvaluation | typeof CONFLICT> {
  const { attempt, keys, isOrdered } = keyed;
  const evaluateOnce = (): Promise<Evaluation> => {
    attempt.view.begin(request.protocol);
    return evaluate(request, attempt.view, participants, () => {
      twoPhase.prolong(attempt);
      return true;
    });
  };
  let evaluation: Evaluation;
  if (attempt.isConfirmed) evaluation = { missing: keys.names };
  else if (isOrdered) evaluation = { missing: [keys.names[0] ?? ANY_KEY] };
  // A request that only sets keys needs none of their values, unless it must queue for them.
  else evaluation = await evaluateOnce();
  for (let rounds = 0; 'missing' in evaluation || 'remoteRequests' in evaluation; rounds++) {
    if (rounds > FETCH_ROUNDS_MAX) throw new ReplyError(tooManyRounds(evaluation));
    if ('remoteRequests' in evaluation) {
      twoPhase.prolong(attempt);
      const copied = (): Promise<boolean> => unlockCopied(twoPhase, request, keyed);
      if (!(await twoPhase.remoteRequester.ask(attempt, evaluation.remoteRequests, copied))) return CONFLICT;
    } else {
      const isFirst = rounds === 0;
      if (!isFirst || keys.names.length === 0) keys.addAll(evaluation.missing);
      const names = isFirst ? keys.names : evaluation.missing;
      if (attempt.isConfirmed) await twoPhase.read(attempt, names);
      else if (
        !(await (isFirst && isOrdered ? twoPhase.lockInOrder(attempt, names) : twoPhase.lockAtOnce(attempt, names)))
      )
        return CONFLICT;
    }
    evaluation = await evaluateOnce();
  }
  return evaluation;
}

/**
 * Called once collections were copied, because fetching them may take long. No locks are held meanwhile, unless a
 * concurrent change has made an earlier attempt fail. A read needs no locks once the present instant is confirmed as
 * the snapshot of all that it has read. False if something has changed.
 */
async function unlockCopied(
  twoPhase: TwoPhaseClient,
  request: Request,
  { attempt, isOrdered }: FetchingAttempt,
): Promise<boolean> {
  if (isReadOnly(request)) {
    attempt.isOfOneSnapshot ||= await twoPhase.confirm(attempt, attempt.view.source.allFetched());
    if (!attempt.isOfOneSnapshot) return false;
  } else if (isOrdered) return true;
  twoPhase.release(attempt);
  return true;
}
