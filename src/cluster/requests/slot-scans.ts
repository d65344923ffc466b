/**
 * The keys of a range of slots, read with SCAN. Keys are stored in the order of their slots and a cursor names a slot, so
 * a scan can begin at any slot, and it has seen all keys of a slot once its cursor is in a later one. Leaders need to
 * know nothing but SCAN, and splits and merges do not disturb the walk.
 */
import { SLOT_COUNT, type Slot } from '../../base/ids.ts';
import { slotOfKey } from '../../base/slots.ts';
import { cursorAtSlot, slotOfCursor } from '../../partition/records/scanner.ts';

/** The last page reads keys beyond the range, so pages start small, and grow while the range lasts. */
const FIRST_PAGE_KEYS = 32;
const PAGE_KEYS_MAX = 4_096;

export interface Slots {
  readonly firstSlot: Slot;
  /** Inclusive. */
  readonly lastSlot: Slot;
}

export const ALL_SLOTS: Slots = { firstSlot: 0, lastSlot: SLOT_COUNT - 1 };

/** A position of a scan. */
export interface SlotCursor {
  readonly slot: Slot;
  /** A cursor of SCAN. One that is not in `slot` stands for the beginning of that slot. */
  readonly cursor: bigint;
}

export interface SlotKey {
  readonly slot: Slot;
  readonly key: string;
}

/** One call of SCAN. */
export type Scan = (cursor: bigint) => Promise<{ readonly next: bigint; readonly keys: readonly string[] }>;

/** One page of the keys from a position up to the end of a slot. `next` is null if there are no more. */
export async function readSlotPage(
  scan: Scan,
  { slot, cursor }: SlotCursor,
  lastSlot: Slot,
): Promise<{ readonly keys: readonly SlotKey[]; readonly next: SlotCursor | null }> {
  const page = await scan(cursor !== 0n && slotOfCursor(cursor) === slot ? cursor : cursorAtSlot(slot));
  const keys = page.keys.map((key) => ({ slot: slotOfKey(key), key }));
  const next = { slot: slotOfCursor(page.next), cursor: page.next };
  return {
    keys: keys.filter((found) => found.slot <= lastSlot),
    next: page.next === 0n || next.slot > lastSlot ? null : next,
  };
}

/** The keys of the slots in pages, each key once, ordered by slot and name. */
export async function* keysOfSlots(
  scanFor: (count: number) => Scan,
  { firstSlot, lastSlot }: Slots,
): AsyncGenerator<readonly SlotKey[], void, undefined> {
  let position: SlotCursor | null = { slot: firstSlot, cursor: 0n };
  let last: SlotKey = { slot: -1, key: '' };
  for (let count = FIRST_PAGE_KEYS; position !== null; count = Math.min(PAGE_KEYS_MAX, count * 4)) {
    const page: Awaited<ReturnType<typeof readSlotPage>> = await readSlotPage(scanFor(count), position, lastSlot);
    // A leader that no longer knows the key of a cursor begins its slot again.
    const keys = page.keys.filter((found) => compareKeys(found, last) > 0).sort(compareKeys);
    last = keys.at(-1) ?? last;
    position = page.next;
    yield keys;
  }
}

function compareKeys(a: SlotKey, b: SlotKey): number {
  return a.slot - b.slot || Number(a.key > b.key) - Number(a.key < b.key);
}
