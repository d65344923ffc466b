/**
 * Writes the changes of each group's log entries together with its applied state. On the hot path: `apply` once per
 * committed batch of entries.
 *
 * Problem. The underlying store is not synced with each batch, and a power cut may remove an earlier batch while a
 * later one survives (checkpoint.ts). The Raft log can replay entries. So the store must know exactly which of its data
 * is complete, and replaying must be harmless.
 *
 * - One batch contains all changes of an entry: records, older versions, applied index, the partition's own state.
 *   Replaying entries over a state that already has some of their effects leads to the same state, because each change
 *   puts or deletes a whole record.
 * - After a crash of the process alone, the store has everything that was written, and replay starts after the applied
 *   index. The store recognises this case by the machine's boot id, which is the same as at the last open. After a
 *   crash of the machine, replay starts after the log's checkpoint, and every group is *suspect* up to the stored
 *   index: its effects up to there may be incomplete. The batch that stores the new boot id also stores which groups
 *   are suspect. Otherwise, after a second crash of the process only, a half-replayed state would look complete. A
 *   group stops being suspect with the batch that reaches the suspect index.
 * - A long entry is the exception: it is written in several batches, because a single one would block the thread and
 *   need a second copy in memory. The first of them notes the index of the entry, the last one removes the note and has
 *   the new applied state. After a crash in between, the group is suspect up to that index, as after a crash of the
 *   machine.
 * - Ranges that are being replaced are marked (install.ts).
 */
import { assert } from '../../base/assert.ts';
import { ByteWriter } from '../../base/bytes.ts';
import type { GroupId, LogIndex, Timestamp } from '../../base/ids.ts';
import { isPauseDue, SLICE_MS } from '../../base/pause.ts';
import { runAs } from '../../base/stalls.ts';
import type { BatchWriter } from './batch-writer.ts';
import type { ChangeIndex } from './change-index.ts';
import type { History } from './history.ts';
import type { Coverage } from './indexes/coverage.ts';
import type { NodeIndexes } from './indexes/node-indexes.ts';
import type { JointBatch } from './joint-batch.ts';
import type { KeyValueStore, StoreBatch } from './key-value-store.ts';
import {
  chunkKey,
  EMPTY_GROUP,
  encodeGroup,
  groupKey,
  NODE_PREFIX,
  replacementKey,
  sealMetadata,
  STORED_CHUNK,
  type StoredGroup,
  type StoredReplacement,
} from './metadata.ts';
import type { DataStoreOptions } from './options.ts';
import type { RecoveredStore } from './recovery.ts';
import type { AppliedState, BatchChanges, LongChanges, RecordChange } from './types.ts';

/** Size of the batches in which a long entry is written, in bytes. */
const CHUNK_BYTES = 1024 * 1024;
/** A batch of this many changes takes several milliseconds to fill, so that is done in slices. */
const SLICED_CHANGES_MIN = 2_048;
/** Such batches come with many requests, each of which takes several ticks and is delayed by a slice in each. */
const BATCH_SLICE_MS = 3;

/** The state of a group in the store. Fields change only when a batch or an install of the group begins or ends. */
export interface GroupState {
  readonly key: Uint8Array;
  index: LogIndex;
  timestampMax: Timestamp;
  suspectUpTo: LogIndex;
  installedIndex: LogIndex;
  /** The indexes have received the entries of all changes up to this log entry. */
  indexedUpTo: LogIndex;
  /** A batch, an install or a removal is in progress; no other may begin. */
  isBusy: boolean;
}

interface Parts {
  readonly store: KeyValueStore;
  readonly history: History;
  readonly indexes: NodeIndexes;
  readonly changeIndex: ChangeIndex;
  readonly writer: BatchWriter;
  readonly joint: JointBatch;
  readonly sync: () => Promise<void>;
}

export class StoredGroups {
  /** Marked groups (install.ts), including those whose install was ended by a crash or a shutdown. */
  readonly marks: Map<GroupId, StoredReplacement>;
  readonly #parts: Parts;
  readonly #options: Pick<DataStoreOptions, 'eventLoop' | 'chunkBytes'>;
  readonly #isSameBoot: boolean;
  readonly #groups = new Map<GroupId, GroupState>();
  /** Encodes the group state in `apply`; can be reused at once, because batches copy their operations. */
  readonly #groupWriter = new ByteWriter(1024);
  #isClosed = false;

  constructor(parts: Parts, recovered: RecoveredStore, options: Pick<DataStoreOptions, 'eventLoop' | 'chunkBytes'>) {
    this.#parts = parts;
    this.#options = options;
    this.#isSameBoot = recovered.isSameBoot;
    this.marks = recovered.marks;
    for (const [group, stored] of recovered.groups) this.#groups.set(group, newGroupState(group, stored));
  }

  apply(group: GroupId, changes: BatchChanges, applied: AppliedState, done: () => void): void {
    const { history, indexes, writer, joint, sync } = this.#parts;
    if ('net' in changes && changes.count >= SLICED_CHANGES_MIN && this.#slicingLoop() !== undefined) {
      const { timestampMax } = changes;
      const whole = { index: applied.index, pieces: changes.net(), timestampMax, isAtomic: true };
      this.applyLong(group, whole, () => applied, done);
      return;
    }
    const state = this.begin(group);
    assert(applied.index > 0, 'entries begin at index 1');
    this.#noteReplay(state, applied.index);
    const { batch } = joint;
    const all = history.mode === 'off' ? [] : 'all' in changes ? changes.all() : changes;
    try {
      // This comes first: if a replaced record is unreadable, the batch contains only copies and no change.
      history.addVersions(batch, all);
    } catch (error) {
      state.isBusy = false;
      throw error;
    }
    if (history.mode === 'on') this.#parts.changeIndex.add(batch, all);
    let bytes = applied.state.length;
    const indexed: ReturnType<NodeIndexes['prepare']>[] = [];
    for (const piece of 'net' in changes ? changes.net() : [changes]) {
      bytes += addChanges(batch, piece, state);
      indexed.push(indexes.prepare(piece));
    }
    history.observe(state.timestampMax);
    this.addState(batch, { group, state, applied });
    const written = (): void => {
      for (const addEntries of indexed) addEntries?.();
      state.indexedUpTo = applied.index;
      state.isBusy = false;
      done();
    };
    if (!history.needsSync) {
      joint.added(bytes, written);
      return;
    }
    // The group waits for a sync, which limits the copies that the history must remember until they are durable.
    joint.added(bytes, () => {
      sync().then(written, (error: unknown) => writer.fail('a sync failed', error));
    });
  }

  /** Undefined if changes cannot be applied in slices: syncs and the collector of versions must not run in between. */
  #slicingLoop(): DataStoreOptions['eventLoop'] {
    return this.#parts.history.mode === 'off' ? this.#options.eventLoop : undefined;
  }

  applyLong(group: GroupId, changes: LongChanges, applied: () => AppliedState, done: () => void): void {
    const { store, history, indexes, writer } = this.#parts;
    const { chunkBytes = CHUNK_BYTES } = this.#options;
    const eventLoop = this.#slicingLoop();
    const { pieces, timestampMax, index, isAtomic = false } = changes;
    if (eventLoop === undefined) {
      const all: RecordChange[] = [];
      for (let piece = pieces.next(); piece.done !== true; piece = pieces.next())
        for (const one of piece.value) all.push(one);
      this.apply(group, all, applied(), done);
      return;
    }
    const state = this.begin(group);
    this.#noteReplay(state, index);
    // If history is switched on meanwhile, it begins after these changes, which have no copies.
    if (timestampMax > state.timestampMax) state.timestampMax = timestampMax;
    history.observe(timestampMax);
    let batch = store.batch();
    let bytes = 0;
    let chunkCount = 0;
    /** The indexes may be opened between two slices, and then need the earlier changes too. */
    const unindexed: RecordChange[] = [];
    const indexed: ReturnType<NodeIndexes['prepare']>[] = [];
    const write = (written: () => void): void => {
      indexed.push(indexes.prepare(unindexed.splice(0)));
      writer.write(batch, () => {
        for (const addEntries of indexed.splice(0)) addEntries?.();
        written();
      });
    };
    const goOn = (): void => runAs('apply', fillSlice);
    const fillSlice = (): void => {
      if (this.#isClosed) return;
      const sinceMs = eventLoop.clock.monotonicMs();
      for (let piece = pieces.next(); piece.done !== true; piece = pieces.next()) {
        for (const change of piece.value) {
          addChange(batch, change);
          unindexed.push(change);
          bytes += change.key.length + (change.sealed?.length ?? 0);
        }
        if (indexes.isOpen) indexed.push(indexes.prepare(unindexed.splice(0)));
        if (bytes >= chunkBytes && !isAtomic) {
          if (chunkCount++ === 0) batch.put(chunkKey(group), sealMetadata(chunkKey(group), STORED_CHUNK, index));
          state.suspectUpTo = Math.max(state.suspectUpTo, index);
          write(goOn);
          batch = store.batch();
          bytes = 0;
          return;
        }
        if (isPauseDue(eventLoop.clock, sinceMs, isAtomic ? BATCH_SLICE_MS : SLICE_MS)) {
          eventLoop.timers.endOfTick(goOn);
          return;
        }
      }
      if (chunkCount > 0) batch.delete(chunkKey(group));
      this.addState(batch, { group, state, applied: applied() });
      write(() => {
        state.indexedUpTo = state.index;
        state.isBusy = false;
        done();
      });
    };
    goOn();
  }

  /** Completes a batch with the new applied state of the group, which ends its mark. */
  addState(
    batch: StoreBatch,
    { group, state, applied }: { readonly group: GroupId; readonly state: GroupState; readonly applied: AppliedState },
  ): void {
    if (this.marks.has(group)) this.dropMark(batch, group);
    state.index = applied.index;
    if (state.index >= state.suspectUpTo) state.suspectUpTo = 0;
    batch.put(state.key, encodeGroup(state.key, storedGroup(state, applied), this.#groupWriter));
  }

  dropMark(batch: StoreBatch, group: GroupId): void {
    batch.delete(replacementKey(group));
    this.marks.delete(group);
  }

  /** Reserves the group for one operation. */
  begin(group: GroupId): GroupState {
    assert(!this.#isClosed, 'the data store is closed');
    let state = this.#groups.get(group);
    if (state === undefined) {
      state = newGroupState(group, null);
      this.#groups.set(group, state);
    }
    assert(!state.isBusy, `group ${group} has an operation under way`);
    state.isBusy = true;
    return state;
  }

  /**
   * An entry before the stored index means that the log is being replayed: the state is suspect until it reaches that
   * index again.
   */
  #noteReplay(state: GroupState, index: LogIndex): void {
    if (index >= state.index) return;
    assert(!this.#isSameBoot, `entry ${index} was applied before: the store holds ${state.index}`);
    if (state.index > state.suspectUpTo) state.suspectUpTo = state.index;
  }

  isExact(group: GroupId): boolean {
    return (this.#groups.get(group)?.suspectUpTo ?? 0) === 0;
  }

  get isReplaying(): boolean {
    return [...this.#groups.values()].some((state) => state.suspectUpTo > 0);
  }

  get coverage(): Coverage {
    return [...this.#groups].map(([group, { indexedUpTo }]) => ({ group, index: indexedUpTo }));
  }

  forget(group: GroupId): void {
    this.#groups.delete(group);
  }

  close(): void {
    this.#isClosed = true;
  }
}

/** Returns the size of the records. */
function addChanges(batch: StoreBatch, changes: readonly RecordChange[], state: GroupState): number {
  let bytes = 0;
  for (const change of changes) {
    addChange(batch, change);
    bytes += change.sealed?.length ?? 0;
    if (change.timestamp > state.timestampMax) state.timestampMax = change.timestamp;
  }
  return bytes;
}

function addChange(batch: StoreBatch, { key, sealed, wasAbsent }: RecordChange): void {
  assert((key[0] ?? 0xff) < NODE_PREFIX, "a change of one of the store's own keys");
  if (sealed === null) batch.delete(key, wasAbsent ? 0 : undefined);
  else batch.put(key, sealed);
}

function newGroupState(group: GroupId, stored: StoredGroup | null): GroupState {
  const { index, timestampMax, suspectUpTo, installedIndex } = stored ?? EMPTY_GROUP;
  return { key: groupKey(group), index, timestampMax, suspectUpTo, installedIndex, indexedUpTo: index, isBusy: false };
}

/** Copies field by field, because object spread would cost more than the encoding. */
function storedGroup(group: GroupState, { index, term, state }: AppliedState): StoredGroup {
  const { timestampMax, suspectUpTo, installedIndex } = group;
  return { index, term, timestampMax, suspectUpTo, installedIndex, state };
}
