/**
 * What the server may ask of the cluster. work.ts describes its requests, and status.ts the reports that it gets.
 */
import type { GroupId, NodeId, Slot, Timestamp } from '../base/ids.ts';
import type { Call } from '../commands/framework/call.ts';
import type { KeyspaceCounts } from '../commands/framework/keyspace-counts.ts';
import type { FunctionSource } from '../commands/scripts/functions.ts';
import type { Libraries } from '../commands/framework/libraries.ts';
import type { Publication, ScriptReads } from '../commands/framework/publication.ts';
import type { CommandSpec } from '../commands/framework/spec.ts';
import type { ScriptKind } from '../commands/framework/view.ts';
import type { SettingName } from '../config/settings.ts';
import type { Unblocking } from '../partition/evaluate/job.ts';
import type { KeyspaceStats } from '../partition/evaluate/keyspace-stats.ts';
import type { KeyChange } from '../partition/records/changes/committed-changes.ts';
import type { PartRequest, RangeEntry } from '../partition/records/key-ranges/range-codec.ts';
import type { KeyFilter } from '../partition/records/past/past-changes.ts';
import type { ErrorReply, Protocol, Reply } from '../resp/reply.ts';
import type { TransactionOptions, TransactionStatus } from '../txn/interactive/interactive.ts';
import type { Trace } from '../txn/trace.ts';
import type { TransactionStats } from '../txn/transaction-stats.ts';
import type { HoldsApi } from './holds.ts';
import type { RebalancingApi } from './rebalancing-api.ts';
import type {
  Appointment,
  DiskStatus,
  EphemeralStatus,
  HealthStatus,
  HistoryReport,
  NodeDescription,
  PartitionDescription,
  ReplicaLag,
  ReplicaStatus,
  ScrubReport,
  SentinelStatus,
} from './status.ts';
import type { Feature } from './versions.ts';
import type { QuickRead, Work, WriteMark } from './work.ts';

/** See requests/key-ranges.ts. */
export interface RangeRequest extends Pick<PartRequest, 'database' | 'range' | 'withValues'> {
  readonly countMax: number;
  /** 0: the present. */
  readonly at: Timestamp;
}

export interface RangePage {
  readonly revision: Timestamp;
  readonly entries: readonly RangeEntry[];
  /** The next page begins after this name; null if there is none. */
  readonly last: string | null;
}

/** Shard channels are separate from the others, and have no patterns. */
export type Subscribed = 'channels' | 'patterns' | 'shardChannels';

/** The subscribers of one node. Names have one character per byte. */
export interface Subscribers {
  /**
   * Delivers the message to the subscribers. Returns the number of deliveries: one per matching subscription. `key` is
   * that of a keyspace event.
   */
  deliver(publication: Publication, key?: string): number;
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
  /** A slow node causes a refusal, unless the message belongs to a committed transaction. */
  publish(publication: Publication, publisher: Publisher, isCommitted?: boolean): void;
  /** For the messages of a committed transaction, which cannot be refused. */
  publishAll(publications: readonly Publication[]): void;
  /**
   * The subscribers of this node may hear the events that these bits name (commands/framework/key-events.ts), whichever
   * node makes the change. Resolves when all connected nodes know that.
   */
  wantEvents(bits: number): Promise<void>;
  names(of: Subscribed): Promise<ReadonlySet<string>>;
  counts(of: Subscribed, names: readonly string[]): Promise<readonly number[]>;
  /** Gets the keys that a script of this node's clients has read, before the script is answered. */
  onScriptReads: (reads: ScriptReads) => void;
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

export { valueTypeOf } from '../partition/records/changes/committed-changes.ts';
export type { KeyFilter };

export interface FeedRequest {
  readonly database: number;
  readonly filter: KeyFilter;
  /** The client knows all changes up to here. Null: it asks for the current revision. */
  readonly after: Timestamp | null;
  /** Changes of one transaction stay together, so there may be more. */
  readonly countMax: number;
  /** Changes of the expiry alone are left out. */
  readonly omitsExpiry?: boolean;
  /** Time to wait for a change if there is none, in ms. An empty page after a wait may not be up to date. */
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
   * returned, ending at a transaction boundary. Null: the value is not a string. Rejects with ReplyError: HISTORYGONE if
   * a value was discarded.
   */
  values(changes: readonly KeyChange[]): Promise<readonly (string | null)[]>;
}

/** The operations of KAHUNA.BACKUP. Both reject with ReplyError. */
export interface Backups {
  /** As `PartitionCalls.timestamp`, but changes of users, functions and scripts count too. */
  timestamp(): Promise<Timestamp>;
  /** Entries (partition/records/backup/entries.ts) as of a timestamp. The first and the last cursor are '0'. */
  page(at: Timestamp, cursor: string): Promise<{ readonly next: string; readonly entries: Uint8Array }>;
  /**
   * The same for the changes (partition/records/backup/changes.ts) that were committed after one timestamp and up to
   * another.
   */
  changes(
    interval: { readonly after: Timestamp; readonly upTo: Timestamp },
    cursor: string,
  ): ReturnType<Backups['page']>;
}

/** Calls to the leaders of all partitions. A query rejects with ReplyError if one of them does not answer in time. */
export interface PartitionCalls {
  /** Key counts of a database over these partitions, or over all. */
  keyspaceCounts(asked: {
    readonly database: number;
    readonly deadlineMs: number;
    readonly groups?: readonly GroupId[] | undefined;
  }): Promise<KeyspaceCounts>;
  /** SCRIPT KILL or FUNCTION KILL. */
  killScripts(kind: ScriptKind, deadlineMs: number): Promise<Reply>;
  /**
   * Current timestamp of the whole cluster (KAHUNA.TIME): not before anything acknowledged earlier, and before
   * everything that is requested after the answer. It is current when `onChosen` is called, which may be long before
   * the promise resolves.
   */
  timestamp(onChosen?: () => void): Promise<Timestamp>;
  /** The latest time of any partition: greater timestamps lie in the future. */
  latestTimestamp(): Promise<Timestamp>;
  /** Oldest timestamp as of which every key can be read at the current leaders. */
  historyFloor(): Promise<Timestamp>;
}

export interface Discovery {
  /** The last status of a node. Undefined if it has sent none. */
  statusOf(node: NodeId): SentinelStatus | undefined;
  announce(status: SentinelStatus): void;
  /** The newest one that this node knows. */
  readonly appointment: Appointment;
  appoint(node: NodeId): void;
  /** Repeats the appointment to all other nodes. */
  sendHeartbeat(): void;
  /** The time since anything arrived from a node. */
  silenceMs(node: NodeId): number;
  /** Called for each change of a leader, a link, the member list, or what another node has told. */
  onChange: () => void;
}

/** Keeps large requests from causing elections (members/long-steps.ts). */
export interface LongSteps {
  /** Precedes the work on a large command. Returns the error if that would block a node for too long. */
  announce(spec: CommandSpec, argv: readonly Uint8Array[]): ErrorReply | null;
  /** Precedes other work that may block a node for this long. */
  expect(stepMs: number): void;
}

/** The scripts that have run for longer than `lua-time-limit`, as the nodes tell each other. */
export interface SlowScripts {
  /** The kind of one that runs on this node, or null if none does. */
  readonly here: ScriptKind | null;
  /** The same for the other connected nodes. */
  readonly elsewhere: ScriptKind | null;
  announce(here: ScriptKind | null): void;
}

/** What a node says about its own state, by the names of fields. Texts have one character per byte. */
export type NodeReport = ReadonlyMap<string, string>;

/** Collects the reports of all nodes. It needs no leader and no majority. */
export interface NodeReports {
  /** Registers the source of this node's report. */
  attach(report: () => NodeReport): void;
  /** Null if the node is not connected or does not answer in time. */
  ask(node: NodeId, timeoutMs: number): Promise<NodeReport | null>;
}

/** CLIENT LIST, KILL or UNBLOCK, or the beginning or end of a redirection of CLIENT TRACKING. */
export interface ClientQuery {
  readonly verb: 'list' | 'kill' | 'unblock' | 'redirect' | 'release';
  /** The whole request, with one character per byte; for a redirection, the ids of its target and its source. */
  readonly words: readonly string[];
}

/** The number of clients that were affected, and the lines of CLIENT LIST. */
export interface ClientAnswer {
  readonly count: number;
  readonly text: string;
}

/** The clients of this node, as other nodes use them. */
export interface LocalClients {
  answer(query: ClientQuery): Promise<ClientAnswer>;
  /** Null stands for all keys. Returns false if the client is gone, or is no target of that node. */
  invalidate(from: NodeId, client: number, keys: readonly string[] | null): boolean;
  /** A client of another node could not be given an invalidation. */
  targetLost(client: number): void;
  /** Invalidations from this node may have been lost. */
  linkLost(node: NodeId): void;
}

/** The clients of the other nodes. */
export interface PeerClients {
  attach(clients: LocalClients): void;
  /** The other connected nodes. */
  readonly nodes: readonly NodeId[];
  /** Null if the node does not answer in time. */
  ask(node: NodeId, query: ClientQuery): Promise<ClientAnswer | null>;
  /** Returns false if there is no link. */
  invalidate(node: NodeId, client: number, keys: readonly string[] | null): boolean;
}

/** The data of the whole cluster, as far as this node knows it. */
export interface DataSizeStatus {
  /** `counting`: the size of some partition is not known yet. */
  readonly state: 'off' | 'counting' | 'ok';
  /** Both are 0 unless a bound is in force. */
  readonly bytes: number;
  readonly limitBytes: number;
}

/** The settings that have one value in the whole cluster. Their values are in the node's `Settings`, like all others. */
export interface ClusterSettings {
  /** CONFIG SET. When it resolves, the values are durable, and all connected nodes use them. Rejects with ReplyError. */
  set(changes: ReadonlyMap<SettingName, string>): Promise<void>;
  /** CONFIG REWRITE has put these values into this node's file. The next start must not take them for edits. */
  fileWasRewritten(written: ReadonlyMap<SettingName, string>): Promise<void>;
}

export interface Cluster {
  readonly clusterId: string;
  readonly self: NodeDescription;
  /** The version of the cluster (versions.ts). */
  readonly version: number;
  /** The version is about to rise, as in the first moment of a new cluster. */
  readonly isVersionRising: boolean;
  hasFeature(feature: Feature): boolean;
  /** See ClusterVersion.finalize. */
  finalizeUpgrade(deadlineMs: number): Promise<void>;
  /** False until this node knows the leader of every group. Requests are answered with LOADING until then. */
  readonly isReady: boolean;
  readonly load: Load;
  /** This node has lost its disk, or is new, and does not vote yet in a group that counts on it. */
  readonly isRestoring: boolean;
  /** False after a start, until the replicas on this node have applied what they missed. */
  readonly hasCaughtUp: boolean;
  /** The replicas of the whole cluster that are behind. */
  readonly lags: readonly ReplicaLag[];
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
  readonly health: HealthStatus;
  readonly reports: NodeReports;
  readonly peerClients: PeerClients;

  submit(work: Work): void;
  /**
   * Answers a read within this call, if it need not wait for anything, so that it costs no work object. Undefined:
   * nothing has happened, submit the read as work.
   */
  answerAtOnce(read: QuickRead): Reply | undefined;
  /** Begins a transaction whose commands the session with this mark sends one by one. */
  beginTransaction(options: TransactionOptions, mark: WriteMark): OpenTransaction;
  /** The client is gone: work that blocks or waits for a transaction is dropped. Other work still runs. */
  cancel(work: Work): void;
  /** While true, no request that waits for a leader is sent. One that is cancelled meanwhile never is. */
  delayRetries(isDelaying: boolean): void;
  /** CLIENT PAUSE: the leaders on this node hide expired keys, but leave their deletion for later. */
  pauseExpiry(isPaused: boolean): void;
  /**
   * CLIENT UNBLOCK: ends the wait of a command, whichever node leads. False if it does not wait for a key: nothing has
   * changed then.
   */
  unblock(work: Work, how: Unblocking): Promise<boolean>;

  readonly dataSize: DataSizeStatus;
  /** Counters of the leaders on this node. */
  readonly keyspaceStats: KeyspaceStats;
  readonly transactionStats: TransactionStats;
  /**
   * Number of voters besides the leader that have fsynced the session's last acknowledged write. Waits as WAIT does.
   */
  waitForReplicas(session: WriteMark, count: number, timeoutMs: number): Promise<number>;
  readonly calls: PartitionCalls;
  /** As `calls.timestamp`, and everything can be read as of this timestamp or later for `keepMs`. */
  keptTimestamp(keepMs: number, onChosen: () => void): Promise<Timestamp>;
  /** The past timestamps that this node can read. */
  readonly historyReport: HistoryReport;
  readonly holds: HoldsApi;
  readonly ranges: { read(request: RangeRequest): Promise<RangePage> };
  readonly backups: Backups;

  readonly scripts: ScriptCatalog;
  readonly settings: ClusterSettings;
  readonly users: TextCatalog;
  readonly functions: FunctionCatalog;
  readonly pubsub: PubSub;
  readonly discovery: Discovery;
  readonly slowScripts: SlowScripts;
  readonly longSteps: LongSteps;
  readonly changes: KeyChanges;
  readonly feed: ChangeFeed;
}

/** See txn/interactive/interactive.ts. Promises of one call are awaited before the next; `rollback` may come at any time. */
export interface OpenTransaction {
  /** Name of the transaction in logs and in KAHUNA.TX STATUS. */
  readonly name: string;
  /** Memory of the objects that it has read or will write. */
  readonly memoryBytes: number;
  /** The steps of its commit; null before that. */
  readonly trace: Trace | null;
  run(call: Call, protocol: Protocol): Promise<Reply>;
  /** The message is sent after the commit. Returns the error that ended the transaction, if it is over. */
  publish(publication: Publication): ErrorReply | null;
  /** Commit timestamp, or an error. */
  commit(): Promise<Reply>;
  /** Later commands of the transaction, and its commit, get `reason` as their error. */
  rollback(reason?: ErrorReply): void;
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
  /** True if the remaining room is reserved for SCRIPT LOAD. EVAL then runs its body without storing it. */
  readonly isNearlyFull: boolean;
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
  /** Resolves when this node knows the current text. Rejects with ReplyError. */
  refresh(): Promise<void>;
  /**
   * Replaces the text if this revision is still the last one; otherwise resolves with false, and `text` is a later one.
   * When it resolves with true, every connected node uses the new text. Rejects with ReplyError.
   */
  replace(revision: number, text: string): Promise<boolean>;
}

/** What admission control exchanges with the cluster. */
export interface Load {
  /** The time of a round trip between nodes and of a sync without any queue; 0 while it is unknown. */
  readonly baseLatencyMs: number;
  /** The shortest recent round trip to each connected node that has been measured. */
  readonly roundTripsMs: ReadonlyMap<NodeId, number>;
  /** The batches that this node's requests fill at once: about one for each busy partition, and at least 1. */
  readonly batchCount: number;
  /** Monotonic ms at which long work of any partition last made progress (members/work-progress.ts). */
  readonly progressMs: number;
  /** Called a few times a second while clients send requests. `isBusy`: some of them wait. */
  report(isBusy: boolean): void;
}
