/**
 * Writes a flush with long entries in chunks. Each chunk is copied into the same reused buffer, so no second copy of
 * the flush is needed, and other work can run between two chunks.
 *
 * The first chunk is written last. Until then, recovery sees an unfinished flush, any sectors of which may have reached
 * the disk (scan.ts).
 */
import type { WritableFile } from '../../base/platform.ts';
import { SECTOR_BYTES, type SegmentHeader } from './format.ts';
import type { FlushIdentity, StagingBuffer } from './staging.ts';

export interface LongFlush {
  readonly staging: StagingBuffer;
  readonly flush: FlushIdentity;
  readonly segment: SegmentHeader | null;
  readonly file: WritableFile;
  /** Position of the image in the file. */
  readonly position: number;
}

export class LongFlushWriter {
  readonly #chunkBytes: number;
  #chunk = Buffer.alloc(0);
  #words = new Uint32Array(0);
  /** Number of chunks written so far. */
  writtenChunks = 0;

  /** `chunkBytes`: a multiple of the sector size. */
  constructor(chunkBytes: number) {
    this.#chunkBytes = chunkBytes;
  }

  /** Seals the staged flush and writes it. */
  write(what: LongFlush, done: (error: Error | null) => void): void {
    const { staging, flush, segment, file, position } = what;
    if (this.#chunk.length === 0) {
      // A segment header is written with the first chunk.
      this.#chunk = Buffer.allocUnsafeSlow(SECTOR_BYTES + this.#chunkBytes);
      this.#words = new Uint32Array(this.#chunk.buffer, this.#chunk.byteOffset, this.#chunk.length / 4);
    }
    const imageStart = segment === null ? SECTOR_BYTES : 0;
    const { contentEnd, end } = staging.layOut();
    const firstEnd = Math.min(contentEnd, SECTOR_BYTES + this.#chunkBytes);
    let first: Uint8Array = NO_BYTES;

    const put = (bytes: Uint8Array, at: number, next: () => void): void => {
      file.writeAndSync(bytes, position + at - imageStart, (error) => {
        this.writtenChunks++;
        if (error === null) next();
        else done(error);
      });
    };
    const putContent = (from: number): void => {
      if (from >= contentEnd) {
        first = this.#fill(staging, flush, imageStart, firstEnd);
        staging.sealLong(flush, segment);
        if (end === contentEnd) putFirst();
        else put(staging.table(), contentEnd, putFirst);
        return;
      }
      const to = Math.min(contentEnd, from + this.#chunkBytes);
      put(this.#fill(staging, flush, from, to), from, () => {
        putContent(to);
      });
    };
    const putFirst = (): void => {
      // Its headers were completed after the rest.
      staging.copyTo(this.#chunk, imageStart, 2 * SECTOR_BYTES);
      put(first, imageStart, () => {
        done(null);
      });
    };
    putContent(firstEnd);
  }

  #fill(staging: StagingBuffer, flush: FlushIdentity, from: number, to: number): Uint8Array {
    staging.copyTo(this.#chunk, from, to);
    staging.putSums(this.#words, { flush: flush.number, from, to });
    return this.#chunk.subarray(0, to - from);
  }
}

const NO_BYTES = new Uint8Array(0);
