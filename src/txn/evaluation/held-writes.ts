/**
 * Estimates the memory that the changes of one run of a request take at its coordinator. The limit on what a transaction
 * writes applies only at its commit, which a script in an endless loop never reaches.
 */
import type { WriteSet } from '../../partition/evaluate/overlay/write-set.ts';

/** The undo log keeps at least this much for each command that changes something. */
const COMMAND_BYTES = 128;

type Writes = Pick<WriteSet, 'bytes' | 'sharedBytes' | 'logLength'>;

export class HeldWrites {
  readonly #writes: Writes;
  #seenBytes: number;
  #seenLength: number;
  #totalBytes = 0;
  #largestBytes = 0;

  constructor(writes: Writes) {
    this.#writes = writes;
    this.#seenBytes = writes.bytes - writes.sharedBytes;
    this.#seenLength = writes.logLength;
  }

  /** Call it before each command. The result omits the largest change, which may be staged (commit/staging.ts). */
  bytesSoFar(): number {
    const { logLength } = this.#writes;
    const allBytes = this.#writes.bytes - this.#writes.sharedBytes;
    const bytes = allBytes - this.#seenBytes + (logLength > this.#seenLength ? COMMAND_BYTES : 0);
    this.#seenBytes = allBytes;
    this.#seenLength = logLength;
    this.#totalBytes += bytes;
    this.#largestBytes = Math.max(this.#largestBytes, bytes);
    return this.#totalBytes - this.#largestBytes;
  }
}
