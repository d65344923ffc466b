/**
 * Hot path: the buffer in which a flush is composed (compat/faults/powercut/flush-cost.ts measures it).
 *
 * Records are written after space that is reserved for the headers. `seal` then adds padding, table and headers, so the
 * flush is one contiguous piece, and the bytes of an entry are copied only once. The first sector is reserved for a
 * segment header, for a flush that begins a segment.
 *
 *     0    512  segment header, written only with the first flush of a segment
 *     512  64   flush header
 *     576  …    records, then padding, then table
 *
 * The log has two buffers: one is filled while the other is being written. Their memory is reused, up to a limit.
 *
 * Long entries are not copied: their space in the buffer stays unused, and they are written in chunks (long-flush.ts).
 */
import { assert } from '../../base/assert.ts';
import { putU32, putU64 } from '../../base/bytes.ts';
import { crc32 } from '../../base/checksum.ts';
import type { GroupId, LogIndex, Term } from '../../base/ids.ts';
import {
  FLUSH_HEADER_BYTES,
  FLUSH_PAYLOAD_BYTES_MAX,
  flushHash,
  flushSectors,
  putFlushHeader,
  putSegmentHeader,
  putTableHeader,
  type SegmentHeader,
  SECTOR_BYTES,
  TABLE_HEADER_BYTES,
  TABLE_SUMS_PER_SECTOR,
} from './format.ts';
import type { GroupState } from './group-state.ts';
import {
  GROUP_RECORD_FIXED_BYTES,
  putRecordHeader,
  RECORD_HEADER_BYTES,
  RECORD_KINDS,
  type RecordHeader,
  type RecordKind,
} from './records.ts';
import { sectorSeed, sectorSum } from './sector-sum.ts';
import type { LogCheckpoint, LogEntry, LogHardState } from './types.ts';

const PAYLOAD_START = SECTOR_BYTES + FLUSH_HEADER_BYTES;
const CAPACITY_MIN = 64 * 1024;
/** A larger buffer is released after its flush, so that one very long flush does not keep its memory for ever. */
const CAPACITY_KEPT_MAX = 4 * 1024 * 1024;

export interface FlushIdentity {
  readonly number: number;
  readonly previousHash: Uint8Array;
  readonly salt: Uint8Array;
  readonly flags: number;
}

/** The ends of the records and of the table in a sealed image. */
export interface FlushLayout {
  readonly contentEnd: number;
  readonly end: number;
}

type HeaderDraft = { -readonly [Field in keyof RecordHeader]: RecordHeader[Field] };

export class StagingBuffer {
  readonly #header: HeaderDraft = { kind: RECORD_KINDS.entry, entryType: 0, group: 0, term: 0, index: 0 };
  readonly #longBytes: number;
  /** Entries that are not copied, and their positions in the image; ascending. */
  #long: { readonly at: number; readonly data: Uint8Array }[] = [];
  #layout: FlushLayout = { contentEnd: 0, end: 0 };
  #payloadBytes = 0;
  #bytes = Buffer.alloc(0);
  /** The same memory as words, for the checksums. */
  #words = new Uint32Array(0);
  /** End of the records; of the whole image once sealed. */
  #end = PAYLOAD_START;

  /** Entries of `longBytes` or more are not copied. */
  constructor(longBytes = Number.POSITIVE_INFINITY) {
    this.#longBytes = longBytes;
    this.#allocate(CAPACITY_MIN);
  }

  /** True if LongFlushWriter must write this flush. */
  get isLong(): boolean {
    return this.#long.length > 0;
  }

  /** Size of the flush on disk if it is sealed now, without a segment header. */
  get flushBytes(): number {
    const { content, table } = flushSectors(this.#end - PAYLOAD_START);
    return (content + table) * SECTOR_BYTES;
  }

  reset(): void {
    this.#end = PAYLOAD_START;
    if (this.#long.length > 0) this.#long = [];
    if (this.#bytes.length > CAPACITY_KEPT_MAX) this.#allocate(CAPACITY_MIN);
  }

  putEntry(group: GroupId, entry: LogEntry): void {
    const { data } = entry;
    const header = this.#headerOf(RECORD_KINDS.entry, group, entry.term, entry.index);
    header.entryType = entry.type;
    const at = this.#putHeader(header, data.length);
    if (data.length < this.#longBytes) this.#bytes.set(data, at);
    else this.#long.push({ at, data });
  }

  putHardState(group: GroupId, hardState: LogHardState): void {
    const { term, commit, vote } = hardState;
    const at = this.#putHeader(this.#headerOf(RECORD_KINDS.hardState, group, term, commit), 8);
    putU64(this.#bytes, at, vote);
  }

  putCompaction(group: GroupId, upTo: { readonly index: LogIndex; readonly term: Term }): void {
    this.#putHeader(this.#headerOf(RECORD_KINDS.compaction, group, upTo.term, upTo.index), 0);
  }

  putCheckpoint(kind: 'checkpoint' | 'reset', group: GroupId, checkpoint: LogCheckpoint): void {
    const { term, index, state } = checkpoint;
    const at = this.#putHeader(this.#headerOf(RECORD_KINDS[kind], group, term, index), state.length);
    this.#bytes.set(state, at);
  }

  putRemoval(group: GroupId): void {
    this.#putHeader(this.#headerOf(RECORD_KINDS.removal, group, 0, 0), 0);
  }

  /** Adds the whole state of a group, for the head of a segment. */
  putGroup(group: GroupId, state: GroupState): void {
    const { hardState, checkpoint, compacted, lastIndex } = state;
    const dataBytes = GROUP_RECORD_FIXED_BYTES + checkpoint.state.length;
    const { term, index } = compacted;
    const at = this.#putHeader(this.#headerOf(RECORD_KINDS.group, group, term, index), dataBytes);
    putU64(this.#bytes, at, lastIndex);
    putU64(this.#bytes, at + 8, hardState.term);
    putU64(this.#bytes, at + 16, hardState.vote);
    putU64(this.#bytes, at + 24, hardState.commit);
    putU64(this.#bytes, at + 32, checkpoint.term);
    putU64(this.#bytes, at + 40, checkpoint.index);
    this.#bytes.set(checkpoint.state, at + GROUP_RECORD_FIXED_BYTES);
  }

  /**
   * Completes the flush, with a segment header if it begins a segment. The image is a view, valid until `reset`; no
   * record may be added in between.
   */
  seal(flush: FlushIdentity, segment: SegmentHeader | null): Uint8Array {
    const { contentEnd, end } = this.layOut();
    this.putSums(this.#words, { flush: flush.number, from: 0, to: contentEnd });
    this.sealLong(flush, segment);
    return this.#bytes.subarray(segment === null ? SECTOR_BYTES : 0, end);
  }

  /** Reserves space for padding and table: no more records may be added. */
  layOut(): FlushLayout {
    const payloadBytes = this.#end - PAYLOAD_START;
    assert(payloadBytes <= FLUSH_PAYLOAD_BYTES_MAX, 'a flush exceeds what its header can say');
    const { content, table } = flushSectors(payloadBytes);
    const contentEnd = SECTOR_BYTES * (1 + content);
    const end = contentEnd + SECTOR_BYTES * table;
    this.#payloadBytes = payloadBytes;
    this.#reserve(end - this.#end);
    this.#bytes.fill(0, PAYLOAD_START + payloadBytes, end);
    this.#layout = { contentEnd, end };
    return this.#layout;
  }

  /** Copies the image between two positions, long entries included. */
  copyTo(target: Buffer, from: number, to: number): void {
    let at = from;
    for (const { at: start, data } of this.#long) {
      const end = Math.min(start + data.length, to);
      if (end <= at) continue;
      if (start >= to) break;
      if (start > at) {
        this.#bytes.copy(target, at - from, at, start);
        at = start;
      }
      target.set(data.subarray(at - start, end - start), at - from);
      at = end;
    }
    if (at < to) this.#bytes.copy(target, at - from, at, to);
  }

  /** Writes the checksums of the sectors between two positions of the image into the table. `words` begin at `from`. */
  putSums(
    words: Uint32Array,
    { flush, from, to }: { readonly flush: number; readonly from: number; readonly to: number },
  ): void {
    const { contentEnd, end } = this.#layout;
    if (end === contentEnd) return;
    // The first sector of the flush has no checksum in the table, and the one before it belongs to a segment header.
    for (let at = Math.max(from, 2 * SECTOR_BYTES); at < to; at += SECTOR_BYTES) {
      const sector = at / SECTOR_BYTES - 1;
      const position = Math.floor((sector - 1) / TABLE_SUMS_PER_SECTOR);
      const slot = (sector - 1) % TABLE_SUMS_PER_SECTOR;
      const entryAt = contentEnd + position * SECTOR_BYTES + TABLE_HEADER_BYTES + 4 * slot;
      putU32(this.#bytes, entryAt, sectorSum(words, (at - from) / 4, sectorSeed(flush, sector)));
    }
  }

  /** Completes the flush when all checksums are written. */
  sealLong(flush: FlushIdentity, segment: SegmentHeader | null): void {
    // The checksum in the header covers its whole sector.
    if (this.isLong) this.copyTo(this.#bytes.subarray(SECTOR_BYTES), SECTOR_BYTES, 2 * SECTOR_BYTES);
    putFlushHeader(this.#bytes, SECTOR_BYTES, flush.salt, {
      number: flush.number,
      previousHash: flush.previousHash,
      payloadBytes: this.#payloadBytes,
      tableChecksum: this.#finishTable(flush),
      flags: flush.flags,
    });
    if (segment !== null) putSegmentHeader(this.#bytes, 0, segment);
  }

  /** The hash of the sealed flush, which the next one contains. */
  hash(): Uint8Array {
    return flushHash(this.#bytes, SECTOR_BYTES);
  }

  table(): Uint8Array {
    return this.#bytes.subarray(this.#layout.contentEnd, this.#layout.end);
  }

  /** Writes the fields before the checksums. Returns the checksum of the whole table, 0 if there is none. */
  #finishTable({ salt, number }: FlushIdentity): number {
    const { contentEnd, end } = this.#layout;
    if (end === contentEnd) return 0;
    for (let at = contentEnd; at < end; at += SECTOR_BYTES) {
      putTableHeader(this.#bytes, at, salt, { flush: number, position: (at - contentEnd) / SECTOR_BYTES });
    }
    return crc32(this.#bytes.subarray(contentEnd, end));
  }

  /** Valid until the next call. V8 would migrate each new object literal to another hidden class, which is slow. */
  #headerOf(kind: RecordKind, group: GroupId, term: Term, index: LogIndex): HeaderDraft {
    const header = this.#header;
    header.kind = kind;
    header.entryType = 0;
    header.group = group;
    header.term = term;
    header.index = index;
    return header;
  }

  /** Writes a record header; returns where its data starts. */
  #putHeader(header: RecordHeader, dataBytes: number): number {
    const at = this.#reserve(RECORD_HEADER_BYTES + dataBytes);
    putRecordHeader(this.#bytes, at, header, dataBytes);
    return at + RECORD_HEADER_BYTES;
  }

  /** Moves the end by `count`, growing as needed; returns where it was. */
  #reserve(count: number): number {
    const at = this.#end;
    this.#end = at + count;
    if (this.#end > this.#bytes.length) {
      const old = this.#bytes;
      this.#allocate(Math.max(this.#end, old.length * 2));
      // The space of a long entry was never written, so it need not be copied.
      let from = 0;
      for (const { at: start, data } of this.#long) {
        old.copy(this.#bytes, from, from, start);
        from = start + data.length;
      }
      old.copy(this.#bytes, from, from, at);
    }
    return at;
  }

  #allocate(capacity: number): void {
    const sectors = Math.ceil(capacity / SECTOR_BYTES);
    this.#bytes = Buffer.allocUnsafeSlow(sectors * SECTOR_BYTES);
    this.#words = new Uint32Array(this.#bytes.buffer, this.#bytes.byteOffset, (sectors * SECTOR_BYTES) / 4);
  }
}
