/** The errors of the HyperLogLog commands, in the words of Redis (hyperloglog.c). */
import { ErrorReply } from '../../resp/reply.ts';

export const NOT_A_HYPERLOGLOG = new ErrorReply('WRONGTYPE Key is not a valid HyperLogLog string value.');
export const CORRUPT_HYPERLOGLOG = new ErrorReply('INVALIDOBJ Corrupted HLL object detected');
