/** The errors for commands that the mode of a session does not allow. */
import { databaseOfCall } from '../commands/framework/ephemeral.ts';
import { AS_OF_CHOSEN, AS_OF_READ_ONLY, SCRIPT_DEBUG, notEphemeral } from '../resp/errors.ts';
import { ErrorReply } from '../resp/reply.ts';
import { EPHEMERAL_DATABASE } from '../values/value.ts';
import { type CommandEntry, ENTRY } from './command-entry.ts';
import { GATE } from './session/session-state.ts';
import type { Session } from './session/session.ts';

const NOT_IN_TRANSACTION = new ErrorReply(
  'ERR MULTI, EXEC, DISCARD, WATCH and UNWATCH have no meaning inside KAHUNA.TX; its commands are atomic already',
);
export const NOT_BEGUN = new ErrorReply(
  'ERR Not executed, because the MULTI or KAHUNA.TX BEGIN that was sent before it was refused',
);

/** The gates for which `modeRefusal` must be asked. */
export const MODE_GATES = GATE.asOf | GATE.open | GATE.unbegun | GATE.debugging;

/**
 * The error for a command that KAHUNA.TX or KAHUNA.ASOF does not allow: a transaction cannot begin inside another one,
 * and a connection that reads the past can neither write nor watch keys. Also the error for a script that was meant to
 * run in a debugger.
 */
export function modeRefusal(session: Session, entry: CommandEntry, gate: number): ErrorReply | null {
  // `redis-cli --ldb` ignores that SCRIPT DEBUG was refused, and its user expects the script's writes to be discarded.
  if ((gate & GATE.debugging) !== 0 && entry.data?.script === 'body' && entry.mayWrite) {
    session.setDebugging(false);
    return SCRIPT_DEBUG;
  }
  const { unbegun } = session;
  const { session: own } = entry;
  if (unbegun !== null) {
    if (entry.data !== null || (entry.bits & ENTRY.publishing) !== 0) return NOT_BEGUN;
    const isEnd = own?.ends === unbegun;
    if (isEnd) session.setUnbegun(null);
    if (isEnd && unbegun === 'KAHUNA.TX' && session.openTransaction !== null) return NOT_BEGUN;
  }
  if ((gate & GATE.open) !== 0 && own?.controlsMulti === true) {
    if (own.begins === 'MULTI') session.setUnbegun('MULTI');
    return NOT_IN_TRANSACTION;
  }
  if ((gate & GATE.asOf) === 0) return null;
  if ((entry.bits & ENTRY.write) !== 0) return AS_OF_READ_ONLY;
  return own?.needsPresent === true ? AS_OF_CHOSEN : null;
}

/**
 * The error for a session in KAHUNA.TX or with CLIENT TRACKING that uses the ephemeral class. Its group takes no part
 * in distributed transactions, and reports no changes by which a client could keep its cache valid.
 */
export function ephemeralRefusal(session: Session, entry: CommandEntry, argv: readonly Buffer[]): ErrorReply | null {
  const { data } = entry;
  const database = data === null ? entry.session?.databaseOf?.(argv) : databaseOfCall(data, argv, session.database);
  if (database !== EPHEMERAL_DATABASE) return null;
  if (session.openTransaction !== null) return notEphemeral('KAHUNA.TX');
  // No client caches a lock.
  return data?.asksEphemeral?.(argv) === true ? null : notEphemeral('CLIENT TRACKING');
}
