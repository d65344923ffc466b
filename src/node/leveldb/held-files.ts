/**
 * Keeps the freeing of files out of LevelDB's mutex (bench: compat/bench/growth).
 *
 * LevelDB removes the inputs of a compaction while it holds its mutex, so all reads and writes wait meanwhile. Freeing
 * the blocks and cached pages of a file takes milliseconds for each megabyte. The kernel does that only when the last
 * descriptor is closed. So this class holds each file open, and closes it once its name is gone.
 *
 * Its listing of the directory also tells the store which write-ahead files to sync.
 */
import { type FileHandle, open, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { rethrowIfBug } from '../../base/assert.ts';
import { isWriteAheadName } from '../../storage/data/checkpoint.ts';

const LOOK_MS = 250;
const TABLE_OR_LOG = /^\d+\.(ldb|log)$/;

export class HeldFiles {
  /** The write-ahead files at the last look. */
  writeAheadNames: readonly string[] = [];
  readonly #directory: string;
  readonly #countMax: number;
  readonly #files = new Map<string, FileHandle>();
  readonly #timer = setInterval(() => void this.look(), LOOK_MS).unref();
  #listing: Promise<string[]> | null = null;
  #looking: Promise<void> | null = null;

  constructor(directory: string, countMax: number) {
    this.#directory = directory;
    this.#countMax = countMax;
  }

  /** Opens new files, and frees removed ones. A file may be gone before it is opened; the next look does the rest. */
  look(): Promise<void> {
    // The names must stay current while an earlier look still frees files.
    const listing = (this.#listing ??= this.#list().finally(() => {
      this.#listing = null;
    }));
    listing.catch(rethrowIfBug);
    return (this.#looking ??= listing
      .then((names) => this.#holdNewest(names))
      .catch(rethrowIfBug)
      .finally(() => {
        this.#looking = null;
      }));
  }

  async #list(): Promise<string[]> {
    const names = (await readdir(this.#directory)).filter((name) => TABLE_OR_LOG.test(name));
    this.writeAheadNames = names.filter(isWriteAheadName);
    return names;
  }

  async #holdNewest(names: string[]): Promise<void> {
    // The newest files are replaced soonest.
    if (names.length > this.#countMax) names.sort((a, b) => parseInt(b, 10) - parseInt(a, 10));
    await this.#hold(new Set(names.slice(0, this.#countMax)));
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
    clearInterval(this.#timer);
    await this.#looking;
    await this.#hold(new Set());
  }
}
