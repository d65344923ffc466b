/**
 * Repairs a database that a program with registered snapshots has written, such as Kahuna 0.2.0 (google/leveldb#320;
 * platform-store.ts describes the fault). Such a database may hold two kinds of keys:
 *
 * - A *split* key has entries in two neighbouring tables of a level. Reads are right, but the next compaction of the
 *   first table can invert the key. The manifest shows these keys. Each is written once more, and the new entry hides
 *   both others until a compaction has merged all three.
 * - An *inverted* key has an older entry above its newest one. A point read returns the older entry, while an iterator,
 *   which orders by sequence number, is right. Nothing lists these keys, so all levels are compacted into the deepest.
 *
 * If LevelDB has already dropped the deletion of an inverted key, the older entry is all that is left. Then only the
 * comparison with other replicas can find the key (cluster/scrub/scrub.ts).
 *
 * LevelDB starts a new manifest whenever it is opened. An empty file beside it, `REPAIRED-MANIFEST-000123`, names the
 * manifest of the last opening by this code. If it names another one or is missing, some other program has opened the
 * database since, or the process ended at a bad time, and the repair runs. The repair can be interrupted and repeated.
 */
import { readdir, readFile, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Logger } from '../../base/log.ts';
import { type KeyValueStore, writeBatch } from '../../storage/data/key-value-store.ts';
import { splitKeysOf, tablesOf } from '../../storage/data/manifest.ts';
import type { Database } from './database.ts';
import { keyAbove } from '../../storage/data/keys.ts';

const MARKER_PREFIX = 'REPAIRED-';
const LEVEL_COUNT = 7;
const ALL_KEYS = { start: Buffer.of(0), end: Buffer.alloc(16, 0xff) };

/** The state of a directory before LevelDB opens it. */
export interface Inspection {
  readonly directory: string;
  /** Name of the marker file; undefined if there is none. */
  readonly marker: string | undefined;
  /** Content of the manifest if the database needs the repair, otherwise null. */
  readonly manifest: Uint8Array | null;
}

export async function inspect(directory: string): Promise<Inspection> {
  const names = await readdir(directory);
  const marker = names.find((name) => name.startsWith(MARKER_PREFIX));
  const current = names.includes('CURRENT') ? await currentManifest(directory) : '';
  // Without a manifest the database is new, or LevelDB refuses it.
  const isSound = !names.includes(current) || marker === MARKER_PREFIX + current;
  return { directory, marker, manifest: isSound ? null : await readFile(join(directory, current)) };
}

/** Repairs the open database if it needs that, and marks it as repaired. Call it before anything else is written. */
export async function repairOnce(
  { directory, marker, manifest }: Inspection,
  open: { readonly database: Database; readonly store: KeyValueStore; readonly log: Logger },
): Promise<void> {
  const { database, store, log } = open;
  const tables = manifest === null ? [] : tablesOf(manifest);
  // Only a compaction can split a key, and it writes no tables of level 0.
  if (tables.some(({ level }) => level > 0)) {
    const splitKeys = splitKeysOf(tables);
    const bytes = await store.approximateSize(ALL_KEYS);
    log.info('compacting the data store once, because an earlier release may have written it', { directory, bytes });
    await rewrite(store, splitKeys);
    await compactFully(database);
    // `compactRange` reports no error, but LevelDB refuses all writes after one.
    await rewrite(store, [ALL_KEYS.start]);
    log.info('compacted the data store', { directory, splitKeys: splitKeys.length });
  }
  const path = join(directory, MARKER_PREFIX + (await currentManifest(directory)));
  // A rename works on a full disk, too. If a power cut loses the marker, the repair only runs again.
  await (marker === undefined ? writeFile(path, '') : rename(join(directory, marker), path));
}

/** Writes the newest entry of each key again, as an iterator shows it. */
async function rewrite(store: KeyValueStore, keys: readonly Uint8Array[]): Promise<void> {
  // All views are taken at once, before LevelDB's own compactions can drop a deletion.
  const reads = keys.map((key) => ({
    key,
    iterator: store.iterator({ start: key, end: keyAbove(key) }),
  }));
  const batch = store.batch();
  for (const { key, iterator } of reads) {
    // Only a read to the end of the range reports errors.
    const [entry] = await iterator.nextv(2);
    await iterator.close();
    if (entry === undefined) batch.delete(key);
    else batch.put(key, entry[1]);
  }
  await writeBatch(batch);
}

/** Merges all levels into the deepest one. */
async function compactFully(database: Database): Promise<void> {
  // LevelDB's own compactions may move tables to a deeper level meanwhile, which that pass does not cover.
  for (let covered = -1; covered < deepestLevel(database);) {
    covered = deepestLevel(database);
    await database.compactRange(ALL_KEYS.start, ALL_KEYS.end);
  }
}

function deepestLevel(database: Database): number {
  let level = LEVEL_COUNT - 1;
  while (level > 0 && database.getProperty(`leveldb.num-files-at-level${level}`) === '0') level--;
  return level;
}

async function currentManifest(directory: string): Promise<string> {
  return (await readFile(join(directory, 'CURRENT'), 'latin1')).trim();
}
