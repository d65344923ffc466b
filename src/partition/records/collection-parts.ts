/**
 * Parts of large collections, which a coordinator fetches together with the keys that it expects to need
 * (txn/fetch/fetcher.ts).
 *
 * On the wire: append-only.
 */
import * as s from '../../base/schema.ts';
import { NAMES_END } from '../../values/collections/name-ranges.ts';
import { KEY_NAMES } from './transaction-messages.ts';
import { KEY_CHECK, TRANSACTION_ID } from './transaction-parts.ts';

/** A bound of a range. NAMES_END is not a byte, and can only be the last character. */
const BOUND: s.Schema<string> = s.map(
  s.struct({ name: s.latin1, isBehind: s.bool }),
  ({ name, isBehind }) => (isBehind ? name + NAMES_END : name),
  (bound) => {
    const isBehind = bound.endsWith(NAMES_END);
    return { name: isBehind ? bound.slice(0, -NAMES_END.length) : bound, isBehind };
  },
);

/** The first `count` elements of a range of names, or the last ones. Of a sorted set, only its ends can be wanted. */
const WANTED_RANGE = s.struct({ from: BOUND, to: BOUND, count: s.varint, isReverse: s.bool });

const WANTED_PART = s.struct({
  /** The part is empty if the key has changed. */
  check: KEY_CHECK,
  names: s.list(s.latin1),
  ranges: s.list(WANTED_RANGE),
});
export type WantedPart = s.Infer<typeof WANTED_PART>;

/** Elements as they are stored at one version of the key. There may be fewer than were wanted. */
const COLLECTION_PART = s.struct({
  /** A payload of null: there is no such element. */
  elements: s.list(s.struct({ name: s.latin1, payload: s.nullable(s.latin1) })),
  /** The part has all elements in these ranges of names, or of a sorted set's order keys. */
  ranges: s.list(s.struct({ from: BOUND, to: BOUND })),
});
export type CollectionPart = s.Infer<typeof COLLECTION_PART>;

export const PARTS_REQUEST = s.struct({
  id: TRANSACTION_ID,
  /** True if a client may see the answer although the transaction does not check it again. */
  isConfirmed: s.bool,
  keys: KEY_NAMES,
  parts: s.list(WANTED_PART),
});
export type PartsRequest = s.Infer<typeof PARTS_REQUEST>;

/** `fetched` is the answer for the keys (FETCHED). If that is a refusal, there are no parts. */
export const PARTS_ANSWER = s.struct({ fetched: s.buffer, parts: s.list(COLLECTION_PART) });
