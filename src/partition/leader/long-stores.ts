/**
 * Writes of collections that take long, such as SUNIONSTORE, or SPOP with a large count. They are evaluated on copies
 * of their keys (evaluate/overlay/copied-keys.ts), and the elements of new collections are staged (staged-writes.ts),
 * while other requests of the partition go on. Then one evaluation makes the changes, if no key of the command has
 * changed since the copies were made. If one has, the write starts over. After a few tries it falls back to an ordinary
 * evaluation, which blocks other requests.
 *
 * One write is processed at a time. The others wait, and hold only their arguments in memory.
 */
import { mustExist } from '../../base/assert.ts';
import type { InSteps } from '../../base/in-steps.ts';
import { keyIndices } from '../../commands/framework/key-indices.ts';
import { changesTooLarge, INTERNAL_ERROR } from '../../resp/errors.ts';
import { ErrorReply, type Reply } from '../../resp/reply.ts';
import { CopyChanges } from '../evaluate/overlay/copy-changes.ts';
import type { Overlay } from '../evaluate/overlay/overlay.ts';
import type { Job, JobCall } from '../evaluate/job.ts';
import { elementRecords } from '../evaluate/record-writer.ts';
import { STAGED_WRITES_BYTES_MAX } from '../limits.ts';
import type { StagedWrites } from './staged-writes.ts';
import type { Scheduler } from './scheduler.ts';
import { evaluateOnCopies } from './copy-evaluation.ts';
import { isStep } from './job-refusals.ts';
import type { DiskReads } from './disk-reads.ts';
import { largeOf } from './long-reads.ts';
import type { LeaderHost } from './leader-host.ts';
import type { Evaluator } from './evaluator.ts';
import type { WaitTable } from './wait-table.ts';

/** Attempts on copies before the request falls back to an ordinary evaluation. */
const TRIES_MAX = 3;
/** A request with more keys gets an ordinary evaluation. */
const KEYS_MAX = 1_000;
/**
 * With more than SHORT_ARGUMENTS arguments, a command's work is proportional to their number, so it finishes quickly if
 * there are fewer than ARGUMENTS_MIN.
 */
const SHORT_ARGUMENTS = 20;
const ARGUMENTS_MIN = 2_000;
const GROUPS: ReadonlySet<string> = new Set(['set', 'sorted-set', 'list', 'hash', 'stream', 'geo', 'generic']);

const TOO_LARGE = changesTooLarge(STAGED_WRITES_BYTES_MAX);

/** A write after its evaluation on copies; the view holds its changes. */
interface WriteSet {
  readonly job: Job;
  readonly view: Overlay;
  readonly changes: CopyChanges;
  readonly reply: Reply;
}

export interface LongStoresSurroundings {
  readonly evaluator: Evaluator;
  readonly waitTable: WaitTable;
  readonly diskReads: DiskReads;
  readonly scheduler: Scheduler;
  readonly staged: StagedWrites;
}

export class LongStores {
  readonly #host: LeaderHost;
  readonly #evaluator: Evaluator;
  readonly #waitTable: WaitTable;
  readonly #diskReads: DiskReads;
  readonly #scheduler: Scheduler;
  readonly #staged: StagedWrites;
  /** The first one is being processed. */
  readonly #jobs: Job[] = [];
  readonly #tries = new WeakMap<Job, number>();
  /** The write set of the first job, once all of it is staged. */
  #writeSet: WriteSet | null = null;

  constructor(host: LeaderHost, { evaluator, waitTable, diskReads, scheduler, staged }: LongStoresSurroundings) {
    this.#host = host;
    this.#evaluator = evaluator;
    this.#waitTable = waitTable;
    this.#diskReads = diskReads;
    this.#scheduler = scheduler;
    this.#staged = staged;
  }

  /** The job whose changes are ready: its evaluation applies them. */
  get ready(): Job | null {
    return this.#writeSet === null ? null : this.#writeSet.job;
  }

  /** True if the job, whose evaluation takes long, is evaluated here. */
  takes(job: Job): boolean {
    const { call } = job;
    if (call === null || isStep(job) || !isStore(call)) return false;
    const tries = (this.#tries.get(job) ?? 0) + 1;
    if (tries > TRIES_MAX) return false;
    const large = largeOf(this.#evaluator, call);
    const partial = large.find(({ isWhole }) => !isWhole);
    if (partial !== undefined) {
      // With a single collection, the command does not need the elements that are not loaded.
      if (large.length === 1) return false;
      this.#diskReads.load(job, { kind: 'elements', name: partial.resident, wanted: null });
      return true;
    }
    this.#tries.set(job, tries);
    this.#waitTable.suspend(job);
    this.#waitTable.addHolder(job, this);
    this.#jobs.push(job);
    if (this.#jobs.length === 1) this.#begin();
    return true;
  }

  #begin(): void {
    const [job] = this.#jobs;
    if (job !== undefined && job.call !== null) this.#scheduler.add(this.#evaluate(job, job.call));
  }

  *#evaluate(job: Job, call: JobCall): InSteps<void> {
    if (!this.#waitTable.isSuspended(job)) {
      this.#next();
      return;
    }
    const changes = new CopyChanges();
    const outcome = yield* evaluateOnCopies(this.#evaluator, job, {
      host: this.#host,
      call,
      prepare: (view) => changes.prepare(view, (key) => this.#host.slotOf(key)),
    });
    if (!this.#waitTable.isSuspended(job)) this.#next();
    else if (typeof outcome === 'string') {
      if (outcome === 'unfit') this.#tries.set(job, TRIES_MAX);
      this.#next();
      if (outcome === 'failed') this.#waitTable.refuse(job, INTERNAL_ERROR);
      else this.#waitTable.resume(job);
    } else {
      const { view, reply } = outcome;
      if (!view.hasChanged || reply instanceof ErrorReply) this.#answer(job, view, reply);
      else if (changes.changedBytes > STAGED_WRITES_BYTES_MAX) this.#answer(job, view, TOO_LARGE);
      else {
        const refusal = this.#host.disks?.refusalOfSize(changes.changedBytes) ?? null;
        if (refusal === null) this.#store({ job, view, changes, reply });
        else this.#answer(job, view, refusal);
      }
    }
  }

  /** Answers the job without changing anything. */
  #answer(job: Job, { hits, misses }: Overlay, reply: Reply): void {
    const { clock, commandTimeoutMs, keyspaceStats } = this.#host;
    keyspaceStats.hits += hits;
    keyspaceStats.misses += misses;
    job.deadlineMs = Math.max(job.deadlineMs, clock.monotonicMs() + commandTimeoutMs);
    this.#next();
    this.#waitTable.answer(job, reply);
  }

  /** Stages the elements. Then the job is evaluated again. */
  #store(writeSet: WriteSet): void {
    const { job, changes } = writeSet;
    const isWanted = (): boolean => this.#waitTable.isSuspended(job);
    const writes = changes.collections.map(async ({ key, collection }) => {
      const slot = this.#host.slotOf(key);
      collection.id = (await this.#staged.write({ slot, next: elementRecords(collection), isWanted })) ?? '';
    });
    Promise.all(writes).then(
      () => {
        this.#writeSet = writeSet;
        if (isWanted()) this.#waitTable.resume(job);
        else this.finish(job);
      },
      (error: unknown) => {
        this.#host.reader.fail(error);
      },
    );
  }

  /** Applies the changes of the ready job. Undefined: a key has changed, and the job must be evaluated anew. */
  attach(job: Job): Reply | undefined {
    const writeSet = mustExist(this.#writeSet, 'the job is ready');
    const { view } = this.#evaluator;
    try {
      if (!writeSet.changes.makeIn(view)) return undefined;
      view.hits = writeSet.view.hits;
      view.misses = writeSet.view.misses;
      return writeSet.reply;
    } finally {
      this.finish(job);
    }
  }

  /** The job was evaluated, or will not be: the sweeper deletes the staged records that no key owns. */
  finish(job: Job): void {
    if (this.#writeSet === null || this.#writeSet.job !== job) return;
    for (const { key, collection } of this.#writeSet.changes.collections) {
      if (collection.id !== '') this.#staged.release(this.#host.slotOf(key), collection.id);
    }
    this.#writeSet = null;
    this.#next();
  }

  #next(): void {
    this.#jobs.shift();
    this.#begin();
  }
}

function isStore({ command, argv }: JobCall): boolean {
  const { flags, group } = command;
  if (!flags.includes('write') || flags.includes('blocking') || !GROUPS.has(group)) return false;
  if (argv.length > SHORT_ARGUMENTS && argv.length < ARGUMENTS_MIN) return false;
  return keyIndices(command, argv).length <= KEYS_MAX;
}
