/**
 * The clients that have read each key, for CLIENT TRACKING. (Hot path: `add` runs for each key that a tracking client
 * reads, `take` for each key that any client changes.) Keys are stored without their database, as in Redis:
 * invalidations contain only key names.
 *
 * A client that is gone stays until its keys change or the full table drops them. Client ids are never used again.
 */

/** Memory of a key besides its name, and of each client from the second on, in bytes. */
const KEY_BYTES = 64;
const READER_BYTES = 80;

export class TrackedKeys {
  /** One client's id, or several. */
  readonly #readers = new Map<string, number | Set<number>>();
  #itemCount = 0;
  #bytes = 0;

  get keyCount(): number {
    return this.#readers.size;
  }

  /** Pairs of a key and a client. */
  get itemCount(): number {
    return this.#itemCount;
  }

  /** Memory, as estimated. */
  get bytes(): number {
    return this.#bytes;
  }

  add(key: string, client: number): void {
    const readers = this.#readers.get(key);
    if (readers === client) return;
    if (readers === undefined) {
      this.#readers.set(key, client);
      this.#bytes += key.length + KEY_BYTES;
    } else if (typeof readers === 'number') {
      this.#readers.set(key, new Set([readers, client]));
      this.#bytes += READER_BYTES;
    } else if (readers.has(client)) {
      return;
    } else {
      readers.add(client);
      this.#bytes += READER_BYTES;
    }
    this.#itemCount++;
  }

  /** Forgets the key, and returns the clients that have read it. */
  take(key: string): readonly number[] {
    const readers = this.#readers.get(key);
    if (readers === undefined) return [];
    const clients = typeof readers === 'number' ? [readers] : [...readers];
    this.#readers.delete(key);
    this.#itemCount -= clients.length;
    this.#bytes -= key.length + KEY_BYTES + (clients.length - 1) * READER_BYTES;
    return clients;
  }

  /** Those that were read first come first. They may be taken meanwhile. */
  names(): IterableIterator<string> {
    return this.#readers.keys();
  }

  clear(): void {
    this.#readers.clear();
    this.#itemCount = 0;
    this.#bytes = 0;
  }
}
