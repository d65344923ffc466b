/**
 * Checks that point reads return the records that a scan has found.
 *
 * LevelDB answers the two in different ways. An iterator merges all tables by sequence number. A point read takes the
 * first table whose Bloom filter admits the key, level by level. So a damaged filter, or an older entry above a newer
 * one, misleads only point reads. Those are the reads that clients get, and no hash over a scan can notice it.
 */
import { equalBytes } from '../../base/bytes.ts';
import type { KahunaError } from '../../base/errors.ts';
import { isDataDamage, StoredDamage } from './damage.ts';
import type { KeyValueStore } from './key-value-store.ts';
import { recordKeyLength } from './keys.ts';
import type { RawRecord } from './types.ts';

/** The error for the first record (newest version) that a point read gets wrong; null if there is none. */
export async function findMisread(
  store: KeyValueStore,
  records: readonly RawRecord[],
): Promise<KahunaError<'DATA_DAMAGED'> | null> {
  try {
    const changed = records.filter(
      ({ key, sealed }) => recordKeyLength(key) === key.length && !isSame(store.getSync(key), sealed),
    );
    // Most of these were only written after the scan began.
    const results = await Promise.all(changed.map(({ key }) => compareReads(store, key)));
    return results.find((damage) => damage !== null) ?? null;
  } catch (error) {
    if (isDataDamage(error)) return error;
    throw error;
  }
}

/** Reads a key in both ways, in the same state of the store. */
async function compareReads(store: KeyValueStore, key: Uint8Array): Promise<KahunaError<'DATA_DAMAGED'> | null> {
  const range = { start: key, end: Buffer.concat([key, Buffer.of(0)]) };
  const snapshot = store.snapshot(range);
  const iterator = snapshot.iterator(range);
  const reads = Promise.all([snapshot.get(key), iterator.nextv(2)]);
  snapshot.close();
  try {
    const [lookedUp, [scanned]] = await reads;
    if (isSame(lookedUp, scanned?.[1])) return null;
    const shown = Buffer.from(key.subarray(0, 64)).toString('hex');
    return new StoredDamage(key, `a point read of the record ${shown} does not return its newest version`);
  } finally {
    await iterator.close();
  }
}

function isSame(a: Uint8Array | undefined, b: Uint8Array | undefined): boolean {
  return a === undefined || b === undefined ? a === b : equalBytes(a, b);
}
