/**
 * Chooses the next key to evict among all partitions that this node leads.
 *
 * Keys in memory are sampled by a sweep that takes the same fraction of every table, so each key is equally likely to
 * be seen, however unevenly the keys are spread over partitions and databases. The coldest of a sample are evicted
 * before the next one is taken. Each leader also offers keys that are not in memory (stored-candidates.ts).
 */
import type { Clock } from '../../base/platform.ts';
import type { Eviction } from '../../partition/leader/eviction/eviction.ts';
import { type Candidate, coldestOf, type EvictionPolicy } from '../../partition/leader/eviction/eviction-policies.ts';

/** The length of a whole sweep. Positions are integers, so that its steps add up exactly. */
const SWEEP = 2 ** 32;
/** Keys that one step of the sweep visits, and candidates that a sample has at least, if there are as many. */
const STEP_KEYS = 320;
const SAMPLE_KEYS_MIN = 64;
/** A sample is replaced after this time, in ms. */
const SAMPLE_AGE_MS = 1_000;
/** Least pause after a whole sweep that has found nothing, in ms. */
const REST_MS_MIN = 100;

export interface Victim {
  readonly leader: Eviction;
  readonly key: Candidate;
  readonly coldness: number;
}

/**
 * Why there is no victim. `sweeping`: ask again. `soon`: the coldest keys are being read. `perhaps`: a search on disk
 * goes on, or a leader is busy. `none`: no key may be evicted.
 */
export type NoVictim = 'sweeping' | 'soon' | 'perhaps' | 'none';

/** A sample that is being taken. */
interface Sweep {
  readonly found: Victim[];
  readonly sinceMs: number;
  readonly writeCount: number;
  length: number;
  hasSkipped: boolean;
}

export class Victims {
  readonly policy: EvictionPolicy;
  readonly #clock: Clock;
  readonly #leaders: ReadonlySet<Eviction>;
  /** Keys that are sampled for each one that is evicted. */
  readonly #ratio: number;
  /** The coldest is last. */
  #pool: Victim[] = [];
  #sampledAtMs = 0;
  #position = 0;
  #sweep: Sweep | null = null;
  /** Set after a whole sweep without a candidate. It holds until this time, or until a write may have made one. */
  #rest: { readonly untilMs: number; readonly writeCount: number; readonly hasSkipped: boolean } | null = null;

  constructor(clock: Clock, leaders: ReadonlySet<Eviction>, policy: EvictionPolicy, ratio: number) {
    this.policy = policy;
    this.#clock = clock;
    this.#leaders = leaders;
    this.#ratio = ratio;
  }

  /** Call it before a series of evictions. */
  refresh(nowMs: number, isEvicting: boolean): void {
    if (nowMs > this.#sampledAtMs + SAMPLE_AGE_MS) this.#pool = [];
    if (this.#rest !== null && (nowMs >= this.#rest.untilMs || this.#rest.writeCount !== this.#writeCount()))
      this.#rest = null;
    if (isEvicting) for (const { stored } of this.#leaders) stored.passedOver(nowMs);
  }

  peek(): Victim | NoVictim {
    if (this.#pool.length === 0 && this.#rest === null) this.#step();
    let coldest = this.#pool.at(-1);
    if (coldest === undefined && this.#rest === null) return 'sweeping';
    let isSoon = false;
    let mayFind = this.#rest?.hasSkipped === true;
    for (const leader of this.#leaders) {
      const stored = leader.isBusy ? 'perhaps' : leader.stored.peek(this.policy, this.#pool.length === 0);
      if (stored === 'soon') isSoon = true;
      else if (stored === 'perhaps') mayFind = true;
      else if (stored !== 'none' && stored.coldness >= (coldest?.coldness ?? 0))
        coldest = { leader, key: stored, coldness: stored.coldness };
    }
    return isSoon ? 'soon' : (coldest ?? (mayFind ? 'perhaps' : 'none'));
  }

  /** Evicts the key that `peek` has returned, unless it is no longer a candidate. */
  evict({ leader, key }: Victim): void {
    if (key.accesses === null) leader.stored.pop();
    else this.#pool.pop();
    leader.evict(this.policy, key);
  }

  #step(): void {
    const { policy } = this;
    const nowMs = this.#clock.monotonicMs();
    this.#sweep ??= { found: [], sinceMs: nowMs, writeCount: this.#writeCount(), length: 0, hasSkipped: false };
    const sweep = this.#sweep;
    const leaders = [...this.#leaders].filter(({ isBusy }) => !isBusy);
    sweep.hasSkipped ||= leaders.length < this.#leaders.size;
    const keyCount = leaders.reduce((sum, leader) => sum + leader.residentCount(policy), 1);
    const length = Math.min(Math.ceil((SWEEP * STEP_KEYS) / keyCount), SWEEP - sweep.length, SWEEP - this.#position);
    const part = { from: this.#position / SWEEP, to: (this.#position + length) / SWEEP };
    for (const leader of leaders)
      for (const key of leader.sample(policy, part)) sweep.found.push({ leader, key, coldness: key.coldness });
    this.#position = (this.#position + length) % SWEEP;
    sweep.length += length;
    if (sweep.found.length < Math.max(SAMPLE_KEYS_MIN, this.#ratio) && sweep.length < SWEEP) return;
    this.#sweep = null;
    this.#pool = coldestOf(policy, sweep.found, this.#ratio);
    this.#sampledAtMs = nowMs;
    if (this.#pool.length > 0) return;
    const { writeCount, hasSkipped, sinceMs } = sweep;
    this.#rest = { untilMs: nowMs + Math.max(REST_MS_MIN, 10 * (nowMs - sinceMs)), writeCount, hasSkipped };
  }

  /** Changes whenever a key in memory may have become a candidate. */
  #writeCount(): number {
    let count = 0;
    for (const { size, term } of this.#leaders)
      count += term + ((this.policy.isVolatile ? size?.volatileWriteCount : size?.writeCount) ?? 0);
    return count;
  }
}
