/**
 * A leader's part in `max-data-size`: it counts the size of its keys, offers samples of them, and deletes through the
 * log those that the node chooses (cluster/eviction/data-bound.ts).
 */
import type { GroupId, Term } from '../../../base/ids.ts';
import { MvccIterator } from '../../../storage/data/mvcc-iterator.ts';
import type { DataSnapshot } from '../../../storage/data/types.ts';
import { storedSize } from '../../../values/stored-size.ts';
import { DATABASE_COUNT, type Namespace, ONCE_NAMESPACE } from '../../../values/value.ts';
import type { Part } from '../../evaluate/cache/bucket-range.ts';
import type { ResidentKey } from '../../evaluate/cache/resident-key.ts';
import { type DataLimit, DataSize } from '../../evaluate/data-size.ts';
import { DATABASE_KEYS, databaseKeyOf, ONCE_RECORDS } from '../../records/database-keys.ts';
import type { SlotSpan } from '../../records/slot-spans.ts';
import type { Evaluator } from '../evaluator.ts';
import { type Candidate, coldnessOf, type EvictionPolicy, mayEvict } from './eviction-policies.ts';
import type { LeaderHost } from '../leader-host.ts';
import { StoredCandidates } from './stored-candidates.ts';

/** Pause before a count is tried again that got no snapshot, in ms. */
export const COUNT_PAUSE_MS = 200;
const DATABASES: readonly Namespace[] = Array.from({ length: DATABASE_COUNT }, (_, namespace) => namespace);

/** The node, as its leaders use it. */
export interface NodeDataLimit extends DataLimit {
  join(leader: Eviction): void;
  leave(leader: Eviction): void;
  /** A count has ended, or a page of candidates has been read. */
  wake(): void;
}

/** The metadata group has no limit. */
export interface EvictingHost extends LeaderHost {
  readonly dataLimit?: NodeDataLimit | undefined;
}

interface EvictionParts {
  readonly evaluator: Evaluator;
  /** True while nothing may be deleted in the background. */
  readonly isBusy: () => boolean;
}

export class Eviction {
  readonly group: GroupId;
  readonly term: Term;
  readonly slots: SlotSpan;
  readonly stored: StoredCandidates;
  readonly #host: LeaderHost;
  readonly #limit: NodeDataLimit;
  readonly #parts: EvictionParts;
  #countsAtMs = 0;

  constructor(host: LeaderHost, limit: NodeDataLimit, parts: EvictionParts) {
    this.group = host.group;
    this.term = host.term;
    this.slots = { first: host.slots.first, last: host.slots.last };
    this.stored = new StoredCandidates(host, parts.evaluator, () => limit.wake());
    this.#host = host;
    this.#limit = limit;
    this.#parts = parts;
  }

  /** Null until the count has begun. */
  get size(): DataSize | null {
    return this.#parts.evaluator.view.changes.size;
  }

  /** True while no key may be evicted. That includes the time before the count, when deletions are not subtracted. */
  get isBusy(): boolean {
    return this.size === null || this.#parts.isBusy();
  }

  // -------------------------------------------------------------------------------------------------------------
  // Counting

  /** Begins or ends the accounting. Returns false if it must be called again. */
  setAccounting(isOn: boolean): boolean {
    const { evaluator } = this.#parts;
    if (isOn === (this.size !== null)) return true;
    if (evaluator.isOpen) return false;
    if (!isOn) evaluator.view.changes.size = null;
    else if (this.#host.isActive && this.#host.clock.monotonicMs() >= this.#countsAtMs) this.#beginCount();
    return isOn === (this.size !== null);
  }

  #beginCount(): void {
    const { evaluator } = this.#parts;
    const { changes, namespaces } = evaluator.view;
    const size = new DataSize(this.#limit);
    changes.size = size;
    const hasRecords = namespaces.keyCount(ONCE_NAMESPACE) > 0;
    size.isCounted = !hasRecords && DATABASES.every((namespace) => namespaces.keyCount(namespace) === 0);
    if (size.isCounted) return;
    // All earlier changes are in the snapshot then, and all later ones are noted in `size`.
    evaluator.closeBatch();
    const flushedAt = DATABASES.map((namespace) => namespaces.flushedAt(namespace));
    this.#host.snapshotAt(this.#host.lastIndex, (snapshot) => {
      if (snapshot !== null) this.#count(size, snapshot, flushedAt, hasRecords).catch(evaluator.readFailed);
      else if (changes.size === size) {
        changes.size = null;
        this.#countsAtMs = this.#host.clock.monotonicMs() + COUNT_PAUSE_MS;
      }
    });
  }

  async #count(
    size: DataSize,
    snapshot: DataSnapshot,
    flushedAt: readonly number[],
    hasRecords: boolean,
  ): Promise<void> {
    try {
      for (const select of hasRecords ? [DATABASE_KEYS, ONCE_RECORDS] : [DATABASE_KEYS]) {
        for await (const page of new MvccIterator(snapshot, { range: this.#host.range, select })) {
          if (this.#parts.evaluator.isOver || this.size !== size) return;
          for (const { namespace, key, value, version } of page.map(databaseKeyOf))
            if (version > (flushedAt[namespace] ?? 0)) size.count(namespace, storedSize(key, value));
        }
      }
    } finally {
      snapshot.release();
    }
    size.isCounted = true;
    this.#limit.wake();
  }

  // -------------------------------------------------------------------------------------------------------------
  // Sampling

  /** The number of entries in memory that `sample` visits in all. */
  residentCount(policy: EvictionPolicy): number {
    const { residents } = this.#parts.evaluator.view;
    return this.#databasesFor(policy).reduce((sum, namespace) => sum + residents.countOf(namespace), 0);
  }

  #databasesFor({ isVolatile }: EvictionPolicy): readonly Namespace[] {
    const { namespaces } = this.#parts.evaluator.view;
    return DATABASES.filter((at) => (isVolatile ? namespaces.expiringCount(at) : namespaces.keyCount(at)) > 0);
  }

  /** The keys in a part of memory that may be evicted. */
  *sample(policy: EvictionPolicy, part: Part): Generator<Candidate, void> {
    const { residents, participants } = this.#parts.evaluator.view;
    const nowMs = this.#host.time.now();
    for (const namespace of this.#databasesFor(policy)) {
      for (const resident of residents.keysOf(namespace, part)) {
        const { key, version, accessedAtSeconds, accessCount } = resident;
        if (resident.value === undefined || !mayEvict(policy, resident, nowMs)) continue;
        if (!participants.locks.isEmpty && participants.locks.find(namespace, key) !== undefined) continue;
        const accesses = { accessedAtSeconds, accessCount };
        yield { namespace, key, version, accesses, coldness: coldnessOf(policy, resident, accesses, nowMs) };
      }
    }
  }

  // -------------------------------------------------------------------------------------------------------------
  // Deleting

  /** Does nothing if the key has changed or was used since it was seen, or if a transaction holds it. */
  evict(policy: EvictionPolicy, candidate: Candidate): void {
    const { evaluator } = this.#parts;
    const { view } = evaluator;
    const { namespace, key } = candidate;
    if (this.isBusy || view.participants.locks.find(namespace, key) !== undefined) return;
    if (!isAsSeen(policy, candidate, view.residents.peek(namespace, key))) return;
    evaluator.changeInBackground(() => {
      // This loads a key that is not in memory, and deletes one that has expired.
      const resident = view.live.find(namespace, key, view.nowMs);
      const isSame = resident?.value !== undefined && resident.version === candidate.version;
      if (isSame && mayEvict(policy, resident, this.#host.time.now())) {
        view.remove(namespace, key);
        view.notify('evicted', namespace, key);
        this.#host.keyspaceStats.evictedKeys++;
      }
    });
  }
}

function isAsSeen({ order }: EvictionPolicy, { accesses }: Candidate, resident: ResidentKey | undefined): boolean {
  if (resident === undefined || (order !== 'lru' && order !== 'lfu')) return true;
  return resident.accessCount === accesses?.accessCount && resident.accessedAtSeconds === accesses.accessedAtSeconds;
}
