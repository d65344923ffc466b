/**
 * Writes with long arguments, which are evaluated one at a time. They wait while many of their bytes are uncommitted,
 * so that short writes pass, and while the log is full; short writes are refused then, or pass if only long entries
 * fill the log. An evaluation cannot be interrupted while it stores a value. So two things are done in advance for very
 * long values, in slices. The memory for the entry is touched, because the first write to a page of new memory takes
 * several times longer than later ones. And the checksums of the arguments' pages are computed.
 */
import type { LogIndex } from '../../base/ids.ts';
import { tryAgain } from '../../resp/errors.ts';
import type { ErrorReply } from '../../resp/reply.ts';
import { PAGE_BYTES } from '../../values/string.ts';
import type { Batch } from '../evaluate/batch.ts';
import type { Job } from '../evaluate/job.ts';
import { PageSums } from '../evaluate/page-sums.ts';
import { recordBytes } from '../evaluate/record-writer.ts';
import {
  LONG_UNCOMMITTED_BYTES,
  LONG_WRITE_BYTES,
  BACKGROUND_SLICE_MS,
  PREPARED_BYTES_MIN,
  HEADROOM_RETRY_MS,
} from '../limits.ts';
import type { StagedWrites } from './staged-writes.ts';
import { isStep } from './job-refusals.ts';
import { LongStrings } from './long-strings.ts';
import type { PendingAnswers } from './pending-answers.ts';
import type { LeaderHost } from './leader-host.ts';
import type { Evaluator } from './evaluator.ts';
import type { WaitTable } from './wait-table.ts';
import type { LeaderTime } from './leader-time.ts';

const LOG_FULL = tryAgain('the log is full of writes that wait; nothing was applied');
const STEP_BYTES = 256 * 1024;
/** The smallest page of memory of any system. */
const MEMORY_PAGE_BYTES = 4096;

/** Memory and page sums that the evaluation of a long write will need, and the steps that remain to prepare them. */
interface Preparation {
  readonly memory: Buffer;
  readonly sums: PageSums;
  readonly steps: Generator<void, void, undefined>;
}

export interface LongWritesSurroundings {
  readonly evaluator: Evaluator;
  readonly waitTable: WaitTable;
  readonly time: LeaderTime;
  readonly answers: PendingAnswers;
  readonly staged: StagedWrites;
}

export class LongWrites {
  readonly #host: LeaderHost;
  readonly #evaluator: Evaluator;
  readonly #waitTable: WaitTable;
  readonly #time: LeaderTime;
  readonly #evaluateAgain: (job: Job) => void;
  readonly #answers: PendingAnswers;
  readonly #batch: Batch;
  #waiting: Job[] = [];
  /** For the first waiting job. */
  #preparation: Preparation | null = null;
  /** The job that is prepared, so that it may be evaluated. */
  #admitted: Job | null = null;
  /** Evaluated writes whose entries are not committed yet. */
  readonly #uncommitted: { readonly index: LogIndex; readonly bytes: number }[] = [];
  readonly #strings: LongStrings;
  /** Strings of the first waiting job are being staged. */
  #isWriting = false;

  constructor(
    host: LeaderHost,
    { evaluator, waitTable, time, answers, staged }: LongWritesSurroundings,
    evaluateAgain: (job: Job) => void,
  ) {
    this.#host = host;
    this.#evaluator = evaluator;
    this.#waitTable = waitTable;
    this.#time = time;
    this.#evaluateAgain = evaluateAgain;
    this.#answers = answers;
    this.#batch = evaluator.batch;
    this.#strings = new LongStrings(host, staged);
  }

  /** True if the write may be evaluated now. If not, it waits here or was refused. */
  admits(job: Job): boolean {
    this.#batch.written = this.#strings.of(job);
    if (job === this.#admitted || this.#batch.written.length > 0) return true;
    const answers = this.#answers;
    const bytes = job.argumentBytes;
    const isFull = answers.isLogFull;
    if (bytes >= LONG_WRITE_BYTES) {
      this.#waitTable.suspend(job, LOG_FULL);
      this.#waitTable.addHolder(job, this);
      this.#waiting.push(job);
      this.#host.wake();
      return false;
    }
    if (!isFull || !answers.isLogFullOfShort) return true;
    this.#waitTable.refuse(job, LOG_FULL);
    return false;
  }

  /** Evaluates jobs while there is headroom for them, or does one slice of a preparation; called once per tick. */
  step(): void {
    if (this.#waiting.length === 0) return;
    const startedMs = this.#host.clock.monotonicMs();
    while (this.#stepFirst(startedMs)) {
      if (this.#evaluator.isOpen || this.#host.clock.monotonicMs() - startedMs >= BACKGROUND_SLICE_MS) return;
    }
  }

  /** True if the first job has left and the next may follow in this tick. */
  #stepFirst(startedMs: number): boolean {
    const job = this.#waiting[0];
    if (job === undefined || this.#isWriting) return false;
    if (!this.#waitTable.isSuspended(job)) {
      this.#next();
      return true;
    }
    const refusal = this.#diskRefusalOf(job);
    if (refusal !== null) {
      this.#next();
      this.#waitTable.refuse(job, refusal);
      return true;
    }
    if (this.#answers.isLogFull) return this.#retryLater(startedMs);
    if (this.#strings.of(job).length > 0) {
      this.#next();
      this.#evaluate(job, startedMs);
      return true;
    }
    if (this.#uncommittedBytes() >= LONG_UNCOMMITTED_BYTES) return this.#retryLater(startedMs);
    this.#host.noteProgress();
    const bytes = job.argumentBytes;
    if (bytes >= PREPARED_BYTES_MIN && !this.#prepare(job, startedMs)) return false;
    this.#batch.pageSums = this.#preparation?.sums ?? null;
    this.#next();
    this.#admitted = job;
    const index = this.#batch.isEmpty ? this.#host.lastIndex + 1 : this.#batch.index;
    this.#evaluate(job, startedMs);
    // Otherwise it has changed nothing, or has more to load.
    if (!this.#batch.isEmpty || this.#host.lastIndex >= index) this.#uncommitted.push({ index, bytes });
    this.#batch.pageSums = null;
    this.#admitted = null;
    return true;
  }

  /** Checked before anything is written for the job. Steps of transactions decide by themselves. */
  #diskRefusalOf(job: Job): ErrorReply | null {
    const { disks } = this.#host;
    if (disks === undefined || isStep(job) || this.#strings.of(job).length > 0) return null;
    return (job.call === null ? null : disks.refusalOf(job.call.command)) ?? disks.refusalOfSize(job.argumentBytes);
  }

  /** Schedules a retry. A commit would trigger an earlier tick, but there may be none. */
  #retryLater(nowMs: number): false {
    this.#time.wakeAt(nowMs + HEADROOM_RETRY_MS);
    return false;
  }

  #uncommittedBytes(): number {
    const { commitIndex } = this.#host;
    while ((this.#uncommitted[0]?.index ?? Number.POSITIVE_INFINITY) <= commitIndex) this.#uncommitted.shift();
    return this.#uncommitted.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** True if the job may be evaluated. Otherwise more slices must follow, or its strings are staged. */
  #prepare(job: Job, startedMs: number): boolean {
    if (this.#preparation === null && this.#stage(job)) return false;
    this.#preparation ??= preparationOf(job);
    const { memory, steps } = this.#preparation;
    while (steps.next().done !== true) {
      if (this.#host.clock.monotonicMs() - startedMs < BACKGROUND_SLICE_MS) continue;
      this.#host.wake();
      return false;
    }
    this.#batch.adopt(memory);
    return true;
  }

  #evaluate(job: Job, startedMs: number): void {
    // The time spent waiting for headroom and memory does not count.
    job.deadlineMs = Math.max(job.deadlineMs, startedMs + this.#host.commandTimeoutMs);
    this.#evaluateAgain(job);
  }

  /** True if the job sets strings whose pages are written first: others pass meanwhile. */
  #stage(job: Job): boolean {
    const isWanted = (): boolean => this.#waitTable.isSuspended(job);
    this.#isWriting = this.#strings.write(job, isWanted, () => {
      this.#isWriting = false;
      this.#host.wake();
    });
    return this.#isWriting;
  }

  /** The job was evaluated, or will not be. */
  finish(job: Job): void {
    this.#batch.written = [];
    this.#strings.finish(job);
  }

  #next(): void {
    this.#waiting.shift();
    this.#preparation = null;
    if (this.#waiting.length > 0) this.#host.wake();
  }

  /** Asks for the tick in which waiting jobs are tried again. */
  runDue(): void {
    if (this.#waiting.length > 0) this.#host.wake();
  }
}

function preparationOf(job: Job): Preparation {
  const memory = Buffer.allocUnsafeSlow(recordBytes(job.argumentBytes));
  const long = job.argvs.flat().filter(({ length }) => length > PAGE_BYTES);
  const sums = new PageSums(long[0]?.buffer ?? memory.buffer);
  return { memory, sums, steps: prepare(memory, long, sums) };
}

/** Pauses after each STEP_BYTES. */
function* prepare(memory: Buffer, long: readonly Buffer[], sums: PageSums): Generator<void, void, undefined> {
  for (let at = 0; at < memory.length; at += MEMORY_PAGE_BYTES) {
    memory[at] = 0;
    if (at % STEP_BYTES === 0) yield;
  }
  for (const argument of long) {
    for (let at = 0; at < argument.length; at += PAGE_BYTES) {
      sums.add(argument, at);
      if (at % STEP_BYTES === 0) yield;
    }
  }
}
