/**
 * The files of an archive. A segment holds the changes of one interval in one file or several. Each file has its own
 * checksum, which covers its name too, and the name says which interval it belongs to and whether it is the last. So a
 * list of names shows what the archive covers, and a segment without its last file does not count.
 *
 *   folder  archive-ID
 *   name    AFTER-UPTO-INDEX.part, or .last
 *   file    u8 format | 32 bytes SHA-256 of "folder/name" and of what follows | gzip of changes
 */
import { createHash } from 'node:crypto';
import { gunzipSync, gzipSync } from 'node:zlib';
import { ByteWriter } from '../base/bytes.ts';
import type { Interval } from '../partition/records/backup/change-cursor.ts';
import { entriesIn, writeEntry } from '../partition/records/backup/entries.ts';
import { CHUNK_BYTES, type Entries } from './chunks.ts';
import { CHUNK_BYTES_MAX, isId, isReadableFormat } from './manifest.ts';
import type { BackupTarget } from './target.ts';

const HEADER_BYTES = 33;
const FOLDER_PREFIX = 'archive-';
const FILE_NAME = /^([1-9]\d{0,15})-([1-9]\d{0,15})-(0|[1-9]\d{0,7})\.(part|last)(\.tmp)?$/;

export interface Segment extends Interval {
  readonly fileCount: number;
}

export interface SegmentFile extends Interval {
  readonly name: string;
  readonly index: number;
  /** False also for a file that a directory was still writing. */
  readonly isLast: boolean;
}

export function archiveFolder(id: string): string {
  return FOLDER_PREFIX + id;
}

export function isArchiveFolder(name: string): boolean {
  return name.startsWith(FOLDER_PREFIX) && isId(name.slice(FOLDER_PREFIX.length));
}

/** Null if the name is not that of a segment's file. */
export function segmentFileOf(name: string): SegmentFile | null {
  const [, after, upTo, index, ending, temporary] = FILE_NAME.exec(name) ?? [];
  if (ending === undefined) return null;
  const isLast = ending === 'last' && temporary === undefined;
  return { name, after: Number(after), upTo: Number(upTo), index: Number(index), isLast };
}

export function* fileNamesOf(segment: Segment): Generator<string, void> {
  for (let index = 0; index < segment.fileCount; index++)
    yield fileName(segment, index, index === segment.fileCount - 1);
}

/** The last file is written after `changes` has ended, so a source that throws leaves no segment. Resolves with the number of changes. */
export async function writeSegment(
  target: BackupTarget,
  { folder, format, ...interval }: Interval & { readonly folder: string; readonly format: number },
  changes: Entries | null,
): Promise<number> {
  const writer = new ByteWriter();
  let index = 0;
  const flush = async (isLast: boolean): Promise<void> => {
    const name = fileName(interval, index++, isLast);
    const packed = gzipSync(writer.finish(), { level: 3 });
    await target.write(folder, name, Buffer.concat([Buffer.of(format), checksum(`${folder}/${name}`, packed), packed]));
    writer.reset();
  };
  let count = 0;
  for await (const change of changes ?? []) {
    if (writer.length >= CHUNK_BYTES) await flush(false);
    writeEntry(writer, change);
    count++;
  }
  await flush(true);
  return count;
}

/** Checks each file before it yields any of its changes. */
export async function* readSegment(target: BackupTarget, folder: string, segment: Segment): Entries {
  for (const name of fileNamesOf(segment)) {
    const bytes = await target.read(folder, name, CHUNK_BYTES_MAX);
    if (bytes === null) throw new Error(`${folder} is damaged: ${name} is missing`);
    const packed = bytes.subarray(HEADER_BYTES);
    if (!checksum(`${folder}/${name}`, packed).equals(bytes.subarray(1, HEADER_BYTES)))
      throw new Error(`${folder} is damaged: ${name} has a wrong checksum`);
    if (!isReadableFormat(bytes[0], `${folder}/${name}`))
      throw new Error(`${folder} is damaged: ${name} has no format`);
    for (const change of entriesIn(gunzipSync(packed, { maxOutputLength: CHUNK_BYTES_MAX }))) yield change;
  }
}

function fileName({ after, upTo }: Interval, index: number, isLast: boolean): string {
  return `${after}-${upTo}-${index}.${isLast ? 'last' : 'part'}`;
}

function checksum(path: string, packed: Uint8Array): Buffer {
  return createHash('sha256').update(path).update(packed).digest();
}
