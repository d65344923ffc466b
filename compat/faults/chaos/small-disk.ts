/**
 * A disk of some megabytes for one node: a memory file system, because that can be made without a device. Making one needs
 * root.
 */
import { spawnSync } from 'node:child_process';
import { closeSync, cpSync, ftruncateSync, mkdirSync, openSync, rmSync, statfsSync, writeSync } from 'node:fs';
import { join } from 'node:path';

import type { KahunaNode } from '../../harness/kahuna.ts';

const PIECE_BYTES = 256 * 1024;

export class SmallDisk {
  readonly nodeName: string;
  readonly #mount: string;
  readonly #firstBytes: number;
  #isRemoved = false;

  private constructor(nodeName: string, mount: string) {
    this.nodeName = nodeName;
    this.#mount = mount;
    this.#firstBytes = this.#totalBytes;
  }

  /** Throws if this machine does not allow it. */
  static make(folder: string, nodeName: string, size: string): SmallDisk {
    const mount = join(folder, `${nodeName}.disk`);
    mkdirSync(mount);
    mustMount('-t', 'tmpfs', '-o', `size=${size},mode=0700`, 'kahuna-chaos', mount);
    const disk = new SmallDisk(nodeName, mount);
    // The file system must be removed before the folder around it, in whatever way the test ends.
    process.prependOnceListener('exit', () => disk.remove());
    return disk;
  }

  get dataFolder(): string {
    return join(this.#mount, 'data');
  }

  get freeBytes(): number {
    const { bavail, bsize } = statfsSync(this.#mount);
    return bavail * bsize;
  }

  isOf(node: KahunaNode): boolean {
    return node.name === this.nodeName;
  }

  /** Fills all free space. @returns the number of bytes */
  fill(): number {
    const before = this.freeBytes;
    const file = openSync(this.#ballast, 'a');
    try {
      for (let size = PIECE_BYTES; size >= 512;) {
        const written = tryWrite(file, size);
        if (written < size) size >>= 1;
      }
    } finally {
      closeSync(file);
    }
    return before - this.freeBytes;
  }

  free(): void {
    const file = openSync(this.#ballast, 'a');
    ftruncateSync(file, 0);
    closeSync(file);
    rmSync(this.#ballast);
  }

  /** Grows to this many bytes above its first size. It never shrinks, because the space may be in use. */
  allowExtra(bytes: number): void {
    const size = this.#firstBytes + bytes;
    if (size > this.#totalBytes) mustMount('-o', `remount,size=${size}`, this.#mount);
  }

  /** Copies the content to a folder that remains. */
  keep(folder: string): void {
    cpSync(this.dataFolder, folder, { recursive: true });
  }

  /** Removes the file system with its files. */
  remove(): void {
    if (this.#isRemoved) return;
    this.#isRemoved = true;
    spawnSync('umount', ['-l', this.#mount]);
  }

  get #totalBytes(): number {
    const { blocks, bsize } = statfsSync(this.#mount);
    return blocks * bsize;
  }

  get #ballast(): string {
    return join(this.#mount, 'ballast');
  }
}

function mustMount(...args: readonly string[]): void {
  const { status, error, stderr } = spawnSync('mount', args, { encoding: 'utf8' });
  if (status !== 0) throw new Error(`mount ${args.join(' ')} has failed (it needs root): ${error?.message ?? stderr}`);
}

function tryWrite(file: number, size: number): number {
  try {
    return writeSync(file, Buffer.alloc(size));
  } catch (error) {
    if (error instanceof Error && 'code' in error && error.code === 'ENOSPC') return 0;
    throw error;
  }
}
