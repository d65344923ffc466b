import { mustExist } from '../../base/assert.ts';
import { endOfTick } from '../../base/pause.ts';
import type { Disk, Timers } from '../../base/platform.ts';

/** The operations of a disk that read and write files as a whole. */
export type WholeFiles = Omit<Disk, 'openForWriting' | 'lock' | 'space' | 'fileBytes' | 'removeNow'>;

/** Whole files in memory, for the snapshots that a replica of the ephemeral class receives. */
export class MemoryFiles implements WholeFiles {
  readonly #files = new Map<string, Buffer>();
  readonly #timers: Pick<Timers, 'endOfTick'>;

  constructor(timers: Pick<Timers, 'endOfTick'>) {
    this.#timers = timers;
  }

  makeDirectory(): Promise<void> {
    return Promise.resolve();
  }

  list(path: string): Promise<string[]> {
    const inside = [...this.#files.keys()].filter((file) => file.startsWith(`${path}/`));
    return Promise.resolve(inside.map((file) => file.slice(path.length + 1)).sort());
  }

  async readFile(path: string): Promise<Buffer> {
    // Without a pause, a reader of many files would block the event loop.
    await endOfTick(this.#timers);
    return mustExist(this.#files.get(path), `${path} was written`);
  }

  writeFileAtomically(path: string, content: Uint8Array): Promise<void> {
    this.#files.set(path, Buffer.from(content));
    return Promise.resolve();
  }

  remove(path: string): Promise<void> {
    this.#files.delete(path);
    return Promise.resolve();
  }

  syncFile(): Promise<void> {
    return Promise.resolve();
  }

  syncDirectory(): Promise<void> {
    return Promise.resolve();
  }
}
