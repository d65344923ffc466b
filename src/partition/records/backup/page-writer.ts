/** Collects the entries for one page of a backup (walk.ts) or of the archive (change-walk.ts), within its limits. */
import { ByteWriter } from '../../../base/bytes.ts';
import type { Slot, Timestamp } from '../../../base/ids.ts';
import { fail, tryAgain } from '../../../resp/errors.ts';
import {
  afterRecord,
  decodeRecordKey,
  encodeRecordKey,
  keyRange,
  keysEnd,
  METADATA_SLOT,
  namespaceOfRecord,
  namespaceRange,
  slotOfRecord,
  slotStart,
} from '../../../storage/data/keys.ts';
import { type Budget, isSpent, type Query, type VersionPages } from '../../../storage/data/mvcc-iterator.ts';
import { selectKeys } from '../../../storage/data/selectors.ts';
import { HistoryGone } from '../../../storage/data/versions.ts';
import { type Namespace, ONCE_NAMESPACE, TRANSACTION_NAMESPACE } from '../../../values/value.ts';
import { type Databases, namespaceAt } from '../databases.ts';
import type { PastSource } from '../past/past-source.ts';
import { isInBackup } from './contents.ts';
import type { BackupCursor } from './cursor.ts';
import { type EntryName, writeEntry } from './entries.ts';

/** Limits of a page: the stored entries that it reads, their bytes, and the bytes that it writes. */
const ENTRIES_PER_PAGE = 8_000;
const READ_BYTES_PER_PAGE = 4 * 1024 * 1024;
const BYTES_PER_PAGE = 512 * 1024;
/** Each page costs a round trip, so the limits grow by their size for each such time in it, up to this factor. */
const GROWTH = { perMs: 20, factorMax: 8 };

const selectMainRecords = selectKeys(0, ONCE_NAMESPACE);

export interface BackupSource extends PastSource {
  readonly wallAheadMs: number;
  /** A round trip to the farthest node and a sync. */
  readonly baseLatencyMs: number;
}

export class PageWriter {
  readonly entries = new ByteWriter();
  /** All iterators of the page share it. */
  readonly budget: Budget;
  readonly #bytesMax: number;

  /**
   * Throws ReplyError unless the partition has the slot of the cursor, and HistoryGone unless it has the history from
   * `oldest` on.
   */
  constructor(source: BackupSource, { slot }: BackupCursor, oldest: Timestamp) {
    const { snapshot, slots } = source;
    if (slot < slots.first || slot > slots.last) fail(tryAgain('the partition was split'));
    if (oldest < snapshot.historyFloor) throw new HistoryGone(oldest, snapshot.historyFloor);
    const factor = Math.min(GROWTH.factorMax, 1 + Math.floor(source.baseLatencyMs / GROWTH.perMs));
    this.budget = { entries: factor * ENTRIES_PER_PAGE, bytes: factor * READ_BYTES_PER_PAGE };
    this.#bytesMax = factor * BYTES_PER_PAGE;
  }

  get isFull(): boolean {
    return this.entries.length >= this.#bytesMax || isSpent(this.budget);
  }

  add({ slot, namespace, key, subkey }: EntryName, body: Uint8Array): void {
    writeEntry(this.entries, { slot, namespace, key, subkey, body });
  }

  /** The query for the keys that a backup takes, from `start` to the end of `lastSlot`. */
  keysFrom(start: Uint8Array, lastSlot: Slot): Required<Pick<Query, 'range' | 'select' | 'budget'>> {
    return { range: { start, end: keysEnd(lastSlot) }, select: selectBackupKeys, budget: this.budget };
  }
}

/** Where to continue after an iterator over `keysFrom` has ended. */
export function cursorAfter({ cursor }: VersionPages, lastSlot: Slot): BackupCursor {
  if (cursor === null) return { slot: lastSlot + 1, after: null };
  const slot = slotOfRecord(cursor.next);
  return slot > slotOfRecord(cursor.last) ? { slot, after: null } : { slot, after: nameOf(cursor.last) };
}

function selectBackupKeys(recordKey: Uint8Array): Uint8Array | null {
  const slot = slotOfRecord(recordKey);
  if (namespaceOfRecord(recordKey) === TRANSACTION_NAMESPACE) return namespaceRange(slot, TRANSACTION_NAMESPACE).end;
  const isLeftOut = slot === METADATA_SLOT && !isInBackup(nameOf(recordKey));
  return selectMainRecords(recordKey) ?? (isLeftOut ? afterRecord(recordKey) : null);
}

/** The name of the head of the key that a record belongs to. */
export function nameOf(recordKey: Uint8Array): EntryName {
  const { slot, namespace, key } = decodeRecordKey(recordKey);
  return { slot, namespace, key, subkey: '' };
}

/** The record key at which a cursor continues. `isWithinKey`: a part of the key in the cursor is left. */
export function startOf({ slot, after }: BackupCursor, isWithinKey: boolean): Uint8Array {
  if (after === null) return slotStart(slot);
  const { namespace, key } = after;
  return isWithinKey ? encodeRecordKey(slot, namespace, key) : keyRange(slot, namespace, key).end;
}

/** The namespace that each database had at a timestamp. Throws HistoryGone. */
export function namespacesAt(databases: Databases, at: Timestamp): readonly Namespace[] {
  return databases.namespaces.map((namespace) => {
    const then = namespaceAt(databases, namespace, at);
    if (then === null) throw new HistoryGone(at, databases.earlierSwap);
    return then;
  });
}
