/**
 * The size of the keys and the records of KAHUNA.ONCE in one partition, at its leader, including uncommitted changes.
 *
 * It is the sum of a count of the keys as of one log entry (leader/eviction/) and of the changes since. Nothing of it
 * is stored, so it costs nothing without `max-data-size`, and no split, merge, snapshot or restore can make it wrong.
 *
 * Hot path while `max-data-size` is set: each change of a key removes its old size and adds the new one.
 */
import type { DataLimitView } from '../../commands/framework/view.ts';
import { isProtected, type LockKeys } from '../../commands/locks/lock-keys.ts';
import { storedSize } from '../../values/stored-size.ts';
import { DATABASE_COUNT, NAMESPACE_COUNT, type Namespace, ONCE_NAMESPACE } from '../../values/value.ts';
import type { ResidentKey } from './cache/resident-key.ts';

/** The writes that wait for eviction at one leader (leader/waiting/wait-table.ts). */
export interface EvictionWaits {
  readonly hasEvictionWaits: boolean;
  endEvictionWaits(): void;
}

/** The node's view of `max-data-size` (cluster/eviction/data-bound.ts). */
export interface DataLimit extends DataLimitView {
  /** 0 = there is no bound. */
  readonly limitBytes: number;
  /** True if there is a bound, and the data of the cluster exceeds half of it. */
  readonly isHalfFull: boolean;
  /** Null if `lock-keys` is empty. */
  readonly lockKeys: LockKeys | null;
  /** The data has grown, or shrunk, by this many bytes. */
  changed(bytes: number): void;
  /** A database was flushed, or that was undone. */
  flushed(): void;
  /** The node ends these waits when there is room, or when it knows that eviction cannot make any. */
  addWaiting(waits: EvictionWaits): void;
}

interface DatabaseSize {
  countedBytes: number;
  changedBytes: number;
}

export class DataSize {
  isCounted = false;
  /** What the present evaluation has added. */
  growthBytes = 0;
  /** The numbers of changes that have left a key which may be evicted, and of those among them with a TTL. */
  writeCount = 0;
  volatileWriteCount = 0;
  readonly #limit: Pick<DataLimit, 'changed' | 'flushed' | 'lockKeys'>;
  readonly #namespaces = Array.from({ length: NAMESPACE_COUNT }, emptyDatabase);
  /** The databases as of the count. A flush replaces one in `#namespaces`, so that the rest of its count is ignored. */
  readonly #counted = [...this.#namespaces];

  constructor(limit: Pick<DataLimit, 'changed' | 'flushed' | 'lockKeys'>) {
    this.#limit = limit;
  }

  /** Until the count is complete, `earlierBytes` stands in for it: the last size that an earlier leader has reported. */
  bytes(earlierBytes: number): number {
    let countedBytes = 0;
    let changedBytes = 0;
    for (const database of this.#namespaces) {
      countedBytes += database.countedBytes;
      changedBytes += database.changedBytes;
    }
    const isEstimate = !this.isCounted && this.#namespaces.every((database, i) => database === this.#counted[i]);
    return Math.max(0, (isEstimate ? Math.max(countedBytes, earlierBytes) : countedBytes) + changedBytes);
  }

  /** The count has found a key of this size. */
  count(namespace: Namespace, bytes: number): void {
    const database = this.#counted[namespace];
    if (database !== undefined) database.countedBytes += bytes;
  }

  begin(): void {
    this.growthBytes = 0;
  }

  /** The key is about to change. */
  remove({ namespace, key, value }: ResidentKey): void {
    if (value !== undefined && this.#isData(namespace)) this.#change(namespace, -storedSize(key, value));
  }

  /** The key has changed. */
  add(resident: ResidentKey): void {
    const { namespace, key, value, expiresAtMs } = resident;
    if (value === undefined || !this.#isData(namespace)) return;
    this.#change(namespace, storedSize(key, value));
    if (namespace === ONCE_NAMESPACE || isProtected(this.#limit.lockKeys, key, resident)) return;
    this.writeCount++;
    if (expiresAtMs !== 0) this.volatileWriteCount++;
  }

  #isData(namespace: Namespace): boolean {
    return namespace < DATABASE_COUNT || namespace === ONCE_NAMESPACE;
  }

  #change(namespace: Namespace, bytes: number): void {
    (this.#namespaces[namespace] as DatabaseSize).changedBytes += bytes;
    this.growthBytes += bytes;
    this.#limit.changed(bytes);
  }

  /** Returns a function that undoes it. */
  flush(namespace: Namespace): () => void {
    const before = this.#namespaces[namespace] as DatabaseSize;
    const replace = (database: DatabaseSize): void => {
      this.#namespaces[namespace] = database;
      this.#limit.flushed();
    };
    replace(emptyDatabase());
    return () => replace(before);
  }
}

function emptyDatabase(): DatabaseSize {
  return { countedBytes: 0, changedBytes: 0 };
}
