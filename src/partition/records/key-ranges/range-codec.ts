/** Messages between a node that runs KAHUNA.RANGE, and partitions. On the wire: append-only. */
import * as s from '../../../base/schema.ts';
import { DATABASE_NUMBER } from '../databases.ts';

/** The names that a partition looks at for one answer. Reading them from the index takes a few milliseconds. */
export const PART_NAMES_MAX = 2_048;
/** The longest value that KAHUNA.RANGE returns. */
export const RANGE_VALUE_BYTES_MAX = 64 * 1024 * 1024;

export const PART_REQUEST = s.struct({
  /** The id under which the partition keeps the versions (leader/range-reads.ts). Null: they are in the history. */
  pin: s.nullable(s.latin1),
  at: s.timestamp,
  database: DATABASE_NUMBER,
  range: s.struct({ start: s.latin1, end: s.nullable(s.latin1), isReverse: s.bool }),
  /** This also counts names that turn out to be absent, or to belong to other partitions of the leader's node. */
  namesMax: s.range(s.u32, 1, PART_NAMES_MAX),
  /** The answer ends with the entry that reaches this size. */
  bytesMax: s.range(s.u32, 1, RANGE_VALUE_BYTES_MAX),
  withValues: s.bool,
});
export type PartRequest = s.Infer<typeof PART_REQUEST>;

const RANGE_ENTRY = s.struct({
  key: s.latin1,
  revision: s.timestamp,
  /** A number of VALUE_TYPES. */
  type: s.u8,
  /** Null if it is not wanted, is no string, or has pages that exceed `bytesMax`. */
  value: s.nullable(s.latin1),
});
export type RangeEntry = s.Infer<typeof RANGE_ENTRY>;

const RANGE_PART = s.struct({
  slots: s.struct({ first: s.slot, last: s.slot }),
  /** All keys of these slots up to and including `last`, in the order of the range. */
  entries: s.list(RANGE_ENTRY),
  /** It need not exist. Null: the end of the range. */
  last: s.nullable(s.latin1),
});
export type RangePart = s.Infer<typeof RANGE_PART>;

/** Null: the leader does not have the pin. */
export const PART_ANSWER = s.nullable(RANGE_PART);

export function bytesOfEntry({ key, value }: RangeEntry): number {
  return key.length + (value?.length ?? 0);
}
