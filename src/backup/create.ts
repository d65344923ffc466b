/** Makes a backup of a running cluster. */
import { messageOf } from '../base/errors.ts';
import type { Timestamp } from '../base/ids.ts';
import { CHAIN_LENGTH_MAX, chainOf, newestChain, readBackup } from './catalog.ts';
import { CHUNK_BYTES, chunkFile, writeChunks } from './chunks.ts';
import { differences } from './differences.ts';
import { listHolds, mustStillHold, withHeldTimestamp } from './holds.ts';
import { type Manifest, newId, writeManifest } from './manifest.ts';
import { type BackupTarget, removeFiles } from './target.ts';
import { isArchiveFolder } from './segments.ts';
import { presentFormat, readPages, type Source } from './source.ts';
import { EntryTotals } from './entry-totals.ts';

export interface CreateOptions {
  /** A full backup is made regardless if the target has none, or if the chain would get too long. */
  readonly isIncremental: boolean;
  /** 0 = no limit. */
  readonly bytesPerSecond: number;
  /** A point in time that the cluster still retains; absent = the present. */
  readonly at?: Timestamp | undefined;
}

/** If it rejects, the target may have an incomplete backup. */
export async function createBackup(source: Source, target: BackupTarget, options: CreateOptions): Promise<Manifest> {
  const newest = options.isIncremental ? await newestChain(target) : null;
  const bases = newest !== null && newest.length < CHAIN_LENGTH_MAX ? newest : null;
  const manifest = await withHeldTimestamp(source, options.at, async (at, hold): Promise<Manifest> => {
    const id = newId(at);
    const archives = [...new Set((await listHolds(source)).map(({ holder }) => holder))].filter(isArchiveFolder);
    const totals = new EntryTotals();
    const present = totals.count(readPages(source, ['PAGE', String(at)], options.bytesPerSecond));
    const entries = bases === null ? present : differences({ base: readBackup(target, bases), present });
    const written = writeChunks(target, id, entries).then((chunks) => mustStillHold(source, hold).then(() => chunks));
    const chunks = await written.catch(async (error: unknown) => {
      // Nothing can use these files, and an archiver that keeps trying would fill the target with them.
      await removeFiles(target, id).catch((reason: unknown) =>
        source.warn?.(`cannot delete the incomplete backup ${id}: ${messageOf(reason)}`),
      );
      throw error;
    });
    return { id, timestamp: at, base: bases?.[0].id ?? null, ...totals.finish(), chunks, archives };
  });
  const format = await presentFormat(source);
  // Meanwhile somebody may have deleted the base, or this backup because it looked incomplete.
  await chainOf(target, manifest);
  const files = new Set(await target.files(manifest.id));
  for (const [index, { size }] of manifest.chunks.entries()) {
    // The listings of some object stores lag behind their writes, so only a read proves that a file is gone.
    if (
      files.has(chunkFile(index)) ||
      (await target.read(manifest.id, chunkFile(index), Math.max(size, CHUNK_BYTES))) !== null
    )
      continue;
    throw new Error(`backup ${manifest.id} was deleted while it was written`);
  }
  await writeManifest(target, manifest, format);
  return manifest;
}
