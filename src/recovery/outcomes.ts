/**
 * The commits of transactions over several partitions that the log of one replica shows.
 *
 * The records of the store are not enough, because replicas of different partitions end at different points. The anchor
 * may have forgotten a decision that the surviving replica of a participant never got. Or a participant may have
 * applied a commit that the surviving replica of the anchor lacks. The log still shows both.
 */
import type { GroupId, Timestamp } from '../base/ids.ts';
import { decode } from '../base/schema.ts';
import type { DecodedEntry } from '../partition/records/entry-format.ts';
import { isPartitionLock } from '../partition/records/key-locks.ts';
import { DECISION, type Intent, INTENT } from '../partition/records/transaction-messages.ts';
import { decodeRecordKey, isKeyRecord, namespaceOfRecord } from '../storage/data/keys.ts';
import { openRecord } from '../storage/data/records.ts';
import { decodeKeyRecord } from '../values/codec.ts';
import { NAMESPACE_COUNT, TRANSACTION_NAMESPACE } from '../values/value.ts';

/** Keys that are kept of each transaction, so that an operator can recognise it. */
export const KEYS_SHOWN = 5;

export interface Commit {
  readonly timestamp: Timestamp;
  /** Partitions that are known to participate in it. */
  readonly groups: readonly GroupId[];
  readonly keys: readonly string[];
}

export class LoggedOutcomes {
  /** By the name of the transaction. */
  readonly commits = new Map<string, Commit>();
  readonly #group: GroupId;
  readonly #prepared = new Map<string, Intent>();

  constructor(group: GroupId) {
    this.#group = group;
  }

  read(entry: DecodedEntry): void {
    let changed: Map<Timestamp, string[]> | undefined;
    const keysAt = (timestamp: Timestamp): readonly string[] => (changed ??= changedKeys(entry)).get(timestamp) ?? [];
    for (const { key, sealed, timestamp } of entry.records) {
      if (namespaceOfRecord(key) !== TRANSACTION_NAMESPACE || !isKeyRecord(key)) continue;
      const [, kind, name = ''] = /^\{\d+\}([pd])(.+)$/.exec(decodeRecordKey(key).key) ?? [];
      if (sealed === null) {
        if (kind === 'p') this.#resolved(name, { entry, timestamp, keysAt });
        continue;
      }
      // A long intent is stored in pages. Its transaction is then known only from the anchor.
      const { value } = decodeKeyRecord(openRecord(key, sealed).payload);
      if (typeof value !== 'string') continue;
      const bytes = Buffer.from(value, 'latin1');
      if (kind === 'p') this.#prepared.set(name, decode(INTENT, bytes));
      else {
        const { timestamp: at, participants } = decode(DECISION, bytes);
        const groups = [this.#group, ...participants];
        if (at !== 0) this.commits.set(name, { timestamp: at, groups, keys: keysAt(at).slice(0, KEYS_SHOWN) });
      }
    }
  }

  /**
   * A commit changes the locked keys at the timestamp at which it deletes the intent, less their `earlierBy`. An abort
   * changes none of them.
   */
  #resolved(
    name: string,
    {
      entry,
      timestamp,
      keysAt,
    }: { entry: DecodedEntry; timestamp: Timestamp; keysAt: (at: Timestamp) => readonly string[] },
  ): void {
    const intent = this.#prepared.get(name);
    this.#prepared.delete(name);
    if (intent === undefined) return;
    const keys = [...new Set(intent.writes.map(({ earlierBy = 0 }) => timestamp - earlierBy))].flatMap(keysAt);
    const changed = new Set(keys);
    // Other changes of a transaction get the timestamp after that of its flushes
    // (partition/evaluate/partition-wide/flushes.ts).
    const whole = [...entry.flushes, ...entry.swaps].find((change) => [0, 1].includes(timestamp - change.timestamp));
    const at = intent.writes.some(isPartitionLock) ? whole?.timestamp : undefined;
    if (at === undefined && !intent.writes.some(({ key }) => changed.has(key))) return;
    const groups = [this.#group, intent.anchor];
    this.commits.set(name, { timestamp: at ?? timestamp, groups, keys: keys.slice(0, KEYS_SHOWN) });
  }
}

function changedKeys({ records }: DecodedEntry): Map<Timestamp, string[]> {
  const changed = new Map<Timestamp, string[]>();
  for (const { key, timestamp } of records) {
    const namespace = namespaceOfRecord(key);
    if (namespace === TRANSACTION_NAMESPACE || namespace >= NAMESPACE_COUNT || !isKeyRecord(key)) continue;
    changed.getOrInsert(timestamp, []).push(decodeRecordKey(key).key);
  }
  return changed;
}
