/** The contents of a target, in the form that kahuna-cli prints as JSON and KAHUNA.BACKUP returns. */
import { type Archive, isBaseOf, listArchives, verifyArchive } from './archives.ts';
import { type Listed, manifestsOf, mustFindChain, verifyBackup } from './catalog.ts';
import { coveredSpans } from './coverage.ts';
import { type Manifest, timeOf } from './manifest.ts';
import type { BackupTarget } from './target.ts';

export interface Facts extends Pick<Manifest, 'id' | 'timestamp' | 'base'> {
  readonly time: string;
  readonly keys: number;
  readonly bytes: number;
}

export interface Verified {
  readonly facts: Facts & { readonly archives: readonly string[] };
  readonly archives: readonly Archive[];
}

export function factsOf({ id, timestamp, base, keyCount, chunks }: Manifest): Facts {
  const bytes = chunks.reduce((sum, { size }) => sum + size, 0);
  return { id, time: timeOf(timestamp), timestamp, base, keys: keyCount, bytes };
}

export function listingOf(listed: readonly Listed[], archives: readonly Archive[]): readonly unknown[] {
  const backups = manifestsOf(listed);
  return [
    ...listed.map(({ id, state, manifest }) => ({ id, state, ...(manifest === null ? null : factsOf(manifest)) })),
    ...archives.map((archive) => archiveFactsOf(archive, backups)),
  ];
}

/** Without an id: the newest backup and all archives. Rejects at the first damage. */
export async function verifyTarget(target: BackupTarget, id: string | undefined): Promise<Verified> {
  const chain = await mustFindChain(target, id);
  await verifyBackup(target, chain);
  const archives = id === undefined ? await listArchives(target) : [];
  for (const archive of archives) await verifyArchive(target, archive);
  return { facts: { ...factsOf(chain[0]), archives: archives.map(({ folder }) => folder) }, archives };
}

function archiveFactsOf(archive: Archive, backups: readonly Manifest[]): unknown {
  const { folder: id, segments, end, holes } = archive;
  const bases = backups.filter((backup) => isBaseOf(archive, backup));
  return {
    id,
    state: holes.length === 0 ? 'archive' : 'damaged',
    time: timeOf(end),
    timestamp: end,
    segments: segments.length,
    covered: coveredSpans({ backups: bases, archives: [archive] }),
    missing: holes,
  };
}
