/** The errors of a request that KAHUNA.ONCE has passed to a leader. */
import { conflict } from '../../resp/errors.ts';
import { ErrorReply } from '../../resp/reply.ts';

export const ID_REUSED = new ErrorReply('IDREUSED this id was used with other arguments; nothing was applied');
export const NOT_COMMITTED = conflict(
  'no transaction has committed with this id, and none will. Begin a new one with a new id',
);
export const onceReplyTooLarge = (bytesMax: number): ErrorReply =>
  new ErrorReply(
    `ERR the reply is too large for KAHUNA.ONCE to record (at most ${bytesMax} bytes); nothing was applied`,
  );
