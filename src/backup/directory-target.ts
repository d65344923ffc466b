/** Backups in a directory. Only their owner can read them. */
import { readFile, rmdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { codeOf } from '../base/errors.ts';
import { nodeDisk } from '../node/platform/platform-disk.ts';
import { FileTooLong, type BackupTarget } from './target.ts';

export class DirectoryTarget implements BackupTarget {
  readonly name: string;
  readonly #signal: AbortSignal | undefined;

  /** `signal` stops only reads, so that an interrupted backup can still delete its files. */
  constructor(path: string, signal?: AbortSignal) {
    this.name = path;
    this.#signal = signal;
  }

  folders(): Promise<readonly string[]> {
    return nodeDisk.list(this.name);
  }

  files(folder: string): Promise<readonly string[]> {
    return nodeDisk.list(join(this.name, folder));
  }

  async read(folder: string, file: string, bytesMax: number): Promise<Buffer | null> {
    this.#signal?.throwIfAborted();
    const path = join(this.name, folder, file);
    try {
      if ((await stat(path)).size > bytesMax) throw new FileTooLong(folder, file, bytesMax);
      return await readFile(path);
    } catch (error) {
      if (codeOf(error) === 'ENOENT') return null;
      throw error;
    }
  }

  async write(folder: string, file: string, bytes: Buffer): Promise<void> {
    await nodeDisk.makeDirectory(join(this.name, folder));
    await nodeDisk.writeFileAtomically(join(this.name, folder, file), bytes);
  }

  async remove(folder: string, file: string): Promise<void> {
    await nodeDisk.remove(join(this.name, folder, file));
    try {
      await rmdir(join(this.name, folder));
    } catch (error) {
      if (!['ENOTEMPTY', 'EEXIST', 'ENOENT'].includes(String(codeOf(error)))) throw error;
    }
  }
}
