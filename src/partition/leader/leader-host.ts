import type { LogIndex, NodeId, Term } from '../../base/ids.ts';
import type { Announcement } from '../../commands/framework/publication.ts';
import type { DataSnapshot, DataStore, RecordRange } from '../../storage/data/types.ts';
import type { EvaluationHost } from '../evaluate/evaluation-context.ts';
import type { MemoryBudget } from '../evaluate/cache/resident.ts';
import type { PartitionTime } from '../partition-time.ts';
import type { RequestLedger } from '../records/request-ledger.ts';
import type { Scanner } from '../records/scanner.ts';
import type { WallTime } from '../wall-time.ts';
import type { LogPressure } from './flow/log-pressure.ts';
import type { RedlockDetector } from './locks/redlock-detector.ts';

/** The replica, as the leader state uses it. */
export interface LeaderHost extends EvaluationHost {
  readonly node: NodeId;
  readonly commandTimeoutMs: number;
  /** The time of a round trip to the farthest node and of a sync, without any queue. */
  readonly baseLatencyMs: number;
  readonly time: PartitionTime;
  readonly wallTime: WallTime;
  readonly scanner: Scanner;
  readonly data: DataStore;
  /** The record keys of the partition. */
  readonly range: RecordRange;
  readonly budget: MemoryBudget;
  readonly lockRecordsMax: () => number;
  readonly redlockDetector?: RedlockDetector | undefined;
  /**
   * True if the group has no other member, so that leadership needs no confirmation, and only this node repeats
   * requests.
   */
  readonly isSoleMember: boolean;
  readonly lastIndex: LogIndex;
  readonly commitIndex: LogIndex;
  readonly pressure: LogPressure;
  /** Deadlines are suspended until this monotonic time (ms), because long-running work is making progress. */
  readonly graceUntilMs: number;
  /** True while neither reads nor background work delete expired keys (CLIENT PAUSE). */
  readonly isExpiryPaused?: boolean;
  readonly isLeaseValid: boolean;
  /** True if this node and another one are a majority. */
  isQuorumWith(node: NodeId): boolean;
  /**
   * False while leadership is being handed over, or when it was lost and the leader state has not noticed. The log then
   * accepts nothing. Only continuations of asynchronous reads must check it; everything else is called only while it is
   * true.
   */
  readonly isActive: boolean;
  /** True if the changes of the partition have a listener. */
  readonly isReported: boolean;
  /** Appends to the log; returns the index. Never refuses while the leader state is active. */
  propose(entry: Uint8Array): LogIndex;
  /** Sends messages of a committed entry to the subscribers. */
  publish(announcements: readonly Announcement[]): void;
  /** Leadership has ended: the replica sends these messages if the entry commits after all. */
  announce(index: LogIndex, term: Term, announcements: readonly Announcement[]): void;
  /** Asks for a call at the end of this tick. */
  wake(): void;
  /** Asks for `runDue` at this monotonic time (ms), or soon after. */
  wakeAt(atMs: number): void;
  /** Calls back once with the data as of this entry, which the receiver must release, or with null if there is none. */
  snapshotAt(index: LogIndex, taken: (snapshot: DataSnapshot | null) => void): void;
  /** Fills a new ledger from the log and from the answers that came with a snapshot. */
  fillLedger(ledger: RequestLedger): void;
}
