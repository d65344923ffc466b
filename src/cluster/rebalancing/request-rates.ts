/** The current request rates of the partitions that this node leads. The balancer uses slower averages of its own. */
import type { GroupId } from '../../base/ids.ts';
import type { Clock } from '../../base/platform.ts';
import type { Replica } from '../../partition/replica/replica.ts';

const INTERVAL_MS = 2_000;

export class RequestRates {
  /** A partition is absent until this node has led it for a whole interval. */
  perSecond: ReadonlyMap<GroupId, number> = new Map();
  readonly #clock: Clock;
  #counts: ReadonlyMap<GroupId, number> = new Map();
  #measuredMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isDue(): boolean {
    return this.#clock.monotonicMs() - this.#measuredMs >= INTERVAL_MS;
  }

  measure(led: readonly Replica[]): void {
    const nowMs = this.#clock.monotonicMs();
    const seconds = (nowMs - this.#measuredMs) / 1_000;
    const counts = new Map(led.map(({ group, requests }) => [group, requests.sample.totalCount]));
    const rates = new Map<GroupId, number>();
    for (const [group, count] of counts) {
      const before = this.#counts.get(group);
      if (before !== undefined && before <= count) rates.set(group, Math.round((count - before) / seconds));
    }
    this.perSecond = rates;
    this.#counts = counts;
    this.#measuredMs = nowMs;
  }
}
