/**
 * Keeps the freeing of files out of LevelDB's mutex (bench: compat/bench/growth).
 *
 * LevelDB removes the inputs of a compaction while it holds its mutex, so all reads and writes wait meanwhile. Freeing
 * the blocks and cached pages of a file takes milliseconds for each megabyte. The kernel does that only when the last
 * descriptor is closed. So this class holds each file open, and closes it once its name is gone.
 *
 * Until then the file keeps its space, and LevelDB may run several compactions meanwhile. The disk's reserve has room
 * for only one, so no more tables are held than fit into the spare space (storage/space/disk-space.ts). Write-ahead
 * files and tables of level 0 are larger, but few: the spare space leaves a second reserve free, which covers them.
 */
import { type FileHandle, open } from 'node:fs/promises';
import { join } from 'node:path';
import { rethrowIfBug } from '../../base/assert.ts';
import { TABLE_BYTES } from '../../storage/space/sizes.ts';

export class HeldFiles {
  readonly #directory: string;
  readonly #countMax: number;
  readonly #spareBytes: () => number;
  readonly #files = new Map<string, FileHandle>();
  #updating: Promise<void> | null = null;

  constructor(directory: string, countMax: number, spareBytes: () => number) {
    this.#directory = directory;
    this.#countMax = countMax;
    this.#spareBytes = spareBytes;
  }

  /**
   * Opens the new files among `names`, and frees those that are gone. If an update is under way, or a file is gone
   * before it is opened, the next call does the rest.
   */
  update(names: readonly string[]): Promise<void> {
    return (this.#updating ??= this.#hold(this.#newestOf(names))
      .catch(rethrowIfBug)
      .finally(() => {
        this.#updating = null;
      }));
  }

  /** The newest files are replaced soonest. */
  #newestOf(names: readonly string[]): ReadonlySet<string> {
    const count = Math.min(this.#countMax, Math.floor(this.#spareBytes() / TABLE_BYTES));
    if (names.length <= count) return new Set(names);
    return new Set([...names].sort((a, b) => parseInt(b, 10) - parseInt(a, 10)).slice(0, count));
  }

  async #hold(names: ReadonlySet<string>): Promise<void> {
    for (const [name, file] of this.#files) {
      if (names.has(name)) continue;
      this.#files.delete(name);
      await file.close();
    }
    for (const name of names)
      if (!this.#files.has(name)) this.#files.set(name, await open(join(this.#directory, name)));
  }

  async close(): Promise<void> {
    await this.#updating;
    await this.#hold(new Set());
  }
}
