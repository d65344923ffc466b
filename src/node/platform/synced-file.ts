/**
 * A file whose writes are durable when they call back. Hot path (bench: compat/faults/powercut/flush-cost.ts).
 *
 * On Linux, `writeAndSync` is one asynchronous `pwrite` with O_DSYNC: it returns when the data, and the
 * metadata needed to read it, are on the disk, as after fdatasync. Measured (ext4, 1 KiB at a time, median; time for
 * which the event loop is blocked in brackets): O_DSYNC write 0.15 ms [20 µs], write then fdatasync through the pool
 * 0.18 ms [18 µs], write on the main thread then fdatasync through the pool 0.17 ms [25 µs], both on the main thread
 * 0.11 ms [115 µs]. For 64 KiB: 0.17 [23], 0.22 [21], 0.18 [31], 0.12 [130]. All are without O_DIRECT.
 *
 * On macOS neither O_DSYNC nor the system's fsync flushes the drive's cache; only F_FULLFSYNC does. Node's `fsync` and
 * `fdatasync` use that there (libuv, `uv__fs_fsync`). So on every system but Linux a write is followed by `fdatasync`,
 * and the syncs in platform-disk.ts are right as they are.
 */
import * as fs from 'node:fs';
import { promisify } from 'node:util';
import { assert } from '../../base/assert.ts';
import { thread } from '../../base/stalls.ts';
import { ThreadLoad } from '../thread-load.ts';
import type { Done, PagedFile } from './direct-file.ts';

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

export class SyncedFile implements PagedFile {
  readonly #fd: number;
  /** False if each write needs a sync after it. That takes milliseconds, so it never blocks the thread. */
  readonly #isWriteDurable: boolean;
  #isWriting = false;
  #isClosed = false;

  constructor(fd: number, isWriteDurable: boolean) {
    this.#fd = fd;
    this.#isWriteDurable = isWriteDurable;
  }

  writeAndSync(chunk: Uint8Array, position: number, done: Done, mayBlock = false): void {
    assert(!this.#isClosed, 'the file is closed');
    assert(!this.#isWriting, 'a write is under way');
    assert(chunk.length > 0, 'nothing to write');
    this.#isWriting = true;
    if (mayBlock && this.#isWriteDurable && mayHoldThread(chunk.length)) this.#writeNow(chunk, position, done);
    else this.#write({ chunk, written: 0, position }, done);
  }

  /** Blocks the thread, which saves two thread switches. */
  #writeNow(chunk: Uint8Array, position: number, done: Done): void {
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
  #write(rest: { chunk: Uint8Array; written: number; position: number }, done: Done): void {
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

  async read(page: Uint8Array, position: number): Promise<void> {
    const { bytesRead } = await promisify(fs.read)(this.#fd, page, 0, page.length, position);
    if (bytesRead < page.length) throw new Error('the disk returns only a part of a page');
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
