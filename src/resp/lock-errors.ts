/** The errors of fences, shared locks and semaphores. */
import { ErrorReply } from './reply.ts';

export const UNKNOWN_TOKEN = new ErrorReply('FENCED This token is not known for the resource; nothing was applied');
export const NOT_OWNER = new ErrorReply('FENCED This owner does not hold the lock; nothing was applied');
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

export function tooManyHolders(holdersMax: number): ErrorReply {
  return new ErrorReply(`ERR A shared lock or a semaphore may have at most ${holdersMax} holders`);
}

export const KEEPALIVE_NOT_ALONE = new ErrorReply(
  'ERR KEEPALIVE is not allowed in a transaction, a script or KAHUNA.ONCE',
);
export const OTHER_KEPT_TTL = new ErrorReply('ERR This connection keeps the lease alive with another PX');
export const GRANT_UNCONFIRMED = new ErrorReply(
  'UNCERTAIN the lease was granted, but could not be renewed in time and is not kept alive; repeat the command',
);

export function badKeptTtl(minMs: number, maxMs: number): ErrorReply {
  return new ErrorReply(`ERR With KEEPALIVE, PX must be from ${minMs} to ${maxMs}`);
}

export function keptNameTooLong(bytesMax: number): ErrorReply {
  return new ErrorReply(`ERR With KEEPALIVE, a resource and an owner may each have at most ${bytesMax} bytes`);
}

export function tooManyKeptLeases(holder: 'connection' | 'node', countMax: number): ErrorReply {
  return new ErrorReply(`ERR A ${holder} may keep at most ${countMax} leases alive; nothing was applied`);
}
