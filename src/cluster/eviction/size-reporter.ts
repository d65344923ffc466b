/** Decides when this node sends a report (size-reports.ts): periodically, and at once after a change that matters. */
import { RANKS, RANK_TOLERANCE, type SizeReports } from './size-reports.ts';
import type { DataUsage } from './data-usage.ts';
import type { CountedSizes } from './counted-sizes.ts';

/** The longest time between two reports, in ms. */
export const REPORT_PERIOD_MS = 250;
/** A node reports at once when its data has changed by this share of the bound. */
const REPORTED_SHARE = 1 / 512;

type Usage = Readonly<Pick<DataUsage, 'limitBytes' | 'totalBytes'>>;

export class SizeReporter {
  readonly #usage: Usage;
  readonly #sizes: Pick<CountedSizes, 'ledHere'>;
  readonly #reports: Pick<SizeReports, 'send'>;
  #unreportedBytes = 0;
  #reported = { limitBytes: 0, rank: 0, atMs: 0 };

  constructor(usage: Usage, sizes: Pick<CountedSizes, 'ledHere'>, reports: Pick<SizeReports, 'send'>) {
    this.#usage = usage;
    this.#sizes = sizes;
    this.#reports = reports;
  }

  /** True if the last report named a bound. */
  get hasReportedBound(): boolean {
    return this.#reported.limitBytes !== 0;
  }

  get hasUnreportedGrowth(): boolean {
    return this.#unreportedBytes > 0;
  }

  get hasLargeChange(): boolean {
    return Math.abs(this.#unreportedBytes) > this.#usage.limitBytes * REPORTED_SHARE;
  }

  changed(bytes: number): void {
    this.#unreportedBytes += bytes;
  }

  makeDue(): void {
    this.#reported.atMs = Number.NEGATIVE_INFINITY;
  }

  /** `ownLimitBytes` is this node's `max-data-size`, which may be below the bound in force. */
  sendIfDue(ownLimitBytes: number, rank: number, nowMs: number): void {
    const limitBytes = this.#usage.limitBytes === 0 ? 0 : ownLimitBytes;
    const last = this.#reported;
    if (limitBytes === 0 && last.limitBytes === 0) return;
    const changedBytes = Math.abs(this.#unreportedBytes);
    const isAtBound = this.#usage.totalBytes + changedBytes > this.#usage.limitBytes;
    const hasSameRank =
      rank === last.rank ||
      (Math.min(rank, last.rank) > RANKS.perhaps && Math.abs(rank - last.rank) < RANK_TOLERANCE / 2);
    const hasSameSize = isAtBound ? changedBytes === 0 : !this.hasLargeChange;
    if (hasSameRank && hasSameSize && limitBytes === last.limitBytes && nowMs < last.atMs + REPORT_PERIOD_MS / 2)
      return;
    const partitions = limitBytes === 0 ? [] : this.#sizes.ledHere();
    this.#reports.send({ limitBytes, rank, partitions });
    this.#reported = { limitBytes, rank, atMs: nowMs };
    this.#unreportedBytes = 0;
  }
}
