/**
 * Finds neighbouring partitions that the balancer may merge.
 *
 * Why merges and splits do not alternate: two partitions are cold only while they have, together, at most half of what
 * makes the balancer split one. And they must stay cold for COLD_ROUNDS consecutive rounds; a split, a merge or a burst
 * of requests resets that count.
 */
import type { GroupId } from '../../base/ids.ts';
import type { CurrentSettings } from '../../config/live.ts';
import { hasNumbersToMerge } from '../metadata/merge-list.ts';
import { factorOf } from '../metadata/placement.ts';
import type { LiveTopology, TopologyPartition } from '../topology.ts';
import type { LoadMetrics } from './load-metrics.ts';

export const COLD_ROUNDS = 30;
/** Requests per second of two cold partitions together. */
const COLD_REQUESTS = 100;

export interface ColdPairsHost {
  readonly topology: Pick<LiveTopology, 'list' | 'partitions' | 'firstSpan'>;
  readonly loads: Pick<LoadMetrics, 'of'>;
  /** 0 = never. */
  readonly settings: CurrentSettings<'merge-size' | 'split-size' | 'split-load'>;
}

interface ColdPair {
  /** The larger one first. */
  readonly ids: readonly [GroupId, GroupId];
  readonly rounds: number;
}

export class ColdPairs {
  readonly #host: ColdPairsHost;
  /** By numbers and slots. */
  #pairs = new Map<string, ColdPair>();

  constructor(host: ColdPairsHost) {
    this.#host = host;
  }

  /** The next two partitions to merge. The balancer never goes below the cluster's initial number of partitions. */
  get due(): ColdPair['ids'] | undefined {
    const { topology } = this.#host;
    if (topology.firstSpan(topology.partitions.length) !== undefined) return undefined;
    return [...this.#pairs.values()].find(({ rounds }) => rounds >= COLD_ROUNDS)?.ids;
  }

  /** The partitions were measured. */
  countRound(): void {
    const { partitions, list } = this.#host.topology;
    if (this.#host.settings.values['merge-size'] === 0 || !hasNumbersToMerge(list)) {
      this.#pairs.clear();
      return;
    }
    const pairs = new Map<string, ColdPair>();
    partitions.forEach((left, i) => {
      const right = partitions[i + 1];
      const ids = right === undefined ? null : this.#ifCold(left, right);
      if (right === undefined || ids === null) return;
      const name = `${left.id} ${right.id} ${right.lastSlot}`;
      pairs.set(name, { ids, rounds: (this.#pairs.get(name)?.rounds ?? 0) + 1 });
    });
    this.#pairs = pairs;
  }

  /** A merge of this partition was asked for. If it is refused or given up, other steps get a chance to run. */
  beginAgain(partition: GroupId): void {
    for (const [name, { ids }] of this.#pairs) if (ids.includes(partition)) this.#pairs.delete(name);
  }

  #ifCold(left: TopologyPartition, right: TopologyPartition): ColdPair['ids'] | null {
    const { topology, loads, settings } = this.#host;
    const { list } = topology;
    const [a, b] = [loads.of(left), loads.of(right)];
    if (a === undefined || b === undefined || factorOf(list, left.id) !== factorOf(list, right.id)) return null;
    if (list.pinned?.some((id) => id === left.id || id === right.id) === true) return null;
    const isSmall = a.bytes + b.bytes < Math.min(settings.values['merge-size'], halfOf(settings.values['split-size']));
    const isIdle =
      a.requestsPerSecond + b.requestsPerSecond < Math.min(COLD_REQUESTS, halfOf(settings.values['split-load']));
    if (!isSmall || !isIdle) return null;
    return a.bytes >= b.bytes ? [left.id, right.id] : [right.id, left.id];
  }
}

function halfOf(limit: number): number {
  return limit === 0 ? Number.POSITIVE_INFINITY : limit / 2;
}
