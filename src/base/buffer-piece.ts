/** Buffers over a part of other memory. A hot path: one for each argument of a request (bench: compat/bench). */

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
