/**
 * MULTI/EXEC: runs all commands in one evaluation, if no watched key has changed. A request of KAHUNA.ONCE is such a
 * transaction too, with a guard as its first call (commands/once/once.ts).
 */
import { assert } from '../../base/assert.ts';
import type { InSteps } from '../../base/in-steps.ts';
import { AnswerSize } from '../../commands/framework/answer-size.ts';
import type { Args } from '../../commands/framework/args.ts';
import { type Call, runOrSuspend, type TransactionCalls } from '../../commands/framework/call.ts';
import { mustAdmit } from '../../commands/framework/capacity.ts';
import type { DataCommand } from '../../commands/framework/spec.ts';
import { takeSteps, Unfinished } from '../../commands/framework/steps.ts';
import { NotResident, type Savepoint, type View } from '../../commands/framework/view.ts';
import { AbsentKeys, runNotingAbsence } from '../../commands/locks/absent-keys.ts';
import { guardSpec, recording } from '../../commands/once/once.ts';
import { NULL_ARRAY, type Reply, ReplyError } from '../../resp/reply.ts';
import { type ElementsNeed, isSuspend, Suspend } from './evaluation-interrupts.ts';

type RunCommand = (command: DataCommand) => Reply;

/** Answers as EXEC does. A command that fails changes nothing and does not undo the others. May throw Unfinished. */
export function runTransaction(view: View, args: Args, transaction: TransactionCalls): Reply {
  const [first] = transaction.calls;
  if (first?.command !== guardSpec) return takeSteps(view, transactionSteps(view, args, transaction, 0));
  // A repetition is answered whatever has become of the watched keys and the free space since.
  const recorded = runCall(view, args, first);
  assert(!(recorded instanceof Unfinished), 'a guard takes one step');
  if (recorded === null)
    return takeSteps(view, recording(view, first.argv, transactionSteps(view, args, transaction, 1)));
  // The record does not say which keys a script has read, and they may have changed since.
  for (const { command, argv } of transaction.calls) {
    const reader = command.scriptRequests?.readerOf(argv) ?? null;
    if (reader !== null) view.publish({ reader, keys: null });
  }
  return recorded;
}

/** Runs the calls from the index `from` on. */
function* transactionSteps(view: View, args: Args, { watched, calls }: TransactionCalls, from: number): InSteps<Reply> {
  const checks = watched.map(({ database, key, version }) => ({
    namespace: view.namespaceOf(database),
    key: key.toString('latin1'),
    version,
  }));
  if (checks.some(({ namespace, key, version }) => !view.isUnchanged(namespace, key, version))) return NULL_ARRAY;
  const absent = checks.length === 0 ? null : AbsentKeys.ofWatched(view, checks);
  const run: RunCommand = (command) => runNotingAbsence(view, command, args, absent);
  for (const call of calls) mustAdmit(view, call);
  const replies: Reply[] = [];
  const size = new AnswerSize(view);
  for (const call of from === 0 ? calls : calls.slice(from)) {
    if (replies.length > 0) yield;
    const savepoint = view.savepoint();
    const start = (): Reply | Unfinished => runCall(view, args, call, run);
    try {
      let reply = runOrSuspend(view, call, start);
      while (reply === undefined) {
        yield;
        reply = runOrSuspend(view, call, start);
      }
      replies.push(reply instanceof Unfinished ? yield* reply.steps : reply);
    } catch (thrown) {
      if (isSuspend(thrown, 'elements') && call.command.isReadonly)
        throw new Suspend({
          ...thrown.need,
          later: laterNeeds(view, args, thrown.need, calls.slice(from + replies.length + 1)),
        });
      replies.push(replyOfFailure(view, savepoint, thrown));
    }
    view.afterCall?.();
    size.addItem(replies.at(-1) ?? null);
  }
  return replies;
}

/**
 * Tries the reads that follow a suspended one, until the slice ends. Otherwise a transaction that reads many cold
 * collections would start again for each, which takes quadratic time.
 */
function laterNeeds(view: View, args: Args, first: ElementsNeed, calls: readonly Call[]): readonly ElementsNeed[] {
  const byKey = new Map<string, ElementsNeed>();
  const add = (need: ElementsNeed): unknown => byKey.getOrInsert(`${need.name.namespace} ${need.name.key}`, need);
  add(first);
  for (const call of calls) {
    const { isReadonly, script, allKeys } = call.command;
    if (!isReadonly || script !== null || allKeys !== null || view.isPauseDue) break;
    try {
      const reply = runCall(view, args, call);
      if (reply instanceof Unfinished) reply.steps.return(null);
    } catch (thrown) {
      if (isSuspend(thrown, 'elements')) add(thrown.need);
      else if (thrown instanceof NotResident || thrown instanceof ReplyError) break;
      else throw thrown;
    }
  }
  return [...byKey.values()].slice(1);
}

/** Starts one of several commands of a request. */
export function runCall(
  view: View,
  args: Args,
  call: Call,
  run: RunCommand = (command) => view.run(command, args),
): Reply | Unfinished {
  if (call.command.allKeys !== null) view.beforeAllKeys();
  args.reset(call.argv, view.namespaceOf(call.database));
  view.countsLookups = call.command.countsLookups;
  try {
    return run(call.command);
  } catch (thrown) {
    if (thrown instanceof Unfinished) return thrown;
    throw thrown;
  }
}

/** The reply of a command that has thrown this exception. Throws it again if it concerns the whole request. */
export function replyOfFailure(view: View, savepoint: Savepoint, thrown: unknown): Reply {
  if (!(thrown instanceof ReplyError || isSuspend(thrown, 'change'))) throw thrown;
  view.rollback(savepoint);
  // Within EXEC, a blocking command answers as if it had timed out.
  return thrown instanceof ReplyError ? thrown.reply : null;
}
