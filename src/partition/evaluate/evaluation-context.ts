import type { GroupId, LogIndex, Slot, Term, Timestamp } from '../../base/ids.ts';
import type { Logger } from '../../base/log.ts';
import type { Clock, Random } from '../../base/platform.ts';
import type { EncodingLimits } from '../../commands/framework/encoding-limits.ts';
import type {
  DiskView,
  EphemeralView,
  KeyWaiter,
  PastView,
  ScanPage,
  ScanRequest,
} from '../../commands/framework/view.ts';
import type { ErrorReply } from '../../resp/reply.ts';
import type { DataStore } from '../../storage/data/types.ts';
import type { Namespace } from '../../values/value.ts';
import type { RequestId } from '../records/entry-format.ts';
import type { KeyLocks } from '../records/key-locks.ts';
import type { PartRequest, RangePart } from '../records/key-ranges/range-codec.ts';
import type { OpenDecision } from '../records/open-transactions.ts';
import type { PartitionState } from '../records/partition-state.ts';
import type { RecordReader } from '../records/record-reader.ts';
import type { KeyName } from '../records/transaction-parts.ts';
import type { Batch } from './batch.ts';
import type { DataLimit } from './data-size.ts';
import type { EventDemand } from './event-demand.ts';
import type { KeyspaceStats } from './keyspace-stats.ts';
import type { CommandFeature } from '../../commands/framework/features.ts';
import type { Lock } from '../../values/locks/lock.ts';
import type { StagedContent } from './staged-content.ts';
import type { ResidentKey } from './cache/resident-key.ts';
import type { RevisionOrder } from '../revision-order.ts';

/** The disks of the replicas, as their leader sees them (replica/replica-disk.ts). */
export interface PartitionDisks extends DiskView {
  /** True while no data may be added. */
  readonly isLow: boolean;
  /** The error for changes of this size if they do not fit; else null. */
  refusalOfSize(bytes: number): ErrorReply | null;
}

/** The replica, as evaluations use it. */
export interface EvaluationHost {
  readonly group: GroupId;
  readonly term: Term;
  readonly clock: Clock;
  readonly random: Random;
  readonly reader: RecordReader;
  readonly slots: { readonly first: number; readonly last: number };
  readonly keyspaceStats: KeyspaceStats;
  readonly eventDemand: EventDemand;
  readonly encodingLimits: () => EncodingLimits;
  readonly onceRecordsMax: () => number;
  /** See View. */
  readonly lacksReplicas?: boolean;
  /** Set for the group of the ephemeral class. */
  readonly ephemeral?: EphemeralView | undefined;
  /** Set for all other groups. */
  readonly disks?: PartitionDisks | undefined;
  /** Set for the partitions, whose keys count towards `max-data-size`. */
  readonly dataLimit?: DataLimit | undefined;
  /** As `dataLimit`. */
  readonly order?: RevisionOrder | undefined;
  readonly data: Pick<DataStore, 'hasHistory' | 'hasRetention' | 'trimsVersions'>;
  readonly log: Logger;
  readonly transactionTag: string;
  readonly commandTimeoutMs: number;
  /** LevelDB holds everything up to this entry. */
  readonly appliedIndex: LogIndex;
  /** The state of the partition as of the last applied log entry. */
  readonly appliedState: PartitionState;
  /** A request waits until LevelDB holds the entries up to `index`, so they are applied without a pause. */
  prioritizeUpTo(index: LogIndex): void;
  /** A request takes longer the more entries LevelDB lacks, so few are left unapplied for a while. */
  hurryApplier(): void;
  slotOf(key: string): number;
  /** True if the version of the cluster allows these records (cluster/versions.ts). */
  hasFeature(feature: CommandFeature): boolean;
  /** A transaction was prepared or decided, or a new leader has taken over the open transactions of earlier ones. */
  transactionOpened(): void;
  /** Reports that long-running work is making progress. */
  noteProgress(): void;
}

/** The leader state, as evaluations use it. */
export interface EvaluationContext {
  readonly host: EvaluationHost;
  readonly batch: Batch;
  readonly locks: KeyLocks;
  /** Commits that some participant may not know, by the name of the transaction. */
  readonly decisions: Map<string, OpenDecision>;
  /** Reads earlier versions of keys for the present request. */
  readonly past: PastView;
  readonly answers: {
    /** Puts the answer to a request into the open batch. */
    record(id: RequestId, reply: Uint8Array): void;
    /** The present request needs no entry of its own. */
    defer(): void;
  };
  readonly time: {
    /** For how long requests may have waited in the sockets of the node, in ms. */
    readonly inputDelayMs?: number;
    /** By how much wall clocks are ahead of partition time, in ms. */
    readonly wallAheadMs: number;
    /** Asks for `runDue` at this partition time (ms). */
    wakeAtTime(timeMs: number): void;
  };
  readonly waits: {
    /** A transaction has released a key. */
    released(name: KeyName): void;
    /** The lock with its queue as it is now. */
    withWaiters(key: string, lock: Lock): Lock;
    /** Number of requests that wait for the key. If the present request is one of them, only those before it count. */
    waiterCount(namespace: Namespace, key: string): number;
    hasEarlierWaiter(key: string, lock: Lock | undefined, requester: string): boolean;
    firstWaiters(namespace: Namespace, key: string, countMax: number): readonly KeyWaiter[];
    /** True if a request that goes before the present one waits until no participant is prepared. */
    isAllAwaited(): boolean;
    /** True if the present request takes something that others may wait for. */
    readonly isTaking: boolean;
  };
  readonly scans: {
    /** A page of keys, exact at this time. Throws Suspend until it has been read. */
    page(request: ScanRequest, nowMs: number): ScanPage;
    /** A live key of the namespace; undefined if none is found. */
    randomKey(namespace: Namespace): string | undefined;
  };
  /** See leader/range-reads.ts. */
  readonly ranges: {
    pin(id: string): Timestamp;
    part(request: PartRequest): RangePart | null;
    unpin(id: string): void;
  };
  readonly expiries: {
    /** The key or one of its elements may expire earlier than scheduled. */
    schedule(resident: ResidentKey): void;
    /** Fields that are not in memory have new records. The first of them expires at this time; 0 = never. */
    expectStored(dueAtMs: number): void;
    /** The stored names of a large hash's fields that may have expired outside of memory; null if they are unknown. */
    expiredFields(hash: { readonly slot: Slot; readonly id: string }, nowMs: number): readonly string[] | null;
    /** Throws Suspend while a new leader deletes the keys that have expired before it began. */
    mustHaveCaughtUp(): void;
    readonly heap: {
      /** Average time to live of a database's keys, in ms, from a sample of those in memory. */
      averageTtlMs(database: Namespace, nowMs: number): number;
      /** The number of a database's hashes in memory that have a field with an expiry. */
      hashCount(database: Namespace): number;
    };
  };
  readonly staged: {
    /** True if the elements of this collection were staged, and no key owns it yet. */
    keeps(id: string): boolean;
    /** See leader/staged-writes.ts. */
    writeInBackground(holder: object, content: StagedContent, done: () => void): void;
    release(holder: object): void;
  };
  readonly orders: {
    /** Begins to store the order of the key's collection, or gives it up, if its size calls for that. */
    review(resident: ResidentKey): void;
  };
  readonly blockSplits: {
    /** The counts of the key's sorted set have a block that is too large. */
    start(resident: ResidentKey): void;
  };
  readonly sweeper: {
    /** A flush has left dead records in the store: the sweep begins soon. */
    prioritize(nowMs: number): void;
    /** The elements of a collection are dead once LevelDB holds the entry at `index`, unless the change is undone. */
    reclaim(collection: { readonly slot: Slot; readonly id: string; readonly index: LogIndex }, nowMs: number): void;
  };
}
