/**
 * The log of a node: one durable, append-only journal for all Raft groups. One write and one sync per flush make all
 * staged changes durable. README.md in this folder describes the design.
 */
import type { GroupId, LogIndex, NodeId, Term } from '../../base/ids.ts';

/** Structurally equal to raft's Entry: storage and raft do not import each other. */
export interface LogEntry {
  readonly term: Term;
  readonly index: LogIndex;
  readonly type: number;
  readonly data: Uint8Array;
}

export interface LogHardState {
  readonly term: Term;
  readonly vote: NodeId;
  readonly commit: LogIndex;
}

/** Replay of a group may start here after a machine crash: everything up to `index` is durable in the data store. */
export interface LogCheckpoint {
  readonly index: LogIndex;
  readonly term: Term;
  /**
   * State of the partition as of `index` that its records do not contain. Encoded by the partition and not read here.
   */
  readonly state: Uint8Array;
}

/** The state of one group as the disk held it. */
export interface RecoveredGroup {
  readonly hardState: LogHardState;
  readonly checkpoint: LogCheckpoint;
  /** Contiguous; the first one follows `compacted.index`. */
  readonly entries: readonly LogEntry[];
  /** Last entry that was compacted or replaced by a snapshot; {0, 0} if there was none. */
  readonly compacted: { readonly index: LogIndex; readonly term: Term };
}

export interface LogIdentity {
  readonly clusterId: string;
  readonly nodeId: NodeId;
}

/**
 * Callers stage the changes of a tick, then call `flush` once. Changes of a group take effect in the order of staging.
 * A failed write ends the process (FatalReason `logWrite`): `done` is never called with an error.
 */
export interface RaftLog {
  /** Groups found at open and not removed since, by id; empty after `releaseRecovered`. */
  readonly recovered: ReadonlyMap<GroupId, RecoveredGroup>;
  /** Frees the memory of `recovered`. Call it once its content has been read. */
  releaseRecovered(): void;
  /** Replaces all entries from entries[0].index on. The data arrays must not change until the flush is done. */
  stageEntries(group: GroupId, entries: readonly LogEntry[]): void;
  stageHardState(group: GroupId, hardState: LogHardState): void;
  /** Entries up to `index` are not needed any more. Disk space is freed by whole segments. */
  stageCompaction(group: GroupId, upTo: { readonly index: LogIndex; readonly term: Term }): void;
  stageCheckpoint(group: GroupId, checkpoint: LogCheckpoint): void;
  /** Empties the log of the group, which starts after `checkpoint` from now on: a snapshot replaced it. */
  stageReset(group: GroupId, checkpoint: LogCheckpoint): void;
  /** Removes the group: its replica has left this node. */
  stageRemoval(group: GroupId): void;
  /** Allows a flush without changes, which shows how long the disk takes. */
  stageProbe(): void;
  /** True if there are staged changes that no flush contains yet. */
  readonly hasStaged: boolean;
  /** Size of a flush that would start now. It must stay below FLUSH_PAYLOAD_BYTES_MAX. */
  readonly stagedBytes: number;
  /** True while a flush is in progress; `flush` must not be called then. */
  readonly isFlushing: boolean;
  /** Chunks of long flushes that are durable; it rises while one is being written. */
  readonly writtenChunks: number;
  /** Rises while a flush of several writes makes progress: with each chunk, and while its segment is allocated. */
  readonly completedSteps: number;
  /** Makes everything staged durable, then calls back once. `mayBlock`: see WritableFile. */
  flush(done: () => void, mayBlock?: boolean): void;
  /** Bytes on disk that hold live or not yet freed records. */
  readonly sizeBytes: number;
  /**
   * Bytes on disk that cannot be freed because of this group: from the segment with its oldest entry on. 0 if it has no
   * entries.
   */
  heldBytes(group: GroupId): number;
  close(): Promise<void>;
}

/** The log of a new group, whose first state is that of the checkpoint. */
export function logBeginningAt(checkpoint: LogCheckpoint, vote = 0): RecoveredGroup {
  const { index, term } = checkpoint;
  return { hardState: { term, vote, commit: index }, checkpoint, entries: [], compacted: { index, term } };
}
