/**
 * Applies the flushes of a decided transaction.
 *
 * A flush kills the records up to its own timestamp, and two partitions can be merged only if their flushes and swaps
 * have the same timestamps. So in every partition all flushes get the commit timestamp, and all other changes the one
 * after it.
 */
import { isPartitionLock } from '../../records/key-locks.ts';
import { partitionWideChangeOf } from '../../records/open-transactions.ts';
import type { KeyWrite } from '../../records/transaction-parts.ts';
import type { EvaluationView } from '../evaluation-view.ts';

/** The flushes come first among the writes. Returns the remaining writes. */
export function applyFlushes(view: EvaluationView, writes: readonly KeyWrite[]): readonly KeyWrite[] {
  const flushed: (number | 'all')[] = [];
  for (const write of writes) {
    const change = isPartitionLock(write) ? partitionWideChangeOf(write.key) : null;
    if (change?.kind !== 'flush') break;
    flushed.push(change.what);
  }
  if (flushed.length === 0) return writes;
  const { timestamp } = view;
  flushed.forEach((what, i) => {
    view.databases.flush(what === 'all' ? what : view.namespaceOf(what));
    if (i + 1 < writes.length) view.clock.commitAt(i + 1 < flushed.length ? timestamp : timestamp + 1);
  });
  return writes.slice(flushed.length);
}
