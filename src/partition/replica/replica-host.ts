import type { EncodingLimits } from '../../commands/framework/encoding-limits.ts';
import type { GroupId, LogIndex, NodeId, Slot, Term } from '../../base/ids.ts';
import type { Logger } from '../../base/log.ts';
import type { Clock, Random } from '../../base/platform.ts';
import type { Announcement } from '../../commands/framework/publication.ts';
import type { EphemeralView } from '../../commands/framework/view.ts';
import type { RaftCore } from '../../raft/core.ts';
import type { Message } from '../../raft/types.ts';
import type { DataStore } from '../../storage/data/types.ts';
import type { RaftLog } from '../../storage/log/types.ts';
import type { EventDemand } from '../evaluate/event-demand.ts';
import type { KeyspaceStats } from '../evaluate/keyspace-stats.ts';
import type { WriteFlow } from '../leader/flow/log-pressure.ts';
import type { LeaseOptions } from '../leader/leadership.ts';
import type { RedlockDetector } from '../leader/locks/redlock-detector.ts';
import type { MemoryBudget } from '../evaluate/cache/resident.ts';
import type { NodeDataLimit } from '../leader/eviction/eviction.ts';
import type { HoldState, Split } from '../records/entry-format.ts';
import type { PartitionState } from '../records/partition-state.ts';
import type { RecordReader } from '../records/record-reader.ts';
import type { Scanner } from '../records/scanner.ts';
import type { SplitEntry } from '../records/splits.ts';
import type { ApplyPace } from './apply-pace.ts';
import type { LogBudget } from '../leader/flow/log-budget.ts';
import type { ClusterDisks } from './replica-disk.ts';
import type { ReplicaMinimum } from './replica-minimum.ts';
import type { CommandFeature } from '../../commands/framework/features.ts';
import type { RevisionOrder } from '../revision-order.ts';

/** What all replicas of a node share. */
export interface NodeServices {
  readonly node: NodeId;
  readonly clock: Clock;
  readonly log: Logger;
  readonly raftLog: RaftLog;
  readonly data: DataStore;
  /** Absent for the group of the ephemeral class. */
  readonly disks?: ClusterDisks | undefined;
  /** As `disks`. */
  readonly dataLimit?: NodeDataLimit | undefined;
  /** As `disks`. */
  readonly flow?: WriteFlow | undefined;
  /** As `disks`. */
  readonly order?: RevisionOrder | undefined;
  readonly budget: MemoryBudget;
  readonly logBudget: LogBudget;
  readonly applyPace: ApplyPace;
  readonly keyspaceStats: KeyspaceStats;
  readonly redlockDetector?: RedlockDetector | undefined;
  readonly eventDemand: EventDemand;
  readonly encodingLimits: () => EncodingLimits;
  /** The number of records of KAHUNA.ONCE that one user may have in one partition. */
  readonly onceRecordsMax: () => number;
  /** The number of records of locks above which a partition deletes those of free locks. */
  readonly lockRecordsMax: () => number;
  /** True during CLIENT PAUSE on this node. */
  readonly isExpiryPaused?: () => boolean;
  /** Absent: writes need only a majority. */
  readonly replicaMinimum?: ReplicaMinimum | undefined;
  readonly random: Random;
  /**
   * By how much partition time was behind the wall clock when this node last ran, in ms; 0 if other nodes can supply
   * the time.
   */
  timeLagMs(): number;
  readonly inputDelay?: { readonly ms: number };
  /** Asks for `runDue` at this monotonic time (ms), or soon after. */
  wakeAt(atMs: number): void;
  /** Monotonic ms at which long work of the group last made progress; -Infinity if none did. */
  lastProgressMs(group: GroupId): number;
  readonly load?: { readonly baseLatencyMs: number };
  hasFeature(feature: CommandFeature): boolean;
  /** Long work of the group makes progress on this node. */
  noteProgress(group: GroupId): void;
  /** A transaction was prepared or decided here, and may have to be settled. */
  transactionOpened(): void;
  /** Sends messages of committed entries to the subscribers. */
  publish(announcements: readonly Announcement[]): void;
}

/** The node around a replica, as the replica uses it. */
export interface ReplicaHost<Replica> extends NodeServices {
  /** Schedules this replica's `handleReady` for the end of the current event-loop tick. */
  wake(replica: Replica): void;
  /** Like `wake`, but the call may wait for the next flush of the log, for at most DEFERRED_FLUSH_MS. */
  wakeSoon(replica: Replica): void;
  send(group: GroupId, message: Message): void;
  /** Sends the data of this replica to a node whose log is too far behind. */
  sendSnapshot(replica: Replica, message: Message): void;
  /** The core has accepted a staged snapshot, which must now be installed. */
  installSnapshot(replica: Replica): void;
  /** Calls back once everything that is staged now is durable. */
  flushed(done: () => void): void;
  /** The replica has begun to serve as leader, or has stopped. */
  servingChanged(replica: Replica, isServing: boolean): void;
  /** The replica's data is damaged: it has left service and must be rebuilt. */
  quarantined(replica: Replica, reason: string): void;
  /** The data was replaced by a copy of another replica's. */
  rebuilt(replica: Replica): void;
  /** LevelDB holds more of the replica's entries. */
  appliedTo(replica: Replica): void;
  /** An entry changes the holds of the partition. Resolves when that is in effect; until then nothing is applied. */
  holdsChanged(replica: Replica, holds: HoldState): Promise<void>;
  /**
   * The members of the cluster know that the partition has the slots that it has here, and no merge keeps it frozen.
   */
  isListed(replica: Replica): boolean;
  /**
   * An entry that is about to be applied gives slots to a new group. See ApplierEvents.splitting.
   */
  splitting(replica: Replica, entry: SplitEntry): Promise<boolean>;
  /** The entry was applied. `hasLed`: this replica was the leader that had written it. */
  hasSplit(replica: Replica, split: Split, hasLed: boolean): void;
  /** An entry was applied that freezes a partition for a merge. */
  hasFrozen(): void;
  /** The replica has given up slots. `formerLast` was its last slot before. */
  slotsChanged(replica: Replica, formerLast: Slot): void;
}

export interface ReplicaOptions extends LeaseOptions {
  readonly group: GroupId;
  readonly core: RaftCore;
  /** The replica changes them when it is split; scanner and `slotOf` depend on them. */
  readonly slots: { readonly first: Slot; last: Slot };
  readonly reader: RecordReader;
  readonly scanner: Scanner;
  readonly slotOf: (key: string) => number;
  readonly commandTimeoutMs: () => number;
  /** Answers stay in the log for this time, in ms: longer than any request can be repeated. */
  readonly requestWindowMs: number;
  /** Memory for entries that followers may need when they return, in bytes; a group of one keeps none. */
  readonly logMemoryBytes: number;
  /** Log files that may stay because of these entries, in bytes. */
  readonly logFileBytes: number;
  readonly applied: { readonly index: LogIndex; readonly term: Term; readonly state: PartitionState };
  /** Data of applied entries that are not in the core's log, and whose answers may still be asked for. */
  readonly earlier: readonly Uint8Array[];
  /** Why the data cannot be used from the start on; null if it is intact. */
  readonly damage: string | null;
  /** Set for the group of the ephemeral class. */
  readonly ephemeral?: EphemeralView | undefined;
}
