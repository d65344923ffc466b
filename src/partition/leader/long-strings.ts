/**
 * SETs of long strings, also within MULTI, and MSETs with a single one. The pages are staged (staged-writes.ts),
 * so that other changes pass between them. The evaluation then writes the record of the key alone, with the id of the
 * pages. If it does not set the value after all, the sweeper deletes them.
 *
 * If only some older versions of each key are kept, the pages go into the entry instead: stored under the key, they are
 * deleted with the version that they belong to.
 */
import type { Slot } from '../../base/ids.ts';
import { slotOfKey } from '../../base/slots.ts';
import type { Job } from '../evaluate/job.ts';
import { putPageRecord } from '../evaluate/record-writer.ts';
import { WrittenString } from '../evaluate/written-string.ts';
import { latin1, mayShare, PAGE_BYTES } from '../../values/string.ts';
import { CHANGES_BYTES_MAX, PREPARED_BYTES_MIN } from '../limits.ts';
import { hasSlot } from '../records/splits.ts';
import type { StagedContent, StagedWrites } from './staged-writes.ts';
import type { LeaderHost } from './leader-host.ts';

/** Commands whose longest argument becomes the value of the key that they name first. */
const SETTERS: ReadonlySet<string> = new Set(['SET', 'SETNX', 'SETEX', 'PSETEX', 'GETSET', 'MSET', 'MSETNX']);
/** Shorter strings go into the entry. */
const LENGTH_MIN = 256 * 1024;

const NONE: readonly WrittenString[] = [];

interface LongString {
  readonly slot: Slot;
  readonly bytes: Uint8Array;
}

export class LongStrings {
  readonly #host: LeaderHost;
  readonly #staged: StagedWrites;
  /** By the job that may set them. */
  readonly #written = new Map<Job, readonly WrittenString[]>();

  constructor(host: LeaderHost, staged: StagedWrites) {
    this.#host = host;
    this.#staged = staged;
  }

  /** The strings that were written for this job. */
  of(job: Job): readonly WrittenString[] {
    // A node of an earlier build may have come back meanwhile.
    return this.#written.size === 0 || !this.#host.readsNewFormat ? NONE : (this.#written.get(job) ?? NONE);
  }

  /**
   * Begins to write the strings that the job sets; false if there are none, or if much of the job would remain. Calls
   * `done` when they are written, or when `isWanted` has returned false; never, if leadership ends first.
   */
  write(job: Job, isWanted: () => boolean, done: () => void): boolean {
    const strings = this.#stringsOf(job);
    const bytes = strings.reduce((sum, one) => sum + one.bytes.length, 0);
    if (bytes === 0) return false;
    if (job.argumentBytes - bytes >= PREPARED_BYTES_MIN || (strings.length > 1 && bytes > CHANGES_BYTES_MAX))
      return false;
    const writes = strings.map(async (one) => {
      const id = await this.#staged.write({ slot: one.slot, next: pagesOf(one.bytes), isWanted });
      return id === null ? [] : [new WrittenString({ slot: one.slot, id }, one.bytes)];
    });
    Promise.all(writes).then(
      (written) => {
        if (isWanted()) this.#written.set(job, written.flat());
        else this.#release(written.flat());
        done();
      },
      (error: unknown) => {
        this.#host.reader.fail(error);
      },
    );
    return true;
  }

  #stringsOf({ call, transaction }: Job): readonly LongString[] {
    const { readsNewFormat, data, slots } = this.#host;
    if (!readsNewFormat || data.trimsVersions) return [];
    const found: LongString[] = [];
    for (const { command, argv } of transaction?.calls ?? (call === null ? [] : [call])) {
      if (!SETTERS.has(command.name)) continue;
      const at = argv.reduce((best, one, i) => (one.length > (argv[best]?.length ?? 0) ? i : best), 0);
      const key = command.name.startsWith('M') ? argv[at - 1] : argv[1];
      const bytes = argv[at];
      if (bytes === undefined || key === undefined || key === bytes || bytes.length < LENGTH_MIN) continue;
      const slot = slotOfKey(latin1(key));
      // The evaluation refuses keys of another partition.
      if (!hasSlot(slots, slot)) return [];
      if (mayShare(bytes)) found.push({ slot, bytes });
    }
    return found;
  }

  /** The job was evaluated, or will not be. */
  finish(job: Job): void {
    const written = this.#written.size === 0 ? undefined : this.#written.get(job);
    if (written === undefined) return;
    this.#written.delete(job);
    this.#release(written);
  }

  #release(written: readonly WrittenString[]): void {
    for (const { slot, id } of written) this.#staged.release(slot, id);
  }
}

function pagesOf(bytes: Uint8Array): StagedContent['next'] {
  let index = 0;
  return (batch, target) => {
    const payload = bytes.subarray(index * PAGE_BYTES, (index + 1) * PAGE_BYTES);
    if (payload.length === 0) return false;
    putPageRecord(batch, target, { index, payload, replaces: 0 });
    index++;
    return true;
  };
}
