/**
 * Distinguishes the requests of the ephemeral class from the others: their calls name its database
 * (commands/framework/ephemeral.ts).
 */
import { EPHEMERAL_DATABASE } from '../../values/value.ts';
import type { Work } from '../api.ts';

/** Hot path: asked for each request. */
export function classOf({ call, transaction }: Pick<Work, 'call' | 'transaction'>): 'durable' | 'ephemeral' | 'both' {
  if (call !== null) return isEphemeral(call) ? 'ephemeral' : 'durable';
  if (transaction === null) return 'durable';
  const { calls, watched } = transaction;
  if (!calls.some(isEphemeral) && !watched.some(isEphemeral)) return 'durable';
  return calls.every(isEphemeral) && watched.every(isEphemeral) ? 'ephemeral' : 'both';
}

function isEphemeral({ database }: { readonly database: number }): boolean {
  return database === EPHEMERAL_DATABASE;
}
