/** Runs requests on an overlay, at the node that the client called. */
import { mustExist, AssertionFailure } from '../base/assert.ts';
import type { Logger } from '../base/log.ts';
import { isPauseDue } from '../base/pause.ts';
import { Args } from '../commands/framework/args.ts';
import { keyIndices, keyNamespace } from '../commands/framework/key-indices.ts';
import { takeSteps, Unfinished } from '../commands/framework/steps.ts';
import { NotResident, type View } from '../commands/framework/view.ts';
import { type ChangeNeed, isSuspend, RequestAborted } from '../partition/evaluate/evaluation-interrupts.ts';
import type { JobCall, JobTransaction } from '../partition/evaluate/job.ts';
import { runTransaction } from '../partition/evaluate/multi-exec.ts';
import type { Overlay } from '../partition/evaluate/overlay/overlay.ts';
import type { KeyName } from '../partition/records/transaction-parts.ts';
import { INTERNAL_ERROR, tooManyCalls, tryAgain } from '../resp/errors.ts';
import { type ErrorReply, type Reply, ReplyError } from '../resp/reply.ts';
import type { NotListed } from './all-keys/interrupts.ts';
import { FETCH_ROUNDS_MAX } from './limits.ts';
import { yieldTick } from './yield-tick.ts';
import type { Participants } from './participants.ts';
import type { RemoteRequest } from './remote-calls.ts';
import { NotFetched } from './fetched-keys.ts';
import type { TransactionView } from './transaction-view.ts';

export interface Evaluated {
  readonly call: JobCall | null;
  readonly transaction: JobTransaction | null;
}

/**
 * `missing`: keys to fetch; `remoteRequests`: to send to the partitions of large collections (remote-calls.ts). In both
 * cases, the evaluation must run again. `isAborted`: the command asked for the whole request to end with this error.
 * `waitsFor`: it waits for keys.
 */
export type Evaluation =
  | { readonly reply: Reply; readonly isAborted?: true }
  | { readonly missing: readonly KeyName[] }
  | { readonly remoteRequests: readonly RemoteRequest[] }
  | { readonly waitsFor: ChangeNeed };

/**
 * Evaluates on top of the view's earlier changes; a failed evaluation changes nothing. `begin` of the view must have
 * been called. Long work continues in later ticks of the event loop; nothing else may change the view meanwhile.
 * `isWanted` is called before each of these ticks: once it is false, the work stops. Throws the exceptions of
 * all-keys/interrupts.ts.
 */
export async function evaluate(
  request: Evaluated,
  view: TransactionView,
  participants: Pick<Participants, 'clock' | 'log' | 'after'>,
  isWanted: () => boolean = () => true,
): Promise<Evaluation> {
  const start = view.savepoint();
  view.remote.begin(request.transaction?.calls ?? []);
  try {
    return { reply: await runOverTicks(request, view, participants, isWanted) };
  } catch (thrown) {
    const remoteRequests = view.remote.remoteRequestsFor(thrown, view.protocol);
    view.rollback(start);
    return remoteRequests.length > 0 ? { remoteRequests } : endOf(thrown, request, participants.log);
  }
}

/** Runs the request over as many ticks of the event loop as it takes. Null if the answer is not wanted any more. */
export async function runOverTicks(
  request: Evaluated,
  view: Overlay,
  participants: Pick<Participants, 'clock' | 'after'>,
  isWanted: () => boolean = () => true,
): Promise<Reply> {
  const { clock } = participants;
  let goOn = (): Reply => run(request, view);
  for (;;) {
    const sinceMs = clock.monotonicMs();
    view.isSliceOver = () => isPauseDue(clock, sinceMs);
    view.mayPause = true;
    try {
      return goOn();
    } catch (thrown) {
      if (!(thrown instanceof Unfinished)) throw thrown;
      const { steps } = thrown;
      goOn = () => (isWanted() ? takeSteps(view, steps) : (steps.return(null).value ?? null));
    } finally {
      view.mayPause = false;
    }
    await yieldTick(participants);
  }
}

/** As `evaluate`, but in one tick: for commands that take little time. */
export function evaluateAtOnce(request: Evaluated, view: TransactionView, log: Logger): Evaluation {
  const start = view.savepoint();
  try {
    return { reply: run(request, view) };
  } catch (thrown) {
    view.rollback(start);
    return endOf(thrown, request, log);
  }
}

function run({ call, transaction }: Evaluated, view: View): Reply {
  const args = new Args();
  if (call === null) return runTransaction(view, args, mustExist(transaction, 'a request has work'));
  args.reset(call.argv, call.database);
  view.countsLookups = call.command.countsLookups;
  return view.run(call.command, args);
}

/** The outcome of an evaluation that has thrown. Interrupts other than NotFetched are thrown again. */
export function endOf(thrown: unknown, { call }: Evaluated, log: Logger): Evaluation {
  if (thrown instanceof NotFetched) return { missing: thrown.names };
  if (isSuspend(thrown, 'change')) return { waitsFor: thrown.need };
  if (thrown instanceof NotResident || thrown instanceof AssertionFailure) throw thrown;
  if (thrown instanceof ReplyError) return { reply: thrown.reply };
  if (thrown instanceof RequestAborted) return { reply: thrown.reply, isAborted: true };
  log.error('evaluation failed', { command: call?.command.name ?? 'EXEC', error: thrown });
  return { reply: INTERNAL_ERROR };
}

/** The error of a request whose evaluation still lacks something after FETCH_ROUNDS_MAX rounds. */
export function tooManyRounds(evaluation: Evaluation | NotListed): ErrorReply {
  if ('remoteRequests' in evaluation) return tooManyCalls(FETCH_ROUNDS_MAX);
  return tryAgain('it needs too many keys that it does not name; nothing was applied');
}

export function callsOf({ call, transaction }: Evaluated): readonly JobCall[] {
  return call === null ? (transaction?.calls ?? []) : [call];
}

export function isReadOnly(request: Evaluated): boolean {
  return callsOf(request).every(({ command }) => command.flags.includes('readonly'));
}

/** Throws ReplyError if movable keys cannot be found in a malformed request. */
export function declaredKeys(request: Evaluated): readonly KeyName[] {
  const names: KeyName[] = [];
  for (const { command, argv, database } of callsOf(request)) {
    const namespace = keyNamespace(command, database);
    for (const i of keyIndices(command, argv)) {
      names.push({ namespace, key: mustExist(argv[i], 'a key is an argument').toString('latin1') });
    }
  }
  for (const { database, key } of request.transaction?.watched ?? []) {
    names.push({ namespace: database, key: key.toString('latin1') });
  }
  return names;
}
