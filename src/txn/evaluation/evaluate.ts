/** Runs requests on an overlay, at their coordinator. */
import { AssertionFailure, mustExist } from '../../base/assert.ts';
import type { Logger } from '../../base/log.ts';
import { isPauseDue, sleep } from '../../base/pause.ts';
import { Args } from '../../commands/framework/args.ts';
import type { Call, TransactionCalls } from '../../commands/framework/call.ts';
import { keyNames } from '../../commands/framework/key-indices.ts';
import { takeSteps, Unfinished } from '../../commands/framework/steps.ts';
import { NotResident, type View } from '../../commands/framework/view.ts';
import { type AbsentKeys, runNotingAbsence } from '../../commands/locks/absent-keys.ts';
import { type ChangeNeed, isSuspend, RequestAborted } from '../../partition/evaluate/evaluation-interrupts.ts';
import { callsOf } from '../../partition/evaluate/job.ts';
import { runTransaction } from '../../partition/evaluate/multi-exec.ts';
import type { Overlay } from '../../partition/evaluate/overlay/overlay.ts';
import type { KeyName } from '../../partition/records/transaction-parts.ts';
import { INTERNAL_ERROR } from '../../resp/errors.ts';
import { type Reply, ReplyError } from '../../resp/reply.ts';
import type { TransactionHost } from '../host.ts';
import type { TransactionView } from './transaction-view.ts';

export interface Evaluated {
  readonly call: Call | null;
  readonly transaction: TransactionCalls | null;
  /** See Request. */
  readonly isCombined?: boolean;
  /** Of the interactive transaction to which the call belongs. */
  readonly absentKeys?: AbsentKeys;
}

/** `isAborted`: the whole request ends with this error. `waitsFor`: it waits for keys. */
export type Evaluation = { readonly reply: Reply; readonly isAborted?: true } | { readonly waitsFor: ChangeNeed };

/**
 * Calls `first`, and takes the remaining steps over as many ticks of the event loop as they need; nothing else may
 * change the view meanwhile. Null if the answer is not wanted any more. Throws Unfinished if the request is suspended.
 */
export async function runOverTicks(
  first: () => Reply,
  view: Overlay,
  host: Pick<TransactionHost, 'clock' | 'timers'>,
  isWanted: () => boolean,
): Promise<Reply> {
  const { clock } = host;
  let goOn = first;
  for (;;) {
    const sinceMs = clock.monotonicMs();
    // If the function were assigned directly, V8 would keep it and the whole batch in the old generation.
    const isSliceOver = (): boolean => isPauseDue(clock, sinceMs);
    view.isSliceOver = isSliceOver;
    view.mayPause = true;
    try {
      return goOn();
    } catch (thrown) {
      if (!(thrown instanceof Unfinished) || view.fetching?.isSuspended === true) throw thrown;
      const { steps } = thrown;
      goOn = () => (isWanted() ? takeSteps(view, steps) : (steps.return(null).value ?? null));
    } finally {
      view.mayPause = false;
    }
    await sleep(host, 0);
  }
}

/** Evaluates a command that takes little time, in one tick. A failed evaluation changes nothing. */
export function evaluateAtOnce(request: Evaluated, view: TransactionView, log: Logger): Evaluation | NotResident {
  const start = view.savepoint();
  try {
    return { reply: runRequest(request, view) };
  } catch (thrown) {
    view.rollback(start);
    return endOf(thrown, request, log);
  }
}

export function runRequest({ call, transaction, absentKeys }: Evaluated, view: View): Reply {
  const args = new Args();
  if (call === null) return runTransaction(view, args, mustExist(transaction, 'a request has work'));
  args.reset(call.argv, call.database);
  view.countsLookups = call.command.countsLookups;
  return runNotingAbsence(view, call.command, args, absentKeys ?? null);
}

/** The outcome of an evaluation that has thrown, or what it needs. */
export function endOf(thrown: unknown, { call }: Evaluated, log: Logger): Evaluation | NotResident {
  if (isSuspend(thrown, 'change')) return { waitsFor: thrown.need };
  if (thrown instanceof NotResident) return thrown;
  if (thrown instanceof AssertionFailure) throw thrown;
  if (thrown instanceof ReplyError) return { reply: thrown.reply };
  if (thrown instanceof RequestAborted) return { reply: thrown.reply, isAborted: true };
  log.error('evaluation failed', { command: call?.command.name ?? 'EXEC', error: thrown });
  return { reply: INTERNAL_ERROR };
}

export function hasScript(request: Evaluated): boolean {
  return callsOf(request).some(({ command }) => command.script !== null);
}

export function isReadOnly(request: Evaluated): boolean {
  return callsOf(request).every(({ command }) => command.flags.includes('readonly'));
}

/** Throws ReplyError if movable keys cannot be found in a malformed request. */
export function keysOfCall({ command, argv, database }: Call): readonly KeyName[] {
  return keyNames(command, argv, database);
}

export function declaredKeys(request: Evaluated): readonly KeyName[] {
  const names: KeyName[] = [];
  for (const call of callsOf(request)) for (const name of keysOfCall(call)) names.push(name);
  for (const { database, key } of request.transaction?.watched ?? []) {
    names.push({ namespace: database, key: key.toString('latin1') });
  }
  return names;
}
