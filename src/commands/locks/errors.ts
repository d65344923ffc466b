/** The errors of locks, semaphores and fences. */
import { ErrorReply } from '../../resp/reply.ts';

export const FENCED = new ErrorReply('FENCED A newer fencing token was granted; nothing was applied');
export const NOT_HOLDER = new ErrorReply('FENCED The ephemeral lock is not held with this token; nothing was applied');
export const EMPTY_RESOURCE = new ErrorReply('ERR The resource must not be empty');
export const EMPTY_OWNER = new ErrorReply('ERR The owner must not be empty');
export const BAD_WAIT = new ErrorReply('ERR WAIT is not an integer or out of range');
export const BAD_BLOCK = new ErrorReply('ERR BLOCK is not an integer or out of range');
export const BAD_TOKEN = new ErrorReply('ERR The token is not an integer or out of range');
export const BAD_RESOURCE_COUNT = new ErrorReply('ERR The number of resources is not an integer or out of range');

export const UNKNOWN_TOKEN = new ErrorReply('FENCED This token is not known for the resource; nothing was applied');
export const NOT_HELD = new ErrorReply('FENCED The lock is not held with this token; nothing was applied');
export const NOT_OWNER = new ErrorReply('FENCED This owner does not hold the lock; nothing was applied');
export const FENCE_IN_PAST = new ErrorReply(
  'ERR KAHUNA.FENCE needs the present state of the lock, but KAHUNA.ASOF is set',
);
export const LIMIT_MISSING = new ErrorReply('ERR A semaphore needs the option LIMIT');
export const BAD_PERMITS = new ErrorReply('ERR PERMITS must be an integer from 1 to LIMIT');
export const OTHER_TERMS = new ErrorReply(
  'ERR The owner holds this resource with another mode, LIMIT or PERMITS, and must release it first',
);
export const KEY_HAS_OTHER_OWNERS = new ErrorReply(
  'ERR The key of this lock has several owners, and can be broken only as a whole',
);

export function badLimit(limitMax: number): ErrorReply {
  return new ErrorReply(`ERR LIMIT must be an integer from 1 to ${limitMax}`);
}

export function ownerTooLong(bytesMax: number): ErrorReply {
  return new ErrorReply(`ERR The owner of a shared lock or of permits may have at most ${bytesMax} bytes`);
}

export function tooManyResources(resourcesMax: number): ErrorReply {
  return new ErrorReply(`ERR MACQUIRE may have at most ${resourcesMax} resources`);
}

export function tooManyHolders(holdersMax: number): ErrorReply {
  return new ErrorReply(`ERR A shared lock or a semaphore may have at most ${holdersMax} holders`);
}

export const KEEPALIVE_NOT_ALONE = new ErrorReply(
  'ERR KEEPALIVE is not allowed in a transaction, a script or KAHUNA.ONCE',
);
