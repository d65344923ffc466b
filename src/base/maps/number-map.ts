/**
 * A map from numbers to requests in flight. Like TransientMap, it lets deleted entries die young. It is for the paths
 * that every request takes, because it allocates nothing as long as its arrays are large enough.
 *
 * Open addressing with linear probing; a deletion closes the gap (Knuth, "The Art of Computer Programming" 3, §6.4,
 * algorithm R). The numbers are scattered by Fibonacci hashing. Consecutive numbers would otherwise form one run, which
 * each deletion would have to walk.
 */
const CAPACITY_MIN = 16;
/** A larger map frees its arrays when it becomes empty. */
const CAPACITY_KEPT = 4_096;
const NOTHING = -1;
/** 2^32 divided by the golden ratio. */
const GOLDEN = 0x9e37_79b1;

export class NumberMap<T> {
  #size = 0;
  #keys: number[] = new Array<number>(CAPACITY_MIN).fill(NOTHING);
  #values: (T | undefined)[] = new Array<T | undefined>(CAPACITY_MIN).fill(undefined);

  get size(): number {
    return this.#size;
  }

  get(key: number): T | undefined {
    return this.#values[this.#find(key)];
  }

  has(key: number): boolean {
    return this.#keys[this.#find(key)] === key;
  }

  /** `key` is an integer from 0 to 2^53 - 1. */
  set(key: number, value: T): void {
    let at = this.#find(key);
    if (this.#keys[at] !== key) {
      if (this.#size * 2 >= this.#keys.length) {
        this.#resize(this.#keys.length * 2);
        at = this.#find(key);
      }
      this.#keys[at] = key;
      this.#size++;
    }
    this.#values[at] = value;
  }

  /** True if there was an entry. */
  delete(key: number): boolean {
    let gap = this.#find(key);
    if (this.#keys[gap] !== key) return false;
    const mask = this.#keys.length - 1;
    for (let at = (gap + 1) & mask; this.#keys[at] !== NOTHING; at = (at + 1) & mask) {
      const other = this.#keys[at] as number;
      // The entry may move to the gap unless its home bucket comes after the gap.
      if (((at - homeOf(other, mask)) & mask) < ((at - gap) & mask)) continue;
      this.#keys[gap] = other;
      this.#values[gap] = this.#values[at];
      gap = at;
    }
    this.#keys[gap] = NOTHING;
    this.#values[gap] = undefined;
    this.#size--;
    if (this.#size === 0 && this.#keys.length > CAPACITY_KEPT) this.#resize(CAPACITY_MIN);
    return true;
  }

  /** A copy, by ascending number. */
  values(): readonly T[] {
    const keys = this.#keys.filter((key) => key !== NOTHING).sort((a, b) => a - b);
    return keys.map((key) => this.get(key) as T);
  }

  /** The bucket that holds the key, or the free bucket for it. */
  #find(key: number): number {
    const mask = this.#keys.length - 1;
    let at = homeOf(key, mask);
    while (this.#keys[at] !== key && this.#keys[at] !== NOTHING) at = (at + 1) & mask;
    return at;
  }

  #resize(capacity: number): void {
    const [keys, values] = [this.#keys, this.#values];
    this.#keys = new Array<number>(capacity).fill(NOTHING);
    this.#values = new Array<T | undefined>(capacity).fill(undefined);
    for (let i = 0; i < keys.length; i++) {
      const key = keys[i] as number;
      if (key === NOTHING) continue;
      const at = this.#find(key);
      this.#keys[at] = key;
      this.#values[at] = values[i];
    }
  }
}

/** The bucket of a key in a table of `mask + 1` buckets. That count must be a power of two. */
export function homeOf(key: number, mask: number): number {
  return Math.imul(key, GOLDEN) >>> Math.clz32(mask);
}
