/** The errors of the commands on keys of any type. Those that Redis also has are in its words (db.c, expire.c). */
import { cString } from '../../resp/errors.ts';
import { ErrorReply } from '../../resp/reply.ts';

export const SAME_OBJECT = new ErrorReply('ERR source and destination objects are the same');
export const INVALID_FIRST_DB = new ErrorReply('ERR invalid first DB index');
export const INVALID_SECOND_DB = new ErrorReply('ERR invalid second DB index');
export const unsupportedOption = (option: string): ErrorReply =>
  new ErrorReply(`ERR Unsupported option ${cString(option)}`);
export const EXPIRE_NX_CONFLICT = new ErrorReply('ERR NX and XX, GT or LT options at the same time are not compatible');
export const EXPIRE_GT_LT_CONFLICT = new ErrorReply('ERR GT and LT options at the same time are not compatible');
export const BAD_REVISION = new ErrorReply('ERR IFREV needs a revision, or 0 for a key that must be absent');
