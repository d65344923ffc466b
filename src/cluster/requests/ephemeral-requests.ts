/** Tells the requests of the ephemeral class from the others: their calls name its database (commands/ephemeral.ts). */
import { CROSS_CLASS } from '../../resp/errors.ts';
import type { ErrorReply } from '../../resp/reply.ts';
import { EPHEMERAL_DATABASE } from '../../values/value.ts';
import type { Work } from '../api.ts';

/** Hot path: asked for each request. Returns an error for a transaction that has both classes. */
export function isEphemeral({ call, transaction }: Pick<Work, 'call' | 'transaction'>): boolean | ErrorReply {
  if (call !== null) return isOfClass(call);
  if (transaction === null) return false;
  const { calls, watched } = transaction;
  if (!calls.some(isOfClass) && !watched.some(isOfClass)) return false;
  return (calls.every(isOfClass) && watched.every(isOfClass)) || CROSS_CLASS;
}

function isOfClass({ database }: { readonly database: number }): boolean {
  return database === EPHEMERAL_DATABASE;
}
