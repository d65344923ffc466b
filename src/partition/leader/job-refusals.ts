/**
 * Answers that refuse a job, and properties of jobs that decide how it may be refused.
 */
import type { CommandOrigin } from '../../commands/framework/spec.ts';
import { KEY_EVENTS } from '../../commands/framework/key-events.ts';
import { tryAgain, uncertain } from '../../resp/errors.ts';
import type { ScriptKind } from '../../commands/framework/view.ts';
import type { ErrorReply } from '../../resp/reply.ts';
import type { ExpiredKey } from '../evaluate/evaluation-view.ts';
import type { Job, JobCall } from '../evaluate/job.ts';
import type { EventDemand } from '../evaluate/event-demand.ts';
import { callSpec } from '../evaluate/steps/transaction-calls.ts';

export const TOO_MANY_WAITING = 'too many requests are waiting';

/**
 * A write that is repeated may have been applied by an earlier attempt, so its refusal must not say that nothing was
 * applied.
 */
export function refusalOf(job: Job, reason: string): ErrorReply {
  return job.isRetry && job.mayWrite ? uncertain(reason) : tryAgain(reason);
}

/** The number of keys that are gone. A key is listed once for each time that it was found expired. */
export function distinctKeys(expired: readonly ExpiredKey[]): number {
  if (expired.length === 1) return expired[0]?.isGone === true ? 1 : 0;
  return new Set(expired.filter(({ isGone }) => isGone).map(({ namespace, key }) => `${namespace}:${key}`)).size;
}

/** True for a step of a distributed transaction. Steps have their own rules for waiting. */
export function isStep(job: Job): boolean {
  return job.call?.command.name.startsWith('%TX') === true;
}

/**
 * True for a request that no client has made. Its answer carries no messages, since its receiver does not look for
 * them.
 */
export function isInternal(job: Job): boolean {
  return originOf(job) === 'node';
}

/**
 * The classes of events that an evaluation emits. The changes of an internal request have had their events already, so
 * it emits only expiries, unless it evaluates commands of a transaction. `job` is null if the evaluation belongs to no
 * request.
 */
export function eventsOf(job: Job | null, demand: EventDemand): number {
  const { classes } = demand;
  if (job === null) return classes;
  if (isInternal(job) && nameOf(job) !== callSpec.name) return classes & KEY_EVENTS.expired;
  return demand.takesEvents(job.node) ? classes : 0;
}

export function nameOf(job: Job): string {
  return job.call?.command.name ?? 'EXEC';
}

function originOf(job: Job): CommandOrigin {
  return job.call?.command.origin ?? 'client';
}

/** The internal command with which a node asks a leader to kill a script. */
export const KILL_NAME = '%KILL';

/**
 * Returns whether a %KILL targets a function or a script. Nodes without support for functions send no second argument.
 */
export function killedKind({ argv }: JobCall): ScriptKind {
  return argv[1]?.toString('latin1') === 'FUNCTION' ? 'FUNCTION' : 'SCRIPT';
}

/**
 * True if nothing of the request was done at any node and it comes from a client. Internal requests of other nodes wait
 * instead.
 */
export function mayRefuse(job: Job): boolean {
  return !job.isRetry && originOf(job) === 'client';
}
