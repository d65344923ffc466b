/**
 * Deleted keys that stay in memory because WATCH and the checks of transactions compare versions, and need the time of
 * a deletion. The latest TOMBSTONES_MAX are kept. Of earlier ones only the greatest version is kept
 * (ResidentTable.forgottenVersion), so a check can fail unnecessarily only if that many keys were deleted since its key
 * was read.
 *
 * Versions of removed transaction records are never compared: they leave memory as soon as LevelDB has deleted them.
 */
import type { LogIndex, Timestamp } from '../../base/ids.ts';
import { TRANSACTION_NAMESPACE } from '../../values/value.ts';
import { BYTES_PER_TOMBSTONE, TOMBSTONES_MAX } from '../limits.ts';
import type { MemoryBudget, ResidentKey, ResidentTable } from './resident.ts';

export class Tombstones {
  readonly #residents: ResidentTable;
  readonly #budget: MemoryBudget;
  readonly #keys = new Removals();
  readonly #records = new Removals();

  constructor(residents: ResidentTable, budget: MemoryBudget) {
    this.#residents = residents;
    this.#budget = budget;
  }

  /** The key is absent from now on. */
  add(resident: ResidentKey): void {
    (resident.namespace === TRANSACTION_NAMESPACE ? this.#records : this.#keys).push(resident);
  }

  /** LevelDB holds everything up to `index`. Returns the names of transaction records that have left memory. */
  applied(index: LogIndex): readonly string[] {
    const { limitBytes } = this.#budget;
    const kept = limitBytes === 0 ? TOMBSTONES_MAX : Math.min(TOMBSTONES_MAX, limitBytes / BYTES_PER_TOMBSTONE);
    this.#drop(this.#keys, kept, index);
    if (this.#records.count === 0) return NO_NAMES;
    return this.#drop(this.#records, 0, index);
  }

  #drop(removals: Removals, kept: number, index: LogIndex): readonly string[] {
    const names: string[] = [];
    while (removals.count > kept) {
      const { resident, version } = removals;
      const isSame = this.#residents.get(resident.namespace, resident.key) === resident && resident.version === version;
      // The key may have been set again, or the removal undone.
      if (isSame && resident.value === undefined) {
        if (resident.changedIndex > index) break;
        this.#residents.drop(resident);
        names.push(resident.key);
      }
      removals.shift();
    }
    return names;
  }
}

const NO_NAMES: readonly string[] = [];

/** Keys with the version that their removal gave them, oldest first. */
class Removals {
  #residents: ResidentKey[] = [];
  #versions: Timestamp[] = [];
  #first = 0;

  get count(): number {
    return this.#residents.length - this.#first;
  }

  push(resident: ResidentKey): void {
    this.#residents.push(resident);
    this.#versions.push(resident.version);
  }

  /** The oldest. There must be one. */
  get resident(): ResidentKey {
    return this.#residents[this.#first] as ResidentKey;
  }

  get version(): Timestamp {
    return this.#versions[this.#first] as Timestamp;
  }

  shift(): void {
    this.#first++;
    if (this.#first * 2 <= this.#residents.length) return;
    this.#residents = this.#residents.slice(this.#first);
    this.#versions = this.#versions.slice(this.#first);
    this.#first = 0;
  }
}
