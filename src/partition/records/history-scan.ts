/**
 * Pages of the keys that existed at a timestamp, for long scans: all pages show the same timestamp, whatever changes
 * meanwhile.
 *
 * A page is one walk over newest records and their versions (storage/data/versions.ts). A cursor is a slot and a hash
 * of the last key, as in scanner.ts. Its position is remembered, or found by walking over the slot. If the key's last
 * version was collected meanwhile, the slot is walked over again: keys may be returned twice, but none is missed.
 */
import { msOfTimestamp } from '../../base/hlc.ts';
import type { Timestamp } from '../../base/ids.ts';
import type { ScanPage, ScanRequest } from '../../commands/framework/view.ts';
import { historyGone, fail } from '../../resp/errors.ts';
import { recordKeyLength, slotOfRecord } from '../../storage/data/keys.ts';
import type { DataSnapshot } from '../../storage/data/types.ts';
import { PastScan } from '../../storage/data/versions.ts';
import { SCAN_CURSORS_MAX } from '../limits.ts';
import { flushedBefore, flushesOf, type PartitionState } from './partition-state.ts';
import { isElement, keyRecordAt, keysEnd, slotEnd, slotStart, startAfter } from './record-reader.ts';
import { cursorAfter, cursorAtSlot, FROM_SLOT_START, positionOfCursor } from './scanner.ts';

/** Records and versions that a page may visit, and their bytes: a page that finds too few keys ends early. */
const RECORDS_PER_PAGE_MAX = 20_000;
const BYTES_PER_PAGE_MAX = 16 * 1024 * 1024;
const KEYS_PER_READ = 1_000;
const BYTES_PER_READ = 1024 * 1024;

export interface HistoryScannerHost {
  readonly slots: { readonly first: number; readonly last: number };
  /** `endSlot`: greatest slot of all partitions, where a scan of the whole keyspace ends. */
  readonly scanner: { readonly endSlot: number };
}

export class HistoryScanner {
  readonly #host: HistoryScannerHost;
  /** Recent cursors, each with the record key at which it continues, oldest first. */
  readonly #cursorKeys = new Map<bigint, Uint8Array>();

  constructor(host: HistoryScannerHost) {
    this.#host = host;
  }

  /** Rejects with ReplyError or HistoryGone if the versions of that time are not kept, for all keys or for one. */
  async scan(
    snapshot: DataSnapshot,
    state: PartitionState,
    { scan: request, at }: { readonly scan: ScanRequest; readonly at: Timestamp },
  ): Promise<ScanPage> {
    if (at < snapshot.historyFloor) fail(historyGone(at, snapshot.historyFloor));
    const flushedAt = flushedBefore(state, request.namespace, at);
    if (flushedAt === null) return fail(historyGone(at, flushesOf(state, request.namespace).from));
    const atMs = msOfTimestamp(at);
    const start = await this.#startOf(request.cursor, snapshot);
    const { last } = this.#host.slots;
    const walked = { records: 0, bytes: 0 };
    let walk = new PastScan(snapshot, { start, end: slotEnd(last) }, at, walked);
    const keys: string[] = [];
    let looked = 0;
    const isEnough = (): boolean => walked.records >= RECORDS_PER_PAGE_MAX || walked.bytes >= BYTES_PER_PAGE_MAX;
    try {
      for (;;) {
        const next = await walk.next(isEnough);
        if (next === null) return { keys, next: this.#afterPartition() };
        if (isElement(next.key)) {
          // No key is stored after the elements of collections in their slot.
          const slot = slotOfRecord(next.key) + 1;
          if (slot > last) return { keys, next: this.#afterPartition() };
          await walk.close();
          walk = new PastScan(snapshot, { start: slotStart(slot), end: slotEnd(last) }, at, walked);
          continue;
        }
        if (next.record !== null) {
          looked++;
          const found = keyRecordAt(next.key, next.record);
          const isThere =
            found.isKeyRecord &&
            found.namespace === request.namespace &&
            found.timestamp > flushedAt &&
            (found.expiresAtMs === 0 || found.expiresAtMs > atMs) &&
            (request.type === undefined || found.type === request.type);
          if (isThere && request.matches(found.key)) keys.push(found.key);
        }
        if (looked >= request.count || next.record === null) return { keys, next: this.#cursorAfter(next.key) };
      }
    } finally {
      await walk.close();
    }
  }

  async #startOf(cursor: bigint, snapshot: DataSnapshot): Promise<Uint8Array> {
    const { first, last } = this.#host.slots;
    const position = positionOfCursor(cursor);
    if (cursor === 0n || position.slot < first) return slotStart(first);
    if (position.slot > last) return slotEnd(last);
    if (position.hash === FROM_SLOT_START) return slotStart(position.slot);
    const known = this.#cursorKeys.get(cursor);
    if (known !== undefined) return known;
    const range = { start: slotStart(position.slot), end: keysEnd(position.slot) };
    const iterator = snapshot.iterate(range, { keysOnly: true, withVersions: true });
    try {
      for (;;) {
        const records = await iterator.next(KEYS_PER_READ, BYTES_PER_READ);
        if (records.length === 0) return range.start;
        for (const { key } of records) {
          const recordKey = key.subarray(0, recordKeyLength(key));
          if (cursorAfter(position.slot, recordKey) === cursor) return startAfter(recordKey);
        }
      }
    } finally {
      await iterator.close();
    }
  }

  #cursorAfter(recordKey: Uint8Array): bigint {
    const cursor = cursorAfter(slotOfRecord(recordKey), recordKey);
    this.#cursorKeys.delete(cursor);
    this.#cursorKeys.set(cursor, startAfter(recordKey));
    if (this.#cursorKeys.size > SCAN_CURSORS_MAX) {
      const [oldest] = this.#cursorKeys.keys();
      if (oldest !== undefined) this.#cursorKeys.delete(oldest);
    }
    return cursor;
  }

  #afterPartition(): bigint {
    const { last } = this.#host.slots;
    return last >= this.#host.scanner.endSlot ? 0n : cursorAtSlot(last + 1);
  }
}
