/**
 * Compares the wall clock of this machine with the time of its partitions (partition-time.ts), and logs a warning when
 * they differ. Then either this clock is wrong, or that of the node that led when the cluster was started.
 */
import type { Logger } from '../../../base/log.ts';
import type { Replica } from '../../../partition/replica/replica.ts';
import { CLOCK_ERROR_MS } from '../../../partition/wall-time.ts';

/** After a warning, the clocks agree again only below this difference, ms. */
const AGREED_MS = CLOCK_ERROR_MS / 2;

export class ClockCheck {
  readonly #log: Logger;
  readonly #replicas: { values(): Iterable<Replica> };
  #haveParted = false;

  constructor(log: Logger, replicas: { values(): Iterable<Replica> }) {
    this.#log = log;
    this.#replicas = replicas;
  }

  compare(): void {
    let worst = { group: 0, aheadMs: 0 };
    for (const { group, time } of this.#replicas.values()) {
      const aheadMs = Math.round(time.wallAheadMs);
      if (Math.abs(aheadMs) > Math.abs(worst.aheadMs)) worst = { group, aheadMs };
    }
    const differenceMs = Math.abs(worst.aheadMs);
    if (!this.#haveParted && differenceMs > CLOCK_ERROR_MS) {
      this.#haveParted = true;
      this.#log.warn('the wall clock here and the time of a partition differ: a clock is or was wrong', worst);
    } else if (this.#haveParted && differenceMs < AGREED_MS) {
      this.#haveParted = false;
      this.#log.info('the wall clock here and the time of all partitions agree again');
    }
  }
}
