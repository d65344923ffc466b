/** The errors of SORT, in the words of Redis (sort.c). */
import { ErrorReply } from '../../resp/reply.ts';

export const SORT_BY_DENIED = new ErrorReply('ERR BY option of SORT denied due to insufficient ACL permissions.');
export const SORT_GET_DENIED = new ErrorReply('ERR GET option of SORT denied due to insufficient ACL permissions.');
export const UNSORTABLE = new ErrorReply("ERR One or more scores can't be converted into double");
