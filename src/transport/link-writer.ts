/**
 * The buffer in which the messages of one tick are written. Long byte arrays that never change are not copied into it:
 * the message refers to them, and is taken out as a list of slices.
 */
import { ByteWriter } from '../base/bytes.ts';
import { WHOLE_BYTES_MAX } from './limits.ts';

interface Reference {
  /** Position of the bytes among the copied ones. */
  readonly at: number;
  readonly bytes: Uint8Array;
}

export class LinkWriter extends ByteWriter {
  /** False where messages are sent in one piece: then everything is copied. */
  mayRefer = false;
  /** References of the message that is being written, in order. */
  #references: Reference[] = [];
  #referredBytes = 0;

  /** Only long byte arrays become references, so a message with one is always sent in pieces. */
  override constant(value: Uint8Array): void {
    if (value.length < WHOLE_BYTES_MAX || !this.mayRefer) {
      this.bytes(value);
      return;
    }
    this.#references.push({ at: this.length, bytes: value });
    this.#referredBytes += value.length;
  }

  /** Bytes that the present message refers to. */
  get referredBytes(): number {
    return this.#referredBytes;
  }

  /** Removes and returns everything written from `start` on, including the referenced bytes. */
  take(start: number): Uint8Array[] {
    const slices: Uint8Array[] = [];
    const written = this.finish();
    let from = start;
    for (const { at, bytes } of this.#references) {
      if (at > from) slices.push(written.slice(from, at));
      slices.push(bytes);
      from = at;
    }
    if (this.length > from) slices.push(written.slice(from));
    this.truncate(start);
    this.#references = [];
    this.#referredBytes = 0;
    return slices;
  }
}
