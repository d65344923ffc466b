/**
 * The commits of transactions over several partitions that the log of one replica shows.
 *
 * The records of the store are not enough, because replicas of different partitions end at different points. The anchor
 * may have forgotten a decision that the surviving replica of a participant never got. Or a participant may have
 * applied a commit that the surviving replica of the anchor lacks. The log still shows both.
 */
import { mustExist } from '../base/assert.ts';
import type { GroupId, Timestamp } from '../base/ids.ts';
import { latin1Of } from '../base/latin1.ts';
import { decode } from '../base/schema.ts';
import type { DecodedEntry } from '../partition/records/entry-format.ts';
import { isPartitionLock } from '../partition/records/key-locks.ts';
import { pageIn, pageKeysIn } from '../partition/records/subrecords.ts';
import { DECISION, type Intent, INTENT } from '../partition/records/transaction-messages.ts';
import { decodeRecordKey, isKeyRecord, namespaceOfRecord } from '../storage/data/keys.ts';
import { openRecord } from '../storage/data/records.ts';
import { assembleValue, type DecodedKey, decodeKeyRecord } from '../values/codec.ts';
import { isStringValue, toBytes } from '../values/string.ts';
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
    let written: ReadonlyMap<string, Uint8Array> | undefined;
    for (const { key, sealed, timestamp } of entry.records) {
      if (namespaceOfRecord(key) !== TRANSACTION_NAMESPACE || !isKeyRecord(key)) continue;
      const [, kind, name = ''] = /^\{\d+\}([pd])(.+)$/.exec(decodeRecordKey(key).key) ?? [];
      if (sealed === null) {
        if (kind === 'p') this.#resolved(name, { entry, timestamp, keysAt });
        continue;
      }
      const decoded = decodeKeyRecord(openRecord(key, sealed).payload);
      const value = decoded.value ?? assembleValue(decoded, pagesIn((written ??= sealedByKey(entry)), key, decoded));
      if (!isStringValue(value)) continue;
      const bytes = toBytes(value);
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

function sealedByKey({ records }: DecodedEntry): ReadonlyMap<string, Uint8Array> {
  return new Map(records.flatMap(({ key, sealed }) => (sealed === null ? [] : [[latin1Of(key), sealed]])));
}

/** The pages of a long value, which the same entry has written. */
function pagesIn(
  written: ReadonlyMap<string, Uint8Array>,
  recordKey: Uint8Array,
  decoded: DecodedKey,
): readonly Uint8Array[] {
  return pageKeysIn(recordKey, decoded, decoded.firstPage, decoded.pageCount).map((key) =>
    pageIn(openRecord(key, mustExist(written.get(latin1Of(key)), 'a record comes with its pages')).payload, decoded),
  );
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
