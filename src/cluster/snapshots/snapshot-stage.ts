/**
 * The files in which the receiving node collects a snapshot, and from which it installs it.
 *
 * Problem: installing replaces a partition's data, and a crash or a broken connection half-way would leave neither the
 * old state nor the new one.
 *
 * Idea: the stream is first written to files; the data stays as it is. When all chunks are there, one more file is
 * written atomically to mark the snapshot as complete. From then on the installation depends only on this node's disk:
 * it is repeated from the files until it has succeeded, also after a crash. A snapshot that is not installed is
 * deleted when its reception ends, or at the next start.
 *
 * Files in `snapshots/<group>/`: `part-<n>` (the payload of one records message each) and `whole` (u32 bytes of the end
 * message, the end message, the header message). Each begins with u32 crc32 of the rest, so that bits that the disk has
 * changed are noticed before the data is touched.
 */
import { ByteReader, ByteWriter, getU32, putU32 } from '../../base/bytes.ts';
import { crc32 } from '../../base/checksum.ts';
import { KahunaError } from '../../base/errors.ts';
import type { GroupId } from '../../base/ids.ts';
import { decode, encode } from '../../base/schema.ts';
import type { RawRecord } from '../../storage/data/types.ts';
import type { WholeFiles } from '../../storage/memory/memory-files.ts';
import {
  SNAPSHOT_END,
  SNAPSHOT_HEADER,
  SNAPSHOT_RECORDS,
  type SnapshotEnd,
  type SnapshotHeader,
} from './snapshot-format.ts';

const DIRECTORY = 'snapshots';
const WHOLE = 'whole';
const CHECKSUM_BYTES = 4;

export class SnapshotStage {
  readonly #disk: WholeFiles;
  readonly #directory: string;

  constructor(disk: WholeFiles, dataDirectory: string, group: GroupId) {
    this.#disk = disk;
    this.#directory = `${dataDirectory}/${DIRECTORY}/${group}`;
  }

  /** Deletes all files, including those of backlogs. */
  async clear(): Promise<void> {
    await this.#remove(await this.#disk.list(this.#directory));
  }

  /** Deletes the snapshot, including its temporary files. */
  async discard(): Promise<void> {
    await this.#remove((await this.#disk.list(this.#directory)).filter(isOfSnapshot));
  }

  async discardBacklogs(): Promise<void> {
    await this.#remove((await this.#disk.list(this.#directory)).filter((name) => !isOfSnapshot(name)));
  }

  async #remove(names: readonly string[]): Promise<void> {
    if (names.length === 0) return;
    if (names.includes(WHOLE)) await this.#disk.remove(`${this.#directory}/${WHOLE}`);
    // The marker's deletion must be durable before any chunk is deleted, even if an earlier process has deleted it.
    await this.#disk.syncDirectory(this.#directory);
    for (const name of names) if (name !== WHOLE) await this.#disk.remove(`${this.#directory}/${name}`);
  }

  async begin(): Promise<void> {
    await this.#disk.makeDirectory(this.#directory);
    await this.discard();
  }

  async addChunk(number: number, payload: Uint8Array): Promise<void> {
    await this.#disk.writeFileAtomically(`${this.#directory}/part-${number}`, withChecksum(payload));
  }

  /**
   * For the files of a backlog (backlog.ts). They need not survive a crash, but without the syncs, the p99 of locks is
   * several times as high while a node is away.
   */
  async addFile(name: string, payload: Uint8Array): Promise<void> {
    await this.#disk.makeDirectory(this.#directory);
    await this.#disk.writeFileAtomically(`${this.#directory}/${name}`, withChecksum(payload));
  }

  removeFile(name: string): Promise<void> {
    return this.#disk.remove(`${this.#directory}/${name}`);
  }

  async complete(header: Uint8Array, end: SnapshotEnd): Promise<void> {
    const encodedEnd = encode(SNAPSHOT_END.schema, end);
    const writer = new ByteWriter(header.length + 64);
    writer.u32(encodedEnd.length);
    writer.bytes(encodedEnd);
    writer.bytes(header);
    await this.#disk.writeFileAtomically(`${this.#directory}/${WHOLE}`, withChecksum(writer.finish()));
  }

  /**
   * The complete snapshot in these files; undefined if there is none. Rejects with 'SNAPSHOT_DAMAGED' if the files were
   * changed.
   */
  async open(): Promise<StagedSnapshot | undefined> {
    const names = await this.#disk.list(this.#directory);
    if (!names.includes(WHOLE)) return undefined;
    const reader = new ByteReader(await this.readFile(WHOLE));
    const end = decode(SNAPSHOT_END.schema, reader.bytes(reader.u32()));
    const header = decode(SNAPSHOT_HEADER.schema, reader.rest());
    for (let chunk = 0; chunk < end.chunkCount; chunk++) {
      if (!names.includes(`part-${chunk}`)) throw this.#damaged(`part-${chunk}`, 'is missing');
      await this.readFile(`part-${chunk}`);
    }
    const read = async (chunk: number): Promise<readonly RawRecord[]> =>
      decode(SNAPSHOT_RECORDS.schema, await this.readFile(`part-${chunk}`));
    return { header, end, read };
  }

  /** Rejects with 'SNAPSHOT_DAMAGED' if the file was changed. */
  async readFile(name: string): Promise<Uint8Array> {
    const content = await this.#disk.readFile(`${this.#directory}/${name}`);
    const payload = content.subarray(CHECKSUM_BYTES);
    if (content.length < CHECKSUM_BYTES || getU32(content, 0) !== crc32(payload)) {
      throw this.#damaged(name, 'is not what was written');
    }
    return payload;
  }

  #damaged(name: string, how: string): KahunaError<'SNAPSHOT_DAMAGED'> {
    return new KahunaError('SNAPSHOT_DAMAGED', `${name} of a staged snapshot in ${this.#directory} ${how}`);
  }
}

/** Those of the groups that have files. Empty directories stay, so there may be many, which are listed concurrently. */
export async function groupsWithFiles(
  disk: WholeFiles,
  dataDirectory: string,
  groups: readonly GroupId[],
): Promise<Set<GroupId>> {
  const directory = `${dataDirectory}/${DIRECTORY}`;
  const names = new Set(await disk.list(directory));
  const present = groups.filter((group) => names.has(String(group)));
  const files = await Promise.all(present.map((group) => disk.list(`${directory}/${group}`)));
  return new Set(present.filter((_, i) => files[i]?.length !== 0));
}

function isOfSnapshot(name: string): boolean {
  return name.startsWith(WHOLE) || name.startsWith('part-');
}

function withChecksum(payload: Uint8Array): Uint8Array {
  const content = Buffer.allocUnsafe(CHECKSUM_BYTES + payload.length);
  putU32(content, 0, crc32(payload));
  content.set(payload, CHECKSUM_BYTES);
  return content;
}

export interface StagedSnapshot {
  readonly header: SnapshotHeader;
  readonly end: SnapshotEnd;
  readonly read: (chunk: number) => Promise<readonly RawRecord[]>;
}
