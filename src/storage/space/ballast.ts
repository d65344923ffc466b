/**
 * Files of zeros that a node deletes when another program has filled its disk, so that it can still start and delete
 * keys. Nothing reads them, and an operator may delete them too.
 *
 * There are two, because the other program may go on writing. The first one is deleted as soon as a compaction may
 * not fit. The second one is deleted only when the node itself has to write.
 */
import type { Logger } from '../../base/log.ts';
import type { Disk } from '../../base/platform.ts';

/** The files in the order of their release, with their sizes as shares of the ballast's nominal size. */
const FILES = [
  { name: 'ballast-1', share: 1 },
  { name: 'ballast-2', share: 0.375 },
] as const;

export class Ballast {
  readonly #disk: Disk;
  readonly #log: Logger;
  readonly #files: { readonly path: string; readonly wantedBytes: number; bytes: number }[];

  constructor(disk: Disk, log: Logger, { directory, bytes }: { readonly directory: string; readonly bytes: number }) {
    this.#disk = disk;
    this.#log = log;
    this.#files = FILES.map(({ name, share }) => ({
      path: `${directory}/${name}`,
      wantedBytes: Math.floor(bytes * share),
      bytes: 0,
    }));
    this.look();
  }

  get bytes(): number {
    return this.#files.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  get firstBytes(): number {
    return this.#files[0]?.bytes ?? 0;
  }

  get missingBytes(): number {
    return this.#files.reduce((sum, { bytes, wantedBytes }) => sum + Math.max(0, wantedBytes - bytes), 0);
  }

  /** Reads the sizes of the files again. */
  look(): void {
    for (const file of this.#files) file.bytes = this.#disk.fileBytes(file.path);
  }

  /** Deletes the first file, or both. True if that has freed any space. */
  release(which: 'first' | 'all'): boolean {
    const present = this.#files.slice(0, which === 'first' ? 1 : undefined).filter(({ bytes }) => bytes > 0);
    for (const file of present) {
      const { path, bytes } = file;
      file.bytes = 0;
      try {
        this.#disk.removeNow(path);
        this.#log.warn('the disk is full: a ballast file was deleted to gain space', { path, bytes });
      } catch (error) {
        this.#log.warn('the disk is full, and a ballast file cannot be deleted', { path, error });
      }
    }
    return present.length > 0;
  }

  /** Writes the files that are absent or incomplete. One call at a time. `isUrgent`: see `Disk`. */
  async restore(isUrgent: () => boolean): Promise<void> {
    try {
      for (const { path, bytes, wantedBytes } of this.#files.toReversed()) {
        if (bytes >= wantedBytes) continue;
        await this.#disk.remove(path);
        const file = await this.#disk.openForWriting(path, wantedBytes, isUrgent);
        await file.close();
        this.look();
      }
    } finally {
      this.look();
    }
  }
}
