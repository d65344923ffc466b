/** The errors of `max-data-size`. */
import { ErrorReply } from './reply.ts';

/** It begins like the error of Redis, because clients recognize that text. */
export const DATA_FULL = new ErrorReply("OOM command not allowed when used memory > 'max-data-size'.");
export const DATA_TOO_LARGE = new ErrorReply("OOM the write is larger than 'max-data-size'; nothing was applied.");
