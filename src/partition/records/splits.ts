/**
 * How one partition becomes two. An entry in its log records the split: from then on the slots from `at` on belong to a
 * new group. Each replica of the partition makes a replica of the new group when it applies the entry
 * (replica/splitting.ts). No record moves, because LevelDB holds the records of both in the order of their slots.
 *
 *   u16 first slot | u16 first slot that leaves | u16 last slot | u32 new group
 *   u8  namespaces, then each: u64 keys that leave | u8 databases, then each: u64 of these that have an expiry
 */
import { ByteReader, ByteWriter } from '../../base/bytes.ts';
import { KahunaError } from '../../base/errors.ts';
import { type GroupId, type LogIndex, SLOT_COUNT, type Slot } from '../../base/ids.ts';
import { DATABASE_COUNT, NAMESPACE_COUNT } from '../../values/value.ts';
import type { PartitionState } from './partition-state.ts';

export interface SlotSpan {
  readonly first: Slot;
  /** Inclusive. */
  readonly last: Slot;
}

export function hasSlot({ first, last }: SlotSpan, slot: Slot): boolean {
  return slot >= first && slot <= last;
}

export function hasAllSlots({ first, last }: SlotSpan): boolean {
  return first === 0 && last === SLOT_COUNT - 1;
}

/** Keys in some slots. */
export interface KeyCounts {
  /** By namespace. */
  readonly keys: readonly number[];
  /** By database: those that have an expiry. */
  readonly expiring: readonly number[];
}

/** The slots of the partition before the split, and what leaves it. */
export interface Split extends SlotSpan {
  readonly at: Slot;
  readonly group: GroupId;
  readonly counts: KeyCounts;
}

/** The entry that splits a partition, as it is about to be applied. */
export interface SplitEntry {
  /** Earlier entries may be applied in the same batch, so the applied index does not determine this. */
  readonly index: LogIndex;
  readonly split: Split;
  /** The first state of the new group. */
  readonly first: PartitionState;
}

/** The log of the new group continues from here. */
export const SPLIT_OFF_AT = { index: 1, term: 1 } as const;

export function encodeSplit({ first, at, last, group, counts }: Split): Uint8Array {
  const writer = new ByteWriter(512);
  for (const slot of [first, at, last]) writer.u16(slot);
  writer.u32(group);
  for (const numbers of [counts.keys, counts.expiring]) {
    writer.u8(numbers.length);
    for (const number of numbers) writer.u64(number);
  }
  return writer.finishCopy();
}

/** Throws KahunaError 'BYTES_MALFORMED' or 'ENTRY_MALFORMED'. */
export function decodeSplit(bytes: Uint8Array): Split {
  const reader = new ByteReader(bytes);
  const [first, at, last] = [reader.u16(), reader.u16(), reader.u16()];
  const group = reader.u32();
  const numbers = (): readonly number[] => Array.from({ length: reader.u8() }, () => reader.u64());
  const [keys, expiring] = [numbers(), numbers()];
  reader.expectEnd();
  if (!(first < at && at <= last) || keys.length !== NAMESPACE_COUNT || expiring.length !== DATABASE_COUNT)
    throw new KahunaError('ENTRY_MALFORMED', `a log entry cannot be read: it splits ${first}-${last} at ${at}`);
  return { first, at, last, group, counts: { keys, expiring } };
}

/** The partition after it has given up slots. */
export function afterSplit(state: PartitionState, { first, at, counts }: Split): PartitionState {
  return {
    ...state,
    slots: { first, last: at - 1 },
    keyCounts: less(state.keyCounts, counts.keys),
    expiringCounts: less(state.expiringCounts, counts.expiring),
  };
}

/** The first state of the new group. `state`: that of the partition that it comes from. */
export function splitOff(state: PartitionState, { at, last, counts }: Split): PartitionState {
  return {
    ...state,
    rollingHash: 0,
    slots: { first: at, last },
    keyCounts: counts.keys,
    expiringCounts: counts.expiring,
  };
}

function less(counts: readonly number[], gone: readonly number[]): readonly number[] {
  return counts.map((count, i) => {
    const left = count - (gone[i] ?? 0);
    if (left < 0) throw new KahunaError('STATE_DIVERGED', `a split would leave ${left} keys in namespace ${i}`);
    return left;
  });
}
