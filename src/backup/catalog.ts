/** The backups of a target: lists, reads, verifies and deletes them. */
import { decodeContent } from '../partition/records/backup/entries.ts';
import { type Entries, readChunks } from './chunks.ts';
import { changed } from './differences.ts';
import { isId, MANIFEST_FILE, type Manifest, readManifest } from './manifest.ts';
import { BackupDamaged, hasFiles, removeFiles, type BackupTarget } from './target.ts';
import { EntryTotals } from './entry-totals.ts';

/** A reader has one chunk of each backup of a chain in memory. */
export const CHAIN_LENGTH_MAX = 32;

/** A backup, its base, and so on down to a full one. */
export type Chain = readonly [Manifest, ...Manifest[]];

export interface Listed {
  readonly id: string;
  /** As far as the manifest shows. */
  readonly state: 'complete' | 'incomplete' | 'damaged';
  readonly manifest: Manifest | null;
}

/** Oldest first. */
export async function listBackups(target: BackupTarget): Promise<readonly Listed[]> {
  const listed: Listed[] = [];
  for (const id of await idsIn(target)) {
    try {
      const manifest = await readManifest(target, id);
      if (manifest !== null) listed.push({ id, state: 'complete', manifest });
      else if (await hasFiles(target, id)) listed.push({ id, state: 'incomplete', manifest });
    } catch (error) {
      if (!(error instanceof BackupDamaged)) throw error;
      listed.push({ id, state: 'damaged', manifest: null });
    }
  }
  return listed;
}

/** The backups whose manifest is intact, ordered by timestamp. */
export async function completeBackups(target: BackupTarget): Promise<readonly Manifest[]> {
  return manifestsOf(await listBackups(target));
}

export function manifestsOf(listed: readonly Listed[]): readonly Manifest[] {
  return listed.flatMap(({ manifest }) => manifest ?? []).sort((a, b) => a.timestamp - b.timestamp);
}

/**
 * The newest backup that was finished; null if none was. Rejects if it is damaged: only the user may choose an older
 * one.
 */
export async function newestChain(target: BackupTarget): Promise<Chain | null> {
  for (const id of (await idsIn(target)).toReversed()) {
    const manifest = await readManifest(target, id);
    if (manifest !== null) return chainOf(target, manifest);
  }
  return null;
}

/** Without an id, the newest. */
export async function mustFindChain(target: BackupTarget, id: string | undefined): Promise<Chain> {
  if (id === undefined) {
    const newest = await newestChain(target);
    if (newest === null) throw new Error(`${target.name} has no complete backup`);
    return newest;
  }
  await mustHave(target, id);
  const manifest = await readManifest(target, id);
  if (manifest === null) throw new Error(`backup ${id} is incomplete: it has no ${MANIFEST_FILE}`);
  return chainOf(target, manifest);
}

export async function chainOf(target: BackupTarget, manifest: Manifest): Promise<Chain> {
  const chain: [Manifest, ...Manifest[]] = [manifest];
  for (let { base } = manifest; base !== null;) {
    if (chain.length === CHAIN_LENGTH_MAX) throw new BackupDamaged(manifest.id, 'it has too many bases');
    const next = await readManifest(target, base);
    if (next === null) throw new BackupDamaged(manifest.id, `its base ${base} is missing`);
    chain.push(next);
    base = next.base;
  }
  return chain;
}

/**
 * All entries at the backup's timestamp. Throws, at the latest after the last one, unless they are those that the
 * cluster sent.
 */
export async function* readBackup(target: BackupTarget, chain: Chain): Entries {
  const totals = new EntryTotals();
  const layers = chain.map((manifest) => readChunks(target, manifest));
  yield* totals.count(layers.reduceRight((base, changes) => changed({ base, changes })));
  const [{ id, digest }] = chain;
  if (totals.finish().digest !== digest) throw new BackupDamaged(id, 'its entries have a wrong checksum');
}

export async function verifyBackup(target: BackupTarget, chain: Chain): Promise<void> {
  for await (const { body } of readBackup(target, chain)) decodeContent(body);
}

export async function deleteBackup(target: BackupTarget, id: string): Promise<void> {
  await mustHave(target, id);
  const dependent = (await listBackups(target)).find(({ manifest }) => manifest?.base === id);
  if (dependent !== undefined) throw new Error(`backup ${id} is the base of ${dependent.id}: delete that one first`);
  // If this is interrupted, what is left counts as incomplete.
  await target.remove(id, MANIFEST_FILE);
  await removeFiles(target, id);
}

async function idsIn(target: BackupTarget): Promise<readonly string[]> {
  return (await target.folders()).filter(isId).sort();
}

async function mustHave(target: BackupTarget, id: string): Promise<void> {
  if (!(await idsIn(target)).includes(id) || !(await hasFiles(target, id)))
    throw new Error(`${target.name} has no backup ${JSON.stringify(id)}`);
}
