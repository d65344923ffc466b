/**
 * Brings the pages of a long string from the store into the leader's memory: a few within an evaluation, and more in
 * the background (leader/disk-reads.ts).
 *
 * Invariant: a page that is not in memory has not changed since it was stored.
 */
import { type ByteRange, isPartialString } from '../../../values/string.ts';
import { PageDecoder } from '../../../values/string-descriptor.ts';
import { SYNCHRONOUS_PAGES_MAX } from '../../limits.ts';
import type { RecordReader } from '../../records/record-reader.ts';
import { Suspend } from '../evaluation-interrupts.ts';
import type { ResidentTable } from '../cache/resident.ts';
import type { ResidentKey } from '../cache/resident-key.ts';
import type { UndoLog } from '../undo-log.ts';
import type { ColdReads } from './cold-reads.ts';

export class StoredPages {
  readonly #reader: RecordReader;
  readonly #residents: ResidentTable;
  readonly #undoLog: UndoLog;
  readonly #cold: ColdReads;

  constructor(reader: RecordReader, residents: ResidentTable, undoLog: UndoLog, cold: ColdReads) {
    this.#reader = reader;
    this.#residents = residents;
    this.#undoLog = undoLog;
    this.#cold = cold;
  }

  /** Loads the pages with these bytes, if the key holds a string. Throws Suspend if they are many, or cold. */
  load(resident: ResidentKey, bytes: ByteRange): void {
    const { value } = resident;
    if (!isPartialString(value)) return;
    const missing = value.missingIn(bytes, SYNCHRONOUS_PAGES_MAX + 1);
    if (missing.length === 0) return;
    if (missing.length > SYNCHRONOUS_PAGES_MAX) {
      // The pages are loaded after the evaluation is undone, when a string that it has moved is at its old key.
      throw new Suspend({ kind: 'pages', name: this.#undoLog.firstOwnerOf(value.id) ?? resident, bytes });
    }
    this.#cold.guard()?.(this.#reader.pageKeysOf(resident, value, missing));
    this.#reader.readPages(resident, value, missing, new PageDecoder(value.byteLength, false));
    this.#residents.charge(resident);
  }
}
