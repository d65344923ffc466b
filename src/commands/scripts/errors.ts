/** The errors of scripts and functions, in the words of Redis (eval.c, script.c). */
import { ErrorReply } from '../../resp/reply.ts';

export const BUSY_SCRIPT = new ErrorReply(
  'BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.',
);
export const UNKILLABLE = new ErrorReply(
  'UNKILLABLE Sorry the script already executed write commands against the dataset. You can either wait the script ' +
    'termination or kill the server in a hard way using the SHUTDOWN NOSAVE command.',
);
export const KEY_COUNT_NEGATIVE = new ErrorReply("ERR Number of keys can't be negative");
export const SCRIPT_NOT_ALLOWED = new ErrorReply('ERR This Redis command is not allowed from script');
export const SCRIPT_READ_ONLY = new ErrorReply('ERR Write commands are not allowed from read-only scripts.');
export const SCRIPT_UNKNOWN_COMMAND = new ErrorReply('ERR Unknown Redis command called from script');
export const SCRIPT_WRONG_ARITY = new ErrorReply('ERR Wrong number of args calling Redis command from script');
export const BUSY_FUNCTION = new ErrorReply(
  'BUSY Redis is busy running a script. You can only call FUNCTION KILL or SHUTDOWN NOSAVE.',
);
export const FUNCTION_KEY_COUNT = new ErrorReply('ERR Bad number of keys provided');
