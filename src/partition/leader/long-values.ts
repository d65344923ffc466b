/**
 * Prepares the values of a long write while it has its turn (flow/write-queue.ts).
 *
 * An evaluation cannot be interrupted while it stores a value, so a very long write is prepared in slices. The strings
 * that it sets are staged (staged-writes.ts). If that is not possible, the memory for its entry is touched, because the
 * first write to a page of new memory takes several times longer than later ones.
 */
import { latin1Of } from '../../base/latin1.ts';
import { slotOfKey } from '../../base/slots.ts';
import { keyIndices } from '../../commands/framework/key-indices.ts';
import type { ErrorReply } from '../../resp/reply.ts';
import { newCollectionId } from '../../values/collections/large.ts';
import { mayShare } from '../../values/string.ts';
import { callsOf, type Job } from '../evaluate/job.ts';
import { recordBytes } from '../evaluate/record-writer.ts';
import { type StagedString, stagedString } from '../evaluate/staged-content.ts';
import { CHANGES_BYTES_MAX, PREPARED_BYTES_MIN } from '../limits.ts';
import { hasSlot } from '../records/slot-spans.ts';
import type { Evaluator } from './evaluator.ts';
import type { LeaderHost } from './leader-host.ts';
import type { Task } from './scheduler.ts';
import type { StagedWrites } from './staged-writes.ts';

/** Shorter strings go into the entry. */
const STAGED_BYTES_MIN = 256 * 1024;
const TOUCHED_BYTES_PER_STEP = 256 * 1024;
/** The smallest page of memory of any system. */
const MEMORY_PAGE_BYTES = 4096;
const NO_STRINGS: readonly StagedString[] = [];

export class LongValues {
  readonly #host: LeaderHost;
  readonly #evaluator: Evaluator;
  readonly #staged: StagedWrites;
  readonly #strings = new Map<Job, readonly StagedString[]>();

  constructor(host: LeaderHost, evaluator: Evaluator, staged: StagedWrites) {
    this.#host = host;
    this.#evaluator = evaluator;
    this.#staged = staged;
  }

  /** Checked before anything is written for the job. Steps of transactions decide by themselves. */
  diskRefusalOf(job: Job): ErrorReply | null {
    const { disks } = this.#host;
    if (disks === undefined || job.isStep || this.#strings.has(job)) return null;
    return (job.call === null ? null : disks.refusalOf(job.call.command)) ?? disks.refusalOfSize(job.argumentBytes);
  }

  /** Returns the memory for the job's entry; null if the job needs no preparation. */
  *prepare(job: Job): Task<Buffer | null> {
    if (job.argumentBytes < PREPARED_BYTES_MIN || this.#strings.has(job)) return null;
    const strings = stringsToStage(job, this.#host);
    if (strings.length > 0) this.#strings.set(job, strings);
    for (const string of strings) yield* this.#staged.write(job, string);
    const memory = Buffer.allocUnsafeSlow(strings.length > 0 ? 0 : recordBytes(job.argumentBytes));
    for (let at = 0; at < memory.length; at += MEMORY_PAGE_BYTES) {
      memory[at] = 0;
      if (at % TOUCHED_BYTES_PER_STEP === 0) yield;
    }
    return memory;
  }

  /** The next evaluation may use the staged strings of this job, and no others. */
  offerTo(job: Job | null): void {
    const strings = job === null ? undefined : this.#strings.get(job);
    this.#evaluator.view.changes.owners.stagedStrings = strings ?? NO_STRINGS;
  }

  /** The sweeper deletes the strings that no key got. */
  release(job: Job): void {
    if (this.#strings.delete(job)) this.#staged.release(job);
  }
}

/** The long strings that the job sets. It returns none if staging them would still leave a long log entry. */
function stringsToStage(job: Job, host: LeaderHost): readonly StagedString[] {
  const { data, slots, random } = host;
  // Where only some older versions are kept, pages are stored under the key, and deleted with their version.
  if (data.trimsVersions) return NO_STRINGS;
  const strings: StagedString[] = [];
  let stagedBytes = 0;
  for (const { command, argv } of callsOf(job)) {
    if (!command.storesArgument) continue;
    const at = argv.reduce((best, one, i) => (one.length > (argv[best]?.length ?? 0) ? i : best), 0);
    const key = argv[keyIndices(command, argv).findLast((i) => i <= at) ?? at];
    const bytes = argv[at];
    if (bytes === undefined || key === undefined || key === bytes || bytes.length < STAGED_BYTES_MIN) continue;
    const slot = slotOfKey(latin1Of(key));
    // The evaluation refuses keys of another partition.
    if (!hasSlot(slots, slot)) return NO_STRINGS;
    if (!mayShare(bytes)) continue;
    strings.push(stagedString(slot, newCollectionId(random), bytes));
    stagedBytes += bytes.length;
  }
  const isTooLarge = strings.length > 1 && stagedBytes > CHANGES_BYTES_MAX;
  return isTooLarge || job.argumentBytes - stagedBytes >= PREPARED_BYTES_MIN ? NO_STRINGS : strings;
}
