/**
 * The first words of requests, which repeat: requests with the same name share a buffer. (Hot path, bench:
 * compat/bench, pipelined GET.) So most requests need no new buffer for their name, and no new text. The command table
 * recognises a repeated name by identity (command-table.ts).
 */
import { pieceOf } from '../base/buffer-piece.ts';
import { withText } from '../base/latin1.ts';

const BUCKETS = 64;
const NAME_BYTES_MAX = 32;
const EMPTY = Buffer.alloc(0);

/** One per server. Remembers at most BUCKETS names. */
export class RequestNames {
  readonly #names: Buffer[] = new Array<Buffer>(BUCKETS).fill(EMPTY);

  /** The `size` bytes at `start`, to be read only. */
  cut(bytes: Buffer, start: number, size: number): Buffer {
    if (size === 0 || size > NAME_BYTES_MAX) return pieceOf(bytes.buffer, bytes.byteOffset + start, size);
    const last = start + size - 1;
    const index = ((bytes[start] ?? 0) * 7 + (bytes[last] ?? 0) * 3 + size) % BUCKETS;
    const known = this.#names[index] ?? EMPTY;
    if (known.length === size) {
      let at = 0;
      while (at < size && known[at] === bytes[start + at]) at++;
      if (at === size) return known;
    }
    const name = Buffer.allocUnsafeSlow(size);
    bytes.copy(name, 0, start, last + 1);
    this.#names[index] = withText(name);
    return name;
  }
}
