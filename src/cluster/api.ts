/**
 * Everything that the server may use of the cluster. src/server imports no other file of this layer.
 */
import type { GroupId, LogIndex, NodeId, Slot, Term, Timestamp } from '../base/ids.ts';
import type { DataCommand } from '../commands/framework/spec.ts';
import type { FunctionSource } from '../commands/scripts/functions.ts';
import type { Libraries } from '../commands/framework/libraries.ts';
import type { Publication } from '../commands/framework/publication.ts';
import type { ScriptKind } from '../commands/framework/view.ts';
import type { Unblocking } from '../partition/evaluate/job.ts';
import type { KeyspaceCounts, KeyspaceStats } from '../partition/evaluate/keyspace-stats.ts';
import { authorNumber } from '../partition/leader/change-authors.ts';
import type { KeyChange } from '../partition/records/committed-changes.ts';
import type { KeyFilter } from '../partition/records/past-changes.ts';
import type { ErrorReply, Protocol, Reply } from '../resp/reply.ts';
import type { TransactionOptions, TransactionStatus } from '../txn/interactive.ts';
import type { TransactionStats } from '../txn/transaction-stats.ts';
import type { HoldsApi } from './holds.ts';
import type { RebalancingApi } from './rebalancing-api.ts';
import type { NodeState } from './topology.ts';

/** One command to be evaluated at a leader. The buffers belong to the call: the server does not reuse them. */
export interface Call {
  readonly command: DataCommand;
  /** argv[0] is the name as the client wrote it. */
  readonly argv: readonly Buffer[];
  readonly database: number;
}

export interface WatchedKey {
  readonly database: number;
  readonly key: Buffer;
  readonly version: Timestamp;
}

/**
 * One piece of work of a session. The cluster calls `complete` exactly once, possibly during `submit`, and in any order
 * relative to other work; the session puts replies back in request order.
 */
export interface Work {
  readonly call: Call | null;
  /**
   * MULTI/EXEC: all or nothing in one step; `call` is null then. The reply is an array, or null if a watched key
   * changed.
   */
  readonly transaction: { readonly calls: readonly Call[]; readonly watched: readonly WatchedKey[] } | null;
  readonly protocol: Protocol;
  /** CLIENT NO-TOUCH: reading a key does not count as an access to it. */
  readonly isNoTouch: boolean;
  /** The timestamp as of which the session reads; 0 or absent: the present. The work then changes nothing. */
  readonly asOf?: Timestamp;
  /**
   * The partitions that answer a command about all keys, in order of their slots; the client asks other nodes for the
   * rest. Null or absent: all. Read once, when such a command is submitted.
   */
  readonly partitions?: readonly PartitionDescription[] | null;
  /**
   * Monotonic ms; past it the answer is an error: TRYAGAIN/CLUSTERDOWN if nothing was applied, else UNCERTAIN. The
   * session's mark extends it while the work is queued behind earlier requests.
   */
  deadlineMs: number;
  /** Monotonic ms that determines its position in wait queues, if that is earlier than its submission. */
  readonly sinceMs?: number;
  /** The work is answered as if its blocking timeout had expired. */
  readonly isUnblocked?: true;
  /**
   * A node's own request to one partition: if a key belongs to another partition, the answer is a wrong-partition
   * error.
   */
  readonly isPart?: true;
  /**
   * The session's mark. Work with the same mark is evaluated in order of submission, and the mark stores its last
   * write.
   */
  readonly mark: WriteMark;
  complete(reply: Reply): void;
}

/** A command that only reads, in constant time; see Cluster.answerAtOnce. */
export interface QuickRead extends Call {
  readonly protocol: Protocol;
  readonly isNoTouch: boolean;
  readonly mark: WriteMark;
}

export interface NodeDescription {
  readonly id: NodeId;
  readonly name: string;
  /** 40 hex digits, as CLUSTER MYID and NODES show. */
  readonly hexId: string;
  /** As announced by `cluster-announce-ip`, else the address at which the other nodes reach it. */
  readonly clientHost: string;
  readonly clientPort: number;
  /** For clients that speak TLS; absent or 0 = none. */
  readonly clientTlsPort?: number;
  /** `cluster-announce-hostname`; empty if there is none. */
  readonly clientHostname: string;
  /** True if `clientHost` was announced, and is therefore valid for all clients. */
  readonly isAnnounced: boolean;
  readonly clusterPort: number;
  readonly isSelf: boolean;
  readonly isConnected: boolean;
  /** draining: it is to be drained, and still has replicas. */
  readonly state: NodeState | 'draining';
  /** Empty if it has none. */
  readonly zone: string;
  /** The newest version of the cluster that its build knows; 0 if it is not connected. */
  readonly newestVersion: number;
}

export interface PartitionDescription {
  readonly id: GroupId;
  /** Inclusive. */
  readonly firstSlot: Slot;
  readonly lastSlot: Slot;
  readonly replicas: readonly NodeId[];
  /** 0 = none known. */
  readonly leader: NodeId;
  readonly term: Term;
}

/** The state of a replica on this node, for INFO and metrics. */
export interface ReplicaStatus {
  readonly group: GroupId;
  readonly role: 'leader' | 'follower' | 'candidate' | 'learner';
  readonly leader: NodeId;
  readonly term: Term;
  readonly commitIndex: LogIndex;
  readonly appliedIndex: LogIndex;
  readonly lastIndex: LogIndex;
  readonly logBytes: number;
  readonly residentKeys: number;
  /** By database; the count of a missing one is 0. */
  readonly residentKeyCounts: readonly number[];
  readonly residentBytes: number;
  /** The data is damaged and must be rebuilt. */
  readonly isQuarantined: boolean;
  /** By how much the wall clock of this machine is ahead of the partition's time, in ms. */
  readonly wallAheadMs: number;
}

/** The ephemeral class, as this node knows it. */
/** The disk of this node; all sizes are 0 if its file system reports none. */
export interface DiskStatus {
  /** Anything but `ok` is below the reserve. */
  readonly level: 'ok' | 'low' | 'critical';
  readonly totalBytes: number;
  readonly freeBytes: number;
  readonly reserveBytes: number;
  readonly ballastBytes: number;
}

export interface EphemeralStatus {
  /** Incremented each time the class restarts empty; 0 = it was never used. */
  readonly generation: number;
  /** Empty while the class does not run. */
  readonly voters: readonly NodeId[];
  /** 0 = none known. */
  readonly leader: NodeId;
  /** Memory of the replica on this node. */
  readonly usedBytes: number;
  /** This node has started, and waits for its copy. False after a minute if there is no leader that could send one. */
  readonly isRestoring: boolean;
}

/** Counters of the comparisons (cluster/scrub/scrub.ts) that this node has led since its start. */
export interface ScrubReport {
  /** Partitions that were compared from end to end. */
  readonly rounds: number;
  readonly ranges: number;
  readonly records: number;
  /** Ranges for which some replica had no result. */
  readonly incompleteRanges: number;
  /** Ranges in which replicas differed. */
  readonly mismatches: number;
  /** Mismatched ranges in which no majority agreed. */
  readonly undecided: number;
  /** Replicas that were told to rebuild themselves. */
  readonly condemned: number;
  /** Wall clock at the end of the last round, in ms; 0 = no round has ended. */
  readonly lastRoundAtMs: number;
}

/** The past timestamps that one node can read. */
export interface HistoryReport {
  /** True if older versions are kept. */
  readonly isKept: boolean;
  /** Oldest timestamp as of which all data of the node can be read. */
  readonly floor: Timestamp;
  /** Oldest timestamp that the applied holds protect; 0 = there is no hold. */
  readonly heldFloor: Timestamp;
}

/** Shard channels are separate from the others, and have no patterns. */
export type Subscribed = 'channels' | 'patterns' | 'shardChannels';

/** The subscribers of one node. Names have one character per byte. */
export interface Subscribers {
  /** Delivers the message to the subscribers. Returns the number of deliveries: one per matching subscription. */
  deliver(publication: Publication): number;
  /** Everything that someone has subscribed to. */
  names(of: Subscribed): Iterable<string>;
  /** Number of subscribers of each name. */
  counts(of: Subscribed, names: readonly string[]): readonly number[];
}

/** The client that waits for the reply to PUBLISH. */
export interface Publisher {
  /** Gets the number of receivers over all nodes, or an error: then nobody has received the message. */
  complete(reply: Reply): void;
}

/** Publishers and subscribers of all nodes. */
export interface PubSub {
  /** Registers the subscribers of this node. */
  attach(subscribers: Subscribers): void;
  publish(publication: Publication, publisher: Publisher): void;
  /**
   * The subscribers of this node may hear the events that these bits name (commands/framework/key-events.ts), whichever
   * node makes the change. Resolves when all connected nodes know that.
   */
  wantEvents(bits: number): Promise<void>;
  names(of: Subscribed): Promise<ReadonlySet<string>>;
  counts(of: Subscribed, names: readonly string[]): Promise<readonly number[]>;
  /** Messages of transactions and scripts that another node has missed, because it consumed them too slowly. */
  readonly dropped: number;
}

export type { KeyChange };

export interface ChangeListener {
  /** One log entry of the partition has committed these changes, in this order. */
  changed(partition: GroupId, changes: readonly KeyChange[]): void;
  /** Changes may be missing from here on, until `began`. */
  lost(partition: GroupId): void;
  /**
   * From now on every change is reported, and no change later than `from` has been reported yet. An earlier change may
   * go unreported, even if it followed a read that was answered after `lost`.
   */
  began(partition: GroupId, from: Timestamp): void;
  /**
   * Timestamp up to which the listener knows all changes of the partition. After a loss, the later ones are reported
   * again after `began`, if the leader still has them.
   */
  known?(partition: GroupId): Timestamp;
}

/**
 * The committed changes of all partitions, in order for each partition. The callbacks run while a leader commits, or
 * while a message of another node is read: they must be quick, and neither throw nor attach nor detach.
 *
 * A read that was submitted after `began` is followed by a report of the next change of its key, or by `lost`,
 * whichever leader answers it. The report may come before the answer.
 */
export interface KeyChanges {
  /** Returns the function that detaches the listener. While there is none, nothing is collected or sent. */
  attach(listener: ChangeListener): () => void;
  /** True between `began` and `lost`. */
  isComplete(partition: GroupId): boolean;
}

export type { KeyFilter };

export interface FeedRequest {
  readonly database: number;
  readonly filter: KeyFilter;
  /** The client knows all changes up to here. Null: it asks for the current revision. */
  readonly after: Timestamp | null;
  /** Changes of one transaction stay together, so there may be more. */
  readonly countMax: number;
  /** Time to wait for a change if there is none, in ms. */
  readonly waitMs: number;
}

export interface FeedPage {
  /** `after` of the next request: there is no other change up to here. */
  readonly upTo: Timestamp;
  /** In the order of their timestamps. */
  readonly changes: readonly KeyChange[];
}

export interface ChangeFeed {
  /** Rejects with ReplyError: HISTORYGONE if the changes after a timestamp are not known any more. */
  read(request: FeedRequest): Promise<FeedPage>;
  /**
   * The string values that these changes wrote. If the values are long, only those of a prefix of the changes are
   * returned, ending at a transaction boundary. Null: the value is not a string, or its history was deleted meanwhile.
   * Rejects with ReplyError.
   */
  values(changes: readonly KeyChange[]): Promise<readonly (string | null)[]>;
}

/** The operations of KAHUNA.BACKUP. Both reject with ReplyError. */
export interface Backups {
  /** As `Cluster.timestamp`, but changes of users, functions and scripts count too. */
  timestamp(deadlineMs: number): Promise<Timestamp>;
  /** Entries (partition/records/backup/entries.ts) as of a timestamp. The first and the last cursor are '0'. */
  page(
    at: Timestamp,
    cursor: string,
    deadlineMs: number,
  ): Promise<{ readonly next: string; readonly entries: Uint8Array }>;
  /**
   * The same for the changes (partition/records/backup/changes.ts) that were committed after one timestamp and up to
   * another.
   */
  changes(
    interval: { readonly after: Timestamp; readonly upTo: Timestamp },
    cursor: string,
    deadlineMs: number,
  ): ReturnType<Backups['page']>;
}

export interface Cluster {
  readonly clusterId: string;
  readonly self: NodeDescription;
  /** The version of the cluster (versions.ts). */
  readonly version: number;
  /** False until this node knows the leader of every group. Requests are answered with LOADING until then. */
  readonly isReady: boolean;
  /** This node gives up its replicas, or has done so. */
  readonly isDrained: boolean;
  nodes(): readonly NodeDescription[];
  partitions(): readonly PartitionDescription[];
  partitionOfSlot(slot: Slot): PartitionDescription;
  readonly rebalancing: RebalancingApi;
  replicaStatus(): readonly ReplicaStatus[];
  /** The sum of `residentBytes` over the replicas here, without visiting each one. */
  readonly residentBytes: number;
  readonly scrub: { readonly report: ScrubReport };
  readonly ephemeral: EphemeralStatus;
  readonly disk: DiskStatus;

  submit(work: Work): void;
  /**
   * Answers a read within this call, if it need not wait for anything, so that it costs no work object. Undefined:
   * nothing has happened, submit the read as work.
   */
  answerAtOnce(read: QuickRead): Reply | undefined;
  /** Begins a transaction whose commands the session with this mark sends one by one. */
  beginTransaction(options: TransactionOptions, mark: WriteMark): OpenTransaction;
  /** The client is gone: waiting work is dropped, and the reply to running work is discarded. */
  cancel(work: Work): void;
  /**
   * CLIENT UNBLOCK: ends the wait of a command, whichever node leads. False if it does not wait for a key: nothing has
   * changed then.
   */
  unblock(work: Work, how: Unblocking): Promise<boolean>;

  /**
   * Key counts of a database over these partitions, or over all if it is null. Rejects with ReplyError if a partition
   * does not answer in time.
   */
  keyspaceCounts(
    database: number,
    deadlineMs: number,
    partitions: readonly PartitionDescription[] | null,
  ): Promise<KeyspaceCounts>;
  /** SCRIPT KILL or FUNCTION KILL in all partitions, whichever nodes lead them. */
  killScripts(kind: ScriptKind, deadlineMs: number): Promise<Reply>;
  /** Counters of the leaders on this node. */
  readonly keyspaceStats: KeyspaceStats;
  readonly transactionStats: TransactionStats;
  /**
   * Number of voters besides the leader that have fsynced the session's last acknowledged write. Waits as WAIT does.
   */
  waitForReplicas(session: WriteMark, count: number, timeoutMs: number): Promise<number>;
  /**
   * Current timestamp of the whole cluster (KAHUNA.TIME): not before anything acknowledged earlier, and before
   * everything that is requested after the answer. Rejects with ReplyError if a partition does not answer in time.
   */
  timestamp(deadlineMs: number): Promise<Timestamp>;
  /** The same, and everything can be read as of this timestamp or later for `keepMs`. */
  keptTimestamp(keepMs: number, deadlineMs: number): Promise<Timestamp>;
  /**
   * Oldest timestamp as of which every key of all partitions can be read at the current leaders. Rejects with
   * ReplyError.
   */
  historyFloor(deadlineMs: number): Promise<Timestamp>;
  /** The past timestamps that this node can read. */
  readonly historyReport: HistoryReport;
  readonly holds: HoldsApi;
  readonly backups: Backups;
  /** The latest time of any partition: greater timestamps lie in the future. Rejects with ReplyError. */
  latestTimestamp(deadlineMs: number): Promise<Timestamp>;

  readonly scripts: ScriptCatalog;
  readonly users: TextCatalog;
  readonly functions: FunctionCatalog;
  readonly pubsub: PubSub;
  readonly changes: KeyChanges;
  readonly feed: ChangeFeed;
}

/** A request that is queued behind earlier ones of its session. */
export interface QueuedWork {
  readonly work: Work;
  /** Runs work across partitions; null for work in one partition, or if that is not known yet. */
  readonly run: (() => Promise<Reply>) | null;
  /**
   * The sort key. A request that was routed to one partition and then turned out to need several keeps its request
   * counter, so it comes before all requests that have none (Infinity).
   */
  readonly count: number;
}

/**
 * Keeps the order of a session's requests, and the position of its last acknowledged write. Everything that changes
 * either calls this class.
 *
 * Requests in one partition share a session order, so they are evaluated there in order of submission. A request across
 * partitions begins when all earlier ones are done; later ones wait here meanwhile.
 */
export class WriteMark {
  #group: GroupId = 0;
  #index: LogIndex = 0;
  #sessionOrder = 0;
  #underWay = 0;
  /** In order; null unless a request across partitions is running or waits. */
  #waiting: QueuedWork[] | null = null;
  #isAcrossUnderWay = false;
  /** Monotonic ms; waiting requests do not time out before this. */
  #graceUntilMs = 0;

  /** Partition of the last acknowledged write. */
  get group(): GroupId {
    return this.#group;
  }

  /** Log index of the last acknowledged write; 0 before the first. */
  get index(): LogIndex {
    return this.#index;
  }

  /** A write was acknowledged. */
  wrote(group: GroupId, index: LogIndex): void {
    this.#group = group;
    this.#index = index;
  }

  /** 0 before the first request in one partition. */
  get sessionOrder(): number {
    return this.#sessionOrder;
  }

  joinSessionOrder(sessionOrder: number): void {
    this.#sessionOrder = sessionOrder;
  }

  /** The id that identifies this session as the author of changes (KeyChange.by). `node` is the local node. */
  authorAt(node: NodeId): number {
    return authorNumber(node, this.#sessionOrder);
  }

  /** Number of requests that are running in one partition each. */
  get underWay(): number {
    return this.#underWay;
  }

  /** A request in one partition begins. */
  begin(): void {
    this.#underWay++;
  }

  /** A request in one partition is done. */
  end(): void {
    this.#underWay--;
  }

  /** True if a new request must wait (`waitBehind`) for one across partitions. */
  get isHeld(): boolean {
    return this.#waiting !== null;
  }

  /** True if a request waits and none is running. */
  get isNextDue(): boolean {
    return this.#waiting !== null && !this.#isAcrossUnderWay && this.#underWay === 0;
  }

  /** Adds a request in one partition, or of unknown extent, behind all others. */
  waitBehind(work: Work): void {
    this.enqueue({ work, run: null, count: Number.POSITIVE_INFINITY });
  }

  /** Adds a request at its sorted position. */
  enqueue(queued: QueuedWork): void {
    this.#waiting ??= [];
    const younger = this.#waiting.findIndex(({ count }) => count > queued.count);
    this.#waiting.splice(younger === -1 ? this.#waiting.length : younger, 0, queued);
  }

  /** Begins the next request if it is one across partitions; `endAcross` must follow. */
  beginAcross(): (QueuedWork & { readonly run: () => Promise<Reply> }) | null {
    const first = this.#waiting?.[0];
    if (first === undefined || first.run === null) return null;
    this.#waiting?.shift();
    this.#isAcrossUnderWay = true;
    this.#putOff(first.work);
    return { ...first, run: first.run };
  }

  /** `graceUntilMs`: monotonic ms before which the requests behind it do not time out. */
  endAcross(graceUntilMs: number): void {
    this.#isAcrossUnderWay = false;
    this.#graceUntilMs = graceUntilMs;
  }

  #putOff(work: Work): void {
    if (work.deadlineMs < this.#graceUntilMs) work.deadlineMs = this.#graceUntilMs;
  }

  /** Returns all waiting requests, in order, for the caller to submit them again. */
  release(): readonly QueuedWork[] {
    const waiting = this.#waiting ?? [];
    this.#waiting = null;
    for (const { work } of waiting) this.#putOff(work);
    return waiting;
  }

  /** Removes waiting work; false if it does not wait. */
  remove(work: Work): boolean {
    const at = this.#waiting?.findIndex((queued) => queued.work === work) ?? -1;
    if (at === -1) return false;
    this.#waiting?.splice(at, 1);
    return true;
  }
}

/** See txn/interactive.ts. Promises of one call are awaited before the next; `rollback` may come at any time. */
export interface OpenTransaction {
  /** Name of the transaction in logs and in KAHUNA.TX STATUS. */
  readonly name: string;
  /** Memory of the objects that it has read or will write. */
  readonly memoryBytes: number;
  run(call: Call, protocol: Protocol): Promise<Reply>;
  /** The message is sent after the commit. Returns the error that ended the transaction, if it is over. */
  publish(publication: Publication): ErrorReply | null;
  /** Commit timestamp, or an error. */
  commit(): Promise<Reply>;
  rollback(): void;
  status(): TransactionStatus;
}

/** The cluster-wide, durable script cache. SHA1 as 40 lower-case hex digits. */
export interface ScriptCatalogReport {
  /** Scripts that are stored. */
  readonly count: number;
  /** Size of the scripts in this node's memory, in bytes. */
  readonly memoryBytes: number;
}

export interface ScriptCatalog {
  readonly report: ScriptCatalogReport;
  /** From this node's copy, which may lack recent scripts (see `find`). */
  get(sha: string): Buffer | undefined;
  /** Also asks the leader of the catalogue if this node's copy lacks the script. */
  find(sha: string): Promise<Buffer | undefined>;
  /** Durable on a majority when it resolves. Rejects with ReplyError. */
  load(body: Buffer): Promise<string>;
  /** As `load`; also waits until every connected node has the script, so that any of them can run it by its digest. */
  loadEverywhere(body: Buffer): Promise<string>;
  exists(shas: readonly string[]): Promise<readonly boolean[]>;
  flush(): Promise<void>;
}

/** The functions of the whole cluster, as this node knows them. */
export interface FunctionCatalog extends FunctionSource {
  readonly libraries: Libraries;
  /** False until this node knows a state that is at least as recent as its own start. */
  readonly isCurrent: boolean;
  /** Resolves when this node knows the current state. Rejects with ReplyError. */
  refresh(): Promise<void>;
  /**
   * Applies the function to the current libraries, more than once if other nodes change them too. When it resolves, the
   * libraries are durable, and all connected nodes use them. Rejects with ReplyError.
   */
  change(change: (present: Libraries) => Libraries): Promise<void>;
}

/** The users of the whole cluster as one durable text, which the server reads and writes (server/access/users.ts). */
export interface TextCatalog {
  /** Rises with each change; 0 = there was none. */
  readonly revision: number;
  /** One character per byte. */
  readonly text: string;
  /** Called after each change, whichever node has made it. */
  onChange: () => void;
  /**
   * Replaces the text if this revision is still the last one; otherwise resolves with false, and `text` is a later one.
   * When it resolves with true, every connected node uses the new text. Rejects with ReplyError.
   */
  replace(revision: number, text: string): Promise<boolean>;
}
