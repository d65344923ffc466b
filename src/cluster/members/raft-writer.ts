/**
 * Encodes Raft messages for a link. The data of long entries is not copied, because entries never change.
 */
import type { ByteWriter } from '../../base/bytes.ts';
import { WireWriter } from '../../raft/wire.ts';

const LONG_BYTES_MIN = 64 * 1024;

export class RaftWriter extends WireWriter {
  #long: { readonly at: number; readonly bytes: Uint8Array }[] = [];

  override copy(chunk: Uint8Array): void {
    if (chunk.length < LONG_BYTES_MIN) super.copy(chunk);
    else this.#long.push({ at: this.length, bytes: chunk });
  }

  /** Moves the written bytes to `target`, and begins again. */
  moveTo(target: ByteWriter): void {
    const written = this.peek();
    let from = 0;
    for (const { at, bytes } of this.#long) {
      if (at > from) target.bytes(written.subarray(from, at));
      target.constant(bytes);
      from = at;
    }
    target.bytes(from === 0 ? written : written.subarray(from));
    if (this.#long.length > 0) this.#long = [];
    this.clear();
  }
}
