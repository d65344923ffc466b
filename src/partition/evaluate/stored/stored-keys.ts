/**
 * Loads keys from LevelDB into the leader's memory, as far as that is possible within an evaluation.
 *
 * Invariant: only keys that are not in memory are read from LevelDB. They have not changed since LevelDB's version, but
 * a flush may have killed them.
 */
import type { Timestamp } from '../../../base/ids.ts';
import type { LockMark } from '../../../values/lock-marks.ts';
import type { Namespace, Value } from '../../../values/value.ts';
import type { LoadedKey, RecordReader } from '../../records/record-reader.ts';
import type { CommitClock } from '../commit-clock.ts';
import type { EvaluationContext } from '../evaluation-context.ts';
import { Suspend } from '../evaluation-interrupts.ts';
import type { ChangedState } from '../key-changes.ts';
import type { ResidentTable } from '../cache/resident.ts';
import type { ResidentKey } from '../cache/resident-key.ts';
import type { Namespaces } from '../namespaces.ts';
import { ColdReads } from './cold-reads.ts';

/** The newest state of a key. If it is absent, `version` is the time of its deletion, or a later one. */
export interface NewestKey {
  readonly version: Timestamp;
  /** Null: too long to be read within an evaluation. */
  readonly value: Value | null | undefined;
  readonly expiresAtMs: number;
  readonly lockMark?: LockMark;
}

export class StoredKeys {
  readonly cold: ColdReads;
  readonly #context: EvaluationContext;
  readonly #reader: RecordReader;
  readonly #residents: ResidentTable;
  readonly #namespaces: Namespaces;
  readonly #clock: CommitClock;
  /**
   * A key that this evaluation has found neither in memory nor in LevelDB, so that a command that checks and then sets
   * it reads LevelDB once.
   */
  #absentNamespace: Namespace = -1;
  #absentKey = '';

  constructor(context: EvaluationContext, { residents, namespaces, clock }: ChangedState) {
    this.#context = context;
    this.#reader = context.host.reader;
    this.#residents = residents;
    this.#namespaces = namespaces;
    this.#clock = clock;
    this.cold = new ColdReads(context.host, { residents, namespaces });
  }

  begin(): void {
    this.#absentNamespace = -1;
  }

  isKnownAbsent(namespace: Namespace, key: string): boolean {
    return namespace === this.#absentNamespace && key === this.#absentKey;
  }

  /** The key need not be read: it cannot exist, or was already looked up. */
  knownAbsent(namespace: Namespace, key: string): void {
    this.#absentNamespace = namespace;
    this.#absentKey = key;
  }

  /**
   * Loads the key if it exists; a long string comes without its pages. Throws Suspend if another value is too long to
   * be read at once, or if the request is to wait for the disk.
   */
  load(namespace: Namespace, key: string): ResidentKey | undefined {
    const loaded = this.#read(namespace, key);
    if (loaded === undefined || loaded.timestamp <= this.#namespaces.flushedAt(namespace)) {
      this.knownAbsent(namespace, key);
      return undefined;
    }
    const value = loaded.value ?? loaded.unread;
    if (value === undefined) throw new Suspend({ kind: 'key', name: { namespace, key } });
    return this.admit(namespace, key, value, loaded);
  }

  /** Asking LevelDB for an absent key takes longer than the rest of a pipelined SET, so it is avoided if possible. */
  #read(namespace: Namespace, key: string): LoadedKey | undefined {
    if (!this.#residents.isFullyLoaded(namespace)) return this.#reader.readKey(namespace, key, this.cold.guard());
    // Throws if another partition has the key.
    this.#context.host.slotOf(key);
    return undefined;
  }

  /** Makes a key resident with the state that LevelDB holds. */
  admit(
    namespace: Namespace,
    key: string,
    value: Value,
    fields: Pick<LoadedKey, 'expiresAtMs' | 'lockMark' | 'timestamp'>,
  ): ResidentKey {
    const resident = this.#residents.add(namespace, key);
    resident.value = value;
    resident.expiresAtMs = fields.expiresAtMs;
    resident.lockMark = fields.lockMark;
    resident.version = fields.timestamp;
    resident.accessedAtSeconds = this.#clock.nowSeconds;
    this.#residents.charge(resident);
    this.#context.expiries.schedule(resident);
    return resident;
  }

  /** The newest state of the key, without making it resident. */
  newest(namespace: Namespace, key: string): NewestKey {
    const loaded = this.#read(namespace, key);
    const flushedAt = this.#namespaces.flushedAt(namespace);
    // A flush has killed the record: the sweep will delete it, and no tombstone is needed.
    const absent = { version: Math.max(this.#residents.forgottenVersion, flushedAt), value: undefined, expiresAtMs: 0 };
    if (loaded === undefined) return absent;
    const { timestamp, value, expiresAtMs, lockMark } = loaded;
    if (timestamp <= flushedAt) return absent;
    return { version: timestamp, value, expiresAtMs, lockMark };
  }
}
