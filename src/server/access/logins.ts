/** Logs a connection in as a user, and records refused logins. */
import { ErrorReply } from '../../resp/reply.ts';
import { describeClient } from '../clients/client-line.ts';
import { CLIENT_TEXT_BYTES_MAX } from '../limits.ts';
import type { Session } from '../session/session.ts';
import type { User } from './users.ts';

/** Clients recognize a full server by the first words. */
export const MAX_USER_CLIENTS_REACHED = new ErrorReply('ERR max number of clients reached for this user');

/** False if the user already has all the connections that `user-limits` allows, and this is not one of them. */
export function hasHeadroom(session: Session, user: User): boolean {
  return session.context.allowances.of(user)?.hasHeadroomFor(session) ?? true;
}

/** False, with the session unchanged, if the user has reached its connection limit. */
export function logIn(session: Session, user: User): boolean {
  if (!hasHeadroom(session, user)) {
    session.context.audit?.loginRefused(session, user, 'connections');
    return false;
  }
  session.setUser(user);
  session.setAuthenticated(true);
  return true;
}

/**
 * A new connection is the user of its certificate, else `default` if that needs no password. It is closed if that user
 * has reached its connection limit.
 */
export function logInAtStart(session: Session): void {
  const user = userOfCertificate(session) ?? (session.isAuthenticated ? session.user : null);
  if (user === null || logIn(session, user)) return;
  session.context.stats.connectionsRejected++;
  session.answer(MAX_USER_CLIENTS_REACHED);
  session.endAfterReplies();
}

function userOfCertificate(session: Session): User | null {
  const { settings, users } = session.context;
  const commonName = session.connection.tls?.commonName ?? null;
  if (commonName === null || settings.values['tls-auth-clients-user'] === 'off') return null;
  const name = Buffer.from(commonName, 'utf8');
  const user = users.get(name.toString('latin1'));
  if (user?.rules.isOn === true) return user;
  noteRefusedLogin(session, 'certificate', name);
  return null;
}

export function noteRefusedLogin(session: Session, by: 'AUTH' | 'hello' | 'certificate', name: Buffer): void {
  const { context } = session;
  const user = name.toString('latin1', 0, CLIENT_TEXT_BYTES_MAX);
  if (by === 'certificate') context.audit?.loginRefused(session, { name: user }, by);
  else context.audit?.loginRefused(session, context.users.get(user), 'password');
  context.stats.authFailures++;
  context.aclLog.record({
    reason: 'auth',
    context: session.isInExec ? 'multi' : 'toplevel',
    object: by,
    user,
    clientInfo: describeClient(session),
    wallMs: context.platform.clock.wallMs(),
  });
}
