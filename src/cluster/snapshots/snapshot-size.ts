/** Estimates the size of a snapshot. Tables are compressed and a snapshot is not, so a sample gives the ratio. */
import type { DataStore, RecordRange } from '../../storage/data/types.ts';
import { bytesOf } from './snapshot-format.ts';

/** Sizes in tables are accurate only to within a block, so a sample must fill several of them. */
const SAMPLE_BYTES = 1024 * 1024;
const RECORDS_PER_READ = 256;
/** Snappy compresses no better than this. A sample may seem to, because tables lack the latest writes. */
const RATIO_MAX = 21;

export async function snapshotBytesOf(
  data: Pick<DataStore, 'iterate' | 'sizeOf'>,
  range: RecordRange,
): Promise<number> {
  const iterator = data.iterate(range);
  let bytes = 0;
  let end = range.start;
  try {
    while (bytes < SAMPLE_BYTES) {
      const records = await iterator.next(RECORDS_PER_READ, SAMPLE_BYTES - bytes);
      const last = records.at(-1);
      if (last === undefined) return bytes;
      bytes += bytesOf(records);
      end = last.key;
    }
  } finally {
    await iterator.close();
  }
  const ratio = Math.min(RATIO_MAX, bytes / (await data.sizeOf({ start: range.start, end })));
  return Math.max(bytes, ratio * (await data.sizeOf(range)));
}
