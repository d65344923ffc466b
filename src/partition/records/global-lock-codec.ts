/**
 * Messages between a coordinator and a partition that is under its transaction's global lock
 * (evaluate/partition-wide/global-lock-specs.ts). On the wire: append-only.
 */
import * as s from '../../base/schema.ts';
import { TRANSACTION_NAMESPACE } from '../../values/value.ts';
import { FETCHED, KEY_NAMES, TRANSACTION_IDS } from './transaction-messages.ts';

export const SINGLE_ID = s.map(
  TRANSACTION_IDS,
  ([id, other]) => (id !== undefined && other === undefined ? id : s.refuse('it must name one transaction')),
  (id) => [id],
);

export const FETCH_REQUEST = s.struct({
  id: s.nested(SINGLE_ID),
  keys: s.nested(KEY_NAMES),
  /** The answer has the objects of this many keys, and of those that follow until it has `bytes`. */
  neededCount: s.varint,
  bytes: s.u64,
});
export type FetchRequest = s.Infer<typeof FETCH_REQUEST>;

const CURSOR = s.map(s.u64, BigInt, Number);

/** A ScanRequest (commands/framework/view.ts). */
export const LIST_REQUEST = s.struct({
  id: s.nested(SINGLE_ID),
  namespace: s.range(s.u8, 0, TRANSACTION_NAMESPACE - 1),
  cursor: CURSOR,
  count: s.refine(s.varint, (count) => count > 0, 'it asks for no keys'),
  filter: s.latin1,
  type: s.map(
    s.u8,
    (stored) => (stored === 0 ? undefined : stored - 1),
    (type) => (type === undefined ? 0 : type + 1),
  ),
});

const NAMESPACE_CENSUS = s.struct({
  /** The namespace under which its records lie: another one after SWAPDB. */
  storedAs: s.u8,
  keyCount: s.u64,
});
export type NamespaceCensus = s.Infer<typeof NAMESPACE_CENSUS>;

/** Null: the transaction does not hold the global lock here. */
export const GLOBAL_LOCK_ANSWER = s.nullable(
  s.struct({
    lastSlot: s.slot,
    /** By number, except that of transactions. */
    namespaces: s.list(NAMESPACE_CENSUS, s.constant(TRANSACTION_NAMESPACE)),
    /** Its time is that at which the global lock was taken. */
    fetched: s.nested(FETCHED),
    page: s.struct({ next: CURSOR, keys: s.list(s.latin1) }),
  }),
);
