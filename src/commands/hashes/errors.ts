/** The errors of the hash commands, in the words of Redis (t_hash.c). */
import { cString } from '../../resp/errors.ts';
import { ErrorReply } from '../../resp/reply.ts';

export const NAN_OR_INFINITY = new ErrorReply('ERR value is NaN or Infinity');
export const HASH_NOT_AN_INTEGER = new ErrorReply('ERR hash value is not an integer');
export const HASH_NOT_A_FLOAT = new ErrorReply('ERR hash value is not a float');
export const NEGATIVE_EXPIRE_TIME = new ErrorReply('ERR invalid expire time, must be >= 0');
export const MISSING_EXPIRE_TIME = new ErrorReply('ERR missing expire time');
export const FIELDS_MISPLACED = new ErrorReply('ERR Mandatory argument FIELDS is missing or not at the right position');
export const FIELDS_MISSING = new ErrorReply('ERR missing FIELDS argument');
export const FIELDS_TWICE = new ErrorReply('ERR FIELDS keyword specified multiple times');
export const FIELDS_INCOMPLETE = new ErrorReply('ERR FIELDS requires at least numfields and one field argument');
export const FIELD_COUNT_NOT_POSITIVE = new ErrorReply('ERR Number of fields must be a positive integer');
export const FIELD_COUNT_NOT_GREATER = new ErrorReply('ERR Parameter `numFields` should be greater than 0');
export const FIELD_COUNT_INVALID = new ErrorReply('ERR invalid number of fields');
export const FIELD_COUNT_MISMATCH = new ErrorReply('ERR The `numfields` parameter must match the number of arguments');
export const TOO_FEW_FIELDS = new ErrorReply('ERR wrong number of arguments');
export const CONDITIONS_CONFLICT = new ErrorReply('ERR Multiple condition flags specified');
export const FXX_FNX_CONFLICT = new ErrorReply('ERR Only one of FXX or FNX arguments can be specified');
/** `last`: PERSIST or KEEPTTL. */
export const expirationsConflict = (last: string): ErrorReply =>
  new ErrorReply(`ERR Only one of EX, PX, EXAT, PXAT or ${last} arguments can be specified`);
export const unknownArgument = (argument: string): ErrorReply =>
  new ErrorReply(`ERR unknown argument: ${cString(argument)}`);
