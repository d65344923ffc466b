/** Stores entries in compressed files of a few megabytes, so that only one file is in memory at a time. */
import { gunzipSync, gzipSync } from 'node:zlib';
import { ByteWriter } from '../base/bytes.ts';
import { type Entry, entriesIn, writeEntry } from '../partition/records/backup/entries.ts';
import { type Chunk, type Manifest, sha256 } from './manifest.ts';
import { BackupDamaged, type BackupTarget } from './target.ts';

export const CHUNK_BYTES = 4 * 1024 * 1024;

/** In the order of their names, unless they are the changes of a segment. */
export type Entries = AsyncGenerator<Entry, void>;

export function chunkFile(index: number): string {
  return `${String(index).padStart(8, '0')}.gz`;
}

export async function writeChunks(target: BackupTarget, id: string, entries: Entries): Promise<readonly Chunk[]> {
  const chunks: Chunk[] = [];
  const writer = new ByteWriter();
  const flush = async (): Promise<void> => {
    const packed = gzipSync(writer.finish(), { level: 3 });
    await target.write(id, chunkFile(chunks.length), packed);
    chunks.push({ size: packed.length, unpackedSize: writer.length, sha256: sha256(packed) });
    writer.reset();
  };
  for await (const entry of entries) {
    writeEntry(writer, entry);
    if (writer.length >= CHUNK_BYTES) await flush();
  }
  if (writer.length > 0) await flush();
  return chunks;
}

/** Checks each file before it yields any of its entries. */
export async function* readChunks(target: BackupTarget, { id, chunks }: Pick<Manifest, 'id' | 'chunks'>): Entries {
  for (const [index, chunk] of chunks.entries()) {
    const file = chunkFile(index);
    const packed = await target.read(id, file, chunk.size);
    if (packed === null) throw new BackupDamaged(id, `${file} is missing`);
    if (sha256(packed) !== chunk.sha256) throw new BackupDamaged(id, `${file} has a wrong checksum`);
    for (const entry of entriesIn(gunzipSync(packed, { maxOutputLength: chunk.unpackedSize }))) yield entry;
  }
}
