/**
 * The sizes that follow from the capacity of a node's disk. The reserve must hold what is written while no client adds
 * data: further segments of the log, LevelDB's write-ahead files, and the output of a compaction, which exists beside
 * its input until it is complete. On a small disk, segments and write buffer shrink, and the reserve with them.
 */
const KB = 1024;
const MB = 1024 * KB;

/** The largest shares of the disk. */
const SEGMENT_SHARE = 1 / 64;
const WRITE_BUFFER_SHARE = 1 / 128;
const RESERVE_SHARE = 1 / 3;
const BALLAST_SHARE = 1 / 5;
/** LevelDB's smallest write buffer; also a multiple of the log's sector and page. */
const UNIT_BYTES = 64 * KB;
/**
 * The size of a LevelDB table, on any disk. A compaction syncs each table at once, and the syncs of the Raft log queue
 * behind it. With tables of 8 MiB, a lock takes half as long again during a bulk load (bench: compat/bench/growth).
 */
export const TABLE_BYTES = 2 * MB;

export interface FileSizes {
  readonly segmentBytes: number;
  readonly writeBufferBytes: number;
}

/** The largest part of `bytes` that is a whole number of units; at least one unit. */
export function inUnits(bytes: number): number {
  return Math.max(1, Math.floor(bytes / UNIT_BYTES)) * UNIT_BYTES;
}

export function fileSizesFor(totalBytes: number, wanted: FileSizes): FileSizes {
  return {
    segmentBytes: Math.min(wanted.segmentBytes, inUnits(totalBytes * SEGMENT_SHARE)),
    writeBufferBytes: Math.min(wanted.writeBufferBytes, inUnits(totalBytes * WRITE_BUFFER_SHARE)),
  };
}

/**
 * The output of one compaction in a large store. Level 0 of LevelDB has up to twelve files of the write buffer's size,
 * and a compaction of the other levels reads some 30 MB.
 */
export function compactionBytesMax({ writeBufferBytes }: FileSizes): number {
  return 32 * MB + 12 * writeBufferBytes;
}

/** The default of `disk-reserve`. Two write buffers are write-ahead files, and as many become tables. */
export function reserveFor(totalBytes: number, sizes: FileSizes): number {
  const wantedBytes = compactionBytesMax(sizes) + 4 * sizes.segmentBytes + 4 * sizes.writeBufferBytes;
  return Math.min(inUnits(totalBytes * RESERVE_SHARE), wantedBytes);
}

/** Enough for LevelDB to turn its write-ahead files into tables, and for an ordinary compaction of level 0. */
export function ballastFor(totalBytes: number, { writeBufferBytes }: FileSizes): number {
  return Math.min(inUnits(totalBytes * BALLAST_SHARE), 16 * MB + 6 * writeBufferBytes);
}
