/**
 * One file of the memory disk: the content that a reader sees, and the durable content of each sector that differs from
 * it.
 *
 * Sectors (512 bytes) are the unit that a crash keeps or loses. Only sectors that were written take memory: a
 * preallocated segment costs nothing.
 */
import type { SeededRandom } from './seeded-random.ts';

export const SECTOR_BYTES = 512;
const ZERO_SECTOR = new Uint8Array(SECTOR_BYTES);

interface DirtySector {
  /** The content on the disk; undefined = zeros. */
  readonly durable: Uint8Array | undefined;
  /** A sync of it has failed: the kernel treats it as clean, so only another write makes it durable. */
  isAbandoned: boolean;
}

export class MemoryFile {
  #size = 0;
  #durableSize = 0;
  readonly #sectors = new Map<number, Uint8Array>();
  readonly #dirty = new Map<number, DirtySector>();

  get size(): number {
    return this.#size;
  }

  /** Sets the size as seen by readers; not durable yet. */
  resize(size: number): void {
    this.#size = size;
  }

  read(): Buffer {
    const content = Buffer.alloc(this.#size);
    for (const [sector, bytes] of this.#sectors) {
      const start = sector * SECTOR_BYTES;
      if (start < this.#size) content.set(bytes.subarray(0, Math.min(SECTOR_BYTES, this.#size - start)), start);
    }
    return content;
  }

  /** Writes to the page cache: visible at once, durable after a sync. */
  write(bytes: Uint8Array, position: number): void {
    const end = position + bytes.length;
    const own = Buffer.from(bytes);
    for (let at = position; at < end;) {
      const sector = Math.floor(at / SECTOR_BYTES);
      const from = at - sector * SECTOR_BYTES;
      const count = Math.min(SECTOR_BYTES - from, end - at);
      if (count === SECTOR_BYTES) this.#replace(sector, own.subarray(at - position, at - position + count));
      else this.#touch(sector).set(bytes.subarray(at - position, at - position + count), from);
      at += count;
    }
    this.#size = Math.max(this.#size, end);
  }

  /** Makes the range of a write durable. */
  syncRange(position: number, length: number): void {
    const last = Math.floor((position + length - 1) / SECTOR_BYTES);
    for (let sector = Math.floor(position / SECTOR_BYTES); sector <= last; sector++) this.#dirty.delete(sector);
    this.#durableSize = Math.max(this.#durableSize, Math.min(this.#size, position + length));
  }

  /** Like fsync: makes everything durable, except sectors whose sync has failed before. */
  syncAll(): void {
    for (const [sector, { isAbandoned }] of this.#dirty) if (!isAbandoned) this.#dirty.delete(sector);
    this.#durableSize = this.#size;
  }

  /** A sync of this range has failed: see `isAbandoned`. */
  abandonRange(position: number, length: number): void {
    const last = Math.floor((position + length - 1) / SECTOR_BYTES);
    for (let sector = Math.floor(position / SECTOR_BYTES); sector <= last; sector++) {
      const dirty = this.#dirty.get(sector);
      if (dirty !== undefined) dirty.isAbandoned = true;
    }
  }

  /**
   * A power failure. `keeps` decides for each unsynced sector whether it survives; the file keeps its growth as far as
   * its data does.
   */
  crash(random: SeededRandom, keeps: () => boolean): void {
    let size = this.#durableSize;
    if (this.#size > size) size += random.below(this.#size - size + 1);
    for (const [sector, { durable }] of this.#dirty) {
      if (keeps()) size = Math.max(size, Math.min(this.#size, (sector + 1) * SECTOR_BYTES));
      else if (durable === undefined) this.#sectors.delete(sector);
      else this.#sectors.set(sector, durable);
    }
    this.#dirty.clear();
    this.#size = size;
    this.#durableSize = size;
  }

  /** Takes back the part of a write from `position` on, as if the process had died before handing it over. */
  undo(position: number, previous: Uint8Array, previousSize: number): void {
    this.write(previous, position);
    this.#size = previousSize;
  }

  /** Damage: changes the stored bytes, in the cache and on the disk alike. */
  damage(position: number, bytes: Uint8Array): void {
    this.write(bytes, position);
    this.syncRange(position, bytes.length);
  }

  /** True if this range was never written. */
  isBlank(position: number, length: number): boolean {
    const last = Math.floor((position + length - 1) / SECTOR_BYTES);
    for (let sector = Math.floor(position / SECTOR_BYTES); sector <= last; sector++) {
      if (this.#sectors.has(sector)) return false;
    }
    return true;
  }

  /** The bytes [start, end) as a reader sees them, zeros beyond the end. */
  slice(start: number, end: number): Uint8Array {
    const bytes = new Uint8Array(end - start);
    for (let at = start; at < end;) {
      const sector = Math.floor(at / SECTOR_BYTES);
      const from = at - sector * SECTOR_BYTES;
      const count = Math.min(SECTOR_BYTES - from, end - at);
      bytes.set((this.#sectors.get(sector) ?? ZERO_SECTOR).subarray(from, from + count), at - start);
      at += count;
    }
    return bytes;
  }

  clone(): MemoryFile {
    const copy = new MemoryFile();
    copy.#size = this.#size;
    copy.#durableSize = this.#durableSize;
    for (const [sector, bytes] of this.#sectors) copy.#sectors.set(sector, Uint8Array.from(bytes));
    for (const [sector, { durable, isAbandoned }] of this.#dirty) copy.#dirty.set(sector, { durable, isAbandoned });
    return copy;
  }

  /** Gives a sector other bytes, which belong to it from now on; remembers the content on the disk. */
  #replace(sector: number, bytes: Uint8Array): void {
    const dirty = this.#dirty.get(sector);
    if (dirty === undefined) this.#dirty.set(sector, { durable: this.#sectors.get(sector), isAbandoned: false });
    else dirty.isAbandoned = false;
    this.#sectors.set(sector, bytes);
  }

  /** The bytes of a sector, ready to be changed; remembers the content on the disk. */
  #touch(sector: number): Uint8Array {
    const present = this.#sectors.get(sector);
    const dirty = this.#dirty.get(sector);
    // A copy of its own: Buffer.slice would share its memory.
    if (dirty === undefined) this.#dirty.set(sector, { durable: copyOf(present), isAbandoned: false });
    else dirty.isAbandoned = false;
    if (present !== undefined) return present;
    const fresh = new Uint8Array(SECTOR_BYTES);
    this.#sectors.set(sector, fresh);
    return fresh;
  }
}

function copyOf(bytes: Uint8Array | undefined): Uint8Array | undefined {
  return bytes === undefined ? undefined : Uint8Array.from(bytes);
}
