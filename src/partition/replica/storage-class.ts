/**
 * Where groups keep their state: a Raft log, a data store, and files for snapshots. The *durable* class has them on
 * disk, and all partitions of the node share it. The *ephemeral* class has them in memory, for one group.
 *
 * The groups of a class share its store, so they take their checkpoints together.
 */
import type { GroupId, Term } from '../../base/ids.ts';
import type { DataStore } from '../../storage/data/types.ts';
import type { LogCheckpoint, RaftLog } from '../../storage/log/types.ts';
import type { WholeFiles } from '../../storage/memory/memory-files.ts';
import { isDamage } from '../damage.ts';
import { CHECKPOINT_LOG_BYTES, COMPACT_AGAIN_MS } from '../limits.ts';
import { HistoryKeeper, type HistorySettings } from './history-keeper.ts';
import type { Replica } from './replica.ts';
import { type CollectorOptions, VersionCollector } from './version-collector.ts';

export interface StorageClassOptions extends CollectorOptions {
  readonly raftLog: RaftLog;
  readonly files: WholeFiles;
  /** Longest time between checkpoints while entries arrive, in ms. */
  readonly checkpointIntervalMs: number;
  readonly history: HistorySettings;
  /** History is kept until the collector's `settingsConfirmed` is called. */
  readonly awaitsSettings?: boolean;
  /** False for the terms of earlier or later groups with the same number (cluster/ephemeral/generation.ts). */
  readonly hasTerm?: (term: Term) => boolean;
}

/** Longest time between two checkpoints on a tight disk, in ms. Only a checkpoint lets the log free its files. */
const TIGHT_CHECKPOINT_MS = 1_000;

export class StorageClass {
  readonly isDurable: boolean;
  readonly raftLog: RaftLog;
  readonly data: DataStore;
  readonly files: WholeFiles;
  /** The replicas of this class. Only the engine adds and removes them. */
  readonly replicas = new Map<GroupId, Replica>();
  readonly history: HistoryKeeper;
  readonly collector: VersionCollector;
  readonly #options: StorageClassOptions;
  #lastCheckpointMs: number;
  /** Earliest time at which the logs of all replicas are looked at again. */
  #compactAllAtMs = 0;
  #checkpointing: Promise<void> | null = null;
  #isClosed = false;

  constructor(options: StorageClassOptions) {
    this.#options = options;
    this.isDurable = options.space !== undefined;
    this.raftLog = options.raftLog;
    this.data = options.data;
    this.files = options.files;
    this.history = new HistoryKeeper(options.data, options.history, options);
    this.collector = new VersionCollector(options, this.history, this.replicas);
    this.#lastCheckpointMs = options.platform.clock.monotonicMs();
  }

  hasTerm(term: Term): boolean {
    return this.#options.hasTerm?.(term) ?? true;
  }

  /** The store holds more of a replica's entries: a checkpoint may be due, and versions may have become old. */
  appliedTo(replica: Replica): void {
    // If all replicas together exceed the limit, one of them exceeds its share.
    const mayBeDue = replica.window.uncheckpointedBytes * this.replicas.size > this.#checkpointBytes();
    this.#options.wakeAt(mayBeDue ? 0 : this.#checkpointDueMs());
    this.collector.appliedTo(replica);
  }

  /** The disk has become fuller or emptier, which changes what the log and the history may keep. */
  spaceChanged(): void {
    this.#options.wakeAt(0);
    this.collector.runAfter(0);
  }

  /** Returns when it must run next (monotonic ms). */
  runDue(): number {
    return Math.min(this.#maybeCheckpoint(), this.collector.runDue());
  }

  #checkpointBytes(): number {
    const { space } = this.#options;
    return space?.isTight === true ? Math.min(CHECKPOINT_LOG_BYTES, space.sizes.segmentBytes) : CHECKPOINT_LOG_BYTES;
  }

  #checkpointDueMs(): number {
    const { space, checkpointIntervalMs } = this.#options;
    return this.#lastCheckpointMs + (space?.isTight === true ? TIGHT_CHECKPOINT_MS : checkpointIntervalMs);
  }

  #maybeCheckpoint(): number {
    const now = this.#options.platform.clock.monotonicMs();
    const dueMs = this.#checkpointDueMs();
    let nextMs = Number.POSITIVE_INFINITY;
    let isDue = false;
    let bytes = 0;
    // One busy partition asks for due work fifty times a second.
    const areAllDue = now >= this.#compactAllAtMs;
    if (areAllDue) this.#compactAllAtMs = now + COMPACT_AGAIN_MS;
    for (const replica of this.replicas.values()) {
      if (replica.isQuarantined) continue;
      nextMs = Math.min(nextMs, this.#compact(replica, now, areAllDue));
      if (replica.applier.index !== replica.window.checkpointIndex) {
        nextMs = Math.min(nextMs, dueMs);
        bytes += replica.window.uncheckpointedBytes;
        if (now >= dueMs || bytes > this.#checkpointBytes()) isDue = true;
      }
    }
    if (!isDue) return nextMs;
    this.checkpoint().catch((error: unknown) => {
      this.#options.platform.process.fatal(isDamage(error) ? 'dataDamaged' : 'dataWrite', 'a checkpoint failed', error);
    });
    // The end of the checkpoint asks for the next run.
    return Number.POSITIVE_INFINITY;
  }

  /**
   * Returns when it must run next. Entries age between checkpoints too, and a full log takes no writes that would cause
   * the next one.
   */
  #compact({ applier, window, quiescence, wake }: Replica, nowMs: number, areAllDue: boolean): number {
    const isCheckpointed = applier.index === window.checkpointIndex;
    if (!isCheckpointed && !window.hasAgingEntries) return Number.POSITIVE_INFINITY;
    if (!areAllDue && (quiescence.isQuiesced || !isCheckpointed)) return this.#compactAllAtMs;
    if (window.compact()) wake();
    return window.awaitsCompaction ? nowMs + COMPACT_AGAIN_MS : Number.POSITIVE_INFINITY;
  }

  /** Makes the data durable and drops entries that the log need not keep. Only one checkpoint runs at a time. */
  checkpoint(): Promise<void> {
    this.#checkpointing ??= this.#checkpoint().finally(() => {
      this.#checkpointing = null;
      this.#lastCheckpointMs = this.#options.platform.clock.monotonicMs();
      // The sync allows marks of deleted records to be collected, and the checkpoint allows entries to be dropped.
      this.collector.runAfter(0);
      this.#options.wakeAt(this.#lastCheckpointMs);
    });
    return this.#checkpointing;
  }

  /** A checkpoint that begins after this call, and so covers everything that is applied now. */
  async nextCheckpoint(): Promise<void> {
    await this.#checkpointing;
    await this.checkpoint();
  }

  async #checkpoint(): Promise<void> {
    const candidates = new Map<Replica, LogCheckpoint>();
    for (const replica of this.replicas.values()) {
      if (!replica.isQuarantined) candidates.set(replica, replica.checkpointCandidate());
    }
    await this.data.sync();
    if (this.#isClosed) return;
    for (const [replica, checkpoint] of candidates) {
      if (this.replicas.get(replica.group) !== replica) continue;
      // A snapshot may have moved the replica further during the sync.
      if (checkpoint.index <= replica.window.checkpointIndex || replica.isQuarantined) continue;
      replica.window.checkpointed(checkpoint);
      replica.wake();
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.collector.close();
    await this.#checkpointing;
  }
}
