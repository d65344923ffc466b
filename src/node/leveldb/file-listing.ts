/** Lists LevelDB's files periodically. A listing takes time in proportion to the size of the store, so it is shared. */
import { readdir } from 'node:fs/promises';
import { rethrowIfBug } from '../../base/assert.ts';
import { isWriteAheadName } from '../../storage/data/checkpoint.ts';

const LOOK_MS = 250;
const TABLE_OR_LOG = /^\d+\.(ldb|log)$/;

export class FileListing {
  /** The write-ahead files at the last look. */
  writeAheadNames: readonly string[] = [];
  readonly #directory: string;
  readonly #listed: (names: readonly string[]) => Promise<void>;
  readonly #timer = setInterval(() => void this.look(), LOOK_MS).unref();
  #listing: Promise<readonly string[]> | null = null;

  constructor(directory: string, listed: (names: readonly string[]) => Promise<void>) {
    this.#directory = directory;
    this.#listed = listed;
  }

  /** Resolves when `listed` has ended. Later looks do not wait for that, so the names stay current. */
  look(): Promise<void> {
    this.#listing ??= this.#list().finally(() => {
      this.#listing = null;
    });
    return this.#listing.then(this.#listed, rethrowIfBug);
  }

  async #list(): Promise<readonly string[]> {
    const names = (await readdir(this.#directory)).filter((name) => TABLE_OR_LOG.test(name));
    this.writeAheadNames = names.filter(isWriteAheadName);
    return names;
  }

  async close(): Promise<void> {
    clearInterval(this.#timer);
    await this.#listing?.catch(rethrowIfBug);
  }
}
