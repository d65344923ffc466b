/** The errors of fences, shared locks and semaphores. */
import { ErrorReply } from './reply.ts';

export const UNKNOWN_TOKEN = new ErrorReply('FENCED This token is not known for the resource; nothing was applied');
export const NOT_OWNER = new ErrorReply('FENCED This owner does not hold the lock; nothing was applied');
export const LIMIT_MISSING = new ErrorReply('ERR A semaphore needs the option LIMIT');
export const BAD_PERMITS = new ErrorReply('ERR PERMITS must be an integer from 1 to LIMIT');
export const OTHER_TERMS = new ErrorReply(
  'ERR The owner holds this resource with another mode, LIMIT or PERMITS, and must release it first',
);

export function badLimit(limitMax: number): ErrorReply {
  return new ErrorReply(`ERR LIMIT must be an integer from 1 to ${limitMax}`);
}

export function ownerTooLong(bytesMax: number): ErrorReply {
  return new ErrorReply(`ERR The owner of a shared lock or of permits may have at most ${bytesMax} bytes`);
}

export function tooManyHolders(holdersMax: number): ErrorReply {
  return new ErrorReply(`ERR A shared lock or a semaphore may have at most ${holdersMax} holders`);
}
