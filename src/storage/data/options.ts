import type { GroupId, LogIndex, NodeId } from '../../base/ids.ts';
import type { Logger } from '../../base/log.ts';
import type { Clock, ProcessControl, Timers } from '../../base/platform.ts';
import type { WriteAheadDisk } from './checkpoint.ts';
import type { GarbageLimits } from './collector/garbage.ts';
import type { IndexOptions } from './indexes/node-indexes.ts';
import type { KeyValueStore } from './key-value-store.ts';
import type { HistoryPolicy } from './types.ts';

export interface DataStoreOptions {
  /**
   * An open store, which belongs to the data store from now on. Its write-ahead files have been checked
   * (wal-scanner.ts).
   */
  readonly store: KeyValueStore;
  readonly identity: DataIdentity;
  /**
   * The store is marked with at least the format `current`, and refused if it has a later one than `newest`. Default:
   * DATA_FORMAT for both.
   */
  readonly formats?: { readonly current: number; readonly newest: number };
  /** The page cache has survived since the last start if this value is the same; empty if unknown. */
  readonly machineBootId: string;
  readonly process: ProcessControl;
  readonly disk: WriteAheadDisk;
  /** The directory of the files of `store`. */
  readonly directory: string;
  readonly log: Logger;
  /** True if the check of the write-ahead files found that a part at their ends was lost. Default: false. */
  readonly isTailTorn?: boolean;
  /**
   * By group, the index up to which the data is durable according to the log. A group that has applied nothing beyond
   * it is not suspect. Default: nothing.
   */
  readonly checkpoints?: ReadonlyMap<GroupId, { readonly index: LogIndex }>;
  /** Default: no history. Null: the stored policy, until `setHistory` is called. */
  readonly history?: HistoryPolicy | null;
  readonly garbageLimits?: GarbageLimits;
  /** Default: none. Indexes that the store has are then not maintained, so only a temporary store may omit them. */
  readonly indexes?: IndexOptions;
  /** Lets long work pause between ticks of the event loop. Default: it does not pause. */
  readonly eventLoop?: { readonly clock: Clock; readonly timers: Timers };
  /** Size of the batches in which long entries are written. Default: 1 MiB. */
  readonly chunkBytes?: number;
}

export interface DataIdentity {
  readonly clusterId: string;
  readonly nodeId: NodeId;
}
