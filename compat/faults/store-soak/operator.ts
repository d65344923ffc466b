/** The operations that make a cluster read whole ranges of its store, or rebuild them, while clients write. */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { RespClient } from '../../harness/client.ts';
import { type KahunaCluster, type KahunaNode, kahunaServer } from '../../harness/kahuna.ts';
import type { SeededRandom } from '../../harness/random.ts';
import { itemsOf, type RespValue, textOf } from '../../harness/resp.ts';
import { waitFor } from '../../harness/wait.ts';
import type { Tally } from './worker.ts';

const CHANGES_PER_REFILL = 8_000;
const STEP_MAX_MS = 180_000;

export class Operator {
  readonly #cluster: KahunaCluster;
  readonly #random: SeededRandom;
  readonly #tally: Tally;
  readonly backupFolder: string;

  constructor(cluster: KahunaCluster, random: SeededRandom, tally: Tally) {
    this.#tally = tally;
    this.#cluster = cluster;
    this.#random = random;
    this.backupFolder = join(cluster.folder, 'backups');
  }

  /** One round, in this order. */
  readonly steps: Readonly<Record<string, () => Promise<void>>> = {
    'refill of a wiped node': () => this.#refill(),
    split: () => this.#reshape(+1, ([first]) => ['SPLIT', first]),
    backup: () => this.backUp(),
    merge: () => this.#reshape(-1, ([first, second]) => ['MERGE', first, second]),
    'kill -9 of a node': () => this.restart([this.#random.pick(this.#cluster.nodes)]),
  };

  /** Waits until the clients have made so many further changes, or have found a violation. */
  async afterChanges(count: number): Promise<void> {
    const tally = this.#tally;
    const wanted = tally.changes + count;
    const isDone = (): boolean => tally.changes >= wanted || tally.violations.length > 0;
    await waitFor({ what: `${count} changes`, timeoutMs: STEP_MAX_MS }, isDone);
  }

  async backUp(): Promise<void> {
    const { port } = this.#random.pick(this.#cluster.endpoints);
    await this.cli('-p', String(port), 'backup', 'create', this.backupFolder);
  }

  async cli(...args: string[]): Promise<void> {
    const program = join(dirname(kahunaServer()), 'kahuna-cli.js');
    await promisify(execFile)(process.execPath, [program, ...args], { timeout: STEP_MAX_MS });
  }

  async restart(nodes: readonly KahunaNode[]): Promise<void> {
    await Promise.all(nodes.map((node) => node.kill()));
    for (const node of nodes) node.start();
    await this.#untilWhole();
  }

  /** Makes the node the leader of all partitions, so that reads come from its store. */
  async lead({ name }: KahunaNode): Promise<void> {
    await waitFor({ what: `${name} leads all partitions`, timeoutMs: STEP_MAX_MS, everyMs: 100 }, async () => {
      const others = (await this.#partitions()).filter((partition) => partition.get('leader') !== name);
      for (const partition of others) await this.ask('KAHUNA.CLUSTER', 'TRANSFER', partition.get('id'), name);
      return others.length === 0;
    });
  }

  async ask(...args: string[]): Promise<RespValue> {
    return askNode(this.#random.pick(this.#cluster.nodes), args);
  }

  /** The lines of all nodes' logs that match. */
  logLines(pattern: RegExp): string[] {
    const lines = this.#cluster.nodes.flatMap(({ logFile }) => readFileSync(logFile, 'utf8').split('\n'));
    return lines.filter((line) => pattern.test(line));
  }

  async #refill(): Promise<void> {
    const leader = await this.#cluster.untilLeader('any key', STEP_MAX_MS);
    const node = this.#random.pick(this.#cluster.nodes.filter((one) => one !== leader));
    const others = this.#cluster.nodes.filter((one) => one !== node);
    await this.#setSnapshotRate(others, '256kb');
    await node.kill();
    node.wipe();
    node.start();
    // The transfer is slow, so its view of the store stays open over many compactions, however fast the machine is.
    await this.afterChanges(CHANGES_PER_REFILL);
    await this.#setSnapshotRate(others, '64mb');
    await this.#untilWhole();
  }

  async #setSnapshotRate(nodes: readonly KahunaNode[], rate: string): Promise<void> {
    for (const node of nodes) await askNode(node, ['CONFIG', 'SET', 'snapshot-rate', rate]);
  }

  async #reshape(difference: number, command: (ids: string[]) => string[]): Promise<void> {
    const ids = (await this.#partitions()).map((partition) => partition.get('id'));
    const words = command(ids);
    // The command is repeated, because a change of leader or a time limit may end an attempt.
    await waitFor({ what: words.join(' '), timeoutMs: STEP_MAX_MS, everyMs: 200 }, async () => {
      const partitions = await this.#partitions();
      if (partitions.some((partition) => partition.get('state') !== 'steady')) return false;
      if (partitions.length === ids.length + difference) return true;
      await this.ask('KAHUNA.CLUSTER', ...words);
      return false;
    });
    await this.#untilWhole();
  }

  /** Waits until every replica has its data and votes, so that the next step leaves a majority. */
  async #untilWhole(): Promise<void> {
    for (const node of this.#cluster.nodes) {
      await node.untilReady(STEP_MAX_MS);
      await waitFor({ what: `${node.name} has all its replicas`, timeoutMs: STEP_MAX_MS, everyMs: 100 }, async () => {
        const info = textOf(await askNode(node, ['INFO', 'kahuna'])) ?? '';
        return !/^replica\d+:role=(?!leader|follower)/m.test(info);
      });
    }
  }

  async #partitions(): Promise<Map<string, string>[]> {
    return itemsOf(await this.ask('KAHUNA.CLUSTER', 'PARTITIONS')).map((partition) => {
      const texts = itemsOf(partition).map(textOf);
      return new Map(texts.flatMap((name, i) => (i % 2 === 0 ? [[name, texts[i + 1]]] : [])));
    });
  }
}

export async function askNode({ endpoint }: KahunaNode, args: readonly string[]): Promise<RespValue> {
  const client = await RespClient.connect(endpoint);
  try {
    return await client.must(...args);
  } finally {
    client.close();
  }
}
