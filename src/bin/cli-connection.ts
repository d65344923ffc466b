/** Opens the connection of kahuna-cli, including HELLO and login; otherwise throws the reason. */
import { KahunaError } from '../base/errors.ts';
import { CommandClient, type CommandClientOptions } from '../node/command-client.ts';
import { ErrorReply, type Reply } from '../resp/reply.ts';
import type { CliOptions } from './cli-options.ts';
import { readTlsOptions } from './cli-tls.ts';

export const CONNECT_TIMEOUT_MS = 5_000;

export const PASSWORD_ADVICE = 'the server needs a password: set KAHUNA_CLI_PASSWORD, or use -a';

/** Advice for a connection with TLS, by the reason of its failure. */
const TLS_ADVICE: readonly (readonly [reason: RegExp, advice: string])[] = [
  [/self.signed|unable to (verify|get)/, "name the certificate's authority with --cacert"],
  [/does not match certificate/, 'give a name from the certificate with -h or --sni'],
  [
    /wrong version number|packet length|before secure TLS|no answer within/,
    'if this port does not use TLS, omit --tls',
  ],
];

/** The server refused the user or the password, or needs a password that was not given. */
export class LoginRefused extends Error {}

interface ConnectOptions extends Pick<CommandClientOptions, 'onUnsolicited' | 'onClose' | 'signal'> {
  readonly database: number;
  /** Without it, a connection that lacks its password stays open, so that the user can send AUTH. */
  readonly mustLogIn?: boolean;
}

export function isPasswordMissing(reply: Reply): boolean {
  return reply instanceof ErrorReply && reply.text.startsWith('NOAUTH');
}

/** Rejects with KahunaError 'CONNECTION', with LoginRefused, or with an Error that contains the server's text. */
export async function connectCli(options: CliOptions, connectOptions: ConnectOptions): Promise<CommandClient> {
  try {
    return await connectAndGreet(options, connectOptions);
  } catch (error) {
    if (!(error instanceof KahunaError) || connectOptions.signal?.aborted === true) throw error;
    const advice = adviceFor(error.message, options);
    throw advice === undefined ? error : new KahunaError('CONNECTION', `${error.message}; ${advice}`, error);
  }
}

function adviceFor(reason: string, { tls }: CliOptions): string | undefined {
  if (tls !== undefined) return TLS_ADVICE.find(([pattern]) => pattern.test(reason))?.[1];
  // A port with TLS accepts the connection, and ends it at the first bytes that are no handshake.
  return reason.startsWith('cannot connect') ? undefined : 'if this port uses TLS, add --tls';
}

async function connectAndGreet(
  { host, port, user, password, protocol, tls }: CliOptions,
  { database, signal, mustLogIn = false, ...events }: ConnectOptions,
): Promise<CommandClient> {
  let isOpen = false;
  const connection = await CommandClient.connect({
    host,
    port,
    signal,
    tls: tls && readTlsOptions(tls, host),
    connectTimeoutMs: CONNECT_TIMEOUT_MS,
    onUnsolicited: (reply) => events.onUnsolicited?.(reply),
    onClose: () => {
      if (isOpen) events.onClose?.();
    },
  });
  try {
    const login = password === '' ? [] : ['AUTH', latin1(user), latin1(password)];
    const greeting = await connection.call(['HELLO', String(protocol), ...login]);
    if (mustLogIn && isPasswordMissing(greeting)) throw new LoginRefused(PASSWORD_ADVICE);
    if (greeting instanceof ErrorReply && !isPasswordMissing(greeting)) {
      throw greeting.text.startsWith('WRONGPASS') ? new LoginRefused(greeting.text) : new Error(greeting.text);
    }
    if (database !== 0) {
      const selected = await connection.call(['SELECT', String(database)]);
      if (selected instanceof ErrorReply && !isPasswordMissing(selected)) throw new Error(selected.text);
    }
  } catch (error) {
    connection.close();
    throw error;
  }
  isOpen = true;
  return connection;
}

/** The opposite of `latin1`. Bytes that are no UTF-8 become U+FFFD. */
export function utf8(bytes: string): string {
  return Buffer.from(bytes, 'latin1').toString('utf8');
}

/** Encodes text with one character per byte, as in requests. */
export function latin1(text: string): string {
  return Buffer.from(text, 'utf8').toString('latin1');
}
