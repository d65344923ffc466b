/** The errors of `max-data-size`. */
import { ErrorReply } from './reply.ts';

/** It begins like the error of Redis, because clients recognize that text. */
export const DATA_FULL = new ErrorReply("OOM command not allowed when used memory > 'max-data-size'.");
/** A policy is set, but nothing can be evicted. Clients match the first sentence. */
export const DATA_FULL_OF_LOCKS = new ErrorReply(
  `${DATA_FULL.text} No key can be evicted. If cache entries are taken for locks, set 'lock-keys'.`,
);
export const DATA_TOO_LARGE = new ErrorReply("OOM the write is larger than 'max-data-size'; nothing was applied.");
export const ONCE_SHARE_FULL = new ErrorReply(
  "ONCEFULL the records of this user have reached their share of 'max-data-size'; nothing was applied. Try again when some have expired",
);
