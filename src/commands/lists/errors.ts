/** The errors of the list commands, in the words of Redis (t_list.c). */
import { ErrorReply } from '../../resp/reply.ts';

export const COUNT_NEGATIVE = new ErrorReply("ERR COUNT can't be negative");
export const MAXLEN_NEGATIVE = new ErrorReply("ERR MAXLEN can't be negative");
export const RANK_ZERO = new ErrorReply(
  "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start from " +
    'the end of the list',
);
export const INDEX_OUT_OF_RANGE = new ErrorReply('ERR index out of range');
