/** The errors of KAHUNA.THROTTLE and CL.THROTTLE. */
import { ErrorReply } from '../../resp/reply.ts';

export const NOT_A_RATE_LIMIT = new ErrorReply('ERR The key holds a string that is not the state of a rate limit');
export const badThrottleArgument = (name: string, least: number, most: number): ErrorReply =>
  new ErrorReply(`ERR The ${name} of a rate limit must be from ${least} to ${most}`);
export const refillTooLong = (yearsMax: number): ErrorReply =>
  new ErrorReply(`ERR The rate limit would take more than ${yearsMax} years to refill`);
