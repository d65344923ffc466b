/** A cluster for a program or a test, whose nodes can be stopped, killed and started again. */
import { mustExist } from '../base/assert.ts';
import { LocalCluster, type LocalNode, type LocalNodeOptions } from '../node/local-cluster.ts';
import type { NodeProcess } from '../node/node-process.ts';
import type { NodeAddress } from '../node/logging/start-report.ts';
import {
  createTemporaryDirectory,
  directoryOf,
  environmentOf,
  flagsOf,
  mergeSettings,
  PROGRAM,
  removeDirectory,
} from './launch.ts';
import { type ReservedPorts, reservePorts } from './ports.ts';
import type { Cluster, ClusterNode, ClusterOptions, Settings } from './types.ts';

const NODES_DEFAULT = 3;
/** Each node is a process of about 100 MB. */
const NODES_MAX = 32;
const MEMBERSHIP_SETTINGS = ['node-id', 'initial-cluster', 'join'];
/** Two nodes cannot have the same value of these, unless it is 0. */
const PORT_SETTINGS = ['port', 'cluster-port', 'tls-port', 'admin-port'];

/**
 * Starts the nodes of a cluster, by default on free ports and with a temporary directory, and resolves when all of them
 * are ready. If one cannot start, the promise rejects with the reason, and nothing is left to close.
 */
export async function startCluster(options: ClusterOptions = {}): Promise<Cluster> {
  const { lasting, ofNodes } = readOptions(options);
  const directory = lasting ?? createTemporaryDirectory();
  const reservations: ReservedPorts[] = [];
  let cluster: LocalCluster | null = null;
  const close = async (): Promise<void> => {
    // Data that is about to be removed needs no graceful shutdown.
    await (lasting === null ? cluster?.kill() : cluster?.stop());
    await Promise.all(reservations.splice(0).map((reserved) => reserved.release()));
    if (lasting === null) await removeDirectory(directory);
  };
  try {
    const nodes: LocalNodeOptions[] = [];
    for (const { port, 'cluster-port': clusterPort, ...settings } of ofNodes) {
      const reserved = await reservePorts();
      reservations.push(reserved);
      nodes.push({
        // Beside a TLS port, 0 means that there is no other one. Alone it asks for a free port, which must not change.
        port: Number(port) === 0 && 'tls-port' in settings ? 0 : Number(port) || reserved.port,
        clusterPort: Number(clusterPort) || reserved.clusterPort,
        flags: flagsOf(settings),
      });
    }
    const temporaryDirectory = lasting === null ? directory : undefined;
    const environment = environmentOf(ofNodes);
    const started = (cluster = new LocalCluster({
      nodes,
      directory,
      temporaryDirectory,
      program: PROGRAM,
      environment,
    }));
    await started.start();
    const addresses = await started.ready();
    const [first, ...others] = started.nodes.map((node, i) =>
      createNode(started, node, mustExist(addresses[i], 'each node has reported its address')),
    );
    return {
      nodes: [mustExist(first, 'a cluster has a node'), ...others],
      urls: addresses.map(({ url }) => url),
      close,
      [Symbol.asyncDispose]: close,
    };
  } catch (error) {
    await close();
    throw error;
  }
}

function readOptions(options: unknown): { readonly lasting: string | null; readonly ofNodes: readonly Settings[] } {
  if (typeof options !== 'object' || options === null) {
    throw new TypeError('the options must be an object, such as { nodes: 3 }');
  }
  const { nodes = NODES_DEFAULT, ...rest } = options as Readonly<Record<string, unknown>>;
  const count = Array.isArray(nodes) ? nodes.length : nodes;
  if (typeof count !== 'number' || !Number.isInteger(count) || count < 1 || count > NODES_MAX) {
    throw new RangeError(`nodes must be a number from 1 to ${NODES_MAX}, or a list with the settings of each node`);
  }
  const { dir, ...shared } = mergeSettings(rest);
  const sharedPort = PORT_SETTINGS.find((name) => Number(shared[name] ?? 0) !== 0);
  if (count > 1 && sharedPort !== undefined) {
    throw new TypeError(`${sharedPort}: each node needs its own, as in { nodes: [{ '${sharedPort}': 7001 }, …] }`);
  }
  const ofNodes = Array.from({ length: count }, (_, i) => mergeSettings(shared, Array.isArray(nodes) ? nodes[i] : {}));
  ofNodes.forEach(checkNode);
  return { lasting: directoryOf({ dir }), ofNodes };
}

/** Checks the settings that the node does not get as they are. */
function checkNode(settings: Settings): void {
  const refused = MEMBERSHIP_SETTINGS.find((name) => name in settings);
  if (refused !== undefined) throw new TypeError(`${refused}: startCluster decides on the members itself`);
  if ('dir' in settings) throw new TypeError('dir: set it for the whole cluster, and each node gets a directory in it');
  for (const name of ['port', 'cluster-port']) {
    const text = String(settings[name] ?? 0);
    if (!/^\d+$/.test(text) || Number(text) > 65_535) throw new RangeError(`${name} must be a number from 0 to 65535`);
  }
}

function createNode(cluster: LocalCluster, node: LocalNode, address: NodeAddress): ClusterNode {
  const latest = (): NodeProcess => cluster.processOf(node);
  const stop = async (): Promise<void> => {
    await latest().stop();
  };
  const start = (): Promise<void> => cluster.restart(node);
  return {
    name: node.name,
    ...address,
    dir: node.directory,
    get pid() {
      return latest().pid;
    },
    get ended() {
      return latest().ended;
    },
    readLog: () => latest().readLog().join('\n'),
    stop,
    kill: () => latest().kill(),
    start,
    restart: () => stop().then(start),
  };
}
