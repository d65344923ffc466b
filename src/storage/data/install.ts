/**
 * Replaces the ranges of a group by a snapshot from a peer, and empties them when a group leaves. Both take many
 * batches. Meanwhile a mark (metadata.ts, "replacement") says that the ranges hold nothing valid:
 *
 *     install: mark + group at index 0, fsync | clear | records … | padding gone, fsync | state, mark gone | fsync
 *     removal: mark, group forgotten,   fsync | clear                | fsync | mark gone                        | fsync
 *
 * The mark is durable before the first record is deleted, and is removed only when everything is durable. So after a
 * crash there is either the whole old state, or the mark. When the store is opened, marked ranges are emptied. After an
 * interrupted install, the group reports index 0 and keeps its mark until the next install, removal, or replay from the
 * first entry on. An interrupted removal is completed. A partial state is never served.
 *
 * The padding that the store asks for (node/leveldb/table-padding.ts) exists only while the mark does. It has the key
 * of an older version, but no seal, so nothing may check the versions in a marked range. The index builder skips
 * versions, and their collector does not run during an install.
 */
import { assert } from '../../base/assert.ts';
import { KahunaError } from '../../base/errors.ts';
import type { GroupId, Timestamp } from '../../base/ids.ts';
import { runAs } from '../../base/stalls.ts';
import type { BatchWriter } from './batch-writer.ts';
import type { ChangeIndex } from './change-index.ts';
import type { ListedChange } from './change-pieces.ts';
import type { Garbage } from './collector/garbage.ts';
import type { History } from './history.ts';
import type { NodeIndexes } from './indexes/node-indexes.ts';
import { encodePaddingKey, encodeVersionKey, isHistoryStart, isVersioned, isWithin, recordKeyLength } from './keys.ts';
import type { KeyValueStore, StoreBatch } from './key-value-store.ts';
import {
  EMPTY_GROUP,
  encodeGroup,
  replacementKey,
  sealMetadata,
  STORED_REPLACEMENT,
  type StoredReplacement,
} from './metadata.ts';
import { sealedTimestamp } from './records.ts';
import type { GroupState, StoredGroups } from './stored-groups.ts';
import type { AppliedState, DataStore, RawRecord, RecordRange, SnapshotInstall } from './types.ts';
import { checkRawRecord } from './versions.ts';

interface Parts {
  readonly store: KeyValueStore;
  readonly history: History;
  readonly changeIndex: ChangeIndex;
  readonly garbage: Garbage;
  readonly indexes: NodeIndexes;
  readonly writer: BatchWriter;
  readonly groups: StoredGroups;
  readonly sync: () => Promise<void>;
  /** Resolves when no versions are being collected. */
  readonly collectingEnded: () => Promise<void>;
}

interface Install {
  readonly group: GroupId;
  readonly state: GroupState;
  readonly ranges: readonly RecordRange[];
  readonly floor: Timestamp;
  /** True if older versions are kept, and each newest version needs a copy among them. */
  readonly keepsVersions: boolean;
  /** Of the records so far. */
  timestampMax: Timestamp;
  /** The padding so far, and the bytes of the records since its last value. */
  readonly padding: { readonly values: { readonly key: Uint8Array; readonly bytes: number }[]; bytesSince: number };
}

/** True if the store was opened with an interrupted install of this group. */
export function wasInstalling(data: Pick<DataStore, 'recovered'>, group: GroupId): boolean {
  return data.recovered.get(group)?.index === 0;
}

export class Replacements {
  readonly #parts: Parts;
  #inProgressCount = 0;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  get isInProgress(): boolean {
    return this.#inProgressCount > 0;
  }

  async beginInstall(group: GroupId, ranges: readonly RecordRange[], floor: Timestamp): Promise<SnapshotInstall> {
    const state = await this.#begin(group, { isInstall: true, ranges });
    state.index = 0;
    state.suspectUpTo = 0;
    const keepsVersions = this.#parts.history.mode === 'on';
    const padding = { values: [], bytesSince: 0 };
    const install = { group, state, ranges, floor, keepsVersions, timestampMax: 0, padding };
    let phase: 'open' | 'busy' | 'ended' = 'open';
    const step = async (then: 'open' | 'ended', work: () => Promise<void>): Promise<void> => {
      assert(phase === 'open', `the install is ${phase}`);
      phase = 'busy';
      await work().finally(() => {
        phase = then;
      });
    };
    return {
      write: (records) => step('open', () => runAs('snapshot', () => this.write(install, records))),
      finish: (applied) => step('ended', () => this.finish(install, applied)),
    };
  }

  async remove(group: GroupId, ranges: readonly RecordRange[]): Promise<void> {
    const { store, groups, writer, sync } = this.#parts;
    const state = await this.#begin(group, { isInstall: false, ranges });
    await sync();
    const batch = store.batch();
    groups.dropMark(batch, group);
    await writer.writeAsync(batch);
    await sync();
    groups.forget(group);
    this.#end(state);
  }

  /** Marks the ranges durably and empties them. */
  async #begin(group: GroupId, replacement: StoredReplacement): Promise<GroupState> {
    const { store, groups, writer, sync, collectingEnded } = this.#parts;
    const state = groups.begin(group);
    for (const [other, mark] of groups.marks) {
      const isClash = mark.ranges.some((a) => replacement.ranges.some((b) => overlaps(a, b)));
      assert(other === group || !isClash, `the ranges of group ${group} overlap those that group ${other} left marked`);
    }
    this.#inProgressCount++;
    await collectingEnded();
    // An earlier mark of the group may name other ranges: they stay marked until they are empty too.
    const earlier = groups.marks.get(group)?.ranges ?? [];
    const mark = { ...replacement, ranges: [...replacement.ranges, ...earlier] };
    groups.marks.set(group, mark);
    const batch = store.batch();
    batch.put(replacementKey(group), sealMetadata(replacementKey(group), STORED_REPLACEMENT, mark));
    if (replacement.isInstall) batch.put(state.key, encodeGroup(state.key, EMPTY_GROUP));
    else batch.delete(state.key);
    await writer.writeAsync(batch);
    await sync();
    await this.#clear(mark.ranges);
    return state;
  }

  async write(install: Install, records: readonly RawRecord[]): Promise<void> {
    const batch = this.#parts.store.batch();
    const added = records.filter((record) => addRecord(batch, record, install));
    if (added.length === 0) return;
    this.#pad(batch, added, install);
    if (install.keepsVersions) this.#parts.changeIndex.add(batch, readableChanges(records, install.floor));
    const created = records
      .filter(({ key }) => recordKeyLength(key) === key.length)
      .map(({ key, sealed }) => ({ key, sealed, timestamp: sealedTimestamp(sealed), replaces: 0 }));
    const indexed = this.#parts.indexes.prepare(created);
    await this.#parts.writer.writeAsync(batch);
    indexed?.();
  }

  #pad(batch: StoreBatch, records: readonly RawRecord[], { padding }: Install): void {
    const { tablePadding } = this.#parts.store;
    if (tablePadding === undefined) return;
    for (const { key, sealed } of records) {
      padding.bytesSince += key.length + sealed.length;
      if (padding.bytesSince < tablePadding.intervalBytes) continue;
      const [paddingKey, value] = [encodePaddingKey(key), tablePadding.createValue()];
      batch.put(paddingKey, value);
      padding.values.push({ key: paddingKey, bytes: value.length });
      padding.bytesSince = 0;
    }
  }

  /** Makes the records durable, and then marks the group as valid. */
  async finish(install: Install, applied: AppliedState): Promise<void> {
    const { group, state, floor, keepsVersions, timestampMax, padding } = install;
    const { store, history, groups, writer, sync } = this.#parts;
    assert(applied.index > 0, 'a snapshot covers at least one entry');
    if (padding.values.length > 0) {
      const deletions = store.batch();
      for (const { key, bytes } of padding.values) deletions.delete(key, bytes);
      await writer.writeAsync(deletions);
    }
    await sync();
    state.installedIndex = applied.index;
    state.timestampMax = timestampMax;
    history.observe(Math.max(timestampMax, floor));
    history.raiseFloor(floor);
    if (!keepsVersions) {
      // History may have been switched on meanwhile: the installed records have no copies.
      history.raiseSince(timestampMax);
      history.raiseFloor(timestampMax);
    }
    const batch = store.batch();
    groups.addState(batch, { group, state, applied });
    await writer.writeAsync(batch);
    await sync();
    this.#end(state);
  }

  async #clear(ranges: readonly RecordRange[]): Promise<void> {
    try {
      for (const range of ranges) await this.#parts.store.clear(range);
    } catch (error) {
      this.#parts.writer.fail('a range of the data store cannot be emptied', error);
    }
  }

  #end(state: GroupState): void {
    state.isBusy = false;
    this.#inProgressCount--;
    this.#parts.garbage.reset(this.#parts.history);
    this.#parts.indexes.cleared();
  }
}

/** False if the record is not kept. Throws KahunaError 'DATA_DAMAGED'. */
function addRecord(batch: StoreBatch, record: RawRecord, install: Install): boolean {
  const recordLength = recordKeyLength(record.key);
  const timestamp = checkRawRecord(record, recordLength);
  if (!install.ranges.some((range) => isWithin(record.key, range))) {
    const shown = Buffer.from(record.key.subarray(0, 64)).toString('hex');
    throw new KahunaError('DATA_DAMAGED', `the snapshot holds a record outside of its ranges: ${shown}`);
  }
  if (timestamp > install.timestampMax) install.timestampMax = timestamp;
  if (record.key.length > recordLength && !install.keepsVersions) return false;
  batch.put(record.key, record.sealed);
  if (record.key.length === recordLength && install.keepsVersions && isVersioned(record.key)) {
    batch.put(encodeVersionKey(record.key, timestamp), record.sealed);
  }
  return true;
}

/** The versions that will lie above the history floor after the install. Their seals have been checked. */
function readableChanges(records: readonly RawRecord[], floor: Timestamp): readonly ListedChange[] {
  return records.flatMap(({ key, sealed }) => {
    const timestamp = sealedTimestamp(sealed);
    return timestamp <= floor || isHistoryStart(timestamp)
      ? []
      : { key: key.subarray(0, recordKeyLength(key)), timestamp };
  });
}

/** True if the two ranges share a key. */
function overlaps(a: RecordRange, b: RecordRange): boolean {
  return Buffer.compare(a.start, b.end) < 0 && Buffer.compare(b.start, a.end) < 0;
}
