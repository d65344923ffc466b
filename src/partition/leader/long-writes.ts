/**
 * Admits writes with long arguments to the log, one at a time. They wait while many of their bytes are uncommitted, so
 * that short writes pass, and while the log is full. Short writes wait in log-headroom.ts.
 *
 * An evaluation cannot be interrupted while it stores a value, so a very long write is prepared in slices. The strings
 * that it sets are staged (staged-writes.ts). If that is not possible, the memory for its entry is touched, because the
 * first write to a page of new memory takes several times longer than later ones.
 */
import type { LogIndex } from '../../base/ids.ts';
import { slotOfKey } from '../../base/slots.ts';
import { keyIndices } from '../../commands/framework/key-indices.ts';
import type { ErrorReply } from '../../resp/reply.ts';
import { newCollectionId } from '../../values/collections/large.ts';
import { latin1, mayShare } from '../../values/string.ts';
import { callsOf, type Job } from '../evaluate/job.ts';
import { recordBytes } from '../evaluate/record-writer.ts';
import { type StagedString, stagedString } from '../evaluate/staged-content.ts';
import {
  CHANGES_BYTES_MAX,
  LONG_UNCOMMITTED_BYTES,
  LONG_WRITE_BYTES,
  PREPARED_BYTES_MIN,
  UNCOUNTED_ENTRY_BYTES,
} from '../limits.ts';
import { hasSlot } from '../records/slot-spans.ts';
import type { Evaluator } from './evaluator.ts';
import { TaskQueue, whileSuspended } from './job-tasks.ts';
import type { LeaderHost } from './leader-host.ts';
import { LOG_FULL, type LogHeadroom } from './log-headroom.ts';
import type { PendingAnswers } from './pending-answers.ts';
import type { Scheduler, Task } from './scheduler.ts';
import type { StagedWrites } from './staged-writes.ts';
import type { JobHolder, WaitTable } from './waiting/wait-table.ts';

/** Shorter strings go into the entry. */
const STAGED_BYTES_MIN = 256 * 1024;
const TOUCHED_BYTES_PER_STEP = 256 * 1024;
/** The smallest page of memory of any system. */
const MEMORY_PAGE_BYTES = 4096;
const NO_STRINGS: readonly StagedString[] = [];

interface LongWritesParts {
  readonly evaluator: Evaluator;
  readonly waitTable: WaitTable;
  readonly scheduler: Scheduler;
  readonly answers: PendingAnswers;
  readonly staged: StagedWrites;
  readonly headroom: LogHeadroom;
}

export class LongWrites implements JobHolder {
  readonly #host: LeaderHost;
  readonly #parts: LongWritesParts;
  readonly #queue: TaskQueue;
  /** The one long write that may be evaluated. If it has to wait again and another is admitted, it must queue again. */
  #admitted: Job | null = null;
  /** Evaluated writes whose entries are not committed yet. */
  readonly #uncommitted: { readonly index: LogIndex; readonly bytes: number }[] = [];
  readonly #strings = new Map<Job, readonly StagedString[]>();
  /** The jobs that have queued and are not finished, and the size of their arguments. */
  readonly #held = new Set<Job>();
  #heldBytes = 0;

  constructor(host: LeaderHost, parts: LongWritesParts) {
    this.#host = host;
    this.#parts = parts;
    this.#queue = new TaskQueue(parts.scheduler);
  }

  /** True if the write may be evaluated now. If not, it waits or was refused. */
  admits(job: Job): boolean {
    const { evaluator, headroom, waitTable } = this.#parts;
    // A node of an earlier build may have come back since the strings were staged.
    const strings =
      job === this.#admitted && this.#host.hasFeature('indirectRecords') ? this.#strings.get(job) : undefined;
    evaluator.view.changes.owners.stagedStrings = strings ?? NO_STRINGS;
    if (job === this.#admitted) return true;
    if (job.argumentBytes < LONG_WRITE_BYTES) return headroom.admits(job);
    if (!this.#tryHold(job)) {
      waitTable.refuse(job, LOG_FULL);
      return false;
    }
    waitTable.suspend(job, LOG_FULL);
    waitTable.addHolder(job, this);
    this.#queue.add(whileSuspended(waitTable, job, this.#admit(job)));
    return false;
  }

  /**
   * Counts the job's arguments against the memory for waiting writes, and returns false if they do not fit. The limit
   * on the memory of clients is not enough, because it omits forwarded requests and those of disconnected clients.
   */
  #tryHold(job: Job): boolean {
    if (this.#held.has(job)) return true;
    const bytes = job.argumentBytes;
    const isTooMuch = this.#held.size > 0 && this.#heldBytes + bytes > this.#host.budget.heldBytesMax;
    if (isTooMuch && bytes >= UNCOUNTED_ENTRY_BYTES) return false;
    this.#held.add(job);
    this.#heldBytes += bytes;
    return true;
  }

  *#admit(job: Job): Task {
    const { answers, waitTable } = this.#parts;
    const isStaged = this.#strings.has(job);
    for (;;) {
      const refusal = isStaged ? null : this.#diskRefusalOf(job);
      if (refusal !== null) return waitTable.refuse(job, refusal);
      if (!answers.isLogFull && this.#uncommittedBytes() < LONG_UNCOMMITTED_BYTES) break;
      this.#host.noteWaitForHeadroom();
      yield 'stalled';
    }
    if (job.argumentBytes >= PREPARED_BYTES_MIN && !isStaged) yield* this.#prepare(job);
    this.#host.noteProgress();
    // The time spent waiting for headroom and memory does not count.
    waitTable.extendDeadline(job);
    this.#admitted = job;
    waitTable.resume(job);
  }

  /** Checked before anything is written for the job. Steps of transactions decide by themselves. */
  #diskRefusalOf(job: Job): ErrorReply | null {
    const { disks } = this.#host;
    if (disks === undefined || job.isStep) return null;
    return (job.call === null ? null : disks.refusalOf(job.call.command)) ?? disks.refusalOfSize(job.argumentBytes);
  }

  #uncommittedBytes(): number {
    const { commitIndex } = this.#host;
    while ((this.#uncommitted[0]?.index ?? Number.POSITIVE_INFINITY) <= commitIndex) this.#uncommitted.shift();
    return this.#uncommitted.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  *#prepare(job: Job): Task {
    const { evaluator, answers, staged } = this.#parts;
    const strings = stringsToStage(job, this.#host);
    if (strings.length > 0) this.#strings.set(job, strings);
    for (const string of strings) yield* staged.write(job, string);
    const memory = Buffer.allocUnsafeSlow(strings.length > 0 ? 0 : recordBytes(job.argumentBytes));
    for (let at = 0; at < memory.length; at += MEMORY_PAGE_BYTES) {
      memory[at] = 0;
      if (at % TOUCHED_BYTES_PER_STEP === 0) yield;
    }
    while (answers.isLogFull) {
      this.#host.noteWaitForHeadroom();
      yield 'stalled';
    }
    evaluator.batch.adopt(memory);
  }

  /** The job was evaluated, or will not be. The sweeper deletes the strings that no key got. */
  finish(job: Job): void {
    const { evaluator, staged } = this.#parts;
    if (this.#held.delete(job)) this.#heldBytes -= job.argumentBytes;
    if (this.#strings.delete(job)) staged.release(job);
    if (job !== this.#admitted) return;
    this.#admitted = null;
    evaluator.view.changes.owners.stagedStrings = NO_STRINGS;
    this.#uncommitted.push({ index: evaluator.lastChangeIndex, bytes: job.argumentBytes });
  }
}

/** The long strings that the job sets. It returns none if staging them would still leave a long log entry. */
function stringsToStage(job: Job, host: LeaderHost): readonly StagedString[] {
  const { data, slots, random } = host;
  // Where only some older versions are kept, pages are stored under the key, and deleted with their version.
  if (!host.hasFeature('indirectRecords') || data.trimsVersions) return NO_STRINGS;
  const strings: StagedString[] = [];
  let stagedBytes = 0;
  for (const { command, argv } of callsOf(job)) {
    if (!command.storesArgument) continue;
    const at = argv.reduce((best, one, i) => (one.length > (argv[best]?.length ?? 0) ? i : best), 0);
    const key = argv[keyIndices(command, argv).findLast((i) => i <= at) ?? at];
    const bytes = argv[at];
    if (bytes === undefined || key === undefined || key === bytes || bytes.length < STAGED_BYTES_MIN) continue;
    const slot = slotOfKey(latin1(key));
    // The evaluation refuses keys of another partition.
    if (!hasSlot(slots, slot)) return NO_STRINGS;
    if (!mayShare(bytes)) continue;
    strings.push(stagedString(slot, newCollectionId(random), bytes));
    stagedBytes += bytes.length;
  }
  const isTooLarge = strings.length > 1 && stagedBytes > CHANGES_BYTES_MAX;
  return isTooLarge || job.argumentBytes - stagedBytes >= PREPARED_BYTES_MIN ? NO_STRINGS : strings;
}
