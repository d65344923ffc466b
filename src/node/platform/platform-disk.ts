/** The real disk, for the Raft log. */
import * as fs from 'node:fs';
import { open, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { promisify } from 'node:util';
import { assert } from '../../base/assert.ts';
import { codeOf } from '../../base/errors.ts';
import type { Disk, WritableFile } from '../../base/platform.ts';
import { lockDirectory } from '../directory-lock.ts';
import { alignedZeros, DirectFile, PAGE_BYTES } from './direct-file.ts';
import { FREED_STEP_BYTES, removeGradually } from './gradual-removal.ts';
import { SyncedFile } from './synced-file.ts';

const { O_DIRECT, O_DSYNC, O_RDWR } = fs.constants;

/**
 * Smaller steps take more CPU time for each byte. Larger ones slow down a log without O_DIRECT: the kernel caches a
 * file in units of the size in which it was written, and each later sync walks a whole unit.
 */
const PACED_STEP = { bytes: 256 * 1024, pauseMs: 32 };
const URGENT_STEP_BYTES = 1024 * 1024;
const ZEROS = alignedZeros(URGENT_STEP_BYTES);
/** The space of a removed file is freed at once unless the disk has this many times as much left. */
const AMPLE_FREE_FACTOR = 32;
const FILE_MODE = 0o600;
const DIRECTORY_MODE = 0o700;

export function createNodeDisk(system: NodeJS.Platform): Disk {
  return {
    makeDirectory,
    list,
    readFile: (path) => readFile(path),
    writeFileAtomically,
    remove,
    openForWriting: (path, sizeBytes, isUrgent) => openForWriting(path, sizeBytes, system === 'linux', isUrgent),
    syncFile: (path) => syncPath(path, true),
    syncDirectory: (path) => syncPath(path, false),
    space,
    fileBytes,
    removeNow: (path) => {
      fs.rmSync(path, { force: true });
    },
    lock: lockDirectory,
  };
}

export const nodeDisk: Disk = createNodeDisk(process.platform);

/** Creates missing directories from the top down; each one is durable in its parent before the next is created. */
async function makeDirectory(path: string): Promise<void> {
  const missing: string[] = [];
  for (let at = resolve(path); !fs.existsSync(at); at = dirname(at)) missing.push(at);
  for (const directory of missing.toReversed()) {
    try {
      await fs.promises.mkdir(directory, { mode: DIRECTORY_MODE });
    } catch (error) {
      if (codeOf(error) !== 'EEXIST') throw error;
    }
    await syncPath(dirname(directory), false);
  }
}

async function list(path: string): Promise<string[]> {
  try {
    return (await readdir(path)).sort();
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return [];
    throw error;
  }
}

function fileBytes(path: string): number {
  return fs.statSync(path, { throwIfNoEntry: false })?.size ?? 0;
}

async function remove(path: string, isPaced = false): Promise<void> {
  const [bytes, directory] = [isPaced ? fileBytes(path) : 0, dirname(path)];
  const shouldPace = bytes > FREED_STEP_BYTES && (space(directory)?.freeBytes ?? 0) > AMPLE_FREE_FACTOR * bytes;
  await (shouldPace ? removeGradually(path, () => syncPath(directory, false)) : rm(path, { force: true }));
}

function space(directory: string): ReturnType<Disk['space']> {
  try {
    // Blocks are counted in `frsize`. On virtiofs, which carries the mounts of Docker Desktop, `bsize` is far larger.
    const { blocks, bavail, frsize } = fs.statfsSync(directory);
    return blocks > 0 ? { totalBytes: blocks * frsize, freeBytes: bavail * frsize } : null;
  } catch (error) {
    // Some file systems do not implement the call. If the disk fails, the next write reports that.
    if (codeOf(error) === undefined) throw error;
    return null;
  }
}

async function writeFileAtomically(path: string, content: Uint8Array): Promise<void> {
  const temporary = `${path}.tmp`;
  const file = await open(temporary, 'w', FILE_MODE);
  try {
    await file.writeFile(content);
    await file.sync();
  } finally {
    await file.close();
  }
  await rename(temporary, path);
  await syncPath(dirname(path), false);
}

async function syncPath(path: string, mayBeAbsent: boolean): Promise<void> {
  let file: fs.promises.FileHandle;
  try {
    file = await open(path, 'r');
  } catch (error) {
    if (mayBeAbsent && codeOf(error) === 'ENOENT') return;
    throw error;
  }
  try {
    await file.sync();
  } finally {
    await file.close();
  }
}

async function openForWriting(
  path: string,
  sizeBytes: number,
  isLinux: boolean,
  isUrgent?: (filledShare: number) => boolean,
): Promise<WritableFile> {
  // DirectFile assumes zeros, so it would erase parts of an existing file. The recovery has cached that file anyway.
  let isDirect = false;
  if (!fs.existsSync(path)) {
    await writeFile(path, '', { flag: 'wx', mode: FILE_MODE });
    isDirect = isLinux && sizeBytes > 0 && sizeBytes % PAGE_BYTES === 0 && (await supportsDirectWrites(path));
    await preallocate(await open(path, O_RDWR | (isDirect ? O_DIRECT : 0)), sizeBytes, isUrgent);
  }
  const fd = await promisify(fs.open)(path, O_RDWR | (isLinux ? O_DSYNC : 0) | (isDirect ? O_DIRECT : 0));
  const file = new SyncedFile(fd, isLinux);
  return isDirect ? new DirectFile(file) : file;
}

/**
 * Writes a page of zeros. Some file systems refuse the flag, and others need a larger alignment. `writeFile` cannot
 * test this, because it loses the alignment of the buffer.
 */
async function supportsDirectWrites(path: string): Promise<boolean> {
  try {
    const file = await open(path, O_RDWR | O_DIRECT);
    await writeWhole(file, ZEROS.subarray(0, PAGE_BYTES), 0).finally(() => file.close());
    return true;
  } catch (error) {
    if (codeOf(error) === 'EINVAL') return false;
    throw error;
  }
}

/**
 * Fills a file with zeros and closes it, so that a later write changes neither size nor block map. This is done in
 * small synced steps with pauses between them, so that flushes of the segment in use do not queue behind them.
 */
async function preallocate(
  file: fs.promises.FileHandle,
  sizeBytes: number,
  isUrgent?: (filledShare: number) => boolean,
): Promise<void> {
  try {
    for (let at = 0; at < sizeBytes;) {
      const isPaced = isUrgent?.(at / sizeBytes) === false;
      if (isPaced) await setTimeout(PACED_STEP.pauseMs);
      const step = Math.min(isPaced ? PACED_STEP.bytes : URGENT_STEP_BYTES, sizeBytes - at);
      await writeWhole(file, ZEROS.subarray(0, step), at);
      await file.datasync();
      at += step;
    }
    await file.sync();
  } finally {
    await file.close();
  }
}

async function writeWhole(file: fs.promises.FileHandle, bytes: Uint8Array, position: number): Promise<void> {
  for (let written = 0; written < bytes.length;) {
    const { bytesWritten } = await file.write(bytes, written, bytes.length - written, position + written);
    assert(bytesWritten > 0, 'the disk takes no bytes and reports no error');
    written += bytesWritten;
  }
}
