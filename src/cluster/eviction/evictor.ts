/**
 * Decides when this node evicts, and how much. Its *rank* says how cold its next victim is, and it evicts only while no
 * other node has reported a clearly colder one.
 */
import { isPauseDue } from '../../base/pause.ts';
import type { Clock } from '../../base/platform.ts';
import type { Eviction } from '../../partition/leader/eviction/eviction.ts';
import type { EvictionPolicy } from '../../partition/leader/eviction/eviction-policies.ts';
import { RANKS, rankOf, RANK_TOLERANCE, type SizeReports } from './size-reports.ts';
import { Victims } from './victims.ts';
import type { DataUsage } from './data-usage.ts';

/** Above this share of the bound, a node looks for its next victim. */
const NEAR_SHARE = 0.9;
/** If the data stays above the bound and does not shrink for this long, a node no longer waits for others; in ms. */
const PATIENCE_MS = 300;
/** A greater `maxmemory-samples` only costs time. */
const SAMPLES_MAX = 64;

export class Evictor {
  readonly #clock: Clock;
  readonly #leaders: ReadonlySet<Eviction>;
  /** Its total falls with each eviction, because the leaders report their changes at once. */
  readonly #usage: Readonly<DataUsage>;
  readonly #reports: Pick<SizeReports, 'rankAt'>;
  /** Null under `noeviction`. */
  #victims: Victims | null = null;
  #rank: number = RANKS.unknown;
  /** Set while the total is above the bound: its lowest value so far, and when it fell to that. */
  #excess: { bytes: number; sinceMs: number } | null = null;
  #isImpatient = false;

  constructor(
    clock: Clock,
    leaders: ReadonlySet<Eviction>,
    usage: Readonly<DataUsage>,
    reports: Pick<SizeReports, 'rankAt'>,
  ) {
    this.#clock = clock;
    this.#leaders = leaders;
    this.#usage = usage;
    this.#reports = reports;
  }

  get rank(): number {
    return this.#rank;
  }

  get hasPolicy(): boolean {
    return this.#victims !== null;
  }

  /** True if no node has a key that may be evicted. */
  get isExhausted(): boolean {
    return this.#rank === RANKS.none && this.#reports.rankAt(this.#clock.monotonicMs()) === RANKS.none;
  }

  setPolicy(policy: EvictionPolicy | null, sampleCount: number): void {
    // A sample is not kept for later evictions, as Redis's pool is, so it is twice as large.
    const ratio = 2 * Math.min(SAMPLES_MAX, sampleCount);
    this.#victims = policy === null ? null : new Victims(this.#clock, this.#leaders, policy, ratio);
    this.#rank = policy === null ? RANKS.none : RANKS.unknown;
  }

  /** Evicts keys, and updates the rank of this node. Returns true if it must go on in the next tick. */
  run(mayEvict: () => boolean): boolean {
    const victims = this.#victims;
    const usage = this.#usage;
    const { limitBytes, goalBytes } = usage;
    const nowMs = this.#clock.monotonicMs();
    this.#watchExcess(nowMs);
    if (victims === null || limitBytes === 0 || usage.totalBytes <= limitBytes * NEAR_SHARE || !mayEvict()) {
      this.#rank = victims === null ? RANKS.none : RANKS.unknown;
      return false;
    }
    const rankMin = this.#isImpatient ? 0 : this.#reports.rankAt(nowMs) - RANK_TOLERANCE;
    const endBytes = usage.totalBytes - usage.stepBytes;
    victims.refresh(nowMs, usage.totalBytes > goalBytes);
    for (;;) {
      const victim = victims.peek();
      if (victim === 'soon') {
        if (this.#rank === RANKS.none) this.#rank = RANKS.unknown;
        return false;
      }
      this.#rank =
        typeof victim === 'object' ? rankOf(victim.coldness) : victim === 'none' ? RANKS.none : RANKS.perhaps;
      if (victim === 'none' || victim === 'perhaps') return false;
      if (victim !== 'sweeping' && (usage.totalBytes <= goalBytes || this.#rank < rankMin)) return false;
      // The other nodes may be evicting too, so their reports are read before much is done.
      if (usage.totalBytes < endBytes || isPauseDue(this.#clock, nowMs)) return true;
      if (victim !== 'sweeping') victims.evict(victim);
    }
  }

  /** The node with the coldest keys may be unable to evict them, or may see a lower total. */
  #watchExcess(nowMs: number): void {
    const { totalBytes: bytes, limitBytes, goalBytes } = this.#usage;
    if (bytes <= goalBytes) this.#isImpatient = false;
    if (bytes <= limitBytes || limitBytes === 0) this.#excess = null;
    else if (this.#excess === null || bytes < this.#excess.bytes) this.#excess = { bytes, sinceMs: nowMs };
    else if (nowMs >= this.#excess.sinceMs + PATIENCE_MS) this.#isImpatient = true;
  }
}
