import { StoredOrders } from '../../src/partition/leader/stored-orders.ts';
import { method } from '../simulation/planted/patch.ts';

/** Meanwhile no leader stores the order of a collection, as in the first data formats. */
export function withoutOrders<T>(work: () => Promise<T>): Promise<T> {
  const restore = method(StoredOrders.prototype, 'review', () => () => undefined);
  return work().finally(restore);
}
