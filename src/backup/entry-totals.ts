/**
 * Computes totals of a backup's entries when they leave the cluster, and again whenever they are read from the backup.
 */
import { createHash } from 'node:crypto';
import { ByteWriter } from '../base/bytes.ts';
import { SLOT_COUNT } from '../base/ids.ts';
import { compareNames, type Entry, writeEntry } from '../partition/records/backup/entries.ts';
import { DATABASE_COUNT } from '../values/value.ts';
import type { Entries } from './chunks.ts';
import type { Summary } from './manifest.ts';

const HASHED_AT_ONCE_BYTES = 64 * 1024;

export class EntryTotals {
  readonly #hash = createHash('sha256');
  readonly #unhashed = new ByteWriter();
  #keyCount = 0;

  /** Passes the entries on. Throws if they are out of order, because differences depend on that. */
  async *count(entries: Entries): Entries {
    let last: Entry | null = null;
    for await (const entry of entries) {
      if (last !== null && compareNames(last, entry) >= 0)
        throw new Error(`the entries of slot ${entry.slot} are out of order`);
      last = entry;
      if (entry.subkey === '' && entry.slot < SLOT_COUNT && entry.namespace < DATABASE_COUNT) this.#keyCount++;
      writeEntry(this.#unhashed, entry);
      if (this.#unhashed.length >= HASHED_AT_ONCE_BYTES) {
        this.#hash.update(this.#unhashed.finish());
        this.#unhashed.reset();
      }
      yield entry;
    }
  }

  finish(): Summary {
    return { keyCount: this.#keyCount, digest: this.#hash.update(this.#unhashed.finish()).digest('hex') };
  }
}
