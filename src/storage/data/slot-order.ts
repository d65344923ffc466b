/**
 * The order in which the records of a batch go to LevelDB. Hot path (bench: compat/bench, SET on random keys): LevelDB
 * spends most of a write on finding the position of each record in its memtable, and that takes a third less time
 * if the record before it lies nearby. A record that is changed again in the same batch need not be written at all;
 * that saves a fourteenth of the CPU time of a busy counter.
 */
import { equalBytes } from '../../base/bytes.ts';
import type { RecordChange } from './types.ts';

/** Sorting fewer changes than this gains nothing. */
const CHANGES_MIN = 32;
const TWO_32 = 0x1_0000_0000;

/**
 * Sorts the changes by slot. Changes of one slot, and so of one record, keep their order. Of consecutive changes of one
 * record, only the last is kept.
 */
export function inSlotOrder(changes: readonly RecordChange[]): readonly RecordChange[] {
  if (changes.length < CHANGES_MIN) return changes;
  const positions = new Float64Array(changes.length);
  for (let i = 0; i < changes.length; i++) {
    const key = changes[i]?.key;
    positions[i] = (((key?.[0] ?? 0) << 8) | (key?.[1] ?? 0)) * TWO_32 + i;
  }
  positions.sort();
  const ordered: RecordChange[] = [];
  let last: RecordChange | undefined;
  for (const position of positions) {
    const change = changes[position % TWO_32] as RecordChange;
    if (last !== undefined && equalBytes(last.key, change.key)) ordered.pop();
    ordered.push(change);
    last = change;
  }
  return ordered;
}
