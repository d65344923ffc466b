/**
 * Bounds the memory of the elements and keys that a node is loading. They cannot leave memory before their read has
 * ended, so many long reads at once would exhaust the heap.
 *
 * The oldest read always goes on, so that one makes progress. The others pause between two pages while together they
 * have loaded more than the limit, unless they are short.
 */

/** A read is short while it has loaded less than this share of a limit. */
export const SHORT_SHARE = 1 / 64;

export class RunningReads {
  /** The bytes that each read has loaded, oldest first. */
  readonly #bytesByRead = new Map<object, number>();
  #bytes = 0;
  #nextEnd: PromiseWithResolvers<void> = Promise.withResolvers();

  /** Resolves when the read may go on. `limitBytes` 0 = no limit. */
  async add(read: object, bytes: number, limitBytes: number): Promise<void> {
    this.#bytesByRead.set(read, (this.#bytesByRead.get(read) ?? 0) + bytes);
    this.#bytes += bytes;
    while (limitBytes !== 0 && this.#mustPause(read, limitBytes)) await this.#nextEnd.promise;
  }

  #mustPause(read: object, limitBytes: number): boolean {
    const [[oldest, oldestBytes] = [read, 0]] = this.#bytesByRead;
    const isShort = (this.#bytesByRead.get(read) ?? 0) < SHORT_SHARE * limitBytes;
    return !isShort && read !== oldest && this.#bytes - oldestBytes > limitBytes;
  }

  end(read: object): void {
    this.#bytes -= this.#bytesByRead.get(read) ?? 0;
    if (!this.#bytesByRead.delete(read)) return;
    this.#nextEnd.resolve();
    this.#nextEnd = Promise.withResolvers();
  }
}
