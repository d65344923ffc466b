/**
 * The inputs from which a node of the cluster is built: platform, stores, topology and settings.
 */
import type { EncodingLimits } from '../../commands/framework/encoding-limits.ts';
import type { Logger } from '../../base/log.ts';
import type { Platform } from '../../base/platform.ts';
import type { DataCommand } from '../../commands/framework/spec.ts';
import type { FunctionSource } from '../../commands/scripts/functions.ts';
import type { MemoryBudget } from '../../partition/evaluate/resident.ts';
import type { HistorySettings } from '../../partition/replica/history-keeper.ts';
import type { DataStore } from '../../storage/data/types.ts';
import type { RaftLog } from '../../storage/log/types.ts';
import type { DiskSpace } from '../../storage/space/disk-space.ts';
import type { Identity } from '../../transport/handshake.ts';
import type { ScriptCatalog } from '../api.ts';
import type { StartingVersion } from '../members/cluster-version.ts';
import type { ScrubSettings } from '../scrub/scrub-rounds.ts';
import type { BalanceSettings } from '../rebalancing/balancer.ts';
import type { LiveTopology } from '../topology.ts';

export interface ClusterNodeOptions {
  readonly platform: Platform;
  readonly topology: LiveTopology;
  /** Further nodes may join: a single node then opens its port for them. */
  readonly mayGrow: boolean;
  readonly identity: Identity;
  readonly version: StartingVersion;
  readonly secret: string;
  readonly raftLog: RaftLog;
  readonly data: DataStore;
  readonly space: DiskSpace;
  readonly dataDirectory: string;
  readonly log: Logger;
  readonly listen: { readonly host: string; readonly port: number };
  readonly dataCommands: (scripts: ScriptCatalog, functions: FunctionSource) => readonly DataCommand[];
  readonly budget: MemoryBudget;
  readonly readConsistency: 'quorum' | 'lease';
  readonly electionTimeoutMs: number;
  readonly heartbeatMs: number;
  readonly commandTimeoutMs: number;
  readonly logMemoryBytes: number;
  readonly checkpointIntervalMs: number;
  readonly history: HistorySettings;
  readonly encodingLimits: () => EncodingLimits;
  /** Memory for the ephemeral class; with 0 no new generation begins. */
  readonly ephemeralBytesMax: () => number;
  readonly scrub: ScrubSettings;
  readonly balance: BalanceSettings;
  /** For all snapshots that this node sends; 0 = no limit. */
  readonly snapshotBytesPerSecond: () => number;
}
