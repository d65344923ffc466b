/**
 * Replaces the ranges of a group by a snapshot from a peer, and empties them when a group leaves. Both take many
 * batches. Meanwhile a mark (metadata.ts, "replacement") says that the ranges hold nothing valid:
 *
 *     install: mark + group at index 0, fsync | clear | records … | fsync | group state, mark gone, in one batch | fsync
 *     removal: mark, group forgotten,   fsync | clear                | fsync | mark gone                        | fsync
 *
 * The mark is durable before the first record is deleted, and is removed only when everything is durable. So after a
 * crash there is either the whole old state, or the mark. When the store is opened, marked ranges are emptied. After an
 * interrupted install, the group reports index 0 and keeps its mark until the next install, removal, or replay from the
 * first entry on. An interrupted removal is completed. A partial state is never served.
 */
import { assert } from '../../base/assert.ts';
import { KahunaError } from '../../base/errors.ts';
import type { GroupId, Timestamp } from '../../base/ids.ts';
import { encodeVersionKey, isWithin, recordKeyLength } from './keys.ts';
import type { KeyValueStore, StoreBatch } from './key-value-store.ts';
import { groupOfKey, openMetadata, REPLACEMENT_RANGE, STORED_REPLACEMENT, type StoredReplacement } from './metadata.ts';
import type { AppliedState, RawRecord, RecordRange, SnapshotInstall } from './types.ts';
import { checkRawRecord } from './versions.ts';

/** The part of the store that an install uses. */
export interface InstallHost {
  readonly store: KeyValueStore;
  /** Writes a batch; a failure ends the process. */
  write(batch: StoreBatch): Promise<void>;
  /** True if older versions are kept, and each newest version needs a copy among them. */
  readonly keepsVersions: boolean;
  /** Makes the records durable, and then marks the group as valid. */
  finish(applied: AppliedState, timestampMax: Timestamp): Promise<void>;
  /** Empties the ranges: the install ends without a result. */
  abandon(): Promise<void>;
}

export class RangeInstall implements SnapshotInstall {
  readonly #host: InstallHost;
  readonly #ranges: readonly RecordRange[];
  #timestampMax: Timestamp = 0;
  #state: 'open' | 'busy' | 'ended' = 'open';

  constructor(host: InstallHost, ranges: readonly RecordRange[]) {
    this.#host = host;
    this.#ranges = ranges;
  }

  async write(records: readonly RawRecord[]): Promise<void> {
    this.#begin();
    const batch = this.#host.store.batch();
    let count = 0;
    try {
      for (const record of records) if (this.#add(batch, record)) count++;
    } catch (error) {
      this.#state = 'open';
      throw error;
    }
    if (count > 0) await this.#host.write(batch);
    this.#state = 'open';
  }

  async finish(applied: AppliedState): Promise<void> {
    this.#begin();
    assert(applied.index > 0, 'a snapshot covers at least one entry');
    await this.#host.finish(applied, this.#timestampMax);
    this.#state = 'ended';
  }

  async abort(): Promise<void> {
    this.#begin();
    await this.#host.abandon();
    this.#state = 'ended';
  }

  #begin(): void {
    assert(this.#state === 'open', `the install is ${this.#state}`);
    this.#state = 'busy';
  }

  #add(batch: StoreBatch, record: RawRecord): boolean {
    const recordLength = recordKeyLength(record.key);
    const timestamp = checkRawRecord(record, recordLength);
    if (!this.#ranges.some((range) => isWithin(record.key, range))) {
      const shown = Buffer.from(record.key.subarray(0, 64)).toString('hex');
      throw new KahunaError('DATA_DAMAGED', `the snapshot holds a record outside of its ranges: ${shown}`);
    }
    if (timestamp > this.#timestampMax) this.#timestampMax = timestamp;
    if (record.key.length > recordLength && !this.#host.keepsVersions) return false;
    batch.put(record.key, record.sealed);
    if (record.key.length === recordLength && this.#host.keepsVersions) {
      batch.put(encodeVersionKey(record.key, timestamp), record.sealed);
    }
    return true;
  }
}

/** Reads the stored marks, by group. */
export async function readReplacements(store: KeyValueStore): Promise<Map<GroupId, StoredReplacement>> {
  const marks = new Map<GroupId, StoredReplacement>();
  const iterator = store.iterator(REPLACEMENT_RANGE);
  for (let entries = await iterator.nextv(64); entries.length > 0; entries = await iterator.nextv(64)) {
    for (const [key, value] of entries) marks.set(groupOfKey(key), openMetadata(key, STORED_REPLACEMENT, value));
  }
  await iterator.close();
  return marks;
}

/** True if the two ranges share a key. */
export function overlaps(a: RecordRange, b: RecordRange): boolean {
  return Buffer.compare(a.start, b.end) < 0 && Buffer.compare(b.start, a.end) < 0;
}
