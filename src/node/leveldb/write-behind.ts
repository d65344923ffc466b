/**
 * Syncs LevelDB's write-ahead files in small portions, as `wal_bytes_per_sync` does in RocksDB. The kernel would keep
 * them in memory until the next checkpoint, and the syncs of the Raft log would then queue behind all of them at once.
 * Durability does not rely on this.
 */
export const BYTES_PER_SYNC = 512 * 1024;

export class WriteBehind {
  readonly #sync: () => Promise<void>;
  #unsyncedBytes = 0;
  #syncing: Promise<void> | null = null;

  /** `sync` must not reject. */
  constructor(sync: () => Promise<void>) {
    this.#sync = sync;
  }

  written(bytes: number): void {
    this.#unsyncedBytes += bytes;
    if (this.#unsyncedBytes < BYTES_PER_SYNC || this.#syncing !== null) return;
    this.#unsyncedBytes = 0;
    this.#syncing = this.#sync().then(() => {
      this.#syncing = null;
    });
  }

  async settled(): Promise<void> {
    await this.#syncing;
  }
}
