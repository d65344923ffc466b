/**
 * Deleted keys that stay in memory because WATCH and the checks of transactions compare versions, and need the time of
 * a deletion. The latest ones are kept, at most TOMBSTONES_MAX. Of earlier ones only the greatest version is kept
 * (ResidentTable.forgottenVersion), so a check can fail unnecessarily only if more keys than are kept were deleted
 * since its key was read.
 *
 * Versions of removed transaction records are never compared: they leave memory as soon as LevelDB has deleted them.
 */
import type { LogIndex, Timestamp } from '../../../base/ids.ts';
import { Queue } from '../../../base/queue.ts';
import { TRANSACTION_NAMESPACE } from '../../../values/value.ts';
import { BYTES_PER_TOMBSTONE, TOMBSTONES_MAX } from '../../limits.ts';
import type { ResidentKey } from './resident-key.ts';

const NO_NAMES: readonly string[] = [];

interface Residents {
  holds(resident: ResidentKey): boolean;
  drop(resident: ResidentKey): void;
}

/** Keys, oldest first, and beside them the versions that their removal gave them. */
class Removals {
  readonly residents = new Queue<ResidentKey>();
  readonly versions = new Queue<Timestamp>();
}

interface Budget {
  readonly limitBytes: number;
  readonly tables: { readonly size: number };
  /** The tombstones of all leaders of the node. */
  tombstoneCount: number;
}

export class Tombstones {
  readonly #residents: Residents;
  readonly #budget: Budget;
  readonly #keys = new Removals();
  readonly #records = new Removals();
  /** This leader's part of `tombstoneCount`. */
  #reportedCount = 0;

  constructor(residents: Residents, budget: Budget) {
    this.#residents = residents;
    this.#budget = budget;
  }

  /** The key is absent from now on. */
  add(resident: ResidentKey): void {
    const { residents, versions } = resident.namespace === TRANSACTION_NAMESPACE ? this.#records : this.#keys;
    residents.push(resident);
    versions.push(resident.version);
  }

  /** LevelDB holds everything up to `index`. Returns the names of transaction records that have left memory. */
  applied(index: LogIndex): readonly string[] {
    const { limitBytes, tables, tombstoneCount } = this.#budget;
    const nodeCountMax = limitBytes === 0 ? Number.POSITIVE_INFINITY : limitBytes / BYTES_PER_TOMBSTONE;
    // A leader gets what the others leave, and at least an equal share.
    const kept = Math.max(nodeCountMax - (tombstoneCount - this.#reportedCount), nodeCountMax / tables.size);
    this.#drop(this.#keys, Math.min(TOMBSTONES_MAX, kept), index);
    this.#report(this.#keys.residents.length);
    return this.#records.residents.length === 0 ? NO_NAMES : this.#drop(this.#records, 0, index);
  }

  close(): void {
    this.#report(0);
  }

  #report(count: number): void {
    this.#budget.tombstoneCount += count - this.#reportedCount;
    this.#reportedCount = count;
  }

  #drop({ residents, versions }: Removals, kept: number, index: LogIndex): readonly string[] {
    const names: string[] = [];
    for (
      let resident = residents.first;
      resident !== undefined && residents.length > kept;
      resident = residents.first
    ) {
      const isSame = this.#residents.holds(resident) && resident.version === versions.first;
      // The key may have been set again, or the removal undone.
      if (isSame && resident.value === undefined) {
        if (resident.changedIndex > index) break;
        this.#residents.drop(resident);
        names.push(resident.key);
      }
      residents.shift();
      versions.shift();
    }
    return names;
  }
}
