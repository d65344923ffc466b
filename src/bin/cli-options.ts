/** The command line of kahuna-cli, with the common options of redis-cli. */
import { closestName, didYouMean } from '../base/similar-names.ts';
import type { TlsFlags } from './cli-tls.ts';

const DATABASE_MAX = 15;
const EPHEMERAL_DATABASE = 255;
/** Also used for -1, which means indefinitely. */
const REPEAT_MAX = 1e9;

export interface CliOptions {
  readonly host: string;
  readonly port: number;
  readonly user: string;
  readonly password: string;
  /** Absent: the connection is not encrypted. */
  readonly tls?: TlsFlags;
  /** The prompt reconnects only to `host` and `port`. */
  readonly staysOnNode?: true;
  readonly database: number;
  readonly protocol: 2 | 3;
  /** 'auto' means 'people' on a terminal and 'raw' in a pipe; 'json' prints one line per reply. */
  readonly output: 'auto' | 'raw' | 'people' | 'json';
  readonly repeat: number;
  readonly intervalMs: number;
  /** The last argument of the command is read from standard input. */
  readonly isLastFromInput: boolean;
  /** The command to send; if empty, commands are read from standard input. */
  readonly command: readonly string[];
}

export const DEFAULT_OPTIONS: CliOptions = {
  host: '127.0.0.1',
  port: 6379,
  user: 'default',
  password: '',
  database: 0,
  protocol: 3,
  output: 'auto',
  repeat: 1,
  intervalMs: 0,
  isLastFromInput: false,
  command: [],
};

/** The options so far. A flag about TLS may stand before the one that turns TLS on. */
type Given = CliOptions & { readonly isTls?: boolean };

/** The flag with a word for its value if it has one, its help (empty = not shown), and the options that it sets. */
type Flag = readonly [usage: string, help: string, read: (value: string, given: Given) => Partial<Given>];

// Commander cannot read these flags: it takes `-help` for `-h elp`, and would connect to that host.
const FLAGS: readonly Flag[] = [
  ['-h host', 'server host (default: 127.0.0.1)', (host) => ({ host })],
  ['-p port', 'server port (default: 6379)', (text) => ({ port: readNumber('-p', text, 65_535) })],
  ['-a password', 'password (or set KAHUNA_CLI_PASSWORD in the environment)', (password) => ({ password })],
  ['--pass password', '', (password) => ({ password })],
  ['--user name', 'user name (default: default)', (user) => ({ user })],
  ['-n db', 'database: 0 (the default) to 15, or 255 for ephemeral keys', readDatabase],
  ['-u url', 'redis://user:password@host:port/db, or rediss://… for TLS', readUrl],
  ['--no-failover', 'never reconnect the prompt to another node', () => ({ staysOnNode: true })],
  ['-2', 'use RESP2', () => ({ protocol: 2 })],
  ['-3', 'use RESP3 (the default)', () => ({ protocol: 3 })],
  ['-r count', 'run the command this many times (-1: until Ctrl-C)', readRepeat],
  ['-i seconds', 'wait this long between repetitions', readInterval],
  ['-x', 'read the last argument from standard input', () => ({ isLastFromInput: true })],
  ['--raw', 'print raw replies (the default in a pipe)', () => ({ output: 'raw' })],
  ['--no-raw', 'print formatted replies (the default on a terminal)', () => ({ output: 'people' })],
  ['--json', 'print each reply as one line of JSON', () => ({ output: 'json' })],
  ['--tls', 'encrypt the connection', () => ({ isTls: true })],
  ['--cacert file', 'certificate authorities to trust', (cacert, { tls }) => ({ tls: { ...tls, cacert } })],
  ['--cert file', 'client certificate', (cert, { tls }) => ({ tls: { ...tls, cert } })],
  ['--key file', 'private key of the client certificate', (key, { tls }) => ({ tls: { ...tls, key } })],
  ['--sni name', 'server name for TLS', (sni, { tls }) => ({ tls: { ...tls, sni } })],
  ['--insecure', "do not verify the server's certificate", (_, { tls }) => ({ tls: { ...tls, insecure: true } })],
  // Accepted without effect: any node takes any command, and errors always affect the exit code.
  ['-c', '', () => ({})],
  ['-e', '', () => ({})],
  ['--no-auth-warning', '', () => ({})],
];

export const CLI_USAGE = `kahuna-cli [options] [command [argument…]]

Without a command, kahuna-cli reads commands from standard input, one per line, quoted as in redis-cli.
Besides the server's commands, it accepts help [command | @group], exit, and the sub-commands below.
`;

export const PROMPT_USAGE = `Type a command of the server, such as SET greeting hello, or a sub-command. Tab completes names.
  help set     describe a command
  help @list   describe a group of commands; @kahuna has those that Redis lacks
  help locks   describe a sub-command
  exit         leave; kahuna-cli --help lists the options of the program
`;

export const OPTIONS_HELP = `Options, before the command:
${FLAGS.flatMap(([usage, help]) => (help === '' ? [] : `  ${usage.padEnd(15)} ${help}`)).join('\n')}
  --help          show this text
  -v, --version   show the version

Exit codes:
  0    success
  1    a command returned an error, or status or doctor found a fault
  2    the connection failed or was lost
  3    the password is missing or was refused
  4    a sub-command's answer is no (the lock is taken, the key is absent)
  64   invalid options
  75   locks run has lost its lock; otherwise it exits with the code of its command
`;

export type CliRequest = { readonly kind: 'run'; readonly options: CliOptions } | { readonly kind: 'help' | 'version' };

/** Throws an Error with the reason. */
export function readCliOptions(
  argv: readonly string[],
  environment: Readonly<Record<string, string | undefined>>,
): CliRequest {
  let given: Given = {
    ...DEFAULT_OPTIONS,
    password: environment['KAHUNA_CLI_PASSWORD'] ?? environment['REDISCLI_AUTH'] ?? '',
  };
  const command = [...argv];
  while (command[0]?.startsWith('-') === true) {
    const name = command.shift();
    if (name === '--help') return { kind: 'help' };
    if (name === '--version' || name === '-v') return { kind: 'version' };
    const flag = FLAGS.find(([usage]) => usage.split(' ')[0] === name);
    if (flag === undefined) throw new Error(`unknown option ${name ?? ''}${didYouMean(closestFlag(name ?? ''))}`);
    const [usage, , read] = flag;
    const value = usage === name ? '' : command.shift();
    if (value === undefined) throw new Error(`${name ?? ''} needs a value`);
    given = { ...given, ...read(value, given) };
  }
  const { isTls = false, tls = {}, ...options } = given;
  checkTlsFlags(tls, isTls);
  return { kind: 'run', options: { ...options, ...(isTls ? { tls } : {}), command } };
}

/** What other programs call the flags that have only one letter here. */
const LONG_NAMES: ReadonlyMap<string, string> = new Map([
  ['host', '-h'],
  ['port', '-p'],
  ['password', '-a'],
  ['auth', '-a'],
  ['db', '-n'],
  ['url', '-u'],
  ['ssl', '--tls'],
]);

function closestFlag(word: string): string | undefined {
  const long = FLAGS.flatMap(([usage]) => /^--(\S+)/.exec(usage)?.[1] ?? []);
  const name = closestName(word.replace(/^-+|=.*/gs, ''), [...long, 'help', 'version', ...LONG_NAMES.keys()]);
  if (name === undefined) return undefined;
  const flag = LONG_NAMES.get(name) ?? `--${name}`;
  return FLAGS.find(([usage]) => usage.startsWith(`${flag} `))?.[0] ?? flag;
}

function readNumber(flag: string, text: string, max: number, pattern = /^\d+$/): number {
  if (!pattern.test(text) || Number(text) > max) throw new Error(`${flag} needs a number of at most ${max}`);
  return Number(text);
}

function isDatabase(number: number): boolean {
  return number <= DATABASE_MAX || number === EPHEMERAL_DATABASE;
}

function readDatabase(text: string): Partial<Given> {
  if (/^\d+$/.test(text) && isDatabase(Number(text))) return { database: Number(text) };
  throw new Error(`-n needs a number of at most ${DATABASE_MAX}, or ${EPHEMERAL_DATABASE} for ephemeral keys`);
}

function readRepeat(text: string): Partial<Given> {
  return { repeat: text === '-1' ? REPEAT_MAX : readNumber('-r', text, REPEAT_MAX) };
}

function readInterval(text: string): Partial<Given> {
  return { intervalMs: readNumber('-i', text, 1e6, /^\d+(\.\d+)?$/) * 1000 };
}

function checkTlsFlags(flags: TlsFlags, isTls: boolean): void {
  const [first] = Object.keys(flags);
  // Ignoring the flag would send the password in the clear.
  if (!isTls && first !== undefined) throw new Error(`--${first} needs --tls`);
  if ((flags.cert === undefined) !== (flags.key === undefined)) throw new Error('--cert and --key need each other');
}

/**
 * Parses the address like redis-cli: all parts except the scheme are optional, and a single name without a colon is the
 * password.
 */
function readUrl(text: string): Partial<Given> {
  const [, login = '', host = '', port = '', database = ''] =
    /^rediss?:\/\/(?:([^@/]*)@)?(\[[^\]]*\]|[^:/@[\]]*)(?::(\d{1,5}))?(?:\/(\d{0,4}))?$/.exec(text) ??
    refuseUrl('must look like redis://user:password@host:port/db');
  if (Number(port) > 65_535 || !isDatabase(Number(database))) return refuseUrl('has a port or database out of range');
  const colon = login.indexOf(':');
  return {
    ...(text.startsWith('rediss:') ? { isTls: true } : {}),
    ...(host === '' ? {} : { host: host.replace(/^\[|\]$/g, '') }),
    ...(port === '' ? {} : { port: Number(port) }),
    ...(database === '' ? {} : { database: Number(database) }),
    ...(colon > 0 ? { user: decoded(login.slice(0, colon)) } : {}),
    ...(login === '' ? {} : { password: decoded(login.slice(colon + 1)) }),
  };
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch (error) {
    if (!(error instanceof URIError)) throw error;
    return refuseUrl('has a % that no two hexadecimal digits follow');
  }
}

function refuseUrl(why: string): never {
  throw new Error(`-u: the address ${why}`);
}
