/**
 * Evaluates one command on copies of its keys, in steps, for long reads (long-reads.ts) and long writes
 * (long-stores.ts).
 *
 * Invariant: the caller gets the view only if all steps have succeeded, so it never commits partly prepared changes.
 */
import { AssertionFailure } from '../../base/assert.ts';
import type { InSteps } from '../../base/in-steps.ts';
import { Args } from '../../commands/framework/args.ts';
import { Unfinished } from '../../commands/framework/steps.ts';
import { NotResident } from '../../commands/framework/view.ts';
import { ReplyBuffer } from '../../resp/encode.ts';
import { EncodedReply, type Protocol, type Reply, ReplyError } from '../../resp/reply.ts';
import { ReplicaDamaged } from '../damage.ts';
import { RequestAborted } from '../evaluate/evaluation-interrupts.ts';
import { CopiedKeys } from '../evaluate/overlay/copied-keys.ts';
import { Overlay } from '../evaluate/overlay/overlay.ts';
import type { Job, JobCall } from '../evaluate/job.ts';
import type { Evaluator } from './evaluator.ts';
import type { LeaderHost } from './leader-host.ts';

/** Items of an answer that are encoded between two points at which the work may pause. */
const ITEMS_PER_STEP = 500;
/** A shorter answer is encoded by its session, in a few ms at most. */
const LONG_COUNT = 5_000;

export interface CopyEvaluation {
  readonly host: Pick<LeaderHost, 'log' | 'group'>;
  readonly call: JobCall;
  /** Further work on the copies after the command has run. */
  readonly prepare?: (view: Overlay<CopiedKeys>) => InSteps<void>;
}

/**
 * - `unavailable`: the keys cannot be copied now, for example because one is locked. An ordinary evaluation waits for
 *   it.
 * - `unfit`: the command needs more than the copies, or ended late with an error. An ordinary evaluation answers it.
 * - `failed`: it threw an unexpected error, which was logged. The request must fail.
 */
export type CopyOutcome =
  | { readonly view: Overlay<CopiedKeys>; readonly reply: Reply }
  | 'unavailable'
  | 'unfit'
  | 'failed';

export function* evaluateOnCopies(
  evaluator: Evaluator,
  job: Job,
  { host, call, prepare }: CopyEvaluation,
): InSteps<CopyOutcome> {
  let view: Overlay<CopiedKeys> | null = null;
  try {
    view = new Overlay(copyKeys(evaluator, job, call));
    view.protocol = job.protocol;
    view.mayPause = true;
    yield;
    const reply = yield* encoded(yield* evaluated(view, call), job.protocol);
    if (prepare !== undefined) yield* prepare(view);
    return { view, reply };
  } catch (thrown) {
    if (isExpected(thrown)) return view === null ? 'unavailable' : 'unfit';
    if (thrown instanceof AssertionFailure) throw thrown;
    const { log, group } = host;
    log.error('evaluation failed', { group, command: call.command.name, error: thrown });
    return 'failed';
  }
}

/** True for the ways in which an evaluation may end without a bug. */
function isExpected(thrown: unknown): boolean {
  return [NotResident, ReplyError, RequestAborted, ReplicaDamaged].some((kind) => thrown instanceof kind);
}

function copyKeys(evaluator: Evaluator, job: Job, call: JobCall): CopiedKeys {
  const { view } = evaluator;
  evaluator.beginInBackground();
  view.isNoTouch = job.isNoTouch;
  let copies: CopiedKeys;
  try {
    copies = new CopiedKeys(view, call);
  } catch (thrown) {
    view.undoAll();
    throw thrown;
  }
  job.observedIndex = view.observedIndex;
  // The look-ups have deleted keys that had expired.
  if (view.hasChanged) evaluator.keepChanges();
  return copies;
}

function* evaluated(view: Overlay<CopiedKeys>, call: JobCall): InSteps<Reply> {
  view.countsLookups = call.command.countsLookups;
  try {
    return call.command.run(view, new Args().reset(call.argv, view.source.namespace));
  } catch (thrown) {
    if (thrown instanceof ReplyError || thrown instanceof RequestAborted) return thrown.reply;
    if (!(thrown instanceof Unfinished)) throw thrown;
    yield;
    return yield* thrown.steps;
  }
}

/** A long list is encoded here, since its session would encode it without pausing. */
function* encoded(reply: Reply, protocol: Protocol): InSteps<Reply> {
  if (!Array.isArray(reply) || reply.length < LONG_COUNT) return reply;
  const items = reply as readonly Reply[];
  const buffer = new ReplyBuffer();
  buffer.write(new EncodedReply(Buffer.from(`*${items.length}\r\n`)), protocol);
  for (const [i, item] of items.entries()) {
    buffer.write(item, protocol);
    if (i % ITEMS_PER_STEP === 0) yield;
  }
  return new EncodedReply(buffer.takeBuffer());
}
