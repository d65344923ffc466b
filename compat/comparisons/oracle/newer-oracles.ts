/** Starts Redis 8.8 and Valkey 9.1: each as a standalone server, and as a cluster of one node that has all slots. */
import { RespClient } from '../../harness/client.ts';
import type { Deployment } from '../../harness/deployment.ts';
import { freePorts } from '../../harness/ports.ts';
import { startRedis } from '../../harness/redis.ts';
import { textOf } from '../../harness/resp.ts';
import { waitFor } from '../../harness/wait.ts';
import type { NewerServer } from './generators/table.ts';

export interface NewerOracle extends Deployment {
  readonly name: NewerServer;
  readonly isClusterMode: boolean;
  /** Resolves when it serves keys. A cluster node waits two seconds after its start. */
  ready(): Promise<void>;
}

export async function startNewerOracles(
  name: NewerServer,
  binary: string,
  args: readonly string[],
): Promise<readonly NewerOracle[]> {
  const standalone = await startRedis({ binary, durable: false, args });
  const [busPort = 0] = await freePorts(1);
  const clusterArgs = [...args, '--cluster-enabled', 'yes', '--cluster-port', String(busPort)];
  const node = await startRedis({ binary, durable: false, args: clusterArgs });
  await askCluster(node, 'ADDSLOTSRANGE', '0', '16383');
  const isServing = async (): Promise<boolean> => (await askCluster(node, 'INFO')).includes('cluster_state:ok');
  const ready = (): Promise<void> =>
    waitFor({ what: `${name} in cluster mode`, timeoutMs: 60_000, everyMs: 50 }, isServing);
  return [
    { ...standalone, name, isClusterMode: false, ready: () => Promise.resolve() },
    { ...node, name, isClusterMode: true, ready },
  ];
}

async function askCluster({ name, endpoints: [endpoint] }: Deployment, ...args: readonly string[]): Promise<string> {
  if (endpoint === undefined) throw new Error(`${name} has no nodes`);
  const client = await RespClient.connect(endpoint);
  const reply = await client.must('CLUSTER', ...args);
  client.close();
  return textOf(reply) ?? '';
}
