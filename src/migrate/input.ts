/**
 * The bytes of a file or a socket, for parsers that yield when they need more. Memory holds the item that is being
 * parsed, and grows with the bytes that arrive, never with a length that they merely announce. Returned bytes are never
 * overwritten.
 */
import { Unavailable } from '../base/retry.ts';
import { malformed } from '../values/rdb/malformed.ts';

export type Parsing<T> = Generator<void, T, void>;

/** One key, command or transaction; Redis's `client-query-buffer-limit`. */
const ITEM_BYTES_MAX = 1024 ** 3;
const LINE_BYTES_MAX = 4096;
const NEWLINE = 0x0a;

/** The file or the connection ended within an item. */
export class InputEnded extends Unavailable {}

export class Input {
  readonly #nextChunk: () => Promise<Buffer | null>;
  readonly #size: number;
  #memory: Buffer = Buffer.alloc(0);
  /**
   * These four are offsets from the start of the input: of the buffer, of the item, of the first byte not parsed, and
   * of the first byte not received.
   */
  #base = 0;
  #item = 0;
  #at = 0;
  #end = 0;

  /** `nextChunk` returns null at the end. */
  constructor(nextChunk: () => Promise<Buffer | null>, size = Infinity) {
    this.#nextChunk = nextChunk;
    this.#size = size;
  }

  get position(): number {
    return this.#at;
  }

  /** Parses one item. `beforeWait` runs whenever the received bytes are used up. */
  async read<T>(parsing: Parsing<T>, beforeWait?: () => Promise<void> | void): Promise<T> {
    this.#item = this.#at;
    for (;;) {
      const step = parsing.next();
      if (step.done === true) return step.value;
      await beforeWait?.();
      const chunk = await this.#nextChunk();
      if (chunk === null) throw new InputEnded('it ends too early');
      this.#append(chunk);
    }
  }

  /** The bytes from a position within the present item up to here. */
  since(position: number): Buffer {
    return this.#memory.subarray(position - this.#base, this.#at - this.#base);
  }

  /** Frees the bytes that have been parsed: the present item begins here. */
  discard(): void {
    this.#item = this.#at;
  }

  *skip(count: number): Parsing<void> {
    const end = this.#at + count;
    if (end - this.#item > ITEM_BYTES_MAX) throw malformed('a key or transaction is longer than 1 GB');
    if (end > this.#size) throw new InputEnded('it ends too early');
    while (this.#end < end) yield;
    this.#at = end;
  }

  *bytes(count: number): Parsing<Buffer> {
    yield* this.skip(count);
    return this.since(this.#at - count);
  }

  *peek(): Parsing<number> {
    while (this.#end === this.#at) yield;
    return this.#memory.readUInt8(this.#at - this.#base);
  }

  *u8(): Parsing<number> {
    while (this.#end === this.#at) yield;
    return this.#memory.readUInt8(this.#at++ - this.#base);
  }

  /** Without its line end. */
  *line(): Parsing<string> {
    const start = this.#at;
    while ((yield* this.u8()) !== NEWLINE) {
      if (this.#at - start > LINE_BYTES_MAX) throw malformed('a line has no end');
    }
    return this.since(start).toString('latin1').trimEnd();
  }

  #append(chunk: Buffer): void {
    if (this.#end - this.#base + chunk.length > this.#memory.length) {
      const kept = this.#memory.subarray(this.#item - this.#base, this.#end - this.#base);
      this.#memory = Buffer.allocUnsafe(2 * kept.length + chunk.length);
      this.#base = this.#item;
      kept.copy(this.#memory);
    }
    this.#end += chunk.copy(this.#memory, this.#end - this.#base);
  }
}
