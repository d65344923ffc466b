/** The errors of RESTORE, in the words of Redis (cluster.c). */
import { ErrorReply } from '../../resp/reply.ts';

export const BUSY_KEY = new ErrorReply('BUSYKEY Target key name already exists.');
export const INVALID_TTL = new ErrorReply('ERR Invalid TTL value, must be >= 0');
export const INVALID_IDLETIME = new ErrorReply('ERR Invalid IDLETIME value, must be >= 0');
export const INVALID_FREQ = new ErrorReply('ERR Invalid FREQ value, must be >= 0 and <= 255');
export const BAD_DUMP = new ErrorReply('ERR DUMP payload version or checksum are wrong');
/** It begins with Redis's text, by which tools recognize that they must copy in another way. */
export const newerDump = (version: number, advice: string): ErrorReply =>
  new ErrorReply(`${BAD_DUMP.text}: RDB version ${version} is newer than those of Redis 8.8 and Valkey 9.1; ${advice}`);
export const BAD_DUMPED_VALUE = new ErrorReply('ERR Bad data format');
