/**
 * Reads that take long: they are evaluated on copies of their collections (evaluate/overlay/copied-keys.ts), while other
 * requests of the partition go on. An answer reflects the point in time at which the copies were made.
 */
import type { InSteps } from '../../base/in-steps.ts';
import { keyIndices, keyNamespace, keyUse } from '../../commands/framework/key-indices.ts';
import { INTERNAL_ERROR } from '../../resp/errors.ts';
import { LargeCollection } from '../../values/collections/large.ts';
import type { Job, JobCall } from '../evaluate/job.ts';
import type { ResidentKey } from '../evaluate/resident.ts';
import type { Scheduler } from './scheduler.ts';
import { evaluateOnCopies } from './copy-evaluation.ts';
import { isStep } from './job-refusals.ts';
import type { DiskReads } from './disk-reads.ts';
import type { LeaderHost } from './leader-host.ts';
import type { Evaluator } from './evaluator.ts';
import type { WaitTable } from './wait-table.ts';

export class LongReads {
  readonly #host: LeaderHost;
  readonly #evaluator: Evaluator;
  readonly #waitTable: WaitTable;
  readonly #diskReads: DiskReads;
  readonly #scheduler: Scheduler;
  /** Jobs that need more than the copies of their collections. */
  readonly #unfit = new WeakSet<Job>();

  constructor(
    host: LeaderHost,
    {
      evaluator,
      waitTable,
      diskReads,
      scheduler,
    }: {
      readonly evaluator: Evaluator;
      readonly waitTable: WaitTable;
      readonly diskReads: DiskReads;
      readonly scheduler: Scheduler;
    },
  ) {
    this.#host = host;
    this.#evaluator = evaluator;
    this.#waitTable = waitTable;
    this.#diskReads = diskReads;
    this.#scheduler = scheduler;
  }

  /** True if the job, whose evaluation takes long, is evaluated again here. */
  takes(job: Job): boolean {
    const { call } = job;
    if (call === null || this.#unfit.has(job) || isStep(job)) return false;
    if (!call.command.flags.includes('readonly') || call.command.flags.includes('blocking')) return false;
    const large = largeOf(this.#evaluator, call);
    if (!large.some(({ isWhole }) => isWhole)) return false;
    const partial = large.find(({ isWhole }) => !isWhole);
    if (partial === undefined) {
      this.#waitTable.suspend(job);
      this.#scheduler.add(this.#read(job, call));
    } else this.#diskReads.load(job, { kind: 'elements', name: partial.resident, wanted: null });
    return true;
  }

  *#read(job: Job, call: JobCall): InSteps<void> {
    const outcome = yield* evaluateOnCopies(this.#evaluator, job, { host: this.#host, call });
    if (!this.#waitTable.isSuspended(job)) return;
    if (outcome === 'failed') {
      this.#waitTable.refuse(job, INTERNAL_ERROR);
      return;
    }
    if (outcome === 'unavailable' || outcome === 'unfit') {
      this.#unfit.add(job);
      this.#waitTable.resume(job);
      return;
    }
    const { view, reply } = outcome;
    const { clock, commandTimeoutMs, keyspaceStats } = this.#host;
    keyspaceStats.hits += view.hits;
    keyspaceStats.misses += view.misses;
    job.deadlineMs = Math.max(job.deadlineMs, clock.monotonicMs() + commandTimeoutMs);
    this.#waitTable.answer(job, reply);
  }
}

/** Large collections that the call reads and that are in memory, fully or partly. */
export function largeOf(
  { view }: Evaluator,
  { command, argv, database }: JobCall,
): readonly { readonly resident: ResidentKey; readonly isWhole: boolean }[] {
  const namespace = keyNamespace(command, view.namespaceOf(database));
  return keyIndices(command, argv).flatMap((at, i) => {
    if (keyUse(command, argv, i).includes('OW')) return [];
    const resident = view.residents.get(namespace, argv[at]?.toString('latin1') ?? '');
    const value = resident?.value;
    return resident !== undefined && value instanceof LargeCollection
      ? [{ resident, isWhole: value.isFullyLoaded }]
      : [];
  });
}
