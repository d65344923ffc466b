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
import { SavedLogins } from './saved-logins.ts';

const HOST = /^(\[[0-9a-f:.]+\]|[\w.-]+)(?::\d{1,5})?$/;
const IP_ADDRESS = /^\[|^\d+\.\d+\.\d+\.\d+$/;
/** Name and password, each in base64, because both may contain any byte. */
const CREDENTIALS = /^Kahuna ([A-Za-z0-9+/=]*):([A-Za-z0-9+/=]*)$/;
const TOKEN = /^Bearer ([0-9a-f]+)$/;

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

export class Authentication {
  readonly #server: ServerComponents;
  readonly #saved: SavedLogins;

  constructor(server: ServerComponents) {
    this.#server = server;
    this.#saved = new SavedLogins(server.platform);
  }

  /** A client that is logged in with the password or the token of the request, or the refusal. */
  async admit(request: HttpRequest, visitor: Visitor): Promise<ConsoleClient | Answer> {
    const token = tokenOf(request);
    const credentials = token === undefined ? authorizationOf(request) : this.#saved.credentialsOf(token);
    if (credentials === null) return unauthorized('The login has ended. Log in again.');
    const client = await logIn(this.#server, credentials, visitor);
    if (!(client instanceof ConsoleClient) && client.status === 401) this.endLogin(request);
    return client;
  }

  /** A token, or the refusal. It takes the password, so that a token cannot extend its own life. */
  async saveLogin(request: HttpRequest, visitor: Visitor): Promise<string | Answer> {
    const credentials = authorizationOf(request);
    const client = await logIn(this.#server, credentials, visitor);
    return client instanceof ConsoleClient ? this.#saved.save(credentials) : client;
  }

  endLogin(request: HttpRequest): void {
    const token = tokenOf(request);
    if (token !== undefined) this.#saved.end(token);
  }
}

function authorizationOf({ headers }: HttpRequest): string {
  return headers.get('authorization') ?? '';
}

function tokenOf(request: HttpRequest): string | undefined {
  return TOKEN.exec(authorizationOf(request))?.[1];
}

async function logIn(
  server: ServerComponents,
  authorization: string,
  visitor: Visitor,
): Promise<ConsoleClient | Answer> {
  const encoded = CREDENTIALS.exec(authorization);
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
