/**
 * Moves the elements or pages of a key into the key's own slot, so that a split does not separate them.
 *
 * Problem. RENAME leaves the records of a large value in the slot of the old name (base/subrecord-ids.ts). That is
 * harmless until a split falls between the two slots. The value may be larger than memory, and may change all the time.
 *
 * Idea. The records are copied from LevelDB as they are, to a new id, and are staged (staged-writes.ts). From the start
 * of the copy, each change of an old record is repeated under the new id before its batch closes, and the copy skips
 * such records. When LevelDB holds the whole copy, one short change points the key at the new id. No request waits.
 *
 * Invariants:
 * - While a split is under way, RENAME leaves no records on the other side of it (EvaluationView.splitAt). So the keys
 *   that the split has found (records/split-scan.ts) are all that must be moved.
 * - If leadership ends or the key gets another value, the copy belongs to no key, and the sweeper deletes it.
 */
import type { Slot, Timestamp } from '../../base/ids.ts';
import { slotOfId } from '../../base/subrecord-ids.ts';
import { elementNameOf, elementRange, encodeElementKey, isWithin } from '../../storage/data/keys.ts';
import { readPage } from '../../storage/data/mvcc-iterator.ts';
import { SEAL_BYTES } from '../../storage/data/records.ts';
import type { RecordChange, RecordRange } from '../../storage/data/types.ts';
import { LargeCollection, newCollectionId } from '../../values/collections/large.ts';
import { idsOf, isStoredApart, type StoredApart } from '../../values/stored-ids.ts';
import type { Batch } from '../evaluate/batch.ts';
import { writeRecord } from '../evaluate/record-writer.ts';
import type { ResidentKey } from '../evaluate/cache/resident-key.ts';
import type { StagedContent } from '../evaluate/staged-content.ts';
import { recordChangesIn } from '../records/entry-format.ts';
import type { KeyName } from '../records/transaction-parts.ts';
import type { LeaderHost } from './leader-host.ts';
import type { Task } from './scheduler.ts';
import type { StagingParts } from './staged-writes.ts';

/** The limits of one read from LevelDB. */
const READ_BUDGET = { entries: 4_000, bytes: 1024 * 1024 };

/** The copy of the records under one id. */
export class RecordCopy {
  readonly slot: Slot;
  readonly id: string;
  readonly source: RecordRange;
  /** The names of the records that have changed since the copy began. */
  readonly #changed = new Set<string>();
  /** A change is repeated after later records of its batch, but the versions of a record must be in order. */
  #timestamp: Timestamp = 0;

  constructor(slot: Slot, sourceId: string, id: string) {
    this.slot = slot;
    this.id = id;
    this.source = elementRange(slot, sourceId);
  }

  /** Repeats a change if it is one of a source record. */
  follow(batch: Batch, { key, sealed, timestamp }: RecordChange): void {
    if (!isWithin(key, this.source)) return;
    const name = elementNameOf(key);
    this.#changed.add(name);
    this.#write(batch, timestamp, name, sealed?.subarray(SEAL_BYTES) ?? null);
  }

  /** Source records that were read from LevelDB. */
  contentOf(records: readonly { readonly key: Uint8Array; readonly payload: Uint8Array }[]): StagedContent {
    let at = 0;
    const writeNext = (batch: Batch, timestamp: Timestamp): boolean => {
      const record = records[at++];
      if (record === undefined) return false;
      const name = elementNameOf(record.key);
      if (!this.#changed.has(name)) this.#write(batch, timestamp, name, record.payload);
      return true;
    };
    return { slot: this.slot, id: this.id, writeNext };
  }

  /** The owner record, whose name is empty, is written when the key gets the id. */
  #write(batch: Batch, timestamp: Timestamp, name: string, payload: Uint8Array | null): void {
    if (name === '') return;
    this.#timestamp = Math.max(this.#timestamp, timestamp);
    writeRecord(batch, encodeElementKey(this.slot, this.id, name), this.#timestamp, payload);
  }
}

export class Relocations {
  readonly #host: LeaderHost;
  readonly #parts: StagingParts;
  #isRunning = false;
  #hasLackedSpace = false;

  constructor(host: LeaderHost, parts: StagingParts) {
    this.#host = host;
    this.#parts = parts;
  }

  get isRunning(): boolean {
    return this.#isRunning;
  }

  /** True if the last run has left out a key because the disk had no space for its copy. */
  get hasLackedSpace(): boolean {
    return this.#hasLackedSpace;
  }

  /** Moves the records of these keys, one key after the other. */
  start(names: readonly KeyName[]): void {
    this.#isRunning = true;
    this.#hasLackedSpace = false;
    this.#parts.scheduler.add(this.#relocateAll(names));
  }

  *#relocateAll(names: readonly KeyName[]): Task {
    const { evaluator, staged } = this.#parts;
    for (const name of names) {
      const resident = this.#load(name);
      if (resident === undefined || !this.#isElsewhere(resident, resident.value)) continue;
      if (!this.#hasSpaceFor(resident.value)) {
        this.#hasLackedSpace = true;
        continue;
      }
      resident.pinCount++;
      yield* this.#relocate(resident, resident.value);
      resident.pinCount--;
      evaluator.beforeClose = null;
      staged.release(this);
      yield;
    }
    this.#isRunning = false;
  }

  #load({ namespace, key }: KeyName): ResidentKey | undefined {
    const { evaluator } = this.#parts;
    evaluator.beginInBackground();
    return evaluator.view.residents.get(namespace, key) ?? evaluator.view.stored.load(namespace, key);
  }

  /** False if the records are in the key's slot by now. */
  #isElsewhere({ key }: ResidentKey, value: ResidentKey['value']): value is StoredApart {
    const slot = this.#host.slotOf(key);
    return isStoredApart(value) && slotOfId(value.id, slot) !== slot;
  }

  #hasSpaceFor(value: StoredApart): boolean {
    const { disks } = this.#host;
    const bytes = value instanceof LargeCollection ? value.bytes : value.byteLength;
    return disks === undefined || (!disks.isLow && disks.refusalOfSize(bytes) === null);
  }

  *#relocate(resident: ResidentKey, first: StoredApart): Task {
    const { evaluator } = this.#parts;
    const { view } = evaluator;
    const slot = this.#host.slotOf(resident.key);
    const copies = new Map(
      idsOf(first).map((id) => [id, new RecordCopy(slot, id, newCollectionId(this.#host.random))]),
    );
    const held = (): StoredApart | null => {
      const { value } = resident;
      if (!view.residents.holds(resident)) return null;
      return isStoredApart(value) && idsOf(value).every((id) => copies.has(id)) ? value : null;
    };
    // Staging empty content registers the new ids, so that the sweeper does not delete the changes that are copied.
    for (const copy of copies.values()) yield* this.#parts.staged.write(this, copy.contentOf([]));
    evaluator.closeBatch();
    evaluator.beforeClose = (batch) => {
      // The changes are copied first, because `follow` appends to the batch and may reallocate its buffer.
      for (const change of recordChangesIn(Buffer.from(batch.changes())))
        for (const copy of copies.values()) copy.follow(batch, change);
    };
    yield* this.#untilApplied();
    for (const copy of copies.values()) yield* this.#copy(copy, () => held() !== null);
    // Elements that are not in memory will be read under the new id.
    yield* this.#untilApplied();
    while (held() !== null && (resident.lock !== null || view.participants.locks.exclusiveHolder !== null))
      yield 'stalled';
    const value = held();
    if (value === null) return;
    evaluator.closeBatch();
    evaluator.beginInBackground();
    view.changes.isDecided = true;
    view.changes.relocate(resident, value, (id) => copies.get(id)?.id ?? id);
    evaluator.keepChanges();
  }

  *#copy(copy: RecordCopy, isWanted: () => boolean): Task {
    const { data } = this.#host;
    let start: Uint8Array | undefined = copy.source.start;
    while (start !== undefined && isWanted()) {
      const range: RecordRange = { start, end: copy.source.end };
      const { versions, cursor } = yield* this.#parts.diskReads.inTask(
        readPage(data, { range, budget: { ...READ_BUDGET } }),
      );
      yield* this.#parts.staged.write(this, copy.contentOf(versions));
      start = cursor?.next;
    }
  }

  *#untilApplied(): Task {
    const index = this.#parts.evaluator.lastChangeIndex;
    this.#host.prioritizeUpTo(index);
    while (this.#host.appliedIndex < index) yield 'stalled';
  }
}
