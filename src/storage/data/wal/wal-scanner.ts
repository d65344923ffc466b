/**
 * Checks LevelDB's write-ahead files before LevelDB opens them.
 *
 * LevelDB skips unreadable data there silently, and rewrites the files when it opens them: a flipped bit in
 * the middle silently removes records that were durable, and leaves no trace. So Kahuna checks the files first, and
 * distinguishes the effects of a crash from damage:
 *
 * - `clean`: every byte belongs to a valid record.
 * - `torn`: there is invalid data, and nothing valid after it. That is a write that did not complete. The lost data was
 *   never synced, so the Raft log replays it; the store must not be trusted beyond the log's checkpoint (`isTailTorn`).
 * - `holed`: there is data that seems never written, with valid records after it. The kernel writes cached pages in any
 *   order, so a power cut can leave this too, in data that was not synced. In synced data it is damage (wal-holes.ts).
 * - `damaged`: other data is invalid or missing, with valid records after it.
 *
 * A file (db/log_format.h) consists of blocks of 32 KiB. A record never crosses a block: a longer one is cut into
 * fragments, and fewer than seven bytes left in a block are zeros.
 *
 *     checksum u32   CRC-32C over type and payload, masked (wal-records.ts)
 *     length   u16   of the payload
 *     type     u8    1 whole, 2 first, 3 middle, 4 last fragment
 *     payload        joined: sequence number u64, number of operations u32, operations
 *
 * (all little-endian). Sequence numbers count operations without a gap, within a file and from file to file. So a
 * missing record is noticed too. After invalid data, the scan looks for valid records at the beginning of each further
 * block, and at every position of the same block, because the invalid length cannot be trusted. In the same block it
 * accepts only records whose sequence number can follow, because a user's value may contain anything, even LevelDB's
 * own files.
 *
 * Not noticed: damage to the very last records (they look torn), and damage to tables. For the first, compare the
 * recovered applied index with the log's checkpoint; the second is found by the seals and the scrub.
 */
import { getU32, getU64 } from '../../../base/bytes.ts';
import type { Logger } from '../../../base/log.ts';
import type { Disk, ProcessControl } from '../../../base/platform.ts';
import { isWriteAheadName } from '../checkpoint.ts';
import { type Checkpoints, isHarmless, isUnwritten } from './wal-holes.ts';
import { BATCH_HEADER_BYTES, BLOCK_BYTES, FRAGMENTS, HEADER_BYTES, payloadLength } from './wal-records.ts';

/** The smallest operation, a deletion of an empty key, takes two bytes. */
const OPERATION_BYTES_MIN = 2;
const { whole: WHOLE, first: FIRST, middle: MIDDLE, last: LAST } = FRAGMENTS;

export interface FileScan {
  readonly state: 'clean' | 'torn' | 'holed' | 'damaged';
  /** Offset of the first invalid record; the length of the file if it is clean. */
  readonly validBytes: number;
  readonly batchCount: number;
  /** Sequence number of the first operation; undefined if no batch was found. */
  readonly firstSequence: number | undefined;
  /** Sequence number of the operation after the last one. */
  readonly nextSequence: number | undefined;
}

/**
 * Scans the write-ahead files of a directory. Ends the process with `dataDamaged` if one is damaged. `isTailTorn`: some
 * data was lost, and the log can replay it.
 */
export async function checkWriteAhead(options: {
  readonly disk: Pick<Disk, 'list' | 'readFile'>;
  readonly directory: string;
  readonly process: ProcessControl;
  readonly log: Logger;
  /** By group, the index up to which the data is durable according to the log. Default: nothing. */
  readonly checkpoints?: Checkpoints;
}): Promise<{ readonly isTailTorn: boolean }> {
  const { disk, directory, process, log, checkpoints = new Map() } = options;
  const names = (await disk.list(directory)).filter(isWriteAheadName);
  names.sort((a, b) => Number.parseInt(a, 10) - Number.parseInt(b, 10));
  let isTailTorn = false;
  let nextSequence: number | undefined;
  const contentOf = (name: string): Promise<Uint8Array> => disk.readFile(`${directory}/${name}`);
  for (const [i, name] of names.entries()) {
    const path = `${directory}/${name}`;
    const scan = scanWriteAheadFile(await contentOf(name));
    const isHoleHarmless =
      scan.state === 'holed' &&
      isHarmless({ files: await Promise.all(names.map(contentOf)), file: i, at: scan.validBytes }, checkpoints);
    if (scan.state === 'damaged' || (scan.state === 'holed' && !isHoleHarmless)) {
      process.fatal(
        'dataDamaged',
        `data damaged in ${path} at ${scan.validBytes}; rebuild this replica from its peers`,
      );
    }
    const isGap = nextSequence !== undefined && scan.firstSequence !== undefined && scan.firstSequence !== nextSequence;
    if (scan.state !== 'clean' || isGap) {
      isTailTorn = true;
      log.warn('a part of a write-ahead file is lost; the log will replay it', { path, validBytes: scan.validBytes });
    }
    nextSequence = scan.nextSequence ?? nextSequence;
  }
  return { isTailTorn };
}

export function scanWriteAheadFile(bytes: Uint8Array): FileScan {
  const scan = new Scan(bytes);
  return scan.run();
}

class Scan {
  readonly #bytes: Uint8Array;
  /** Offset of the record whose fragments are being read; -1 between records. */
  #recordAt = -1;
  #firstLength = 0;
  #firstSequence: number | undefined;
  #nextSequence: number | undefined;
  #batchCount = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  run(): FileScan {
    let at = 0;
    while (at < this.#bytes.length) {
      const left = BLOCK_BYTES - (at % BLOCK_BYTES);
      if (left < HEADER_BYTES) {
        at += left;
        continue;
      }
      const length = payloadLength(this.#bytes, at);
      if (length === undefined) {
        const state = isUnwritten(this.#bytes, at) ? 'holed' : 'damaged';
        return this.#result(this.#isFollowedByRecords(at) ? state : 'torn', this.#startOf(at));
      }
      if (!this.#take(at, length)) return this.#result('damaged', this.#startOf(at));
      at += HEADER_BYTES + length;
    }
    if (this.#recordAt >= 0) return this.#result('torn', this.#recordAt);
    return this.#result('clean', this.#bytes.length);
  }

  #startOf(at: number): number {
    return this.#recordAt >= 0 ? this.#recordAt : at;
  }

  #result(state: FileScan['state'], validBytes: number): FileScan {
    return {
      state,
      validBytes,
      batchCount: this.#batchCount,
      firstSequence: this.#firstSequence,
      nextSequence: this.#nextSequence,
    };
  }

  /** Adds a valid fragment; false if a fragment or a whole record is missing before it. */
  #take(at: number, length: number): boolean {
    const type = this.#bytes[at + 6];
    const isContinuation = type === MIDDLE || type === LAST;
    if (isContinuation !== this.#recordAt >= 0) return false;
    if (!isContinuation) {
      this.#recordAt = at;
      this.#firstLength = length;
    }
    if (type === FIRST || type === MIDDLE) return true;
    return this.#endRecord();
  }

  /** Completes a record; false if another one is missing before it. */
  #endRecord(): boolean {
    const header = this.#batchHeader(this.#recordAt, this.#firstLength);
    const sequence = getU64(header, 0);
    if (this.#nextSequence !== undefined && sequence !== this.#nextSequence) return false;
    this.#firstSequence ??= sequence;
    this.#nextSequence = sequence + getU32(header, 8);
    this.#batchCount++;
    this.#recordAt = -1;
    return true;
  }

  /** First twelve bytes of a batch; they may extend into its second fragment. */
  #batchHeader(at: number, firstLength: number): Uint8Array {
    const header = new Uint8Array(BATCH_HEADER_BYTES);
    const payloadAt = at + HEADER_BYTES;
    const inFirst = Math.min(firstLength, BATCH_HEADER_BYTES);
    header.set(this.#bytes.subarray(payloadAt, payloadAt + inFirst));
    const nextAt = payloadAt + inFirst + HEADER_BYTES;
    header.set(this.#bytes.subarray(nextAt, nextAt + BATCH_HEADER_BYTES - inFirst), inFirst);
    return header;
  }

  #isFollowedByRecords(invalidAt: number): boolean {
    const bytes = this.#bytes;
    const blockEnd = Math.min(invalidAt - (invalidAt % BLOCK_BYTES) + BLOCK_BYTES, bytes.length);
    for (let at = blockEnd; at < bytes.length; at += BLOCK_BYTES) {
      if (payloadLength(bytes, at) !== undefined) return true;
    }
    for (let at = invalidAt + 1; at + HEADER_BYTES + BATCH_HEADER_BYTES <= blockEnd; at++) {
      if (this.#mayBeNextBatch(at)) return true;
    }
    return false;
  }

  #mayBeNextBatch(at: number): boolean {
    const bytes = this.#bytes;
    const type = bytes[at + 6];
    if (type !== WHOLE && type !== FIRST) return false;
    if (this.#nextSequence !== undefined) {
      const ahead = getU64(bytes, at + HEADER_BYTES) - this.#nextSequence;
      if (ahead < 0 || ahead > bytes.length / OPERATION_BYTES_MIN) return false;
    }
    const length = payloadLength(bytes, at);
    return length !== undefined && length >= BATCH_HEADER_BYTES;
  }
}
