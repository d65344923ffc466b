/** The errors of KAHUNA.SEQ. */
import { ErrorReply } from '../../resp/reply.ts';

export const NO_SEQUENCE = new ErrorReply('NOSEQ No such sequence');
export const SEQUENCE_EXISTS = new ErrorReply('SEQEXISTS The sequence exists with other parameters');
export const SEQUENCE_EXHAUSTED = new ErrorReply(
  'SEQEXHAUSTED The sequence is past its maximum; nothing was allocated',
);
export const IDEMPOTENCY_MISMATCH = new ErrorReply('ERR The idempotency id was used before with other arguments');
export const EMPTY_SEQUENCE_NAME = new ErrorReply('ERR The name of a sequence must not be empty');
export const ZERO_INCREMENT = new ErrorReply('ERR INCREMENT must not be 0');
export const MAX_NEEDS_ASCENT = new ErrorReply('ERR MAX needs a positive INCREMENT');
export const MAX_BELOW_START = new ErrorReply('ERR MAX must not be below START');
export const RESERVE_COUNT = new ErrorReply('ERR The number of values to reserve must be positive');
export const badIdempotencyId = (bytesMax: number): ErrorReply =>
  new ErrorReply(`ERR An idempotency id must have 1 to ${bytesMax} bytes`);
export const badIdempotencyTtl = (msMax: number): ErrorReply =>
  new ErrorReply(`ERR An idempotency id needs a PX of 1 to ${msMax} milliseconds`);
export const idsFull = (limit: string): ErrorReply =>
  new ErrorReply(
    `ONCEFULL the idempotency ids of the sequences in this partition have reached ${limit}; nothing was allocated. Try again when some have expired`,
  );
export const idempotencyWindowFull = (idsMax: number): ErrorReply =>
  new ErrorReply(
    `ERR The sequence keeps ${idsMax} idempotency ids of the last hour and has no room for more; nothing was allocated`,
  );

export const SEQUENCE_REVERSED = new ErrorReply(
  'ERR The increment of a sequence cannot change its sign, because values would repeat',
);
export const MAX_BELOW_CURRENT = new ErrorReply('ERR The sequence would be past its MAX; nothing was changed');
