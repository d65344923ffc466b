/** The names of the lock records that hold the token floor of each slot (commands/locks/lock-tokens.ts). */
import type { Slot } from '../../base/ids.ts';
import { tagOfSlot } from '../../base/slots.ts';

/** Part of the stored format. A client that takes a lock of such a name only raises the floor. */
const FLOOR_PREFIX = '\0floor';

export function isFloorName(name: string): boolean {
  return name.startsWith(FLOOR_PREFIX);
}

export function floorNameOfSlot(slot: Slot): string {
  return `${FLOOR_PREFIX}{${tagOfSlot(slot)}}`;
}
