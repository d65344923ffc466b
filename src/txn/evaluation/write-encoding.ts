/** Converts a transaction's change of a key to its form in messages. */
import { headOf } from '../../partition/evaluate/overlay/heads.ts';
import type { Written } from '../../partition/evaluate/overlay/write-set.ts';
import { partitionLockKey, type PartitionWideChange } from '../../partition/records/open-transactions.ts';
import type { KeyName, KeyWrite } from '../../partition/records/transaction-parts.ts';
import { LargeCollection } from '../../values/collections/large.ts';
import { TRANSACTION_NAMESPACE } from '../../values/value.ts';
import type { Partitions } from '../host.ts';

export function writeOf({ namespace, key }: KeyName, { object, forgetsPast, elements }: Written): KeyWrite {
  const write =
    elements === null || !(object?.value instanceof LargeCollection)
      ? { namespace, key, object }
      : { namespace, key, object: { ...object, value: headOf(object.value) }, elements };
  return forgetsPast ? { ...write, forgetsPast } : write;
}

/** A flush or a swap of databases is written to the partition lock of every partition. */
export function writesOf(change: PartitionWideChange, { lockablePartitions }: Partitions): readonly KeyWrite[] {
  const keys = lockablePartitions.map((partition) => partitionLockKey(partition, change));
  return keys.map((key) => ({ namespace: TRANSACTION_NAMESPACE, key, object: null }));
}
