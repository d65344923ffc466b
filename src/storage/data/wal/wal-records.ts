/** Reads records of LevelDB's write-ahead files; wal-scanner.ts shows the format. */
import { getU32 } from '../../../base/bytes.ts';
import { crc32c } from '../../../base/hashes.ts';

export const BLOCK_BYTES = 32_768;
/** Header of a fragment. */
export const HEADER_BYTES = 7;
/** Sequence number and number of operations. */
export const BATCH_HEADER_BYTES = 12;
export const FRAGMENTS = { whole: 1, first: 2, middle: 3, last: 4 } as const;

/** Length of the payload of the fragment at `at`; undefined if there is no valid one. */
export function payloadLength(bytes: Uint8Array, at: number): number | undefined {
  const blockEnd = Math.min(at - (at % BLOCK_BYTES) + BLOCK_BYTES, bytes.length);
  if (at + HEADER_BYTES > blockEnd) return undefined;
  const length = declaredLength(bytes, at);
  const type = bytes[at + 6] ?? 0;
  const end = at + HEADER_BYTES + length;
  if (type < FRAGMENTS.whole || type > FRAGMENTS.last || end > blockEnd) return undefined;
  return crc32c(bytes.subarray(at + 6, end)) === unmaskCrc(getU32(bytes, at)) ? length : undefined;
}

/** LevelDB rotates and offsets its checksums, so that data that contains checksums can have one itself. */
export function unmaskCrc(masked: number): number {
  const rotated = (masked - 0xa282ead8) >>> 0;
  return ((rotated >>> 17) | (rotated << 15)) >>> 0;
}

/** Payload length in the header of the fragment at `at`, valid or not. */
export function declaredLength(bytes: Uint8Array, at: number): number {
  return (bytes[at + 4] ?? 0) | ((bytes[at + 5] ?? 0) << 8);
}

/** All complete batches from `from` on. After invalid data it continues with the next block, as LevelDB does. */
export function* batchesFrom(bytes: Uint8Array, from: number): Generator<Uint8Array> {
  let parts: Uint8Array[] = [];
  for (let at = from; at < bytes.length;) {
    const left = BLOCK_BYTES - (at % BLOCK_BYTES);
    const length = payloadLength(bytes, at);
    if (length === undefined) {
      if (left >= HEADER_BYTES) parts = [];
      at += left;
      continue;
    }
    const type = bytes[at + 6];
    at += HEADER_BYTES + length;
    const isBeginning = type === FRAGMENTS.whole || type === FRAGMENTS.first;
    if (isBeginning) parts = [];
    if (isBeginning || parts.length > 0) parts.push(bytes.subarray(at - length, at));
    if (parts.length === 0 || type === FRAGMENTS.first || type === FRAGMENTS.middle) continue;
    yield Buffer.concat(parts);
    parts = [];
  }
}
