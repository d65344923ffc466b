/** Buffers over a part of other memory. A hot path: one for each argument of a request (bench: compat/bench). */
import { Buffer } from 'node:buffer';

/**
 * The class of all buffers, which `subarray` ultimately instantiates. Using it directly skips the argument handling of
 * `subarray`, which costs more.
 */
const PlainBuffer = (Buffer as unknown as { readonly [Symbol.species]: new (...place: Place) => Buffer })[
  Symbol.species
];
type Place = [memory: ArrayBufferLike, offset: number, size: number];

/** `size` bytes of `memory` from `offset` on. They are shared, not copied. */
export function pieceOf(memory: ArrayBufferLike, offset: number, size: number): Buffer {
  return new PlainBuffer(memory, offset, size);
}

/**
 * A copy that, if it is short, lies in Buffer's pool, because memory outside the heap costs more to allocate than to
 * fill. `Buffer.from` does the same, but first tries all other types of argument.
 */
export function pooledCopy(bytes: Uint8Array): Buffer {
  const copy = Buffer.allocUnsafe(bytes.length);
  copy.set(bytes);
  return copy;
}

/** Cuts many pieces from one buffer. V8 calls into its runtime for `buffer` and `byteOffset`, so they are read once. */
export class Pieces {
  readonly bytes: Buffer;
  readonly #memory: ArrayBufferLike;
  readonly #offset: number;

  constructor(bytes: Buffer) {
    this.bytes = bytes;
    this.#memory = bytes.buffer;
    this.#offset = bytes.byteOffset;
  }

  cut(start: number, size: number): Buffer {
    return new PlainBuffer(this.#memory, this.#offset + start, size);
  }
}

/** Up to this size a loop over the bytes is faster than `copy`, which creates a view first. */
const SHORT_COPY_BYTES = 128;

/** The target must be large enough. */
export function copyRange(
  bytes: Buffer,
  start: number,
  end: number,
  { target, at }: { readonly target: Buffer; readonly at: number },
): void {
  if (end - start > SHORT_COPY_BYTES) bytes.copy(target, at, start, end);
  else for (let i = start; i < end; i++) target[at + i - start] = bytes[i] ?? 0;
}

/** As `pooledCopy`, of the bytes from `start` to `end`. */
export function pooledPart(bytes: Buffer, start: number, end: number): Buffer {
  const target = Buffer.allocUnsafe(end - start);
  copyRange(bytes, start, end, { target, at: 0 });
  return target;
}
