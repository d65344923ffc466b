/** The errors of the string and bitmap commands, in the words of Redis (t_string.c, bitops.c). */
import { ErrorReply } from '../../resp/reply.ts';

export const DECREMENT_OVERFLOW = new ErrorReply('ERR decrement would overflow');
export const OFFSET_OUT_OF_RANGE = new ErrorReply('ERR offset is out of range');
export const BIT_OFFSET_OUT_OF_RANGE = new ErrorReply('ERR bit offset is not an integer or out of range');
export const BIT_OUT_OF_RANGE = new ErrorReply('ERR bit is not an integer or out of range');
export const BIT_ARGUMENT = new ErrorReply('ERR The bit argument must be 1 or 0.');
export const BITOP_NOT_SINGLE = new ErrorReply('ERR BITOP NOT must be called with a single source key.');
export const BITFIELD_TYPE = new ErrorReply(
  'ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.',
);
export const BITFIELD_OVERFLOW_TYPE = new ErrorReply('ERR Invalid OVERFLOW type specified');
export const BITFIELD_READ_ONLY = new ErrorReply('ERR BITFIELD_RO only supports the GET subcommand');
export const LCS_LEN_AND_IDX = new ErrorReply('ERR If you want both the length and indexes, please just use IDX.');
export const LCS_NOT_STRINGS = new ErrorReply('ERR The specified keys must contain string values');
export const LCS_TOO_BIG = new ErrorReply(
  'ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len',
);
export const LBOUND_ABOVE_UBOUND = new ErrorReply("ERR LBOUND can't be greater than UBOUND");
export const ENX_ALONE = new ErrorReply('ERR ENX flag requires an expiration');
export const BAD_DIGEST = new ErrorReply('ERR must be exactly 16 hexadecimal characters');
export const BAD_CONDITION = new ErrorReply('ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE');
export const CONDITION_NEEDS_STRING = new ErrorReply('ERR Key should be of string type if conditions are specified');
export const BAD_KEY_COUNT = new ErrorReply('ERR invalid numkeys value');
export const BAD_PAIR_COUNT = new ErrorReply('ERR wrong number of key-value pairs');
/** INCREX: `name` is Increment, LBOUND or UBOUND. */
export const notAnInteger = (name: string): ErrorReply =>
  new ErrorReply(`ERR ${name} is not an integer or out of range`);
export const notAFloat = (name: string): ErrorReply => new ErrorReply(`ERR ${name} is not a valid float`);

export function bitopNeedsTwoSources(operation: string): ErrorReply {
  return new ErrorReply(`ERR BITOP ${operation} must be called with at least two source keys.`);
}

export const INCREMENT_INFINITE = new ErrorReply('ERR BYFLOAT increment cannot be Infinity');
export const VALUE_INFINITE = new ErrorReply('ERR value cannot be Infinity');
export const APPLIED_INFINITE = new ErrorReply('ERR applied increment would be Infinity');
export const APPLIED_OVERFLOW = new ErrorReply('ERR applied increment would overflow');
