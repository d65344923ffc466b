/**
 * The messages between the replicas of a partition while they are compared (scrub.ts).
 *
 * The hash is that of storage/data/scrub.ts. Another hash needs messages of its own, since hashes of two kinds must
 * never be compared.
 */
import { compareBytes, copyBytes } from '../../base/bytes.ts';
import * as s from '../../base/schema.ts';
import { defineMessage } from '../message-table.ts';

/** Maximum size of a range that a replica hashes at once, in bytes. */
export const REQUEST_BYTES_MAX = 16 * 1024 * 1024;
const HASH_BYTES = 16;

/** `id` numbers the comparisons of the leader, and `term` is the leader's. */
const COMPARISON = { group: s.groupId, id: s.u64, term: s.term };
const KEY = s.map(s.bytesAfter(s.u32), copyBytes, (key) => key);
/** Half open: [start, end). */
const KEY_RANGE = s.refine(
  s.struct({ start: KEY, end: KEY }),
  ({ start, end }) => compareBytes(start, end) < 0,
  'its range is empty',
);

function scrubSchema<T>(schema: s.Schema<T>): s.Schema<T> {
  return s.refusing('SCRUB_MALFORMED', 'a comparison of replicas', schema);
}

/**
 * A leader asks a replica to hash a range as of an applied index. The hash ends after `bytesMax` bytes of newest
 * records, even before the end of the range.
 */
export const SCRUB_REQUEST = defineMessage({
  name: 'scrubRequest',
  kind: 40,
  since: 3,
  mayBeLost: true,
  schema: scrubSchema(
    s.merge(s.struct({ ...COMPARISON, index: s.logIndex, bytesMax: s.range(s.u32, 1, REQUEST_BYTES_MAX) }), KEY_RANGE),
  ),
});
export type ScrubRequest = s.Infer<typeof SCRUB_REQUEST.schema>;

const HASH = s.struct({
  hash: s.text(s.bytesAfter(s.constant(HASH_BYTES)), 'hex'),
  count: s.u32,
  stateFormat: s.u8,
  stateChecksum: s.u32,
  /** Key of the first record that was not hashed, or the end of the range. */
  end: KEY,
});
export type ScrubHash = s.Infer<typeof HASH>;

/** 'damaged': a seal does not match, and the replica has noticed it. */
const FOUND = s.map(
  s.union('kind', { missed: [0, {}], hashed: [1, { hash: HASH }], damaged: [2, {}] }),
  (sent) => (sent.kind === 'hashed' ? sent.hash : sent.kind),
  (found) => (typeof found === 'string' ? { kind: found } : { kind: 'hashed' as const, hash: found }),
);

export const SCRUB_FINDING = defineMessage({
  name: 'scrubFinding',
  kind: 41,
  since: 3,
  schema: scrubSchema(s.struct({ ...COMPARISON, found: FOUND })),
});
export type ScrubFinding = s.Infer<typeof SCRUB_FINDING.schema>;

/** The receiver's records differ from those of most replicas. */
export const SCRUB_VERDICT = defineMessage({
  name: 'scrubVerdict',
  kind: 42,
  since: 3,
  schema: scrubSchema(s.merge(s.struct({ ...COMPARISON, index: s.logIndex }), KEY_RANGE)),
});
export type ScrubVerdict = s.Infer<typeof SCRUB_VERDICT.schema>;
