/**
 * A stored record that is certainly damaged. The error contains the slot of its key, so that the caller can tell which
 * partition is affected.
 */
import { KahunaError, messageOf } from '../../base/errors.ts';
import type { Slot } from '../../base/ids.ts';

export class StoredDamage extends KahunaError<'DATA_DAMAGED'> {
  /** The slot in the key, which may itself be damaged. */
  readonly slot: Slot;

  /** `told` is the description for the message; `key` may be of any length. */
  constructor(key: Uint8Array, told: string, cause?: unknown) {
    super('DATA_DAMAGED', withAdvice(told), cause);
    this.slot = slotOf(key);
  }
}

/** The error for a key that a store could not read. */
export function unreadableKey(key: Uint8Array, cause: unknown): StoredDamage {
  return new StoredDamage(key, toldOf(cause), cause);
}

/**
 * The error for a range that a store could not read; `end` is excluded. The damage belongs to a partition only if the
 * whole range lies in one slot.
 */
export function unreadableRange(
  range: { readonly start: Uint8Array; readonly end: Uint8Array },
  cause: unknown,
): KahunaError<'DATA_DAMAGED'> {
  const { start, end } = range;
  const isEndOfSlot = end.length <= 2 && slotOf(end) === slotOf(start) + 1;
  if (slotOf(end) === slotOf(start) || isEndOfSlot) return unreadableKey(start, cause);
  return unreadableStore(cause);
}

/** Damage that cannot be assigned to a partition. */
export function unreadableStore(cause: unknown): KahunaError<'DATA_DAMAGED'> {
  return new KahunaError('DATA_DAMAGED', withAdvice(toldOf(cause)), cause);
}

export function isDataDamage(error: unknown): error is KahunaError<'DATA_DAMAGED'> {
  return error instanceof KahunaError && error.code === 'DATA_DAMAGED';
}

function slotOf(key: Uint8Array): Slot {
  return ((key[0] ?? 0) << 8) | (key[1] ?? 0);
}

function toldOf(cause: unknown): string {
  return `the data store cannot be read: ${messageOf(cause)}`;
}

function withAdvice(told: string): string {
  return `${told}; rebuild this replica from its peers`;
}
