/**
 * The order in which the records of a batch go to LevelDB. Hot path (bench: compat/bench, SET on random keys): LevelDB
 * spends most of a write on finding the position of each record in its memtable, and that takes a third less time
 * if the record before it lies nearby. A record that is changed again in the same batch need not be written at all,
 * which is common for counters and queues.
 *
 * Rejected: dropping the deletion of a key that the batch creates. A change that names no replaced version does not
 * prove that the store has no record, so replicas that divide the log into other batches would come to differ.
 */
import { equalBytes } from '../../base/bytes.ts';
import { crc32 } from '../../base/checksum.ts';
import type { RecordChange } from './types.ts';

/** Sorting fewer changes than this gains nothing. */
const CHANGES_MIN = 32;
const TWO_32 = 0x1_0000_0000;
/** V8 stores numbers of this many bits without allocating. */
const HASH_MASK = 0x3fff_ffff;

/** Sorts the changes by slot, and drops those that a later change of the same record replaces. */
export function inSlotOrder(changes: readonly RecordChange[]): readonly RecordChange[] {
  if (changes.length < CHANGES_MIN) return changes;
  const positions = new Float64Array(changes.length);
  for (let i = 0; i < changes.length; i++) {
    const key = changes[i]?.key;
    positions[i] = (((key?.[0] ?? 0) << 8) | (key?.[1] ?? 0)) * TWO_32 + i;
  }
  positions.sort();
  const ordered: RecordChange[] = [];
  /** By hash of the key, the place in `ordered`. A collision only keeps a change that could have been dropped. */
  const places = new Map<number, number>();
  for (let i = 0; i < positions.length; i++) {
    const position = positions[i] ?? 0;
    const change = changes[position % TWO_32] as RecordChange;
    if (isSameSlot(position, positions[i - 1]) || isSameSlot(position, positions[i + 1])) {
      const hash = crc32(change.key) & HASH_MASK;
      const place = places.get(hash);
      if (place !== undefined && equalBytes((ordered[place] as RecordChange).key, change.key)) {
        ordered[place] = change;
        continue;
      }
      places.set(hash, ordered.length);
    }
    ordered.push(change);
  }
  return ordered;
}

function isSameSlot(position: number, other: number | undefined): boolean {
  return other !== undefined && Math.floor(position / TWO_32) === Math.floor(other / TWO_32);
}
