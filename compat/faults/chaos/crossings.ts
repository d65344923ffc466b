/** Follows a counter of transactions across partitions in INFO: its sum over the nodes, and its rise during faults. */
import { RespClient } from '../../harness/client.ts';
import type { KahunaCluster, KahunaNode } from '../../harness/kahuna.ts';
import { textOf } from '../../harness/resp.ts';
import { pause } from '../../harness/wait.ts';
import type { Timeline } from './timeline.ts';

const LOOK_EVERY_MS = 200;
const ANSWER_TIMEOUT_MS = 1_000;

type Field = 'committed' | 'forwarded';

export class Crossings {
  readonly #cluster: KahunaCluster;
  readonly #timeline: Timeline;
  readonly #field: Field;
  /** The last count of each boot of a node. */
  readonly #known = new Map<string, number>();
  #isStopped = false;
  count = 0;
  countDuringFaults = 0;

  constructor(cluster: KahunaCluster, timeline: Timeline, field: Field) {
    this.#cluster = cluster;
    this.#timeline = timeline;
    this.#field = field;
  }

  /** Runs until `stop`. */
  async follow(): Promise<void> {
    while (!this.#isStopped) {
      await Promise.all(this.#cluster.nodes.map((node) => this.#look(node)));
      await pause(LOOK_EVERY_MS);
    }
  }

  stop(): void {
    this.#isStopped = true;
  }

  async #look(node: KahunaNode): Promise<void> {
    if (!node.isRunning) return;
    const boot = `${node.name} ${node.boots}`;
    const count = await countAt(node, this.#field);
    if (count === null || boot !== `${node.name} ${node.boots}`) return;
    const more = count - (this.#known.get(boot) ?? 0);
    this.#known.set(boot, count);
    this.count += more;
    const nowMs = this.#timeline.nowMs();
    const isDuringFault = this.#timeline.faults.some(
      (fault) => fault.startMs < nowMs - LOOK_EVERY_MS * 2 && nowMs <= fault.endMs,
    );
    if (isDuringFault) this.countDuringFaults += more;
  }
}

/** Null if the node does not answer: it is at fault then, and its count is read later or never. */
async function countAt({ endpoint }: KahunaNode, field: Field): Promise<number | null> {
  const client = await RespClient.connect({ ...endpoint, connectTimeoutMs: ANSWER_TIMEOUT_MS }).catch(() => null);
  if (client === null) return null;
  try {
    const answer = await Promise.race([client.call('INFO', 'stats'), pause(ANSWER_TIMEOUT_MS)]);
    if (answer === undefined) return null;
    const found = new RegExp(`^transactions_${field}:(\\d+)`, 'm').exec(textOf(answer) ?? '')?.[1];
    return found === undefined ? null : Number(found);
  } catch {
    return null;
  } finally {
    client.close();
  }
}
