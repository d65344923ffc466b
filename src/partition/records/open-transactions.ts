/**
 * Records of prepared participants and decisions of distributed transactions, and how a new leader reads them.
 *
 * The records are in TRANSACTION_NAMESPACE, under the first slot of the partition, because their keys contain its hash
 * tag. So they are split, moved and sent in snapshots like all records, and reading them is one scan of a range that is
 * nearly always empty.
 */
import { assert } from '../../base/assert.ts';
import type { LogIndex, Slot } from '../../base/ids.ts';
import { decode } from '../../base/schema.ts';
import { decodeRecordKey, namespaceRange } from '../../storage/data/keys.ts';
import { readPage } from '../../storage/data/mvcc-iterator.ts';
import { selectKeys } from '../../storage/data/selectors.ts';
import type { DataStore } from '../../storage/data/types.ts';
import { isStringValue, toBytes } from '../../values/string.ts';
import { DATABASE_COUNT, TRANSACTION_NAMESPACE } from '../../values/value.ts';
import { transactionName } from './key-locks.ts';
import type { RecordReader } from './record-reader.ts';
import { type Decision, DECISION, type Intent, INTENT } from './transaction-messages.ts';
import type { TransactionId } from './transaction-parts.ts';

/** A commit that some participant may not know. */
export interface OpenDecision extends Decision {
  readonly id: TransactionId;
  /** Partition time in ms at which this leader learned of it. */
  readonly sinceMs: number;
  /**
   * Index of the entry with the decision. Until it has committed, the next leader may abort the transaction. 0 = an
   * earlier leader has decided.
   */
  readonly index: LogIndex;
}

export interface StoredTransactions {
  readonly intents: readonly Intent[];
  readonly decisions: readonly (Decision & { readonly id: TransactionId })[];
  /** Transactions that are permanently aborted. They are listed as long as a participant may ask for them. */
  readonly aborts: readonly TransactionId[];
}

export const NO_TRANSACTIONS: StoredTransactions = { intents: [], decisions: [], aborts: [] };

interface Tagged {
  readonly transactionTag: string;
}

export function preparedKey({ transactionTag }: Tagged, id: TransactionId): string {
  return `{${transactionTag}}p${transactionName(id)}`;
}

export function decisionKey({ transactionTag }: Tagged, id: TransactionId): string {
  return `{${transactionTag}}d${transactionName(id)}`;
}

/** A flush or swap of databases, which are named by their numbers. */
export type PartitionWideChange =
  | { readonly kind: 'flush'; readonly what: number | 'all' }
  | { readonly kind: 'swap'; readonly first: number; readonly second: number };

/** A partition, as seen by a coordinator that flushes or swaps databases. */
export interface LockablePartition {
  readonly transactionTag: string;
  /** Null if it was never split. */
  readonly lastSlot: Slot | null;
}

/**
 * The key that a transaction writes in a partition to flush or swap databases. It takes the partition lock, and names
 * the partition's last slot: after a split, the other half must be changed, too.
 */
export function partitionLockKey(partition: LockablePartition, change: PartitionWideChange): string {
  return partitionLockKeyOf(partition, change.kind === 'flush' ? change.what : `${change.first}x${change.second}`);
}

/**
 * The same for a transaction that takes the global lock; the partition checks this key at the commit. Each such
 * transaction has its own key: in the queue of a shared key they would pass the lock to each other, ahead of all other
 * transactions.
 */
export function globalLockKey(partition: LockablePartition, id: TransactionId): string {
  return partitionLockKeyOf(partition, `h${transactionName(id)}`);
}

function partitionLockKeyOf({ transactionTag, lastSlot }: LockablePartition, what: string | number): string {
  return `{${transactionTag}}*${what}${lastSlot === null ? '' : `/${lastSlot}`}`;
}

/** The last slot that `partitionLockKey` has named; null if it has named none. */
export function lastSlotIn(key: string): Slot | null {
  const slot = /\/(\d+)$/.exec(key)?.[1];
  return slot === undefined ? null : Number(slot);
}

/** The change that `partitionLockKey` has encoded; null if the key is of another kind. */
export function partitionWideChangeOf(key: string): PartitionWideChange | null {
  const [, what, first, second] = /^\{[^{}]+\}\*(?:(all|\d+)|(\d+)x(\d+))(?:\/\d+)?$/.exec(key) ?? [];
  if (what === 'all') return { kind: 'flush', what };
  if ([what, first, second].some((number) => number !== undefined && Number(number) >= DATABASE_COUNT)) return null;
  if (what !== undefined) return { kind: 'flush', what: Number(what) };
  return first === undefined ? null : { kind: 'swap', first: Number(first), second: Number(second) };
}

/** Reads all records of open transactions of the partition that begins with `firstSlot`. */
export async function readOpenTransactions(
  data: DataStore,
  reader: RecordReader,
  firstSlot: Slot,
): Promise<StoredTransactions> {
  const range = namespaceRange(firstSlot, TRANSACTION_NAMESPACE);
  const { versions } = await readPage(data, { range, select: selectKeys(TRANSACTION_NAMESPACE), keysOnly: true });
  const intents: Intent[] = [];
  const decisions: (Decision & { readonly id: TransactionId })[] = [];
  const aborts: TransactionId[] = [];
  for (const { key } of versions) {
    const name = decodeRecordKey(key).key;
    const found = await reader.readLongKey(TRANSACTION_NAMESPACE, name);
    assert(found !== undefined && isStringValue(found.value), 'the record of a transaction is there, and is bytes');
    const record = toBytes(found.value);
    const { kind, id } = parseName(name);
    if (kind === 'p') {
      intents.push(decode(INTENT, record));
      continue;
    }
    const decision = decode(DECISION, record);
    if (decision.timestamp === 0) aborts.push(id);
    else decisions.push({ ...decision, id });
  }
  return { intents, decisions, aborts };
}

/** Splits the name of a record, as `preparedKey` and `decisionKey` have composed it. */
function parseName(name: string): { readonly kind: 'p' | 'd'; readonly id: TransactionId } {
  const match = /^\{\d+\}([pd])(\d+)\.(\d+)\.(\d+)$/.exec(name);
  assert(match !== null, `${name} names no transaction`);
  const [, kind, node, epoch, counter] = match;
  return { kind: kind === 'p' ? 'p' : 'd', id: { node: Number(node), epoch: Number(epoch), counter: Number(counter) } };
}
