/**
 * Applies committed entries to LevelDB in the background: no answer waits for it.
 *
 * Each batch is atomic. It holds as many whole entries as are waiting (up to APPLY_BATCH_BYTES_MAX): their record
 * changes, the applied index, and the partition's state. Further entries collect while a batch is being written, and in
 * the pause after it (apply-pace.ts). So many small entries cost one batch, and a single entry is applied at once.
 *
 * A long entry is applied alone. It takes several ticks of the event loop, and so does a batch of many changes.
 *
 * A caller that needs the data exactly as of one index asks for a stop there (scrub-point.ts): a batch then ends at
 * that index.
 */
import { assert } from '../../base/assert.ts';
import { joinedCrc32 } from '../../base/checksum.ts';
import type { GroupId, LogIndex, Term } from '../../base/ids.ts';
import { sumOf } from '../../base/known-sums.ts';
import { runAs } from '../../base/stalls.ts';
import { type ConfState, ENTRY_TYPES, type Entry } from '../../raft/types.ts';
import type { AppliedState, DataStore, LongChanges, RecordChange } from '../../storage/data/types.ts';
import { isDamage } from '../damage.ts';
import { APPLY_BATCH_BYTES_MAX, LONG_ENTRY_BYTES } from '../limits.ts';
import { decodeLongEntry, type HoldState, type Split } from '../records/entry-format.ts';
import { NetChanges } from '../records/changes/net-changes.ts';
import { afterEntry, type PartitionState, PartitionStateEncoder } from '../records/partition-state.ts';
import { afterSplit, type SplitEntry, splitOff } from '../records/splits.ts';
import type { ApplyPace } from './apply-pace.ts';

export interface ApplierEvents {
  /** LevelDB holds all entries up to `index`. Those of the last batch had this size. */
  applied(index: LogIndex, bytes: number): void;
  /**
   * An entry to be applied changes the holds. It is applied after this has resolved, because changes that were
   * evaluated after the hold may be in the same entry. Never rejects.
   */
  holdsChanged(holds: HoldState): Promise<void>;
  /**
   * An entry to be applied gives slots to a new group. It is applied after this has resolved with true: then the new
   * group is on the disk. False: the replica has turned out damaged, and has left service. Never rejects.
   */
  splitting(entry: SplitEntry): Promise<boolean>;
  /** The entry was applied. */
  hasSplit(split: Split): void;
  /** The last entry that was applied has frozen the partition (records/merges.ts). */
  hasFrozen(): void;
  /** A record to be replaced cannot be read. Nothing was applied; the replica leaves service, or the process exits. */
  damaged(error: unknown): void;
  /** Membership after a configuration entry that is being applied. */
  confStateAfter(entry: Entry): ConfState;
}

interface LongEntry extends LongChanges {
  /** Decodes the changes again, so it does not consume `pieces`. */
  all(): readonly RecordChange[];
}

/** An index at which a batch must end; `reached` learns whether one did. */
interface Stop {
  readonly index: LogIndex;
  readonly reached: (isReached: boolean) => void;
}

export class Applier {
  readonly #group: GroupId;
  readonly #data: DataStore;
  readonly #events: ApplierEvents;
  #queue: Entry[] = [];
  #queuedBytes = 0;
  #isApplying = false;
  #isSuspended = false;
  #index: LogIndex;
  #term: Term;
  #state: PartitionState;
  readonly #encoder = new PartitionStateEncoder();
  #whenIdle: (() => void)[] = [];
  /** Greater than `#index`, and not below the end of the batch that is being written. */
  #stop: Stop | null = null;
  /** Index of the last entry that was handed to LevelDB. */
  #handedIndex: LogIndex;
  #resumeCount = 0;
  /** Entries up to this one are applied without a pause. */
  #urgentIndex: LogIndex = 0;
  readonly #pace: ApplyPace;
  readonly #pumpNow = (): void => {
    this.#pump();
  };

  constructor(fields: {
    readonly pace: ApplyPace;
    readonly group: GroupId;
    readonly data: DataStore;
    readonly events: ApplierEvents;
    readonly index: LogIndex;
    readonly term: Term;
    readonly state: PartitionState;
  }) {
    this.#pace = fields.pace;
    this.#group = fields.group;
    this.#data = fields.data;
    this.#events = fields.events;
    this.#index = fields.index;
    this.#handedIndex = fields.index;
    this.#term = fields.term;
    this.#state = fields.state;
  }

  /** LevelDB holds every change of the entries up to `index`, and none of later ones. */
  get index(): LogIndex {
    return this.#index;
  }

  get term(): Term {
    return this.#term;
  }

  get state(): PartitionState {
    return this.#state;
  }

  /** Bytes of committed entries that are not in LevelDB. */
  get pendingBytes(): number {
    return this.#queuedBytes;
  }

  /** Counts how often the data was replaced by other means than entries. */
  get resumeCount(): number {
    return this.#resumeCount;
  }

  /**
   * Calls `reached(true)` when LevelDB holds exactly the entries up to `index`: within this call if it does now,
   * otherwise when a batch ends there. A snapshot that the callback takes shows exactly that state. Calls
   * `reached(false)` if the applier is past the index, the data is replaced, or a new stop replaces this one.
   */
  stopAt(index: LogIndex, reached: (isReached: boolean) => void): void {
    this.endStop();
    if (this.#isSuspended || this.#handedIndex > index) reached(false);
    else if (this.#index === index) reached(true);
    else {
      this.#stop = { index, reached };
      this.prioritizeUpTo(index);
    }
  }

  /** Cancels the stop, and notifies its caller. */
  endStop(): void {
    const stop = this.#stop;
    this.#stop = null;
    stop?.reached(false);
  }

  /** Requests wait until this entry is applied. */
  prioritizeUpTo(index: LogIndex): void {
    this.#urgentIndex = Math.max(this.#urgentIndex, index);
    // The pause ends after this call, because a batch may report damage, which the caller does not expect.
    if (index > this.#index && this.#queue.length > 0) void Promise.resolve().then(this.#pumpNow);
  }

  /** Entries that arrive during a suspension are dropped; the caller of `resume` hands them in again. */
  enqueue(entry: Entry): void {
    if (this.#isSuspended) return;
    this.#queue.push(entry);
    this.#queuedBytes += entry.data.length;
    this.#pace.added(entry.data.length);
    // A long entry is applied alone, so it gains nothing from a pause.
    if (entry.data.length >= LONG_ENTRY_BYTES) this.#urgentIndex = Math.max(this.#urgentIndex, entry.index);
    if (!this.#isApplying) this.#pumpSoon();
  }

  /**
   * Stops after the present batch and drops the queue. Resolves when nothing writes to LevelDB. May be called
   * repeatedly.
   */
  async suspend(): Promise<void> {
    this.#isSuspended = true;
    this.endStop();
    this.#pace.leave(this.#pumpNow);
    this.#queue = [];
    this.#queuedBytes = 0;
    if (this.#isApplying) {
      await new Promise<void>((resolve) => {
        this.#whenIdle.push(resolve);
      });
    }
  }

  /** Continues from a state that was installed by other means. */
  resume(index: LogIndex, term: Term, state: PartitionState): void {
    assert(this.#isSuspended, 'only a suspended applier is moved');
    this.#isSuspended = false;
    this.#resumeCount++;
    this.#index = index;
    this.#handedIndex = index;
    this.#term = term;
    this.#state = state;
    this.#pump();
  }

  #pump(): void {
    if (this.#isApplying || this.#isSuspended || this.#queue.length === 0) return;
    runAs('apply', () => this.#beginBatch());
  }

  #beginBatch(): void {
    this.#pace.leave(this.#pumpNow);
    const changes = new NetChanges();
    let state = this.#state;
    let bytes = 0;
    let count = 0;
    let last: Entry | undefined;
    let holds: HoldState | null = null;
    let long: LongEntry | null = null;
    let split: Split | null = null;
    /** The state before the split. */
    let beforeSplit = state;
    for (const entry of this.#queue) {
      // The new holds decide whether versions that later entries replace are kept.
      if (holds !== null || long !== null || split !== null) break;
      if (count > 0 && entry.data.length >= LONG_ENTRY_BYTES) break;
      if (count > 0 && (bytes + entry.data.length > APPLY_BATCH_BYTES_MAX || last?.index === this.#stop?.index)) break;
      assert(entry.index === (last?.index ?? this.#index) + 1, 'an entry is applied out of order');
      if (entry.type === ENTRY_TYPES.confChange) {
        state = { ...state, confState: this.#events.confStateAfter(entry) };
      } else if (entry.data.length >= LONG_ENTRY_BYTES) {
        const decoded = decodeLongEntry(entry.data);
        const hashed = (rollingHash: number): void => {
          state = { ...state, rollingHash };
        };
        const pieces = piecesWithHash(entry.data, decoded.pieces(), { before: state.rollingHash, hashed });
        const all = (): readonly RecordChange[] => [...decoded.pieces()].flat();
        long = { index: entry.index, pieces, timestampMax: decoded.lastTimestamp, all };
        state = afterEntry(state, NO_BYTES, decoded);
        ({ holds } = decoded);
      } else if (entry.data.length > 0) {
        const decoded = changes.add(entry.data);
        state = afterEntry(state, entry.data, decoded);
        ({ holds, split } = decoded);
        beforeSplit = state;
        if (split !== null) state = afterSplit(beforeSplit, split);
      }
      bytes += entry.data.length;
      count++;
      last = entry;
    }
    if (last === undefined) return;
    this.#queue.splice(0, count);
    this.#isApplying = true;
    const { index, term } = last;
    this.#handedIndex = index;
    const applied = (): void => {
      this.#isApplying = false;
      this.#queuedBytes = Math.max(0, this.#queuedBytes - bytes);
      this.#index = index;
      this.#term = term;
      const hasFrozen = state.frozen !== null && state.frozen !== this.#state.frozen;
      this.#state = state;
      if (this.#isSuspended) {
        for (const resolve of this.#whenIdle.splice(0)) resolve();
        return;
      }
      if (this.#stop?.index === index) this.#reachStop();
      if (split !== null) this.#events.hasSplit(split);
      if (hasFrozen) this.#events.hasFrozen();
      this.#pace.pause(changes.count / Math.max(1, bytes));
      this.#events.applied(index, bytes);
      if (this.#queue.length > 0) this.#pumpSoon();
    };
    const apply = (): void => {
      try {
        const after = (): AppliedState => ({ index, term, state: this.#encoder.encode(state) });
        if (long === null) this.#data.apply(this.#group, changes, after(), applied);
        else this.#data.applyLong(this.#group, long, after, applied);
      } catch (error) {
        if (!isDamage(error)) throw error;
        this.#events.damaged(error);
        this.#giveUpBatch();
      }
    };
    const prefetchAndApply = (): void => {
      const prefetching = this.#data.prefetchReplaced(long ?? changes);
      if (prefetching === null) apply();
      else void prefetching.then(apply);
    };
    if (holds !== null) void this.#events.holdsChanged(holds).then(prefetchAndApply);
    else if (split === null) prefetchAndApply();
    else {
      void this.#events.splitting({ index, split, first: splitOff(beforeSplit, split) }).then((hasBegun) => {
        if (hasBegun) prefetchAndApply();
        else this.#giveUpBatch();
      });
    }
  }

  /** Nothing of the batch was applied, because the replica has left service. */
  #giveUpBatch(): void {
    this.#isApplying = false;
    for (const resolve of this.#whenIdle.splice(0)) resolve();
  }

  #reachStop(): void {
    const stop = this.#stop;
    this.#stop = null;
    stop?.reached(true);
  }

  /**
   * Starts the next batch now if the pause is over, or if many bytes or requests are waiting; otherwise after the
   * pause.
   */
  #pumpSoon(): void {
    if (this.#index < this.#urgentIndex) this.#pump();
    else this.#pace.soon(this.#pumpNow, this.#queuedBytes);
  }
}

const NO_BYTES = new Uint8Array(0);
/** The entry was sent in pieces of this size, so their checksums are known. */
const HASHED_BYTES = 128 * 1024;

/** The records of a long entry. Before them come empty pieces; each computes one step of the entry's hash. */
function* piecesWithHash(
  data: Uint8Array,
  records: Iterable<readonly RecordChange[]>,
  { before, hashed }: { readonly before: number; readonly hashed: (rollingHash: number) => void },
): Generator<readonly RecordChange[], void, undefined> {
  let hash = before;
  for (let at = 0; at < data.length; at += HASHED_BYTES) {
    const part = data.subarray(at, at + HASHED_BYTES);
    hash = joinedCrc32(hash, sumOf(part), part.length);
    yield [];
  }
  hashed(hash);
  yield* records;
}
