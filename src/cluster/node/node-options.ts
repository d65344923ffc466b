/**
 * The inputs from which a node of the cluster is built: platform, stores, topology and settings.
 */
import type { Pacer } from '../../base/pacer.ts';
import type { Alarm } from '../../base/time/alarm.ts';
import type { Logger } from '../../base/log.ts';
import type { Platform } from '../../base/platform.ts';
import type { DataCommand } from '../../commands/framework/spec.ts';
import type { FunctionSource } from '../../commands/scripts/functions.ts';
import type { Settings } from '../../config/live.ts';
import type { SettingsRecord } from '../../config/settings-record.ts';
import type { MemoryBudget } from '../../partition/evaluate/cache/resident.ts';
import type { LogBudget } from '../../partition/leader/flow/log-budget.ts';
import type { Engine } from '../../partition/replica/engine.ts';
import type { DataStore } from '../../storage/data/types.ts';
import type { RaftLog } from '../../storage/log/types.ts';
import type { DiskSpace } from '../../storage/space/disk-space.ts';
import type { Identity } from '../../transport/handshake.ts';
import type { ScriptCatalog } from '../api.ts';
import type { StartingVersion } from '../members/versions/cluster-version.ts';
import type { Members } from '../members/members.ts';
import type { Quarantine } from '../members/quarantine.ts';
import type { SharedText } from '../metadata/shared-text.ts';
import type { SnapshotInstaller } from '../snapshots/snapshot-installer.ts';
import type { LiveTopology } from '../topology.ts';

export interface ClusterNodeOptions {
  readonly settings: Settings;
  readonly settingsRecord: SettingsRecord;
  readonly dataDirectory: string;
  readonly platform: Platform;
  readonly topology: LiveTopology;
  /** Further nodes may join: a single node then opens its port for them. */
  readonly mayGrow: boolean;
  readonly identity: Identity;
  readonly version: StartingVersion;
  readonly raftLog: RaftLog;
  readonly data: DataStore;
  readonly space: DiskSpace;
  readonly pace: Pacer;
  readonly log: Logger;
  readonly listen: { readonly host: string; readonly port: number };
  readonly dataCommands: (scripts: ScriptCatalog, functions: FunctionSource) => readonly DataCommand[];
  readonly budget: MemoryBudget;
  readonly logBudget: LogBudget;
}

/** The components that opening, merging and removing replicas need. */
export interface ReplicaComponents {
  readonly engine: Engine;
  readonly members: Pick<Members, 'isStored'>;
  readonly memberText: Pick<SharedText, 'revision' | 'isCurrent' | 'refresh'>;
  readonly snapshotInstaller: SnapshotInstaller;
  readonly quarantine: Quarantine;
  /** Runs the node's due work. */
  readonly alarm: Pick<Alarm, 'at'>;
}
