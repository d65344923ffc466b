/**
 * A key in the memory of a partition's leader (resident.ts). All such objects have the same hidden class. The object of
 * a short string or a free lock lasts only until the next evaluation begins, unless it is pinned.
 */
import type { LogIndex, Timestamp } from '../../../base/ids.ts';
import type { KeyObject } from '../../../commands/framework/view.ts';
import { isCollection } from '../../../values/codec.ts';
import { earlierOf } from '../../../values/collections/field-ttl.ts';
import { NO_MARK } from '../../../values/lock-marks.ts';
import { Lock } from '../../../values/locks/lock.ts';
import type { Namespace, Value } from '../../../values/value.ts';
import type { KeyLock } from '../../records/key-locks.ts';

/** The content of a key's record. */
export interface SavedKey {
  readonly value: Value | undefined;
  readonly version: Timestamp;
  /** True if nothing but the expiry has changed since. */
  readonly isExpiryOnly?: boolean;
}

export class ResidentKey {
  readonly namespace: Namespace;
  readonly key: string;
  /** Undefined: the key is known to be absent. */
  value: Value | undefined = undefined;
  /** Partition time in ms at which the key expires; 0 = never. */
  expiresAtMs = 0;
  lockMark = NO_MARK;
  /** Commit timestamp of the last change; 0 while absent and never changed under this leader. */
  version: Timestamp = 0;
  /** Log index of the entry that carries the last change; 0 if it was loaded and not changed since. */
  changedIndex: LogIndex = 0;
  memoryBytes = 0;
  /** Partition time in whole seconds: fits where milliseconds would need a boxed number. */
  accessedAtSeconds = 0;
  /** See commands/framework/access-frequency.ts. */
  accessCount = 0;
  /**
   * The content of its present record, if a new one is to be written when the batch closes (unsaved-keys.ts); null: the
   * record is up to date.
   */
  unsaved: SavedKey | null = null;
  /** Set by each access, cleared when the clock hand passes. */
  isReferenced = false;
  /** Time under which the expiry heap holds this key; 0 = not in the heap. */
  scheduledAtMs = 0;
  /** Number of requests that wait for other keys and will need this one: it stays in memory (pins.ts). */
  pinCount = 0;
  /** The key's lock, as in KeyLocks; null if it is free. */
  lock: KeyLock | null = null;
  /** True once it was removed from the table, or packed. A flush or `close` does not set it: see `ResidentTable.holds`. */
  isDropped = false;
  /** The value in the key's packed record; undefined if it has none (namespace-keys.ts). */
  packedValue: string | undefined = undefined;
  /** True while it is among the keys that are packed after the evaluation. */
  isQueued = false;
  /** Hash of its name, and the next key in the same bucket. */
  hash = 0;
  next: ResidentKey | undefined = undefined;

  constructor(namespace: Namespace, key: string) {
    this.namespace = namespace;
    this.key = key;
  }

  /** When the key expires or one of its elements or grants does, whichever is first; 0 = never. */
  get dueAtMs(): number {
    const { expiresAtMs, value } = this;
    if (value === undefined || typeof value === 'string') return expiresAtMs;
    if (isCollection(value)) return earlierOf(expiresAtMs, value.nextDueMs);
    return value instanceof Lock && value.grants.length > 0
      ? earlierOf(expiresAtMs, value.grants.firstEndMs)
      : expiresAtMs;
  }
}

/** Narrows a resident key to one that is there. */
export function isPresent(resident: ResidentKey): resident is ResidentKey & KeyObject {
  return resident.value !== undefined;
}
