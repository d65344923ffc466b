/** The manifest lists the files of a backup. It is written last, so a backup without it is incomplete. */
import { createHash, randomBytes } from 'node:crypto';
import { msOfTimestamp } from '../base/hlc.ts';
import type { Timestamp } from '../base/ids.ts';
import { BackupDamaged, type BackupTarget } from './target.ts';
import { newestOf, VERSIONS } from '../cluster/versions.ts';

export const MANIFEST_FILE = 'manifest.json';
const MANIFEST_BYTES_MAX = 256 * 1024 * 1024;
/** The longest key with the longest element stays below this. */
export const CHUNK_BYTES_MAX = 2 ** 31 - 1;

export interface Chunk {
  readonly size: number;
  readonly unpackedSize: number;
  readonly sha256: string;
}

/** Describes the full data set at the backup's timestamp, even in an incremental backup. */
export interface Summary {
  /** Keys of the databases. */
  readonly keyCount: number;
  /** SHA-256 of all entries. */
  readonly digest: string;
}

export interface Manifest extends Summary {
  readonly id: string;
  readonly timestamp: Timestamp;
  /** The backup whose entries this one changes; null in a full backup. */
  readonly base: string | null;
  readonly chunks: readonly Chunk[];
  /** The folders of the archives that followed the cluster when the backup was made. Only these may continue it. */
  readonly archives?: readonly string[];
}

export function timeOf(timestamp: Timestamp): string {
  return new Date(msOfTimestamp(timestamp)).toISOString();
}

/** Ids sort by timestamp. The random suffix distinguishes backups with the same timestamp. */
export function newId(timestamp: Timestamp): string {
  return `${timeOf(timestamp).replace(/[-:]/g, '')}-${randomBytes(4).toString('hex')}`;
}

export function isId(text: unknown): boolean {
  return typeof text === 'string' && /^\d{8}T\d{6}\.\d{3}Z-[0-9a-f]{8}$/.test(text);
}

export function sha256(content: string | Uint8Array): string {
  return createHash('sha256').update(content).digest('hex');
}

export function writeManifest(target: BackupTarget, backup: Manifest, format: number): Promise<void> {
  const text = JSON.stringify({ format, sha256: sha256(JSON.stringify(backup)), backup });
  return target.write(backup.id, MANIFEST_FILE, Buffer.from(`${text}\n`));
}

/** Null if there is none. */
export async function readManifest(target: BackupTarget, id: string): Promise<Manifest | null> {
  const bytes = await target.read(id, MANIFEST_FILE, MANIFEST_BYTES_MAX);
  if (bytes === null) return null;
  const { format, sha256: sum, backup } = fieldsOf(parsed(bytes, id));
  if (!isReadableFormat(format, `backup ${id}`) || !isManifest(backup) || sum !== sha256(JSON.stringify(backup)))
    throw new BackupDamaged(id, `${MANIFEST_FILE} was changed`);
  if (backup.id !== id) throw new BackupDamaged(id, `${MANIFEST_FILE} belongs to ${backup.id}`);
  return backup;
}

/** False if it is no format at all. Throws if it is that of a later release. */
export function isReadableFormat(format: unknown, subject: string): boolean {
  const newest = newestOf(VERSIONS).backupFormat;
  if (typeof format !== 'number' || !Number.isInteger(format) || format < 1) return false;
  if (format <= newest) return true;
  throw new Error(
    `${subject} is too new: it has format ${format}, and this release reads formats up to ${newest}; use a newer kahuna-cli`,
  );
}

function parsed(bytes: Buffer, id: string): unknown {
  try {
    return JSON.parse(bytes.toString());
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw new BackupDamaged(id, `${MANIFEST_FILE} is not JSON`);
  }
}

function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === 'object' ? { ...value } : {};
}

function isManifest(value: unknown): value is Manifest {
  const { id, timestamp, base, chunks, keyCount, digest, archives = [] } = fieldsOf(value);
  if (!Array.isArray(archives)) return false;
  const hasSummary = Number.isSafeInteger(keyCount) && typeof digest === 'string';
  const hasChunks = Array.isArray(chunks) && chunks.every(isChunk);
  return isId(id) && (base === null || isId(base)) && Number.isSafeInteger(timestamp) && hasSummary && hasChunks;
}

function isChunk(value: unknown): boolean {
  const { size, unpackedSize, sha256: sum } = fieldsOf(value);
  const isSize = (bytes: unknown): boolean => typeof bytes === 'number' && bytes > 0 && bytes <= CHUNK_BYTES_MAX;
  return isSize(size) && isSize(unpackedSize) && typeof sum === 'string';
}
