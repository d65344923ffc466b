/** The messages for reads of several partitions (group-reads.ts). */
import * as s from '../../base/schema.ts';
import { decodeReplies } from '../../resp/decode.ts';
import { encodeReply } from '../../resp/encode.ts';
import type { Reply } from '../../resp/reply.ts';
import { defineMessage } from '../message-table.ts';

const REMAINING_MS_MAX = 0xffff_ffff;
const REMAINING_MS = s.map(
  s.u32,
  (ms) => ms,
  (ms) => Math.min(REMAINING_MS_MAX, Math.max(0, Math.ceil(ms))),
);

/** `isSupported`: the sender supports the leader of this term (raft/read-index.ts). */
const PART = s.struct({ group: s.groupId, term: s.term, isSupported: s.bool, payload: s.buffer });

export const READS = defineMessage({
  name: 'reads',
  kind: 30,
  since: 3,
  schema: s.refusing(
    'REQUEST_MALFORMED',
    'the reads of another node',
    s.struct({
      id: s.u64,
      remainingMs: REMAINING_MS,
      name: s.text(s.bytesAfter(s.u8), 'latin1'),
      /** Groups that the sender leads. It asks whether the receiver supports it in all of them. */
      led: s.list(s.struct({ group: s.groupId, term: s.term })),
      parts: s.refine(s.list(PART), (parts) => parts.length > 0, 'they ask for nothing'),
    }),
  ),
});
export type Reads = s.Infer<typeof READS.schema>;

/** Stands for a reply: this node does not lead the partition. */
export const REPEAT = Symbol('repeat at the next leader');
export type ReadOutcome = Reply | typeof REPEAT;

/** Bytes are views of the payload. Any other reply is encoded in RESP3. */
const OUTCOME = s.map(
  s.union('kind', { bytes: [0, { bytes: s.bytes }], reply: [1, { bytes: s.bytes }], repeat: [2, {}] }),
  (sent): ReadOutcome => {
    if (sent.kind === 'repeat') return REPEAT;
    if (sent.kind === 'bytes') return sent.bytes;
    const [reply, ...others] = decodeReplies(sent.bytes);
    return reply !== undefined && others.length === 0 ? reply : s.refuse('a sub-read is answered with one reply');
  },
  (outcome) => {
    if (outcome === REPEAT) return { kind: 'repeat' } as const;
    if (outcome instanceof Uint8Array) return { kind: 'bytes', bytes: outcome } as const;
    return { kind: 'reply', bytes: encodeReply(outcome, 3) } as const;
  },
);

export const READ_ANSWERS = defineMessage({
  name: 'readAnswers',
  kind: 31,
  since: 3,
  schema: s.refusing(
    'REQUEST_MALFORMED',
    'the answer of another node',
    s.struct({
      id: s.u64,
      /** True if the sender has supported all those leaderships after it was asked. */
      isSupported: s.bool,
      /** The reply to each sub-read, at its position. */
      replies: s.repeated(OUTCOME),
    }),
  ),
});
export type ReadAnswers = s.Infer<typeof READ_ANSWERS.schema>;
