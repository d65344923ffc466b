/** Real nodes that join and leave, and an operator at the first one. They end with this process. */
import { join } from 'node:path';
import { Redis } from 'ioredis';
import type { Endpoint } from '../../harness/deployment.ts';
import { KahunaNode, kahunaServer } from '../../harness/kahuna.ts';
import { freePorts } from '../../harness/ports.ts';
import { temporaryFolder } from '../../harness/process.ts';
import { waitFor } from '../../harness/wait.ts';

const TIMEOUT_MS = 120_000;
const REMOVED_CODE = 77;

export class GrowingCluster {
  readonly #folder = temporaryFolder('reshape');
  readonly #nodes = new Map<string, KahunaNode>();
  #first: { readonly operator: Redis; readonly clusterPort: number } | null = null;

  /** Starts a node with an empty directory, at a new address. */
  async start(name: string): Promise<Endpoint> {
    const [port = 0, clusterPort = 0] = await freePorts(2);
    const dataFolder = join(this.#folder, `${name}-${port}`);
    const args = ['--node-id', name, '--port', port, '--cluster-port', clusterPort, '--dir', dataFolder];
    if (this.#first !== null) args.push('--join', `127.0.0.1:${this.#first.clusterPort}`);
    const endpoint = { name, host: '127.0.0.1', port };
    const command = [kahunaServer(), ...args.map(String), '--balance-interval', '500ms', '--cluster-clients', 'all'];
    const node = new KahunaNode({ endpoint, dataFolder, logFile: `${dataFolder}.log`, command, env: {} });
    this.#nodes.set(name, node);
    node.start();
    await node.untilReady(TIMEOUT_MS);
    this.#first ??= { operator: new Redis(port, endpoint.host), clusterPort };
    return endpoint;
  }

  async command(words: string): Promise<unknown> {
    return this.#first?.operator.call('KAHUNA.CLUSTER', ...words.split(' '));
  }

  async replace(name: string): Promise<void> {
    await this.#nodes.get(name)?.kill();
    await waitFor({ what: `${name} is missed`, timeoutMs: TIMEOUT_MS }, async () =>
      (await this.#maps('NODES')).some((node) => node.get('name') === name && node.get('connected') === 0),
    );
    await this.command(`REPLACE ${name}`);
    await this.start(name);
  }

  /** Kills a node with -9, and starts it again on its data. */
  async crash(name: string): Promise<void> {
    const node = this.#nodes.get(name);
    await node?.kill();
    node?.start();
    await node?.untilReady(TIMEOUT_MS);
    await waitFor({ what: `${name} is back`, timeoutMs: TIMEOUT_MS }, async () =>
      (await this.#maps('NODES')).every((one) => one.get('connected') === 1),
    );
  }

  /** In the order of their slots. */
  async partitions(): Promise<readonly { readonly id: unknown; readonly replicas: readonly string[] }[]> {
    const all = await this.#maps('PARTITIONS');
    return all.map((one) => ({ id: one.get('id'), replicas: one.get('replicas') as readonly string[] }));
  }

  async remove(name: string): Promise<void> {
    const node = this.#nodes.get(name);
    await this.command(`REMOVE ${name}`);
    await waitFor({ what: `${name} ends`, timeoutMs: TIMEOUT_MS }, () => node?.process.end?.code === REMOVED_CODE);
  }

  /** Resolves with the placement of the replicas, once nothing changes any more. */
  async untilAtRest(): Promise<string> {
    await waitFor({ what: 'the cluster comes to rest', timeoutMs: TIMEOUT_MS }, async () => {
      const state = mapOf(await this.command('BALANCE PLAN')).get('state');
      const partitions = await this.#maps('PARTITIONS');
      return (state === 'paused' || state === 'balanced') && partitions.every((one) => one.get('state') === 'steady');
    });
    return (await this.#maps('PARTITIONS')).map((partition) => String(partition.get('replicas'))).join('  ');
  }

  async #maps(words: string): Promise<readonly ReadonlyMap<unknown, unknown>[]> {
    return ((await this.command(words)) as readonly unknown[]).map(mapOf);
  }
}

function mapOf(reply: unknown): ReadonlyMap<unknown, unknown> {
  const items = reply as readonly unknown[];
  return new Map(items.flatMap((item, i) => (i % 2 === 0 ? [[item, items[i + 1]] as const] : [])));
}
