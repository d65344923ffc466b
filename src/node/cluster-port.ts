/** The port on which a node accepts other nodes. */
import { KahunaError } from '../base/errors.ts';
import type { Listener, ListenOptions, Network } from '../base/platform.ts';
import type { Topology } from '../cluster/topology.ts';
import type { SettingValues } from '../config/settings.ts';
import { isNameError } from './name-resolver.ts';
import type { OwnName } from './own-name.ts';

/** Where the node accepts other nodes. */
export function listenAddressOf(values: SettingValues, { self }: Topology): ListenOptions {
  return { host: values['cluster-host'] || self.host, port: values['cluster-port'] || self.port };
}

export function ownNameOf(values: SettingValues, topology: Topology): OwnName {
  const { self, nodes } = topology;
  const { host } = listenAddressOf(values, topology);
  return {
    host,
    isAnnounced: host === self.host,
    otherHosts: nodes.filter(({ id }) => id !== self.id).map((node) => node.host),
    hasSecret: values['cluster-secret'] !== '',
  };
}

/** A network that listens on all of `addresses` in place of the host that it is asked for, or else on none of them. */
export function listeningOn(addresses: readonly string[], network: Network): Network {
  return {
    connect: (options) => network.connect(options),
    listen: async (options, onConnection) => {
      const listeners: Listener[] = [];
      const close = async (): Promise<void> => {
        await Promise.all(listeners.map((listener) => listener.close()));
      };
      let { port } = options;
      try {
        for (const host of addresses) {
          const listener = await network.listen({ ...options, host, port }, onConnection);
          listeners.push(listener);
          ({ port } = listener);
        }
      } catch (error) {
        // Not awaited, because a listener closes only after the connections that it has already accepted.
        void close();
        throw error;
      }
      return { port, close };
    },
  };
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
