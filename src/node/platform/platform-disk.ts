/**
 * The real disk, for the Raft log.
 *
 * On Linux, `writeAndSync` is one asynchronous `pwrite` with O_DSYNC: it returns when the data, and the
 * metadata needed to read it, are on the disk, as after fdatasync. Measured (ext4, 1 KiB at a time, median; time for
 * which the event loop is blocked in brackets): O_DSYNC write 0.15 ms [20 µs], write then fdatasync through the pool
 * 0.18 ms [18 µs], write on the main thread then fdatasync through the pool 0.17 ms [25 µs], both on the main thread
 * 0.11 ms [115 µs]. For 64 KiB: 0.17 [23], 0.22 [21], 0.18 [31], 0.12 [130].
 *
 * On macOS neither O_DSYNC nor the system's fsync flushes the drive's cache; only F_FULLFSYNC does. Node's `fsync` and
 * `fdatasync` use that there (libuv, `uv__fs_fsync`). So on every system but Linux a write is followed by `fdatasync`,
 * and all other syncs in this file are right as they are.
 *
 * Files are preallocated with zeros, so that a later write changes neither size nor block map. This is done in small
 * synced steps with pauses between them, so that flushes of the segment in use do not queue behind them.
 */
import { constants } from 'node:fs';
import * as fs from 'node:fs';
import { open, readdir, readFile, rename, rm } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { assert } from '../../base/assert.ts';
import type { Disk, WritableFile } from '../../base/platform.ts';
import { thread } from '../../base/stalls.ts';
import { lockDirectory } from '../directory-lock.ts';
import { ThreadLoad } from '../thread-load.ts';
import { FREED_STEP_BYTES, removePaced } from './paced-removal.ts';

/**
 * Smaller steps take more CPU time for each byte. Larger ones slow down the log: the kernel caches a file in units of
 * the size in which it was written, and each later sync walks a whole unit.
 */
const PACED_STEP = { bytes: 256 * 1024, pauseMs: 32 };
const URGENT_STEP_BYTES = 1024 * 1024;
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
    openForWriting: async (path, sizeBytes, isUrgent) => {
      if (!fs.existsSync(path)) await preallocate(path, sizeBytes, isUrgent);
      return openForWriting(path, system === 'linux');
    },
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
  await (shouldPace ? removePaced(path, () => syncPath(directory, false)) : rm(path, { force: true }));
}

function space(directory: string): ReturnType<Disk['space']> {
  try {
    const { blocks, bavail, bsize } = fs.statfsSync(directory);
    return blocks > 0 ? { totalBytes: blocks * bsize, freeBytes: bavail * bsize } : null;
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

async function openForWriting(path: string, isWriteDurable: boolean): Promise<WritableFile> {
  const handle = await new Promise<number>((resolveOpen, reject) => {
    fs.open(path, constants.O_RDWR | (isWriteDurable ? constants.O_DSYNC : 0), (error, fd) =>
      error === null ? resolveOpen(fd) : reject(error),
    );
  });
  return new NodeWritableFile(handle, isWriteDurable);
}

async function preallocate(
  path: string,
  sizeBytes: number,
  isUrgent?: (filledShare: number) => boolean,
): Promise<void> {
  const zeros = new Uint8Array(Math.min(URGENT_STEP_BYTES, sizeBytes));
  const file = await open(path, 'wx', FILE_MODE);
  try {
    for (let at = 0; at < sizeBytes; ) {
      const isPaced = isUrgent?.(at / sizeBytes) === false;
      if (isPaced) await setTimeout(PACED_STEP.pauseMs);
      const step = Math.min(isPaced ? PACED_STEP.bytes : zeros.length, sizeBytes - at);
      await writeWhole(file, zeros.subarray(0, step), at);
      await file.datasync();
      at += step;
    }
    await file.sync();
  } finally {
    await file.close();
  }
}

async function writeWhole(file: fs.promises.FileHandle, bytes: Uint8Array, position: number): Promise<void> {
  for (let written = 0; written < bytes.length; ) {
    const { bytesWritten } = await file.write(bytes, written, bytes.length - written, position + written);
    assert(bytesWritten > 0, 'the disk takes no bytes and reports no error');
    written += bytesWritten;
  }
}

/** Longest write that blocks the thread, in bytes. */
const HOLDING_BYTES_MAX = 64 * 1024;
/**
 * If a write blocks the thread for longer than this, in ms, no other write may block it for CAUTION times that
 * duration.
 */
const HELD_MS_MAX = 1;
const CAUTION = 50;
const threadLoad = new ThreadLoad();
/** Monotonic ms from which writes may block the thread. */
let mayHoldFromMs = 0;
/**
 * Only one write per tick may block the thread: work that continues as soon as a write is done must not starve clients.
 */
let hasHeld = false;

function allowHolding(): void {
  hasHeld = false;
}

function mayHoldThread(bytes: number): boolean {
  if (hasHeld) return false;
  const nowMs = performance.now();
  return bytes <= HOLDING_BYTES_MAX && nowMs >= mayHoldFromMs && threadLoad.hasTimeToHold(nowMs);
}

class NodeWritableFile implements WritableFile {
  readonly #fd: number;
  /** False if each write needs a sync after it. That takes milliseconds, so it never blocks the thread. */
  readonly #isWriteDurable: boolean;
  #isWriting = false;
  #isClosed = false;

  constructor(fd: number, isWriteDurable: boolean) {
    this.#fd = fd;
    this.#isWriteDurable = isWriteDurable;
  }

  writeAndSync(chunk: Uint8Array, position: number, done: (error: Error | null) => void, mayBlock = false): void {
    assert(!this.#isClosed, 'the file is closed');
    assert(!this.#isWriting, 'a write is under way');
    assert(chunk.length > 0, 'nothing to write');
    this.#isWriting = true;
    if (mayBlock && this.#isWriteDurable && mayHoldThread(chunk.length)) this.#writeNow(chunk, position, done);
    else this.#write({ chunk, written: 0, position }, done);
  }

  /** Blocks the thread, which saves two thread switches. */
  #writeNow(chunk: Uint8Array, position: number, done: (error: Error | null) => void): void {
    hasHeld = true;
    // Unreferenced, so that it causes no tick of its own: it runs before the other callbacks of the next one.
    setImmediate(allowHolding).unref();
    const startMs = performance.now();
    let written = 0;
    let failure: Error | null = null;
    try {
      written = fs.writeSync(this.#fd, chunk, 0, chunk.length, position);
    } catch (error) {
      failure = error as Error;
    }
    const nowMs = performance.now();
    const heldMs = nowMs - startMs;
    threadLoad.held(heldMs);
    if (heldMs > HELD_MS_MAX) {
      mayHoldFromMs = nowMs + CAUTION * heldMs;
      thread.observer?.worked('disk', heldMs);
    }
    if (failure === null && written < chunk.length) {
      this.#write({ chunk, written, position }, done);
      return;
    }
    queueMicrotask(() => {
      this.#isWriting = false;
      done(failure);
    });
  }

  /** A write may be incomplete; then another call writes the rest. */
  #write(rest: { chunk: Uint8Array; written: number; position: number }, done: (error: Error | null) => void): void {
    const { chunk, written, position } = rest;
    fs.write(this.#fd, chunk, written, chunk.length - written, position + written, (error, count) => {
      if (error === null && count > 0 && written + count < chunk.length) {
        this.#write({ chunk, written: written + count, position }, done);
        return;
      }
      const end = (failure: Error | null): void => {
        this.#isWriting = false;
        done(failure);
      };
      if (error === null && count === 0) end(new Error('the disk takes no bytes and reports no error'));
      else if (error === null && !this.#isWriteDurable) fs.fdatasync(this.#fd, end);
      else end(error);
    });
  }

  close(): Promise<void> {
    assert(!this.#isWriting, 'a write is under way');
    if (this.#isClosed) return Promise.resolve();
    this.#isClosed = true;
    return new Promise((resolveClose, reject) => {
      fs.close(this.#fd, (error) => (error ? reject(error) : resolveClose()));
    });
  }
}

function codeOf(error: unknown): unknown {
  return error instanceof Error && 'code' in error ? error.code : undefined;
}
