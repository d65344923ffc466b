/**
 * The package entry `kahuna` (docs/guides/embedding.md), which starts servers from a program or a test.
 *
 * Each node is a child process. A node sets flags of V8, changes globals, handles signals, writes to standard output
 * and exits on a fatal error, and a fault in LevelDB ends its whole process. A worker thread would keep only some of
 * that from the host, and could not be killed like a machine that fails.
 */
export { startCluster } from './cluster.ts';
export { startServer } from './server.ts';
export type { Cluster, ClusterNode, ClusterOptions, Endpoint, Server, Settings } from './types.ts';
