/** How a connection becomes a user, and what is recorded if it may not. */
import { describeClient } from '../client-line.ts';
import { CLIENT_TEXT_BYTES_MAX } from '../limits.ts';
import type { Session } from '../session/session.ts';
import type { User } from './users.ts';

export function logIn(session: Session, user: User): void {
  session.setUser(user);
  session.setAuthenticated(true);
}

/** For a new connection. If its certificate names no user that is on, it begins like any other connection. */
export function logInByCertificate(session: Session): void {
  const { settings, users } = session.context;
  const commonName = session.connection.tls?.commonName ?? null;
  if (commonName === null || settings.values['tls-auth-clients-user'] === 'off') return;
  const name = Buffer.from(commonName, 'utf8');
  const user = users.get(name.toString('latin1'));
  if (user?.rules.isOn === true) logIn(session, user);
  else noteRefusedLogin(session, 'certificate', name);
}

export function noteRefusedLogin(session: Session, by: 'AUTH' | 'hello' | 'certificate', name: Buffer): void {
  const { context } = session;
  context.stats.authFailures++;
  context.aclLog.record({
    reason: 'auth',
    context: session.isInExec ? 'multi' : 'toplevel',
    object: by,
    user: name.toString('latin1', 0, CLIENT_TEXT_BYTES_MAX),
    clientInfo: describeClient(session),
    wallMs: context.platform.clock.wallMs(),
  });
}
