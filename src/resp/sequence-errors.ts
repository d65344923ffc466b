/** The errors of KAHUNA.SEQ UPDATE. */
import { ErrorReply } from './reply.ts';

export const SEQUENCE_REVERSED = new ErrorReply(
  'ERR The increment of a sequence cannot change its sign, because values would repeat',
);
export const MAX_BELOW_CURRENT = new ErrorReply('ERR The sequence would be past its MAX; nothing was changed');
