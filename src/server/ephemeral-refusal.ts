import { databaseOfCall } from '../commands/framework/ephemeral.ts';
import { notEphemeral } from '../resp/errors.ts';
import type { ErrorReply } from '../resp/reply.ts';
import { EPHEMERAL_DATABASE } from '../values/value.ts';
import { selectedDatabase } from './arguments.ts';
import type { CommandEntry } from './command-entry.ts';
import type { Session } from './session/session.ts';

/**
 * The error for a session in KAHUNA.TX or with CLIENT TRACKING that uses the ephemeral class. Its group takes no part
 * in distributed transactions, and reports no changes by which a client could keep its cache valid.
 */
export function ephemeralRefusal(session: Session, entry: CommandEntry, argv: readonly Buffer[]): ErrorReply | null {
  const { data } = entry;
  const isSelect = entry.fullName === 'select';
  const database = data === null ? isSelect && selectedDatabase(argv) : databaseOfCall(data, argv, session.database);
  if (database !== EPHEMERAL_DATABASE) return null;
  if (session.openTransaction !== null) return notEphemeral('KAHUNA.TX');
  // No client caches a lock.
  return data?.asksEphemeral?.(argv) === true ? null : notEphemeral('CLIENT TRACKING');
}
