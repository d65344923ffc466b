/**
 * The open batch of a partition's leader: the changes of the commands of this tick, in the order of evaluation, until
 * they become one Raft entry.
 *
 * Hot path (bench: compat/bench, SET): changes are written once, in their stored form, into memory that the next batch
 * uses again. Closing the batch copies them into the entry. A failed evaluation removes its changes by truncation.
 */
import { Buffer } from 'node:buffer';
import { copyRange } from '../../base/buffer-piece.ts';
import { putU32, putU64 } from '../../base/bytes.ts';
import type { LogIndex, Timestamp } from '../../base/ids.ts';
import { noteSum } from '../../base/known-sums.ts';
import type { Announcement } from '../../commands/framework/publication.ts';
import { answerTooLarge, changesTooLarge } from '../../resp/errors.ts';
import { DATABASE_COUNT, NAMESPACE_COUNT, type Namespace } from '../../values/value.ts';
import { CHANGES_BYTES_MAX, ENTRY_BYTES_MAX } from '../limits.ts';
import type { SwapChange } from '../records/databases.ts';
import { CHANGE_OPS } from '../records/changes/entry-changes.ts';
import {
  ENTRY_FORMAT,
  EXPIRING_COUNTER,
  type Freeze,
  type HoldState,
  type RequestId,
} from '../records/entry-format.ts';
import { RequestAborted } from './evaluation-interrupts.ts';
import type { Job } from './job.ts';

const CHANGES_TOO_LARGE = changesTooLarge(CHANGES_BYTES_MAX);
const ANSWER_TOO_LARGE = answerTooLarge(ENTRY_BYTES_MAX);
/** Up to this size a loop over the bytes is faster than a call into the engine. */
const SHORT_ANSWER_BYTES = 24;
/**
 * Short entries share buffers of this size. They are long-lived, so each of them would otherwise keep a piece of
 * Node.js's shared buffer pool alive.
 */
const ENTRIES_BYTES = 64 * 1024;
const SHORT_ENTRY_BYTES_MAX = 4 * 1024;
/** Scratch memory begins small, because a node may lead hundreds of partitions that are never written to. */
const SCRATCH_BYTES_FIRST = 1024;
/** A larger scratch memory is released after the batch. */
const SCRATCH_BYTES_KEPT = 8 * 1024 * 1024;
/** Changes of this size or more are not copied: the entry takes over the scratch memory. */
const LONG_CHANGES_BYTES = 256 * 1024;
/** Maximum size of the entry's header, which precedes its changes: each count takes at most 5 bytes. */
const HEAD_BYTES_MAX = 22 + 5 * (NAMESPACE_COUNT + DATABASE_COUNT);

/** A buffer that can be written at any offset; grows by doubling. */
class Scratch {
  buffer: Buffer;
  length: number;
  readonly #start: number;

  /** The first `start` bytes are kept free. */
  constructor(start = 0) {
    this.buffer = Buffer.allocUnsafeSlow(SCRATCH_BYTES_FIRST);
    this.#start = start;
    this.length = start;
  }

  get size(): number {
    return this.length - this.#start;
  }

  /**
   * Ensures capacity for `count` more bytes, so that a value of known length is not moved repeatedly while it is
   * written.
   */
  expect(count: number): void {
    const needed = this.length + count;
    if (needed > this.buffer.length) this.#move(needed);
  }

  /** Continues in `memory` if it is larger than the present one. */
  adopt(memory: Buffer): void {
    if (memory.length <= this.buffer.length) return;
    this.buffer.copy(memory, this.#start, this.#start, this.length);
    this.buffer = memory;
  }

  #move(capacity: number): void {
    this.adopt(Buffer.allocUnsafeSlow(capacity));
  }

  /** Reserves `count` bytes and returns where they start; `length` moves past them. */
  reserve(count: number): number {
    const start = this.length;
    const needed = start + count;
    if (needed > this.buffer.length) this.#move(Math.max(needed, this.buffer.length * 2));
    this.length = needed;
    return start;
  }

  /**
   * Returns the buffer and allocates a new one, slightly larger than what was used, unless that is too large to keep.
   * The next batch is probably as long, and would otherwise be copied at every doubling. The new buffer is no larger
   * than that, because the garbage collector runs more often the more memory is allocated.
   */
  take(): Buffer {
    const taken = this.buffer;
    this.buffer = Buffer.allocUnsafeSlow(Math.min(this.length + (this.length >>> 3), SCRATCH_BYTES_KEPT));
    return taken;
  }

  reset(): void {
    this.length = this.#start;
    if (this.buffer.length > SCRATCH_BYTES_KEPT) this.buffer = Buffer.allocUnsafeSlow(64 * 1024);
  }
}

/** Events that no answer carries. They are sent after the first `jobCount` answers, which carry the earlier events. */
export interface Announced {
  readonly jobCount: number;
  readonly announcements: readonly Announcement[];
}

export class Batch {
  /** Log index that this batch will have: nothing else is proposed while it is open. */
  index: LogIndex = 0;
  timeMs = 0;
  lastTimestamp: Timestamp = 0;
  /** Requests that are answered when the entry commits, in order of evaluation. */
  jobs: Job[] = [];
  announced: Announced[] = [];
  readonly #changes = new Scratch(HEAD_BYTES_MAX);
  /** Known checksums of long ranges of the changes, by position; ascending. */
  #sums: { readonly at: number; readonly end: number; readonly sum: number }[] = [];
  readonly #answers = new Scratch();
  #answerCount = 0;
  /** Memory for the next entries, free from `#entriesUsed` on. */
  #entries = Buffer.alloc(0);
  #entriesUsed = 0;
  /** True if the batch must become an entry even without changes and jobs: it contains a promise or an answer. */
  #mustLeave = false;
  readonly #countChanges = new Int32Array(NAMESPACE_COUNT);
  readonly #expiringChanges = new Int32Array(DATABASE_COUNT);
  /** False if all these changes are 0, as in most small batches. */
  #mayChangeCounts = false;

  /** The position of the next change: `truncate` returns to it. */
  get position(): number {
    return this.#changes.length;
  }

  get isEmpty(): boolean {
    return this.#changes.size === 0 && this.jobs.length === 0 && !this.#mustLeave;
  }

  get sizeBytes(): number {
    return this.#changes.size + this.#answers.size;
  }

  /**
   * Throws RequestAborted if the request's changes are so large that it may not change another key. `expectedBytes`:
   * the size of its records that are written later.
   */
  mustTakeChange(expectedBytes: number): void {
    if (this.#changes.size + expectedBytes > CHANGES_BYTES_MAX) throw new RequestAborted(CHANGES_TOO_LARGE);
  }

  /** Throws RequestAborted if the answer is too long to be logged together with the changes, or to be sent. */
  mustTakeAnswer(bytes: number): void {
    if (this.sizeBytes + bytes > ENTRY_BYTES_MAX) throw new RequestAborted(ANSWER_TOO_LARGE);
  }

  /** Ensures capacity for this many bytes of changes. */
  expect(bytes: number): void {
    this.#changes.expect(bytes);
  }

  /** Continues in `memory`, which can be written without page faults. */
  adopt(memory: Buffer): void {
    this.#changes.adopt(memory);
  }

  /**
   * Starts a put of `keyBytes` and `sealedBytes` and returns the memory to write both into, key first; it is valid
   * until the next call. `op`: one of the puts of CHANGE_OPS.
   */
  put(
    keyBytes: number,
    sealedBytes: number,
    timestamp: Timestamp,
    replaces: Timestamp,
    op: number = CHANGE_OPS.put,
  ): Slice {
    const at = this.#changes.reserve(25 + keyBytes + sealedBytes);
    const buffer = this.#changes.buffer;
    buffer[at] = op;
    putU32(buffer, at + 1, keyBytes);
    putU32(buffer, at + 5, sealedBytes);
    putU64(buffer, at + 9, timestamp);
    putU64(buffer, at + 17, replaces);
    this.#slice.buffer = buffer;
    this.#slice.offset = at + 25;
    return this.#slice;
  }

  /** Starts a delete; the key is written into the memory returned. */
  delete(keyBytes: number, timestamp: Timestamp, replaces: Timestamp): Slice {
    const at = this.#changes.reserve(21 + keyBytes);
    const buffer = this.#changes.buffer;
    buffer[at] = CHANGE_OPS.delete;
    putU32(buffer, at + 1, keyBytes);
    putU64(buffer, at + 5, timestamp);
    putU64(buffer, at + 13, replaces);
    this.#slice.buffer = buffer;
    this.#slice.offset = at + 21;
    return this.#slice;
  }

  /** The changes between two positions, valid until the next change. */
  changes(from = 0, to = this.position): Buffer {
    return this.#changes.buffer.subarray(Math.max(from, HEAD_BYTES_MAX), to);
  }

  /** Appends changes of another batch. Returns where they are; it is valid until the next call. */
  append(changes: Buffer): Slice {
    const at = this.#changes.reserve(changes.length);
    changes.copy(this.#changes.buffer, at);
    this.#slice.buffer = this.#changes.buffer;
    this.#slice.offset = at;
    return this.#slice;
  }

  /** `namespace` is a namespace or ALL_DATABASES. */
  flush(namespace: number, timestamp: Timestamp): void {
    const at = this.#changes.reserve(10);
    const buffer = this.#changes.buffer;
    buffer[at] = CHANGE_OPS.flush;
    buffer[at + 1] = namespace;
    putU64(buffer, at + 2, timestamp);
  }

  /** Exchanges the namespaces of two database numbers. */
  swap({ first, second, timestamp }: SwapChange): void {
    const at = this.#changes.reserve(11);
    const buffer = this.#changes.buffer;
    buffer[at] = CHANGE_OPS.swap;
    buffer[at + 1] = first;
    buffer[at + 2] = second;
    putU64(buffer, at + 3, timestamp);
  }

  /** Hands slots over to a new group. `split`: as splits.ts encodes it. */
  split(split: Uint8Array): void {
    const at = this.#changes.reserve(5 + split.length);
    const buffer = this.#changes.buffer;
    buffer[at] = CHANGE_OPS.split;
    putU32(buffer, at + 1, split.length);
    buffer.set(split, at + 5);
  }

  /** Freezes the partition for a merge. */
  freeze({ into, term }: Freeze): void {
    const at = this.#changes.reserve(13);
    const buffer = this.#changes.buffer;
    buffer[at] = CHANGE_OPS.freeze;
    putU32(buffer, at + 1, into);
    putU64(buffer, at + 5, term);
  }

  /** Sets the holds that are in effect from this entry on. */
  hold({ floor, passed, revision }: HoldState): void {
    const at = this.#changes.reserve(25);
    const buffer = this.#changes.buffer;
    buffer[at] = CHANGE_OPS.hold;
    putU64(buffer, at + 1, floor);
    putU64(buffer, at + 9, passed);
    putU64(buffer, at + 17, revision);
  }

  /** No entry after this one commits at or below `timestamp`. */
  promise(timestamp: Timestamp, timeMs: number): void {
    this.lastTimestamp = timestamp;
    this.timeMs = timeMs;
    this.#mustLeave = true;
  }

  countChange(namespace: Namespace, change: number): void {
    this.#mayChangeCounts = true;
    this.#countChanges[namespace] = (this.#countChanges[namespace] ?? 0) + change;
  }

  /** Counts keys of a database that have an expiry. */
  expiringChange(database: Namespace, change: number): void {
    this.#mayChangeCounts = true;
    this.#expiringChanges[database] = (this.#expiringChanges[database] ?? 0) + change;
  }

  /** Records the checksum of `bytes` that were written at `at` into the memory of the last change. */
  noteSum(at: number, bytes: number, sum: number): void {
    this.#sums.push({ at, end: at + bytes, sum });
  }

  truncate(position: number): void {
    this.#changes.length = position;
    while ((this.#sums.at(-1)?.end ?? 0) > position) this.#sums.pop();
  }

  announce(announcements: readonly Announcement[]): void {
    this.announced.push({ jobCount: this.jobs.length, announcements });
  }

  /** Records the answer to a request, so that a repetition is answered and not applied again. */
  answer(id: RequestId, reply: Uint8Array): void {
    const at = this.#answers.reserve(24 + reply.length);
    const buffer = this.#answers.buffer;
    putU32(buffer, at, id.node);
    putU64(buffer, at + 4, id.epoch);
    putU64(buffer, at + 12, id.counter);
    putU32(buffer, at + 20, reply.length);
    if (reply.length > SHORT_ANSWER_BYTES) buffer.set(reply, at + 24);
    else for (let i = 0; i < reply.length; i++) buffer[at + 24 + i] = reply[i] ?? 0;
    this.#answerCount++;
  }

  /**
   * Returns the entry's bytes, which belong to the caller; `reset` must follow, because a long entry takes the memory
   * of the changes. Short entries share memory, which lives as long as any of them.
   */
  encode(): Uint8Array {
    const countChanges = this.#mayChangeCounts
      ? nonZeroCount(this.#countChanges) + nonZeroCount(this.#expiringChanges)
      : 0;
    const headBytes = 1 + 8 + 8 + 1 + countChanges * 5 + 4;
    const changes = this.#changes;
    const changeBytes = changes.size;
    const tailBytes = 4 + this.#answers.size;
    let entry: Buffer;
    if (changeBytes < LONG_CHANGES_BYTES) {
      entry = this.#memory(headBytes + changeBytes + tailBytes);
      copyRange(changes.buffer, HEAD_BYTES_MAX, changes.length, { target: entry, at: headBytes });
    } else {
      const end = changes.reserve(tailBytes) + tailBytes;
      entry = changes.take().subarray(HEAD_BYTES_MAX - headBytes, end);
    }
    const moved = headBytes - HEAD_BYTES_MAX;
    for (const { at, end, sum } of this.#sums) noteSum(entry, at + moved, end + moved, sum);
    entry[0] = ENTRY_FORMAT;
    putU64(entry, 1, this.timeMs);
    putU64(entry, 9, this.lastTimestamp);
    entry[17] = countChanges;
    let at = 18;
    if (countChanges > 0) {
      at = putCounts(entry, at, { changes: this.#countChanges, first: 0 });
      at = putCounts(entry, at, { changes: this.#expiringChanges, first: EXPIRING_COUNTER });
    }
    putU32(entry, at, changeBytes);
    at += 4 + changeBytes;
    putU32(entry, at, this.#answerCount);
    copyRange(this.#answers.buffer, 0, this.#answers.length, { target: entry, at: at + 4 });
    return entry;
  }

  #memory(size: number): Buffer {
    if (size > SHORT_ENTRY_BYTES_MAX) return Buffer.allocUnsafeSlow(size);
    if (this.#entriesUsed + size > this.#entries.length) {
      this.#entries = Buffer.allocUnsafeSlow(ENTRIES_BYTES);
      this.#entriesUsed = 0;
    }
    this.#entriesUsed += size;
    return this.#entries.subarray(this.#entriesUsed - size, this.#entriesUsed);
  }

  /** Empties the batch for the next tick. The jobs of the closed batch belong to its receiver. */
  reset(): void {
    this.index = 0;
    this.jobs = [];
    if (this.announced.length !== 0) this.announced = [];
    this.#changes.reset();
    if (this.#sums.length > 0) this.#sums = [];
    this.#answers.reset();
    this.#answerCount = 0;
    this.#mustLeave = false;
    if (!this.#mayChangeCounts) return;
    this.#mayChangeCounts = false;
    this.#countChanges.fill(0);
    this.#expiringChanges.fill(0);
  }

  readonly #slice: Slice = { buffer: this.#changes.buffer, offset: 0 };
}

function nonZeroCount(changes: Int32Array): number {
  let count = 0;
  for (const change of changes) if (change !== 0) count++;
  return count;
}

/** Writes the counts that are not 0 and returns where they end. */
function putCounts(
  entry: Buffer,
  start: number,
  { changes, first }: { readonly changes: Int32Array; readonly first: number },
): number {
  let at = start;
  for (let i = 0; i < changes.length; i++) {
    const change = changes[i] ?? 0;
    if (change === 0) continue;
    entry[at] = first + i;
    putU32(entry, at + 1, change >>> 0);
    at += 5;
  }
  return at;
}

/** Memory lent for writing: a range of a larger buffer. */
export interface Slice {
  buffer: Buffer;
  offset: number;
}
