/**
 * Finds keys to evict among those that are not in the leader's memory, by an endless walk through the partition's
 * records. They lie in the order of their slots, so a page is a random sample. A leader that has all its keys in memory
 * reads nothing.
 */
import { isProtected } from '../../../commands/locks/lock-keys.ts';
import { readPage } from '../../../storage/data/mvcc-iterator.ts';
import { DATABASE_COUNT, type Namespace } from '../../../values/value.ts';
import type { ResidentKey } from '../../evaluate/cache/resident-key.ts';
import { DATABASE_KEYS, databaseKeyOf } from '../../records/database-keys.ts';
import type { Evaluator } from '../evaluator.ts';
import { type Candidate, coldestOf, coldnessOf, type EvictionPolicy, mayEvict } from './eviction-policies.ts';
import type { LeaderHost } from '../leader-host.ts';

const PAGE_KEYS = 256;
const PAGE_BUDGET = { entries: 10_000, bytes: 2 * 1024 * 1024 };
/** A page is worth waiting for if the last one had candidates among this share of its keys. */
const DENSE = 1 / 16;
/** Pause between two pages after one that had fewer candidates, in ms. */
const SPARSE_PAUSE_MS = 20;
/** Least pause after a whole walk that has found nothing, in ms. Then only time can make a stored key evictable. */
const REST_MS_MIN = 10_000;
/** Candidates that were passed over for this long give way to the next page, in ms. */
const CANDIDATE_AGE_MS = 1_000;

export class StoredCandidates {
  readonly #host: LeaderHost;
  readonly #evaluator: Evaluator;
  readonly #onPage: () => void;
  #policy: EvictionPolicy | null = null;
  /** The coldest is last. */
  #candidates: Candidate[] = [];
  /** Null: the beginning of the partition. */
  #position: Uint8Array | null = null;
  #isReading = false;
  #isDense = true;
  /** Times are monotonic ms. */
  #readAtMs = 0;
  /** When the present walk began; null once it has found a key, or may have missed one. */
  #barrenSinceMs: number | null = null;
  #restsUntilMs = 0;

  /** `onPage` is called when a page has been read. */
  constructor(host: LeaderHost, evaluator: Evaluator, onPage: () => void) {
    this.#host = host;
    this.#evaluator = evaluator;
    this.#onPage = onPage;
  }

  /**
   * The coldest candidate. `soon`: a page that probably has some is being read. `perhaps`: the walk goes on, without a
   * pause if `isUrgent`. `none`: no key outside of memory may be evicted.
   */
  peek(policy: EvictionPolicy, isUrgent: boolean): Candidate | 'soon' | 'perhaps' | 'none' {
    if (policy !== this.#policy) this.#restart(policy);
    const coldest = this.#candidates.at(-1);
    if (coldest !== undefined) return coldest;
    if (!this.#isReading) {
      const nowMs = this.#host.clock.monotonicMs();
      if (nowMs < this.#restsUntilMs || !this.#mayHaveAny(policy)) return 'none';
      if (this.#isDense || isUrgent || nowMs >= this.#readAtMs + SPARSE_PAUSE_MS) this.#startReading(policy, nowMs);
    }
    return this.#isDense ? 'soon' : 'perhaps';
  }

  /** Removes the candidate that `peek` has returned. */
  pop(): void {
    this.#candidates.pop();
  }

  /** Discards old candidates that were never the coldest. Otherwise a page of warm keys would stop the walk. */
  passedOver(nowMs: number): void {
    if (nowMs > this.#readAtMs + CANDIDATE_AGE_MS) this.#candidates = [];
  }

  /** A key has left memory, and may lie behind the position of the walk. */
  dropped(resident: ResidentKey): void {
    const policy = this.#policy;
    if (policy === null || resident.namespace >= DATABASE_COUNT) return;
    if (isProtected(policy.lockKeys, resident.key, resident)) return;
    if (policy.isVolatile && resident.expiresAtMs === 0) return;
    this.#barrenSinceMs = null;
    this.#restsUntilMs = 0;
  }

  #restart(policy: EvictionPolicy): void {
    this.#policy = policy;
    this.#candidates = [];
    this.#isDense = true;
    this.#barrenSinceMs = null;
    this.#restsUntilMs = 0;
  }

  #mayHaveAny({ isVolatile }: EvictionPolicy): boolean {
    const { residents, namespaces } = this.#evaluator.view;
    for (let namespace: Namespace = 0; namespace < DATABASE_COUNT; namespace++) {
      if (!residents.isFullyLoaded(namespace) && (!isVolatile || namespaces.expiringCount(namespace) > 0)) return true;
    }
    return false;
  }

  #startReading(policy: EvictionPolicy, nowMs: number): void {
    this.#isReading = true;
    if (this.#position === null) this.#barrenSinceMs = nowMs;
    this.#read(policy).then(() => {
      this.#isReading = false;
      this.#onPage();
    }, this.#evaluator.readFailed);
  }

  async #read(policy: EvictionPolicy): Promise<void> {
    const { data, range, clock, time } = this.#host;
    const { versions, cursor } = await readPage(data, {
      range: { start: this.#position ?? range.start, end: range.end },
      select: DATABASE_KEYS,
      countMax: PAGE_KEYS,
      budget: { ...PAGE_BUDGET },
    });
    if (this.#evaluator.isOver || policy !== this.#policy) return;
    const { residents, namespaces, participants } = this.#evaluator.view;
    const timeMs = time.now();
    const found: Candidate[] = [];
    for (const stored of versions.map(databaseKeyOf)) {
      const { namespace, key, version } = stored;
      if (version <= namespaces.flushedAt(namespace) || !mayEvict(policy, stored, timeMs)) continue;
      if (residents.peek(namespace, key) !== undefined || participants.locks.find(namespace, key) !== undefined)
        continue;
      found.push({ namespace, key, version, accesses: null, coldness: coldnessOf(policy, stored, null, timeMs) });
    }
    this.#readAtMs = clock.monotonicMs();
    this.#isDense = found.length > versions.length * DENSE;
    this.#candidates = coldestOf(policy, found, 4);
    this.#position = cursor?.next ?? null;
    if (found.length > 0) this.#barrenSinceMs = null;
    if (cursor === null && this.#barrenSinceMs !== null)
      this.#restsUntilMs = this.#readAtMs + Math.max(REST_MS_MIN, 10 * (this.#readAtMs - this.#barrenSinceMs));
  }
}
