/**
 * Decides who may use the console. There are no cookies, and no authentication scheme that browsers remember, so a
 * cross-site page cannot reuse a login. The check of the Host header keeps such a page from trying passwords through
 * DNS rebinding.
 */
import { listenAddresses } from '../../config/network-settings.ts';
import { ErrorReply } from '../../resp/reply.ts';
import { type Answer, type HttpRequest, plain } from '../observe/http-messages.ts';
import type { ServerComponents } from '../server-components.ts';
import { ConsoleClient, type Visitor } from './console-client.ts';

const HOST = /^(\[[0-9a-f:.]+\]|[\w.-]+)(?::\d{1,5})?$/;
const IP_ADDRESS = /^\[|^\d+\.\d+\.\d+\.\d+$/;
/** Name and password, each in base64, because both may contain any byte. */
const CREDENTIALS = /^Kahuna ([A-Za-z0-9+/=]*):([A-Za-z0-9+/=]*)$/;

/** True if the request names an IP address, or a name that the operator has given to this node. */
export function isForThisNode({ cluster, settings }: ServerComponents, { headers }: HttpRequest): boolean {
  const host = HOST.exec(headers.get('host')?.toLowerCase() ?? '')?.[1];
  if (host === undefined) return false;
  const names = [
    'localhost',
    cluster.self.clientHost,
    settings.values['cluster-announce-hostname'],
    ...listenAddresses(settings.values['admin-bind']).map((address) => address.host),
  ];
  return IP_ADDRESS.test(host) || names.some((name) => name.toLowerCase() === host);
}

/** A client that is logged in as the user of the request, or the refusal. */
export async function logIn(
  server: ServerComponents,
  request: HttpRequest,
  visitor: Visitor,
): Promise<ConsoleClient | Answer> {
  const encoded = CREDENTIALS.exec(request.headers.get('authorization') ?? '');
  if (encoded === null) return unauthorized('Log in with the name and the password of a user.');
  const credentials = encoded.slice(1).map((text) => Buffer.from(text, 'base64').toString('latin1'));
  const client = new ConsoleClient(server, visitor);
  const greeting = await client.call(['HELLO', '3', 'AUTH', ...credentials, 'SETNAME', 'console']);
  if (greeting instanceof ErrorReply) {
    return greeting.text.startsWith('WRONGPASS')
      ? unauthorized('The name or the password is wrong, or the user is off.')
      : plain(503, greeting.text);
  }
  return client.hasPassword
    ? client
    : unauthorized('The console needs a user with a password. Set one with ACL SETUSER or requirepass.');
}

function unauthorized(reason: string): Answer {
  return { ...plain(401, reason), headers: { 'WWW-Authenticate': 'Kahuna' } };
}
