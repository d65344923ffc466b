/** Estimates by what factor a snapshot, which is not compressed, is larger than the tables that hold its records. */
import { keyAbove } from '../../storage/data/keys.ts';
import { chunksOf } from '../../storage/data/snapshot.ts';
import type { DataStore, RecordRange } from '../../storage/data/types.ts';
import { bytesOf } from './snapshot-format.ts';

/** Sizes in tables are accurate only to within a block, so a sample must fill several of them. */
const SAMPLE_BYTES = 1024 * 1024;
const RECORDS_PER_READ = 256;
/** Snappy compresses no better than this. A sample may seem to, because tables lack the latest writes. */
const RATIO_MAX = 21;

/** Samples the first records of the range. The result is at least 1. */
export async function compressionRatioOf(
  data: Pick<DataStore, 'iterate' | 'sizeOf'>,
  range: RecordRange,
): Promise<number> {
  let bytes = 0;
  let end = range.start;
  for await (const records of chunksOf(data.iterate(range), RECORDS_PER_READ, SAMPLE_BYTES)) {
    bytes += bytesOf(records);
    end = keyAbove(records.at(-1)?.key ?? end);
    if (bytes >= SAMPLE_BYTES) break;
  }
  const tableBytes = await data.sizeOf({ start: range.start, end });
  return bytes <= tableBytes ? 1 : Math.min(RATIO_MAX, bytes / tableBytes);
}
