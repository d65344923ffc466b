/**
 * Evaluates long commands on collections, such as SMEMBERS or SUNIONSTORE, while other requests of the partition go on.
 * A command whose spec allows it (`mayDetach`) comes here at its first pause:
 *
 * 1. Its keys are copied at one point in time (evaluate/overlay/copied-keys.ts).
 * 2. It runs on an overlay over the copies, in slices. If it changes nothing, it is answered now.
 * 3. The elements of its new collections are staged (staged-writes.ts), and its other changes are encoded.
 * 4. One ordinary evaluation commits the changes, if no key of the command has changed since it was copied. Otherwise
 *    the command starts over. During its last try, other writers of its keys wait (write-barrier.ts). If that fails
 *    too, it pauses in place, like a script, and blocks other requests.
 *
 * Writes are evaluated one at a time. The others wait, and hold only their arguments in memory.
 *
 * Invariant: a result is kept only if all steps have succeeded, so partly prepared changes are never committed.
 */
import { AssertionFailure, mustExist } from '../../base/assert.ts';
import { ELEMENTS_PER_STEP, type InSteps } from '../../base/in-steps.ts';
import { Args } from '../../commands/framework/args.ts';
import type { Call } from '../../commands/framework/call.ts';
import { keyIndices, keyNamespace, keyUse } from '../../commands/framework/key-indices.ts';
import { Unfinished } from '../../commands/framework/steps.ts';
import { NotResident } from '../../commands/framework/view.ts';
import { ReplyBuffer } from '../../resp/encode.ts';
import { changesTooLarge, INTERNAL_ERROR } from '../../resp/errors.ts';
import { EncodedReply, ErrorReply, type Protocol, type Reply, ReplyError } from '../../resp/reply.ts';
import { LargeCollection, newCollectionId } from '../../values/collections/large.ts';
import { ReplicaDamaged } from '../damage.ts';
import { RequestAborted } from '../evaluate/evaluation-interrupts.ts';
import type { Job } from '../evaluate/job.ts';
import { CopiedKeys } from '../evaluate/overlay/copied-keys.ts';
import { CopyChanges } from '../evaluate/overlay/copy-changes.ts';
import { Overlay } from '../evaluate/overlay/overlay.ts';
import type { ResidentKey } from '../evaluate/cache/resident-key.ts';
import { stagedElements } from '../evaluate/staged-content.ts';
import { STAGED_WRITES_BYTES_MAX } from '../limits.ts';
import { TaskQueue, whileSuspended } from './job-tasks.ts';
import type { LeaderHost } from './leader-host.ts';
import { WriteBarrier } from './write-barrier.ts';
import type { Task } from './scheduler.ts';
import type { StagingParts } from './staged-writes.ts';
import type { JobHolder, WaitTable } from './waiting/wait-table.ts';

/** After this many detached attempts, a request runs on the leader's own keys and blocks the partition. */
const TRIES_MAX = 3;
/** A write with more keys is never detached. */
const KEYS_MAX = 1_000;
/**
 * With more than SHORT_ARGUMENTS arguments, a write's work is proportional to their number, so it finishes quickly if
 * there are fewer than ARGUMENTS_MIN.
 */
const SHORT_ARGUMENTS = 20;
const ARGUMENTS_MIN = 2_000;
/** A shorter answer is encoded by its session, in a few ms at most. */
const LONG_COUNT = 5_000;
const TOO_LARGE = changesTooLarge(STAGED_WRITES_BYTES_MAX);

interface Result {
  readonly overlay: Overlay<CopiedKeys>;
  readonly changes: CopyChanges;
  readonly reply: Reply;
}

interface DetachedParts extends StagingParts {
  readonly waitTable: WaitTable;
}

export class DetachedEvaluations implements JobHolder {
  readonly barrier: WriteBarrier;
  readonly #host: LeaderHost;
  readonly #parts: DetachedParts;
  readonly #writes: TaskQueue;
  readonly #tries = new WeakMap<Job, number>();
  /** Results that are staged, and wait for their commit. */
  readonly #results = new Map<Job, Result>();

  constructor(host: LeaderHost, parts: DetachedParts) {
    this.#host = host;
    this.#parts = parts;
    this.barrier = new WriteBarrier(parts.waitTable);
    this.#writes = new TaskQueue(parts.scheduler);
  }

  /** True if the job, whose evaluation takes long, can be evaluated again here. */
  mayTake(job: Job): boolean {
    const { call } = job;
    if (call === null || !call.command.mayDetach || (this.#tries.get(job) ?? 0) >= TRIES_MAX) return false;
    const { isReadonly } = call.command;
    if (!isReadonly && !isLongWrite(call)) return false;
    const large = this.#largeInputsOf(call);
    // A command that has loaded only parts of its collections is not detached, because it needs few of their elements.
    return large.length === 0 ? !isReadonly : !large.every(isPartial);
  }

  /** Suspends or refuses the job. Its evaluation must be undone first, because a refusal may start another one. */
  take(job: Job): void {
    const { waitTable, scheduler, diskReads } = this.#parts;
    const call = mustExist(job.call, 'only single commands are detached');
    const partial = this.#largeInputsOf(call).find(isPartial);
    if (partial !== undefined) {
      diskReads.load(job, { kind: 'elements', name: partial, wanted: null });
      return;
    }
    const tries = (this.#tries.get(job) ?? 0) + 1;
    this.#tries.set(job, tries);
    waitTable.suspend(job);
    waitTable.addHolder(job, this);
    const task = whileSuspended(waitTable, job, this.#evaluate(job, call));
    if (!job.mayWrite) scheduler.add(task);
    else this.#writes.add(tries === TRIES_MAX ? this.barrier.during(job, task) : task);
  }

  /** The keys with large collections that the call reads and that are in memory, fully or partly. */
  #largeInputsOf({ command, argv, database }: Call): readonly ResidentKey[] {
    const { view } = this.#parts.evaluator;
    const namespace = keyNamespace(command, view.namespaceOf(database));
    return keyIndices(command, argv).flatMap((at, i) => {
      const resident = view.residents.get(namespace, argv[at]?.toString('latin1') ?? '');
      return resident?.value instanceof LargeCollection && !keyUse(command, argv, i).includes('OW') ? [resident] : [];
    });
  }

  *#evaluate(job: Job, call: Call): Task {
    const { waitTable } = this.#parts;
    const changes = new CopyChanges();
    let overlay: Overlay<CopiedKeys> | null = null;
    let reply: Reply;
    try {
      overlay = this.#snapshot(job, call);
      yield;
      reply = yield* encoded(yield* evaluated(overlay, call), job.protocol);
      yield* changes.prepare(overlay, (key) => this.#host.slotOf(key));
    } catch (thrown) {
      if (thrown instanceof AssertionFailure) throw thrown;
      if (![NotResident, ReplyError, RequestAborted, ReplicaDamaged].some((kind) => thrown instanceof kind)) {
        this.#host.log.error('evaluation failed', {
          group: this.#host.group,
          command: call.command.name,
          error: thrown,
        });
        return waitTable.refuse(job, INTERNAL_ERROR);
      }
      // The job falls back to an ordinary evaluation. If its keys could not be copied, that evaluation waits for them.
      // If the command itself has failed or needs more than the copies, it would do so again, so it is not detached
      // again.
      if (overlay !== null) this.#tries.set(job, TRIES_MAX);
      return waitTable.resume(job);
    }
    yield* this.#conclude(job, { overlay, changes, reply });
  }

  #snapshot(job: Job, call: Call): Overlay<CopiedKeys> {
    const { evaluator } = this.#parts;
    const { view } = evaluator;
    evaluator.beginInBackground();
    view.isNoTouch = job.isNoTouch;
    let overlay: Overlay<CopiedKeys>;
    try {
      overlay = new Overlay(new CopiedKeys(view, call));
    } catch (thrown) {
      view.undoAll();
      throw thrown;
    }
    job.observedIndex = view.reads.observedIndex;
    // The look-ups have deleted keys that had expired.
    if (view.hasChanged) evaluator.keepChanges();
    overlay.protocol = job.protocol;
    overlay.mayPause = true;
    overlay.countsLookups = call.command.countsLookups;
    return overlay;
  }

  /** Stages the output and resumes the job for its commit, or answers it if it changes nothing. */
  *#conclude(job: Job, result: Result): Task {
    const { waitTable, staged } = this.#parts;
    const { disks, keyspaceStats, random } = this.#host;
    const { overlay, changes, reply } = result;
    const isWrite = job.mayWrite && overlay.hasChanged && !(reply instanceof ErrorReply);
    const bytes = changes.changedBytes;
    const refusal = bytes > STAGED_WRITES_BYTES_MAX ? TOO_LARGE : (disks?.refusalOfSize(bytes) ?? null);
    if (isWrite && refusal === null) {
      for (const { key, collection } of changes.collections) {
        collection.id = newCollectionId(random);
        yield* staged.write(job, stagedElements(this.#host.slotOf(key), collection.id, collection));
      }
      this.#results.set(job, result);
      return waitTable.resume(job);
    }
    keyspaceStats.count(overlay);
    waitTable.extendDeadline(job);
    waitTable.answer(job, isWrite ? refusal : reply);
  }

  /** True if the next evaluation of the job commits its result. */
  hasResult(job: Job): boolean {
    return this.#results.size !== 0 && this.#results.has(job);
  }

  /** Applies the job's result in the present evaluation. Undefined: a key has changed, and the job must run anew. */
  commit(job: Job): Reply | undefined {
    const { view } = this.#parts.evaluator;
    const result = this.#results.get(job);
    try {
      if (result === undefined || !result.changes.makeIn(view)) return undefined;
      view.hits = result.overlay.hits;
      view.misses = result.overlay.misses;
      return result.reply;
    } finally {
      this.finish(job);
    }
  }

  /** The job's result was committed, or will not be: the sweeper deletes the staged records that no key owns. */
  finish(job: Job): void {
    this.#results.delete(job);
    this.#parts.staged.release(job);
  }
}

function isPartial({ value }: ResidentKey): boolean {
  return value instanceof LargeCollection && !value.isFullyLoaded;
}

function isLongWrite({ command, argv }: Call): boolean {
  if (argv.length > SHORT_ARGUMENTS && argv.length < ARGUMENTS_MIN) return false;
  return keyIndices(command, argv).length <= KEYS_MAX;
}

function* evaluated(overlay: Overlay<CopiedKeys>, { command, argv }: Call): InSteps<Reply> {
  try {
    return command.run(overlay, new Args().reset(argv, overlay.source.namespace));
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
    if (i % ELEMENTS_PER_STEP === 0) yield;
  }
  return new EncodedReply(buffer.takeBuffer());
}
