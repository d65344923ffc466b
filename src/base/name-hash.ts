/**
 * 32 bits, signed, of a name with one character per byte (one-at-a-time: B. Jenkins, "Hash functions", Dr. Dobb's
 * Journal, September 1997). Elements of collections are stored in the order of this hash, so it must never change.
 * `seed` is unknown to clients, who could otherwise choose names that collide.
 */
export function hashOfName(name: string, seed: number): number {
  let hash = seed | 0;
  for (let i = 0; i < name.length; i++) {
    hash = (hash + name.charCodeAt(i)) | 0;
    hash = (hash + (hash << 10)) | 0;
    hash ^= hash >>> 6;
  }
  hash = (hash + (hash << 3)) | 0;
  hash ^= hash >>> 11;
  return (hash + (hash << 15)) | 0;
}
