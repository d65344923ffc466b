/** The errors of the sorted set commands, in the words of Redis (t_zset.c). */
import { ErrorReply } from '../../resp/reply.ts';

export const ZADD_NX_CONFLICT = new ErrorReply('ERR XX and NX options at the same time are not compatible');
export const ZADD_GT_LT_CONFLICT = new ErrorReply('ERR GT, LT, and/or NX options at the same time are not compatible');
export const ZADD_INCR_ALONE = new ErrorReply('ERR INCR option supports a single increment-element pair');
export const SCORE_NAN = new ErrorReply('ERR resulting score is not a number (NaN)');
export const BAD_SCORE_RANGE = new ErrorReply('ERR min or max is not a float');
export const BAD_LEX_RANGE = new ErrorReply('ERR min or max not valid string range item');
export const LIMIT_BY_RANK = new ErrorReply(
  'ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX',
);
export const SCORES_BY_LEX = new ErrorReply('ERR syntax error, WITHSCORES not supported in combination with BYLEX');
export const WEIGHT_NOT_A_FLOAT = new ErrorReply('ERR weight value is not a float');
export const noInputKeys = (command: string): ErrorReply =>
  new ErrorReply(`ERR at least 1 input key is needed for '${command.toLowerCase()}' command`);
