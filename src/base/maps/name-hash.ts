import { PIECE_LENGTH } from '../latin1.ts';

/**
 * 32 bits, signed, of a name with one character per byte (one-at-a-time: B. Jenkins, "Hash functions", Dr. Dobb's
 * Journal, September 1997). Elements of collections are stored in the order of this hash, so it must never change.
 * `seed` is unknown to clients, who could otherwise choose names that collide.
 */
export function hashOfName(name: string, seed: number): number {
  let hash = seed | 0;
  if (name.length <= PIECE_LENGTH) {
    for (let i = 0; i < name.length; i++) hash = mixed(hash, name.charCodeAt(i));
  } else {
    // V8 reads the characters of a very long text several times more slowly than bytes.
    for (let at = 0; at < name.length; at += PIECE_LENGTH)
      hash = mixedBytes(hash, Buffer.from(name.slice(at, at + PIECE_LENGTH), 'latin1'));
  }
  hash = (hash + (hash << 3)) | 0;
  hash ^= hash >>> 11;
  return (hash + (hash << 15)) | 0;
}

function mixedBytes(start: number, bytes: Uint8Array): number {
  let hash = start;
  for (let i = 0; i < bytes.length; i++) hash = mixed(hash, bytes[i] ?? 0);
  return hash;
}

function mixed(hash: number, byte: number): number {
  const sum = (hash + byte) | 0;
  const spread = (sum + (sum << 10)) | 0;
  return spread ^ (spread >>> 6);
}
