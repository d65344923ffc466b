/** The errors of MIGRATE. Those that Redis also has are in its words. */
import { genericError } from '../../resp/errors.ts';
import { ErrorReply } from '../../resp/reply.ts';

export const KEY_BESIDE_KEYS = genericError(
  'When using MIGRATE KEYS option, the key argument must be set to the empty string',
);
export const TARGET_UNREACHABLE = new ErrorReply('IOERR error or timeout connecting to the client');
export const TARGET_NOT_WRITABLE = new ErrorReply('IOERR error or timeout writing to target instance');
export const TARGET_NOT_READABLE = new ErrorReply('IOERR error or timeout reading to target instance');
export const MIGRATE_IN_TRANSACTION = genericError('MIGRATE cannot be part of a transaction');

const SHOWN_KEY_LENGTH_MAX = 128;

export function targetRefused(reason: string): ErrorReply {
  return genericError(`Target instance replied with error: ${oneLine(reason)}`);
}

export function changedInTransit(key: string): ErrorReply {
  const shown = oneLine(key.slice(0, SHOWN_KEY_LENGTH_MAX));
  return genericError(`key '${shown}' changed in transit and was not deleted; the target has its earlier value`);
}

function oneLine(text: string): string {
  return text.replace(/[\r\n]/g, ' ');
}
