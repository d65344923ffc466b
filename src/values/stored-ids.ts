/** The values whose elements or pages are stored under ids (base/subrecord-ids.ts). */
import { LargeCollection } from './collections/large.ts';
import { PagedString } from './string.ts';
import type { Value } from './value.ts';

export type StoredApart = LargeCollection | PagedString;

export function isStoredApart(value: Value | null | undefined): value is StoredApart {
  return (value instanceof LargeCollection || value instanceof PagedString) && value.id !== '';
}

/** The ids that the record of the value's key names: that of the elements or pages, and that of a stored order. */
export function idsOf(value: StoredApart): readonly string[] {
  const order = value instanceof LargeCollection ? value.storedOrder : null;
  return order?.isComplete === true ? [value.id, order.id] : [value.id];
}

/** The value with other ids. A collection changes in place, and gives up an order that is still being stored. */
export function withIds(value: StoredApart, change: (id: string) => string): StoredApart {
  if (value instanceof PagedString) return value.under(change(value.id));
  const order = value.storedOrder;
  value.id = change(value.id);
  value.storedOrder = order?.isComplete === true ? { ...order, id: change(order.id) } : null;
  return value;
}
