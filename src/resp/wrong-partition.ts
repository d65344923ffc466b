/** Recognises the answer of a leader that does not have a key of a request, in either form. */
import { encodeReply } from './encode.ts';
import { WRONG_PARTITION } from './errors.ts';
import { EncodedReply, ErrorReply, type Reply } from './reply.ts';

const ENCODED = encodeReply(WRONG_PARTITION, 2);

/** Nothing was applied. */
export function isWrongPartition(reply: Reply): boolean {
  if (reply instanceof EncodedReply) return reply.bytes.length === ENCODED.length && ENCODED.equals(reply.bytes);
  return reply instanceof ErrorReply && reply.text === WRONG_PARTITION.text;
}
