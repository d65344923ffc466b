/**
 * The archives of a target: lists, verifies and prunes them. An archive contains everything that was committed in one
 * cluster during one hold. When the hold is lost another archive begins, so a restore never continues from one archive
 * into the next.
 */
import type { Timestamp } from '../base/ids.ts';
import type { Interval } from '../partition/records/backup/change-cursor.ts';
import { decodeChange } from '../partition/records/backup/changes.ts';
import { chainOf, verifyBackup } from './catalog.ts';
import { type Manifest, timeOf } from './manifest.ts';
import { hasFiles, type BackupTarget } from './target.ts';
import { fileNamesOf, isArchiveFolder, readSegment, type Segment, segmentFileOf } from './segments.ts';

/** A range of timestamps; both ends are inclusive. */
export interface Span {
  readonly from: Timestamp;
  readonly to: Timestamp;
}

export interface Archive {
  readonly folder: string;
  /** The segments that have all their files, ordered by their start. Segments of two writers may overlap. */
  readonly segments: readonly Segment[];
  /** The end of the newest segment that was finished; 0 if none was. */
  readonly end: Timestamp;
  /** The intervals between the oldest finished segment and `end` that no segment covers. */
  readonly holes: readonly Hole[];
}

export interface Hole extends Interval {
  /** A file that is missing there, if its name is known. */
  readonly file: string | null;
}

/** Oldest first. Reads the names of files only. */
export async function listArchives(target: BackupTarget): Promise<readonly Archive[]> {
  const archives: Archive[] = [];
  for (const folder of await archiveFolders(target)) {
    const archive = await openArchive(target, folder);
    if (archive.end > 0 || (await hasFiles(target, folder))) archives.push(archive);
  }
  return archives;
}

/** Oldest first. */
export async function archiveFolders(target: BackupTarget): Promise<readonly string[]> {
  return (await target.folders()).filter(isArchiveFolder).sort();
}

export async function openArchive(target: BackupTarget, folder: string): Promise<Archive> {
  const names = new Set(await target.files(folder));
  const finished = [...names]
    .map(segmentFileOf)
    .flatMap((file) =>
      file?.isLast === true ? [{ after: file.after, upTo: file.upTo, fileCount: file.index + 1 }] : [],
    )
    .sort((a, b) => a.after - b.after || a.upTo - b.upTo);
  const missingOf = (segment: Segment): string | null => {
    for (const name of fileNamesOf(segment)) if (!names.has(name)) return name;
    return null;
  };
  const segments = finished.filter((segment) => missingOf(segment) === null);
  const end = finished.reduce((latest, { upTo }) => Math.max(latest, upTo), 0);
  const holes = uncovered(segments, { after: finished[0]?.after ?? 0, upTo: end }).map((hole) => {
    const broken = finished.find(({ after, upTo }) => after < hole.upTo && upTo > hole.after);
    return { ...hole, file: broken === undefined ? null : missingOf(broken) };
  });
  return { folder, segments, end, holes };
}

/** The parts of an interval that none of the segments covers. */
export function uncovered(segments: readonly Segment[], wanted: Interval): readonly Interval[] {
  const gaps: Interval[] = [];
  let reached = wanted.after;
  for (const { after, upTo } of segments) {
    if (after >= wanted.upTo) break;
    if (after > reached) gaps.push({ after: reached, upTo: after });
    reached = Math.max(reached, upTo);
  }
  return reached < wanted.upTo ? [...gaps, { after: reached, upTo: wanted.upTo }] : gaps;
}

/** True if the backup was taken from the cluster that the archive follows. */
export function isBaseOf({ folder }: Archive, { archives = [] }: Manifest): boolean {
  return archives.includes(folder);
}

export function describeHole({ folder }: Archive, { after, upTo, file }: Hole): string {
  const what = file === null ? `the segments ${after}-…-${upTo} are` : `${file} is`;
  return `${folder} is damaged: ${what} missing, with the changes from ${timeOf(after)} to ${timeOf(upTo)}`;
}

/** Reads every file. Rejects at the first one that is missing or damaged. */
export async function verifyArchive(target: BackupTarget, archive: Archive): Promise<void> {
  const [hole] = archive.holes;
  if (hole !== undefined) throw new Error(describeHole(archive, hole));
  for (const segment of archive.segments)
    for await (const { body } of readSegment(target, archive.folder, segment)) decodeChange(body);
}

/** Deletes the segments that no point in time from `before` on needs. Resolves with the number of files. */
export async function pruneArchives(
  target: BackupTarget,
  backups: readonly Manifest[],
  before: Span,
  signal?: AbortSignal,
): Promise<number> {
  const archives = await listArchives(target);
  let count = 0;
  for (const archive of archives) {
    const { folder, end } = archive;
    const isOver = archive !== archives.at(-1) && end < before.from;
    const base = backups.findLast((backup) => backup.timestamp <= before.to && isBaseOf(archive, backup));
    // The newest segment tells a restarted archiver where to resume.
    const upTo = isOver ? Number.POSITIVE_INFINITY : Math.min(base?.timestamp ?? 0, end - 1);
    const files = (await target.files(folder)).flatMap((name) => segmentFileOf(name) ?? []);
    // If this is interrupted, it leaves no hole: the oldest segment is deleted first, and within each segment the last
    // file is deleted first.
    files.sort((a, b) => a.after - b.after || Number(b.isLast) - Number(a.isLast));
    const needless = files.filter((file) => file.upTo <= upTo);
    // Without these segments, only the base leads to the later ones.
    if (!isOver && base !== undefined && needless.length > 0) await verifyBackup(target, await chainOf(target, base));
    for (const { name } of needless) {
      signal?.throwIfAborted();
      await target.remove(folder, name);
      count++;
    }
  }
  return count;
}
