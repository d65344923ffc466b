/**
 * Records, for each group, up to which log entry the saved indexes are complete.
 *
 * A sync saves the newest index entries after the records. A faulty disk that loses only this last write leaves every
 * group at its checkpoint, so no replay would derive the entries again. The coverage is written after the entries, so
 * it is lost with them, and the next start finds it behind a checkpoint.
 */
import { equalBytes } from '../../../base/bytes.ts';
import type { GroupId, LogIndex } from '../../../base/ids.ts';
import * as s from '../../../base/schema.ts';
import type { BatchWriter } from '../batch-writer.ts';
import { isDataDamage } from '../damage.ts';
import type { KeyValueStore } from '../key-value-store.ts';
import { INDEX_COVERAGE_KEY, openMetadata, sealMetadata } from '../metadata.ts';

export type Coverage = readonly { readonly group: GroupId; readonly index: LogIndex }[];

const STORED_COVERAGE: s.Schema<Coverage> = s.list(s.struct({ group: s.varint, index: s.varint }));

/** Begins to write the coverage, unless it is stored already. The entries that it covers must be in the store. */
export function saveCoverage(store: KeyValueStore, writer: BatchWriter, coverage: Coverage): void {
  const sealed = sealMetadata(INDEX_COVERAGE_KEY, STORED_COVERAGE, coverage);
  const stored = store.getSync(INDEX_COVERAGE_KEY);
  if (stored === undefined ? coverage.length === 0 : equalBytes(stored, sealed)) return;
  const batch = store.batch();
  batch.put(INDEX_COVERAGE_KEY, sealed);
  writer.write(batch, () => undefined);
}

/** A damaged coverage covers nothing, so the indexes are built again. */
export function readCoverage(store: KeyValueStore): ReadonlyMap<GroupId, LogIndex> {
  try {
    const stored = store.getSync(INDEX_COVERAGE_KEY);
    const coverage = stored === undefined ? [] : openMetadata(INDEX_COVERAGE_KEY, STORED_COVERAGE, stored);
    return new Map(coverage.map(({ group, index }) => [group, index]));
  } catch (error) {
    if (!isDataDamage(error)) throw error;
    return new Map();
  }
}
