/**
 * Checks that point reads return the records that a scan has found.
 *
 * LevelDB answers the two in different ways. An iterator merges all tables by sequence number. A point read takes the
 * first table whose Bloom filter admits the key, level by level. So a damaged filter, or an older entry above a newer
 * one, misleads only point reads. Those are the reads that clients get, and no hash over a scan can notice it.
 */
import { equalBytes } from '../../base/bytes.ts';
import type { KahunaError } from '../../base/errors.ts';
import { StoredDamage } from './damage.ts';
import type { KeyValueStore } from './key-value-store.ts';
import { recordKeyLength, keyAbove } from './keys.ts';
import { SEAL_BYTES, sealedTimestamp } from './records.ts';
import { CHUNK_BYTES_MAX, CHUNK_COUNT_MAX } from './scrub.ts';
import { chunksOf } from './snapshot.ts';
import type { RawRecord, RecordIterator, ScrubLimits } from './types.ts';

/**
 * Records of one chunk that are read again. After a mass deletion each such read passes over many deleted keys, on one of
 * the four threads that the writes need too. Damage that is skipped is found in a later round.
 */
const SUSPECTS_MAX = 2;

/** See DataStore.checkPointReads. */
export async function checkPointReads(
  store: KeyValueStore,
  scan: RecordIterator,
  { bytesMax, isStopped }: ScrubLimits,
): Promise<void> {
  let bytes = 0;
  for await (const records of chunksOf(scan, CHUNK_COUNT_MAX, CHUNK_BYTES_MAX)) {
    if (isStopped() || bytes >= bytesMax) return;
    for (const { key, sealed } of records) bytes += key.length + sealed.length;
    const damage = await findMisread(store, records);
    if (damage !== null) throw damage;
  }
}

/** The error for the first record (newest version) that a point read gets wrong; null if there is none. */
export async function findMisread(
  store: KeyValueStore,
  records: readonly RawRecord[],
): Promise<KahunaError<'DATA_DAMAGED'> | null> {
  const differing = records
    .filter(({ key }) => recordKeyLength(key) === key.length)
    .map((record) => ({ ...record, lookedUp: store.getSync(record.key) }))
    .filter(({ lookedUp, sealed }) => !isSame(lookedUp, sealed));
  // Most of these were only written or deleted after the scan began. An older record is the likeliest damage.
  const suspects = [...differing.filter(isNotNewer), ...differing.filter((one) => !isNotNewer(one))].slice(
    0,
    SUSPECTS_MAX,
  );
  const results = await Promise.all(suspects.map(({ key }) => compareReads(store, key)));
  return results.find((damage) => damage !== null) ?? null;
}

/** Reads a key in both ways, in the same state of the store. */
async function compareReads(store: KeyValueStore, key: Uint8Array): Promise<KahunaError<'DATA_DAMAGED'> | null> {
  const range = { start: key, end: keyAbove(key) };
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

function isNotNewer({ lookedUp, sealed }: RawRecord & { readonly lookedUp: Uint8Array | undefined }): boolean {
  if (lookedUp === undefined) return false;
  return Math.min(lookedUp.length, sealed.length) < SEAL_BYTES || sealedTimestamp(lookedUp) <= sealedTimestamp(sealed);
}

function isSame(a: Uint8Array | undefined, b: Uint8Array | undefined): boolean {
  return a === undefined || b === undefined ? a === b : equalBytes(a, b);
}
