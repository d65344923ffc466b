/** Counts and logs the reasons for which the node closes the connection of a client. */
import type { ProtocolError } from '../../resp/requests.ts';
import type { SessionState } from './session-state.ts';

type Client = Pick<SessionState, 'connection' | 'context' | 'id'>;

export function reportFailure({ context, id }: Client, command: string, error: unknown): void {
  context.stats.sessionFailures++;
  context.log.error('a session failed and was closed', {
    client: id,
    command,
    error: error instanceof Error ? (error.stack ?? error.message) : String(error),
  });
}

export function reportUnreadOutput({ connection, context, id }: Client, bytes: number, limit: string): void {
  context.stats.outputLimitDisconnects++;
  context.log.warn('a client was closed: it does not read its replies', {
    client: id,
    address: connection.remoteAddress,
    outputBytes: bytes,
    limit,
  });
}

export function reportProtocolError({ connection, context, id }: Client, error: ProtocolError): void {
  context.stats.protocolErrors++;
  context.log.info('a client was closed: protocol error', {
    client: id,
    address: connection.remoteAddress,
    code: error.code,
    error: error.message,
  });
  if (error.reply !== null) context.stats.recordError(error.reply);
}
