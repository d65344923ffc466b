/**
 * Clients that ask any node for the Sentinel master. That puts Sentinel in use, so the other workloads of the run meet
 * switchovers and closed connections. After the faults, all nodes name one master. It stays, unless it returns to a
 * zone that `leader-zones` prefers, after which the observation begins again.
 */
import { Actor, actors, mustRead, type Workload } from '../workload.ts';
import type { Stage } from './stage.ts';

const ASK = ['SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'mymaster'] as const;
const FINAL_ASKS = 20;
const FINAL_PAUSE_MS = 100;

export class SentinelWorkload implements Workload {
  readonly name = 'sentinel';
  okCount = 0;
  readonly #stage: Stage;
  readonly #finalMasters = new Set<string>();

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  start(): readonly Promise<void>[] {
    return actors(this.#stage, { name: 'sentinel', most: 2 }, async (actor) => {
      while (await actor.think()) {
        const { outcome } = await actor.call(...ASK);
        if (outcome.kind === 'ok') this.okCount++;
      }
    });
  }

  async finish(): Promise<void> {
    const actor = new Actor(this.#stage, 'sentinel-final');
    // If all nodes were down at once, the first question puts Sentinel in use again.
    await mustRead(actor, ...ASK);
    let bestRank = Infinity;
    for (let i = 0; i < FINAL_ASKS; i++) {
      await this.#stage.sleep(FINAL_PAUSE_MS);
      actor.reconnect();
      const { reply } = await mustRead(actor, ...ASK);
      const rank = this.#stage.zoneRankOf?.(reply[0]) ?? Infinity;
      if (rank < bestRank && this.#finalMasters.size <= 1) {
        bestRank = rank;
        i = 0;
        this.#finalMasters.clear();
      }
      this.#finalMasters.add(String(reply));
    }
  }

  check(): readonly string[] {
    const masters = [...this.#finalMasters];
    return masters.length > 1 ? [`after the faults, the nodes name the masters ${masters.join(' and ')}`] : [];
  }
}
