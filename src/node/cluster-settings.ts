/** What the settings mean for the cluster layer. */
import { KahunaError } from '../base/errors.ts';
import type { ListenOptions } from '../base/platform.ts';
import type { ClusterSettings } from '../cluster/node/node-options.ts';
import type { Topology } from '../cluster/topology.ts';
import type { Settings } from '../config/live.ts';
import type { SettingValues } from '../config/settings.ts';
import { isNameError } from './name-resolver.ts';

export function clusterSettingsOf(settings: Settings): ClusterSettings {
  const { values } = settings;
  return {
    secret: values['cluster-secret'],
    dataDirectory: values.dir,
    readConsistency: values['read-consistency'] === 'lease' ? 'lease' : 'quorum',
    electionTimeoutMs: values['election-timeout'],
    heartbeatMs: values['heartbeat-interval'],
    commandTimeoutMs: values['command-timeout'],
    logMemoryBytes: values['log-memory-size'],
    checkpointIntervalMs: values['checkpoint-interval'],
    history: {
      retentionMs: () => settings.values['version-retention'],
      versionsMax: () => settings.values['version-retention-count'],
    },
    encodingLimits: () => settings.values,
    ephemeralBytesMax: () => settings.values['ephemeral-memory'],
    scrub: {
      bytesPerSecond: () => settings.values['scrub-rate'],
      intervalMs: () => settings.values['scrub-interval'],
    },
    balance: {
      intervalMs: () => settings.values['balance-interval'],
      repairAfterMs: () => settings.values['repair-after'],
      splitBytes: () => settings.values['split-size'],
      splitRequests: () => settings.values['split-load'],
      mergeBytes: () => settings.values['merge-size'],
      zone: () => settings.values.zone,
    },
    snapshotBytesPerSecond: () => settings.values['snapshot-rate'],
  };
}

/** Where the node accepts other nodes. */
export function listenAddressOf(values: SettingValues, { self }: Topology): ListenOptions {
  return { host: values['cluster-host'] || self.host, port: values['cluster-port'] || self.port };
}

/** If the port for other nodes cannot be opened, names the settings to change. */
export async function listening(start: Promise<void>): Promise<void> {
  try {
    await start;
  } catch (error) {
    const isOfListen = error instanceof Error && 'syscall' in error && error.syscall === 'listen';
    if (!isOfListen && !isNameError(error)) throw error;
    throw new KahunaError('LISTEN', `cannot accept other nodes (cluster-port, cluster-host): ${error.message}`, error);
  }
}
