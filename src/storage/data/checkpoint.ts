/**
 * Makes the data store durable, even if LevelDB has started new files meanwhile.
 *
 * LevelDB writes each batch to a write-ahead file (NNNNNN.log), hands it to the kernel at once, and fsyncs only on
 * request. A request with `sync: true` is not enough: it covers only the newest write-ahead file, and LevelDB closes
 * the previous one without an fsync (google/leveldb#193). A power cut may then lose an earlier batch while a later,
 * synced one survives. So Kahuna opens and fsyncs every existing write-ahead file itself, and then the directory.
 *
 * Why that covers every batch that was complete before: LevelDB removes a write-ahead file only after it has fsynced
 * the table made from it and the manifest that names the table. So a batch is either in a file that still exists, which
 * is fsynced here, or already durable in a table. A file that vanishes between the listing and the fsync is not an
 * error.
 *
 * On macOS LevelDB's own fsync leaves tables in the drive's cache. The syncs here flush that whole cache
 * (node/platform/synced-file.ts), and the sync of the directory comes last, so it covers the tables too.
 */
import type { Disk } from '../../base/platform.ts';

/** The part of `Disk` that is needed here, so that a double of the store can provide its own. */
export type WriteAheadDisk = Pick<Disk, 'list' | 'syncFile' | 'syncDirectory'>;

const WRITE_AHEAD_NAME = /^\d+\.log$/;

export function isWriteAheadName(name: string): boolean {
  return WRITE_AHEAD_NAME.test(name);
}

/** Resolves once everything that was written before the call survives a power cut. */
export async function syncWriteAhead(disk: WriteAheadDisk, directory: string): Promise<void> {
  const names = await disk.list(directory);
  for (const name of names) {
    if (isWriteAheadName(name)) await disk.syncFile(`${directory}/${name}`);
  }
  await disk.syncDirectory(directory);
}
