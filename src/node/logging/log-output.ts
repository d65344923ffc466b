/**
 * Writes log lines synchronously, so that the last ones before an exit are not lost. A line that cannot be written is
 * dropped and counted: a full disk, a closed terminal or a reader that has stopped must neither end the node nor block
 * it.
 */
import type { DestinationStream } from 'pino';
import { rethrowIfBug } from '../../base/assert.ts';

export interface LogOutputOptions {
  /** Writes as many of the bytes as possible and returns their number; throws if it cannot write any. */
  readonly writeSome: (bytes: Uint8Array) => number;
  /** Lines can be written again, after this number was lost. */
  readonly onRecovered: (lostCount: number) => void;
}

export class LogOutput implements DestinationStream {
  readonly #options: LogOutputOptions;
  /** The rest of a partly written line; it must be written before anything else. */
  #rest: Buffer = Buffer.alloc(0);
  #lostCount = 0;

  constructor(options: LogOutputOptions) {
    this.#options = options;
  }

  write(line: string): void {
    if (!this.#send(this.#rest) || this.#rest.length > 0 || !this.#send(Buffer.from(line))) {
      this.#lostCount++;
      return;
    }
    if (this.#lostCount === 0) return;
    const lostCount = this.#lostCount;
    this.#lostCount = 0;
    this.#options.onRecovered(lostCount);
  }

  /** False if nothing of it could be written. */
  #send(bytes: Buffer): boolean {
    if (bytes.length === 0) return true;
    try {
      this.#rest = bytes.subarray(this.#options.writeSome(bytes));
      return true;
    } catch (error) {
      rethrowIfBug(error);
      // The error cannot be logged; the next successful line reports the count.
      return false;
    }
  }
}
