/** The state of the cluster as one node reports it, for CLUSTER, INFO and metrics. Part of api.ts. */
import type { GroupId, LogIndex, NodeId, Slot, Term, Timestamp } from '../base/ids.ts';
import type { NodeState } from './topology.ts';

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
  /** It knows a later version than the cluster has, and runs with `finalize-upgrades no`. */
  readonly awaitsFinalize: boolean;
}

/** The choice of a Sentinel master (server/sentinel/master-choice.ts). Both fields are 0 before the first one. */
export interface Appointment {
  /** Rises with each appointment. */
  readonly epoch: number;
  readonly node: NodeId;
}

/** What a node tells the others, so that they can send Sentinel clients to it. A port of 0 is none. */
export interface SentinelStatus {
  /** False while the node starts, shuts down, is cut off, or has a stalled disk. */
  readonly isAccepting: boolean;
  /** A client of some node has used Sentinel. */
  readonly isInUse: boolean;
  readonly port: number;
  readonly tlsPort: number;
  /** Uses TLS if there is a `tlsPort`. */
  readonly rolePort: number;
  /** Only clients on the node's machine reach `rolePort`. */
  readonly isRolePortLocal: boolean;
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
  /** The keys of all databases, as of `appliedIndex`. */
  readonly keyCount: number;
  readonly residentKeys: number;
  /** By database; the count of a missing one is 0. */
  readonly residentKeyCounts: readonly number[];
  readonly residentBytes: number;
  /** The data is damaged and must be rebuilt. */
  readonly isQuarantined: boolean;
  /** By how much the wall clock of this machine is ahead of the partition's time, in ms. */
  readonly wallAheadMs: number;
}

/** A replica in several phases is shown with the first. Messages contain the positions. */
export const LAG_PHASES = [
  'installing a snapshot',
  'receiving a snapshot',
  'receiving the log',
  'applying the log',
] as const;

/** A replica on a connected node that is behind. Progress and estimate refer to its present phase. */
export interface ReplicaLag {
  readonly group: GroupId;
  readonly node: NodeId;
  readonly phase: (typeof LAG_PHASES)[number];
  readonly percent: number;
  /** Null while it makes no progress. */
  readonly secondsLeft: number | null;
}

/** The disk of this node; all sizes are 0 if its file system reports none. */
export interface DiskStatus {
  /** Anything but `ok` is below the reserve. */
  readonly level: 'ok' | 'low' | 'critical';
  readonly totalBytes: number;
  readonly freeBytes: number;
  readonly reserveBytes: number;
  readonly ballastBytes: number;
}

/** A node is *sick* in every state but the first (members/health/diagnosis.ts). Messages contain the positions. */
export const HEALTH_STATES = ['ok', 'slow-disk', 'stalled-disk', 'starved'] as const;
export type Health = (typeof HEALTH_STATES)[number];

export interface HealthStatus {
  readonly state: Health;
  /** The longest of the latest syncs of the log, including one that has not ended. */
  readonly syncMs: number;
}

/** The ephemeral class, as this node knows it. */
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

export function hasMajority({ replicas }: PartitionDescription, counts: (node: NodeId) => boolean): boolean {
  return 2 * replicas.filter(counts).length > replicas.length;
}

export function hasConnectedMajority(partition: PartitionDescription, nodes: readonly NodeDescription[]): boolean {
  return hasMajority(partition, (replica) => nodes.some(({ id, isConnected }) => id === replica && isConnected));
}
