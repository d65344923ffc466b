/** Determines which points in time a target can restore, and from which backup and segments. */
import type { Timestamp } from '../base/ids.ts';
import { type Archive, describeHole, isBaseOf, listArchives, type Span, uncovered } from './archives.ts';
import { completeBackups, mustFindChain } from './catalog.ts';
import { type Manifest, timeOf } from './manifest.ts';
import type { BackupTarget } from './target.ts';
import type { Segment } from './segments.ts';

export interface Stock {
  /** The complete ones, oldest first. */
  readonly backups: readonly Manifest[];
  readonly archives: readonly Archive[];
}

export interface Plan {
  readonly at: Timestamp;
  readonly backup: Manifest;
  /** The segments that lead from the backup to `at`; null if `at` is the backup's own timestamp. */
  readonly archived: { readonly folder: string; readonly segments: readonly Segment[] } | null;
}

/**
 * Plans the restore of a point in time. The default is that of the named backup, or else the newest one stored. Rejects
 * if anything that it needs is missing: only the user may choose an older point in time.
 */
export async function planRestore(
  target: BackupTarget,
  { at, backup: id }: { readonly at?: Span | undefined; readonly backup?: string | undefined },
): Promise<Plan> {
  if (id === undefined && at !== undefined)
    return mustPlan({ backups: await completeBackups(target), archives: await listArchives(target) }, at);
  const [backup] = await mustFindChain(target, id);
  if (id !== undefined && at === undefined) return { at: backup.timestamp, backup, archived: null };
  const archives = await listArchives(target);
  if (at !== undefined) return mustPlan({ backups: [backup], archives }, at);
  const newest = Math.max(...archives.map(({ end }) => end));
  if (newest <= backup.timestamp) return { at: backup.timestamp, backup, archived: null };
  return mustPlan({ backups: await completeBackups(target), archives }, { from: newest, to: newest });
}

/** Sorted and disjoint. A backup that no archive continues covers only its own timestamp. */
export function coveredSpans({ backups, archives }: Stock): readonly Span[] {
  const spans: Span[] = [];
  for (const backup of backups) {
    const to = Math.max(backup.timestamp, ...archives.map((archive) => reachOf(backup, archive)));
    const last = spans.at(-1);
    if (last === undefined || last.to < backup.timestamp) spans.push({ from: backup.timestamp, to });
    else spans[spans.length - 1] = { from: last.from, to: Math.max(last.to, to) };
  }
  return spans;
}

/**
 * Plans the restore of the latest covered point in time within `wanted`, from the newest backup that leads to it.
 * Throws if there is none.
 */
function mustPlan(stock: Stock, wanted: Span): Plan {
  const span = coveredSpans(stock).findLast(({ from, to }) => from <= wanted.to && to >= wanted.from);
  const at = Math.min(span?.to ?? 0, wanted.to);
  for (const backup of stock.backups.filter(({ timestamp }) => timestamp <= at).toReversed()) {
    if (backup.timestamp === at) return { at, backup, archived: null };
    const archive = stock.archives.find((one) => reachOf(backup, one) >= at);
    if (archive === undefined) continue;
    const segments = archive.segments.filter(({ after, upTo }) => upTo > backup.timestamp && after < at);
    return { at, backup, archived: { folder: archive.folder, segments } };
  }
  throw new Error(refusal(stock, wanted.from));
}

export function describeSpan({ from, to }: Span): string {
  return from === to ? timeOf(from) : `${timeOf(from)} to ${timeOf(to)}`;
}

/** The last point in time to which the archive leads from the backup. */
function reachOf(backup: Manifest, archive: Archive): Timestamp {
  if (!isBaseOf(archive, backup)) return 0;
  const [gap] = uncovered(archive.segments, { after: backup.timestamp, upTo: archive.end });
  return gap?.after ?? archive.end;
}

function refusal(stock: Stock, at: Timestamp): string {
  const since = stock.backups.findLast(({ timestamp }) => timestamp <= at)?.timestamp ?? at;
  const damage = stock.archives.flatMap((archive) =>
    archive.holes.filter(({ after, upTo }) => after < at && upTo > since).map((hole) => describeHole(archive, hole)),
  );
  const covered = coveredSpans(stock).map(describeSpan).join(', ') || 'nothing';
  return [`${timeOf(at)} is not covered`, ...damage, `Covered: ${covered}`].join('. ');
}
