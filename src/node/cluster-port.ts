/** The port on which a node accepts other nodes. */
import { KahunaError } from '../base/errors.ts';
import type { ListenOptions } from '../base/platform.ts';
import type { Topology } from '../cluster/topology.ts';
import type { SettingValues } from '../config/settings.ts';
import { isNameError } from './name-resolver.ts';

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
