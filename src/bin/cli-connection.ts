/** Opens the connection of kahuna-cli, including HELLO and login; otherwise throws the reason. */
import { CommandClient, type CommandClientOptions } from '../node/command-client.ts';
import { ErrorReply } from '../resp/reply.ts';
import type { CliOptions } from './cli-options.ts';
import { readTlsOptions } from './cli-tls.ts';

const CONNECT_TIMEOUT_MS = 5_000;

/** The server refused the user or the password. */
export class LoginRefused extends Error {}

/** Rejects with KahunaError 'CONNECTION', with LoginRefused, or with an Error that contains the server's text. */
export async function connectCli(
  { host, port, user, password, protocol, tls }: CliOptions,
  {
    database,
    signal,
    ...events
  }: { readonly database: number } & Pick<CommandClientOptions, 'onUnsolicited' | 'onClose' | 'signal'>,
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
    // Without a password, the connection stays open: the server's reply to each command explains what is missing.
    if (greeting instanceof ErrorReply && !greeting.text.startsWith('NOAUTH')) {
      throw greeting.text.startsWith('WRONGPASS') ? new LoginRefused(greeting.text) : new Error(greeting.text);
    }
    if (database !== 0) {
      const selected = await connection.call(['SELECT', String(database)]);
      if (selected instanceof ErrorReply && !selected.text.startsWith('NOAUTH')) throw new Error(selected.text);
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
